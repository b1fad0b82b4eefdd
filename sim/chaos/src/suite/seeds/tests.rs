//! Tests of each reason for more seeds, and of runs that need no more.

use super::*;
use crate::outcome::{AffectedWorkload, Verdict};
use crate::run::{RunEvidence, RunFacts, conclude, expectation_name};
use serde_json::json;

/// A workload may be down for 100 s, and 1% of the requests may fail.
fn scenario() -> Scenario {
    let document = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "lost", "manifest": "m", "seeds": 6,
        "phases": [{"name": "failure", "for": "3m", "until": "working",
            "faults": [{"do": "node.kill", "where": {"pool": "apps"}}]}],
        "expect": [
            {"measure": "workload-down", "atMost": "100s"},
            {"measure": "availability", "of": "users", "atLeast": "99%"},
        ],
    });
    serde_json::from_value(document).expect("a scenario")
}

fn with_outcome(name: &str, (value, unit): (u64, MeasureUnit), verdict: Verdict) -> RunOutcome {
    let facts = RunFacts {
        checks: vec![ExpectationOutcome {
            value: Some(value),
            unit,
            ..crate::run::check(name, verdict, String::new())
        }],
        ..RunFacts::default()
    };
    conclude(&scenario(), &RunEvidence::default(), facts)
}

fn down_for(seconds: u64) -> RunOutcome {
    let verdict = match seconds {
        ..=100 => Verdict::Pass,
        _ => Verdict::FailSlo,
    };
    let name = expectation_name(&scenario().expect[0]);
    with_outcome(&name, (seconds * 1_000, MeasureUnit::Ms), verdict)
}

fn next(runs: &[RunOutcome]) -> Vec<u64> {
    next_seeds(&scenario(), runs).collect()
}

#[test]
fn runs_that_agree_far_from_the_bound_are_enough() {
    assert_eq!(next(&[]), [1]);
    assert!(next(&[down_for(0)]).is_empty());
    assert_eq!(next(&[down_for(1)]), [2]);
    assert!(next(&[50, 60].map(down_for)).is_empty());
    assert!(next(&[101, 400].map(down_for)).is_empty());
}

#[test]
fn planned_replacement_gets_a_second_seed_only_near_its_bound() {
    let mut scenario = scenario();
    let change = serde_json::from_value(json!({"at": "5s", "replace": ["apps"]}));
    scenario.phases[0].changes.push(change.expect("a change"));
    assert!(next_seeds(&scenario, &[down_for(10)]).is_empty());
    assert_eq!(next_seeds(&scenario, &[down_for(90)]), 2..3);
}

#[test]
fn seeds_double_up_to_those_of_the_scenario_while_verdicts_differ() {
    assert_eq!(next(&[10, 400].map(down_for)), [3, 4]);
    assert_eq!(next(&[10, 400, 10, 10].map(down_for)), [5, 6]);
    assert!(next(&[10, 400, 10, 10, 10, 10].map(down_for)).is_empty());
}

#[test]
fn values_that_are_close_to_their_bound_or_far_apart_need_more_seeds() {
    assert_eq!(next(&[70, 70].map(down_for)), [3, 4]);
    assert_eq!(next(&[10, 50].map(down_for)), [3, 4]);
    let name = expectation_name(&scenario().expect[1]);
    let served = |share| with_outcome(&name, (share, MeasureUnit::Share), Verdict::Pass);
    assert_eq!(next(&[992_000, 992_000].map(served)), [3, 4]);
    assert!(next(&[999_000, 1_000_000].map(served)).is_empty());
    let name = "clients served and everything working in \"failure\" <= 3m";
    let took = |ms| with_outcome(name, (ms, MeasureUnit::Ms), Verdict::Pass);
    assert_eq!(next(&[130_000, 160_000].map(took)), [3, 4]);
    assert!(next(&[130_000, 131_000].map(took)).is_empty());
}

#[test]
fn workload_at_risk_needs_more_seeds_until_a_run_has_it_down() {
    let mut runs = [400, 400].map(down_for);
    runs[1].diagnosis.at_risk.insert("cart".to_owned());
    assert_eq!(next(&runs), [3, 4]);
    for run in &mut runs {
        run.diagnosis.affected.push(AffectedWorkload {
            name: "cart".to_owned(),
            down_ms: 400_000,
            recovers: true,
        });
    }
    assert!(next(&runs).is_empty());
}

#[test]
fn nodes_that_are_drawn_at_random_get_all_seeds() {
    let (mut scenario, runs) = (scenario(), [0, 0].map(down_for));
    let target = scenario.phases[0].faults[0].target.as_mut();
    target.expect("it has one").pick = TargetPick::One;
    assert_eq!(next_seeds(&scenario, &runs), 3..5);
    scenario.worst_nodes = true;
    assert!(next_seeds(&scenario, &runs).is_empty());
}
