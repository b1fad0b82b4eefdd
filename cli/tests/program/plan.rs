//! `quorate plan`, without a cluster.

use super::{BROKEN, GOOD, with_input};
use crate::harness::{assert_contains, assert_exit, err, out, quorate};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::observation::Observation;

#[test]
fn plan_from_nothing_exits_with_2() {
    let output = quorate(&["plan", GOOD, "--offline"]);
    assert_exit(&output, 2);
    insta::assert_snapshot!("plan", out(&output));
    let json = quorate(&["plan", GOOD, "--offline", "--json"]);
    assert_exit(&json, 2);
    let plan: serde_json::Value = serde_json::from_slice(&json.stdout).unwrap();
    for (index, step) in plan["steps"].as_array().unwrap().iter().enumerate() {
        let before = step["after"].as_array().unwrap();
        assert!(
            before.iter().all(|b| b.as_u64().unwrap() < index as u64),
            "{step}"
        );
    }
    let dot = quorate(&["plan", GOOD, "--offline", "--dot"]);
    assert_exit(&dot, 2);
    assert!(out(&dot).starts_with("digraph plan {"));
}

#[test]
fn plan_refuses_an_invalid_manifest() {
    let output = with_input(&["plan", "--offline", "-"], BROKEN.as_bytes());
    assert_exit(&output, 1);
    assert!(out(&output).is_empty() && err(&output).contains("(standard input):17:"));
}

#[test]
fn plan_keeps_what_could_not_be_observed() {
    let fault = ApiError::new(ErrorClass::Retryable, "503");
    let mut seen = Observation::default();
    seen.providers.insert("aws".to_owned(), Err(fault));
    let saved = serde_json::to_vec(&seen).unwrap();
    let output = with_input(&["plan", GOOD, "--observed", "-", "--full"], &saved);
    assert_exit(&output, 2);
    let steps = out(&output);
    let (_, blocked) = steps.split_once("\nBlocked:\n").unwrap();
    assert_contains(steps, "starting from the saved observation");
    assert!(
        !steps.contains("create       shop/workers-aws/1 "),
        "{steps}"
    );
    assert_contains(blocked, "shop/network.aws/eu-central-1: the API of aws");
}

#[test]
fn plan_refuses_an_invalid_observation() {
    let output = with_input(&["plan", GOOD, "--observed", "-"], b"{\"providers\": 7}");
    assert_exit(&output, 1);
    assert_contains(err(&output), "error[not-an-observation]");
}
