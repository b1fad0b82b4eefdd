//! Verdicts from fixed evidence: two phases of a hundred seconds, a fault at the start of the first, and ten requests a
//! second.

use super::*;
use crate::run::evidence::{ClientEvidence, InjectedFault, PhaseRun};
use quorate_manifest::time::{Span, Time};
use quorate_world::traffic::{RequestError, RequestStats};

fn at(seconds: u64) -> Time {
    Time::ZERO + Span::from_secs(seconds)
}

/// One request every `interval` during both phases. Requests that start within `failing` fail.
fn requests(interval: Span, failing: std::ops::Range<u64>) -> RequestStats {
    let mut requests = RequestStats::default();
    let mut start = at(100);
    while start < at(300) {
        let fails = (at(failing.start)..at(failing.end)).contains(&start);
        let outcome = if fails {
            Err(RequestError::Timeout)
        } else {
            Ok(())
        };
        requests.count(start, start + Span::from_ms(5), outcome);
        start += interval;
    }
    requests
}

fn evidence(failing: std::ops::Range<u64>) -> RunEvidence {
    let phase = |name: &str, from, to| PhaseRun {
        name: name.to_owned(),
        from: at(from),
        to: at(to),
        ..PhaseRun::default()
    };
    RunEvidence {
        zero: at(100),
        phases: vec![phase("trouble", 100, 200), phase("after", 200, 300)],
        injected: vec![InjectedFault {
            phase: 0,
            fault: 0,
            label: "lb/1: power cut".to_owned(),
            from: at(100),
            to: at(200),
        }],
        clients: vec![ClientEvidence {
            name: "kubectl".to_owned(),
            writes: true,
            requests: requests(Span::from_ms(100), failing),
        }],
        leader: vec![(at(50), Some("cp/1".to_owned()))],
        elections: vec![at(110), at(120), at(130)],
        ..RunEvidence::default()
    }
}

/// A scenario whose first phase is unavailable by design.
fn scenario(clients: &str, expected: &str) -> Scenario {
    let text = format!(
        r#"{{"apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "s", "manifest": "m",
             "clients": [{clients}],
             "phases": [{{"name": "trouble", "for": "100s", "unavailableByDesign": true}},
                        {{"name": "after", "for": "100s"}}],
             "expect": [{expected}]}}"#
    );
    serde_json::from_str(&text).expect("a scenario")
}

const KUBECTL: &str =
    r#"{"name": "kubectl", "through": "api/api", "rate": "10/s", "asks": "write"}"#;

/// The verdict and the text of one expectation.
fn evaluate_text(evidence: &RunEvidence, expected: &str) -> (Verdict, String) {
    let outcomes = evaluate(&scenario(KUBECTL, expected), evidence);
    let outcome = outcomes.last().expect("it was evaluated");
    (outcome.verdict, outcome.detail.clone())
}

fn by_design(clients: &str, evidence: &RunEvidence) -> Verdict {
    evaluate(&scenario(clients, ""), evidence)[0].verdict
}

#[test]
fn phase_is_unavailable_by_design_if_no_client_can_write() {
    let verdict = |failing| by_design(KUBECTL, &evidence(failing));
    // etcd always has a leader here, but load balancers, API servers or DNS records may be gone.
    assert_eq!(verdict(101..200), Verdict::UnavailableByDesign);
    // The orchestrator replaced what was lost.
    assert_eq!(verdict(101..170), Verdict::UnavailableByDesign);
    assert_eq!(verdict(101..140), Verdict::FailSlo, "others could write");
    assert_eq!(verdict(0..0), Verdict::FailSlo);

    let mut partly = evidence(101..200);
    let mut lucky = partly.clients[0].clone();
    lucky.requests = requests(Span::from_secs(20), 0..0);
    partly.clients = vec![partly.clients[0].clone(), lucky];
    assert_eq!(by_design(KUBECTL, &partly), Verdict::FailSlo);

    let mut silent = evidence(0..0);
    silent.clients[0].requests = RequestStats::default();
    assert_eq!(by_design(KUBECTL, &silent), Verdict::Invalid);
}

#[test]
fn state_of_the_world_decides_where_no_client_writes() {
    let readers = r#"{"name": "kubectl", "through": "api/api", "rate": "10/s"}"#;
    let verdict = |writable: &[(u64, bool)]| {
        let mut evidence = evidence(0..0);
        evidence.clients[0].writes = false;
        evidence.writable = writable.iter().map(|(s, able)| (at(*s), *able)).collect();
        by_design(readers, &evidence)
    };
    let gone = [(90, true), (101, false), (201, true)];
    assert_eq!(verdict(&gone), Verdict::UnavailableByDesign);
    let moments = [(90, true), (101, false), (140, true), (155, false)];
    assert_eq!(verdict(&moments), Verdict::FailSlo);
    assert_eq!(verdict(&[(90, true)]), Verdict::FailSlo);
    assert_eq!(verdict(&[]), Verdict::Invalid, "nobody looked");
}

#[test]
fn too_many_events_fail_and_too_few_prove_nothing() {
    let mut seen = evidence(0..0);
    seen.crashes = 3;
    let failed_calls = std::collections::BTreeMap::from([("aws".to_owned(), 3)]);
    for phase in &mut seen.phases {
        phase.failed_calls.clone_from(&failed_calls);
    }
    for measure in ["elections", "crashes", "failed-calls"] {
        let verdict = |bound: &str| {
            let expected = format!(r#"{{"measure": "{measure}", "of": "aws", {bound}}}"#);
            evaluate_text(&seen, &expected).0
        };
        assert_eq!(verdict(r#""atMost": 2"#), Verdict::FailSlo, "{measure}");
        assert_eq!(verdict(r#""atMost": 3"#), Verdict::Pass, "{measure}");
        assert_eq!(verdict(r#""atLeast": 4"#), Verdict::Invalid, "{measure}");
    }
}

#[test]
fn lost_writes_name_those_that_a_restore_discarded() {
    let mut seen = evidence(0..0);
    let lost = r#"{"measure": "lost-writes", "atMost": 9}"#;
    assert_eq!(evaluate_text(&seen, lost), (Verdict::Pass, String::new()));
    (seen.lost_writes, seen.discarded_writes) = (8, 7);
    let detail = "8, of which etcd restores discarded 7".to_owned();
    assert_eq!(evaluate_text(&seen, lost), (Verdict::Pass, detail));
    seen.lost_writes = 10;
    assert_eq!(evaluate_text(&seen, lost).0, Verdict::FailSafety);
}

#[test]
fn share_is_evaluated_only_with_enough_requests() {
    let availability =
        r#"{"measure": "availability", "of": "kubectl", "in": "trouble", "atLeast": "99%"}"#;
    let verdict = |interval, failing| {
        let mut evidence = evidence(0..0);
        evidence.clients[0].requests = requests(interval, failing);
        evaluate_text(&evidence, availability)
    };
    let four_seconds = Span::from_secs(4); // 25 requests
    assert_eq!(verdict(four_seconds, 0..0).0, Verdict::Pass);
    let (one, detail) = verdict(four_seconds, 100..104);
    assert_eq!(one, Verdict::Invalid);
    let expected = "1 of 25 failed, too few requests to evaluate this percentage: it needs 100";
    assert_eq!(detail, expected);
    assert_eq!(verdict(four_seconds, 100..108).0, Verdict::FailSlo);
    let (one, detail) = verdict(Span::from_secs(1), 100..101);
    assert_eq!((one, &*detail), (Verdict::Pass, "1 of 100 failed"));
}

#[test]
fn latency_is_that_of_successful_requests_in_its_phase() {
    let mut requests = RequestStats::default();
    requests.begin_part(at(100));
    requests.begin_part(at(200));
    for second in 100..300 {
        let took = match second {
            110 | 120 => 400,
            250 => 900,
            _ => 50,
        };
        requests.count(at(second), at(second) + Span::from_ms(took), Ok(()));
    }
    requests.count(at(150), at(160), Err(RequestError::Timeout));
    let mut seen = evidence(0..0);
    seen.clients[0].requests = requests;
    let verdict = |rest: &str| {
        let expected = format!(r#"{{"measure": "latency", "of": "kubectl", {rest}}}"#);
        evaluate_text(&seen, &expected)
    };
    let (slow, detail) = verdict(r#""in": "trouble", "atMost": "300ms""#);
    let expected = "400ms, and 1 of 101 requests failed";
    assert_eq!((slow, &*detail), (Verdict::FailSlo, expected));
    let median = r#""in": "trouble", "percentile": "50%", "atMost": "60ms""#;
    assert_eq!(verdict(median).0, Verdict::Pass);
    let whole_run = r#""atMost": "300ms""#;
    assert_eq!(
        verdict(whole_run).0,
        Verdict::FailSlo,
        "3 of 200 are slower"
    );

    let after = |percentile: &str| {
        let bound = r#""in": "after", "atMost": "300ms""#;
        verdict(&format!(r#"{bound}, "percentile": "{percentile}""#))
    };
    assert_eq!(after("99%").0, Verdict::Pass, "1 of 100 is slower");
    let (one, detail) = after("99.9%");
    assert_eq!(one, Verdict::Invalid);
    assert!(detail.contains("it needs 1000"), "{detail}");
    assert_eq!(after("100%").0, Verdict::FailSlo);
}

#[test]
fn expectation_without_anything_to_measure_says_so() {
    let mut seen = evidence(0..0);
    let recovery = r#"{"measure": "recovery", "of": "kubectl", "in": "after", "atMost": "9s"}"#;
    let (verdict, detail) = evaluate_text(&seen, recovery);
    assert_eq!(verdict, Verdict::Invalid);
    assert!(detail.contains("nothing to recover from"), "{detail}");

    let leaderless = r#"{"measure": "leaderless", "in": "after", "atMost": "9s"}"#;
    let calm = (Verdict::Pass, "0 gaps, no fault in this phase".to_owned());
    assert_eq!(evaluate_text(&seen, leaderless), calm);
    seen.injected[0].to = at(250);
    assert_eq!(
        evaluate_text(&seen, leaderless).1,
        "0 gaps",
        "the fault lasts"
    );
    seen.injected[0].to = at(200);
    seen.changes.push(at(210));
    assert_eq!(evaluate_text(&seen, leaderless).1, "0 gaps");
    seen.leader
        .extend([(at(220), None), (at(221), Some("cp/2".to_owned()))]);
    assert_eq!(evaluate_text(&seen, leaderless).1, "1 gap");

    seen.clients[0].requests = RequestStats::default();
    for measure in ["availability", "recovery", "failed-outside-elections"] {
        let bound = match measure {
            "availability" => r#""atLeast": "0%""#,
            "recovery" => r#""atMost": "1h""#,
            _ => r#""atMost": 9"#,
        };
        let expected = format!(r#"{{"measure": "{measure}", "of": "kubectl", {bound}}}"#);
        let detail = (Verdict::Invalid, "kubectl sent no requests".to_owned());
        assert_eq!(evaluate_text(&seen, &expected), detail, "{measure}");
    }
}
