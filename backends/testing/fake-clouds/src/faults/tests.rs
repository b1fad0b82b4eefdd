//! Tests that faults affect the right requests, at the right time and rate.

use super::*;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use quorate_world::fault::FaultVerb as ScenarioVerb;

fn target<'a>(method: &'a str, path: &'a str) -> VendorFaultTarget<'a> {
    VendorFaultTarget {
        method,
        path,
        ..VendorFaultTarget::default()
    }
}

fn secs(n: u64) -> Time {
    Time::ZERO + Span::from_secs(n)
}

#[test]
fn fault_verbs_are_named_as_in_scenarios() {
    let pairs = [
        (VendorFaultVerb::Outage, ScenarioVerb::ProviderOutage),
        (VendorFaultVerb::Throttle, ScenarioVerb::ApiThrottle),
        (VendorFaultVerb::Error, ScenarioVerb::ApiError),
        (VendorFaultVerb::LostReply, ScenarioVerb::LostReply),
        (VendorFaultVerb::Quota, ScenarioVerb::Quota),
        (VendorFaultVerb::StockOut, ScenarioVerb::StockOut),
    ];
    for (ours, theirs) in pairs {
        let word = |value: serde_json::Result<serde_json::Value>| value.expect("a word");
        assert_eq!(
            word(serde_json::to_value(ours)),
            word(serde_json::to_value(theirs))
        );
    }
}

#[test]
fn read_reports_errors_with_their_lines() {
    let text = "faults:\n  - do: provider.lost-reply\n    share: 20%\n    done: true\n    \
                requests: {method: POST, path: /servers}\n    at: 10s\n    for: 1m\n";
    let faults = read(text.as_bytes()).expect("it is right");
    assert_eq!(faults[0].verb, VendorFaultVerb::LostReply);
    assert_eq!(faults[0].share, Some(Percent(200_000)));
    assert_eq!(faults[0].requests.path.as_deref(), Some("/servers"));
    let text = "faults:\n  - do: provider.lost-replies\n";
    let errors = read(text.as_bytes()).expect_err("there is no such fault");
    assert_eq!(errors[0].span.line, 2);
    let text = "faults:\n  - do: provider.api-error\n    status: 42\n";
    let errors = read(text.as_bytes()).expect_err("it is no HTTP status");
    assert_eq!(errors[0].span.line, 3);
}

#[test]
fn a_fault_affects_only_matching_requests_while_active() {
    let mut faults = VendorFaults::new(Seed(1));
    let id = faults.inject(
        secs(5),
        VendorFault {
            at: Duration(Span::from_secs(10)),
            duration: Some(Duration(Span::from_secs(20))),
            times: Some(2),
            requests: VendorFaultRequests {
                method: Some("POST".to_owned()),
                path: Some("/servers*".to_owned()),
            },
            ..VendorFault::new(VendorFaultVerb::Error)
        },
    );
    let mut triggers = |at, method, path| {
        let target = target(method, path);
        faults
            .trigger(secs(at), VendorFaultVerb::Error, target)
            .is_some()
    };
    assert!(!triggers(14, "POST", "/servers"), "not yet");
    assert!(!triggers(15, "GET", "/servers"), "another method");
    assert!(!triggers(15, "POST", "/networks"), "another path");
    assert!(triggers(15, "POST", "/servers"));
    assert!(triggers(34, "POST", "/servers/1/actions/poweron"));
    assert!(!triggers(34, "POST", "/servers"), "twice and no more");
    assert_eq!(faults.hits(id), 2);
}

#[test]
fn lost_reply_affects_the_given_share() {
    let mut faults = VendorFaults::new(Seed(3));
    faults.inject(
        secs(0),
        VendorFault {
            share: Some(Percent(250_000)),
            ..VendorFault::new(VendorFaultVerb::LostReply)
        },
    );
    let lost: Vec<bool> = (0..4_000)
        .filter_map(|_| faults.lost_reply(secs(1), target("GET", "/servers")))
        .collect();
    assert!((900..1_100).contains(&lost.len()), "{}", lost.len());
    let done = lost.iter().filter(|done| **done).count();
    assert!((400..600).contains(&done), "{done}");
}

#[test]
fn a_throttle_allows_the_given_rate() {
    let mut faults = VendorFaults::new(Seed(1));
    let id = faults.inject(
        secs(0),
        VendorFault {
            rate: Some(Rate(500)),
            limit: Some(2),
            ..VendorFault::new(VendorFaultVerb::Throttle)
        },
    );
    let mut wait = |at| faults.throttle_wait(secs(at), target("GET", "/servers"));
    assert_eq!(wait(0), None);
    assert_eq!(wait(0), None);
    assert_eq!(wait(0), Some(Span::from_secs(2)));
    assert_eq!(wait(2), None);
    assert!(faults.remove(id) && !faults.remove(id), "it ends once");
    assert_eq!(
        faults.throttle_wait(secs(2), target("GET", "/servers")),
        None
    );
}
