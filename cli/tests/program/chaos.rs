//! `quorate chaos` and `quorate replay`.

use super::{SCENARIO, with_input};
use crate::harness::{assert_contains, assert_exit, code, err, out, quorate};

#[test]
fn chaos_exits_with_3_for_an_impossible_scenario() {
    for args in [&["chaos", "-"][..], &["replay", "-", "--seed", "1"]] {
        let output = with_input(args, b"kind: Scenario\n");
        assert_eq!(code(&output), 3, "{args:?}");
        assert_contains(err(&output), "nothing was run");
    }
    let missing = quorate(&["chaos", "no/such/scenario.yaml"]);
    assert_exit(&missing, 3);
}

#[test]
fn chaos_accepts_a_manifest_that_misses_objectives() {
    let trap = "scenarios/manifests/two-providers.yaml";
    let own = quorate(&["check", trap]);
    assert_exit(&own, 1);
    assert_contains(out(&own), "error[two-providers-give-one]");
    let scenario = format!(
        "apiVersion: quorate.dev/v1\nkind: Scenario\nname: trap\nmanifest: {trap}\n\
         phases:\n- name: p\n  for: 1m\nexpect:\n- measure: elections\n  atMost: 1\n"
    );
    let tried = with_input(&["check", "-"], scenario.as_bytes());
    assert_exit(&tried, 0);
    assert_contains(out(&tried), "warning[two-providers-give-one]");
}

#[test]
fn chaos_gives_equal_results_in_two_processes() {
    let run = |jobs| {
        quorate(&[
            "chaos", SCENARIO, "--seeds", "3", "--jobs", jobs, "--json", "-",
        ])
    };
    let (one, many) = (run("1"), run("3"));
    assert_eq!(out(&one), out(&many));
    let report: serde_json::Value = serde_json::from_slice(&one.stdout).unwrap();
    let passed = report["summary"]["held"].as_u64().unwrap();
    assert_eq!(
        code(&one) == 0,
        passed == 3,
        "exit code 0 means that every run passed"
    );
    let runs = report["runs"].as_array().unwrap();
    assert_eq!(runs.len(), 3);
    assert_contains(err(&one), " passed (3 runs).");
    let replay = quorate(&["replay", SCENARIO, "--seed", "2", "--lines", "60"]);
    let hash = runs[1]["trace_hash"].as_str().unwrap();
    assert_contains(out(&replay), &format!("trace     {hash}"));
    assert!(out(&replay).lines().count() <= 90, "{}", out(&replay));
}

#[test]
fn wire_world_refuses_unsupported_scenarios() {
    let refused = quorate(&["chaos", "scenarios/ingress-loss.yaml", "--rung", "wire"]);
    assert_exit(&refused, 3);
    let message = err(&refused);
    assert!(
        message.contains("not-on-the-wire") && message.contains("ingress-loss.yaml:19"),
        "{message}"
    );
}

#[test]
fn chaos_and_replay_support_the_wire_world() {
    let scenario = "apiVersion: quorate.dev/v1
kind: Scenario
name: short
manifest: scenarios/manifests/three-clouds.yaml
clients: [{name: app, through: web/https, rate: 10/s, connectTimeout: 3s}]
phases: [{name: lost, for: 30s, faults: [{do: node.kill, where: {pool: lb-gcp}}]}]
expect:
  - {measure: availability, of: app, atLeast: 100%}
  - {measure: replaced, atMost: 0}
";
    let chaos = ["chaos", "-", "--rung", "wire", "--seed", "1", "--json", "-"];
    let ran = with_input(&chaos, scenario.as_bytes());
    assert_exit(&ran, 0);
    let report: serde_json::Value = serde_json::from_slice(&ran.stdout).unwrap();
    let run = &report["runs"][0];
    let again = run["replay"].as_str().unwrap();
    assert!(again.ends_with("--seed 1 --world wire"), "{again}");
    let verdicts: Vec<_> = run["expectations"].as_array().unwrap().iter().collect();
    assert_eq!(verdicts[0]["verdict"], "pass", "{report:#}");
    assert_eq!(verdicts[1]["verdict"], "skipped", "{report:#}");
    let replay = ["replay", "-", "--rung", "wire", "--seed", "1"];
    let replayed = with_input(&replay, scenario.as_bytes());
    assert_exit(&replayed, 0);
    assert_contains(out(&replayed), "lb-gcp/1: power cut");
    assert_contains(out(&replayed), run["trace_hash"].as_str().unwrap());
}
