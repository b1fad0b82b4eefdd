//! The effects of load and of dependencies: pods with a request limit, responses that depend on other services, and
//! databases with replication lag.

use crate::inputs::{THREE_CLOUDS, edited_manifest, prepare, read_scenario};
use crate::started;

/// The manifest lines of the shop and of its database.
const WEB: &str = "traffic: { rate: 40/s, through: web/https }";
const ORDERS: &str = "data: { size: 100Gi }";

/// Runs these phases with `lines` replaced in the manifest. Returns the value that each expectation measured.
fn simulate(lines: &[(&str, &str)], phases: &str, expect: &[&str]) -> Vec<Option<u64>> {
    let text = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
          orchestrator: {{heals: false}},
          clients: [{{name: app, through: web/https, rate: 40/s, connectTimeout: 1s, timeout: 2s}}],
          phases: [{phases}], expect: [{}]}}",
        expect.join(", ")
    );
    let cluster = edited_manifest(THREE_CLOUDS, lines);
    let run = started::run(&prepare(read_scenario(&text), cluster), 1);
    let outcomes = &run.expectations[run.expectations.len() - expect.len()..];
    outcomes.iter().map(|outcome| outcome.value).collect()
}

/// The share of requests that succeeded in each of two phases, in per cent.
fn served(lines: &[(&str, &str)], change: &str) -> [u64; 2] {
    let phases = format!("{{name: before, for: 1m}}, {{name: after, for: 5m, {change}}}");
    let measure = "measure: availability, of: app, atLeast: 0%";
    let expect = ["before", "after"].map(|phase| format!("{{{measure}, in: {phase}}}"));
    let values = simulate(lines, &phases, &[&expect[0], &expect[1]]);
    [values[0], values[1]].map(|value| value.expect("there were requests") / 10_000)
}

#[test]
fn too_few_pods_do_not_serve_everybody() {
    let two_pods = "changes: [{scale: {workload: web, replicas: 2}}]";
    let limited = format!("{}, perPod: 10/s }}", WEB.trim_end_matches(" }"));
    let [before, after] = served(&[(WEB, &limited)], two_pods);
    assert!(before >= 99 && after <= 10, "{before} {after}");
    let [before, after] = served(&[], two_pods);
    assert!(before >= 99 && after >= 99, "{before} {after}");
}

#[test]
fn requests_fail_without_their_dependencies() {
    let no_orders = "changes: [{scale: {workload: orders, replicas: 0}}]";
    let no_api =
        "faults: [{do: process.pause, process: kube-apiserver, where: {role: control-plane}}]";
    for (need, change) in [("orders", no_orders), ("api", no_api)] {
        let needing = format!("{WEB}\n      needs: [{need}]");
        let [before, after] = served(&[(WEB, &needing)], change);
        assert!(before >= 99 && after <= 5, "{need}: {before} {after}");
        let [before, after] = served(&[], change);
        assert!(
            before >= 99 && after >= 99,
            "without {need}: {before} {after}"
        );
    }
}

#[test]
fn lost_primary_costs_its_last_writes_and_a_replica_rebuild() {
    // Both replicas are at one provider.
    let replicated = "spread: { across: provider, maxSkew: 2 }
      data: { size: 100Gi, writes: 100/s, replication: { lag: 200ms, failover: 20s } }";
    let phases = "{name: lost, for: 15m, faults: [
        {do: node.kill, where: {name: NODE}, at: 1m, for: 60s}]}";
    let expect = [
        "{measure: lost-writes, of: orders, atMost: 0}",
        "{measure: repair, of: orders, atMost: 1s}",
        "{measure: lost-writes, atMost: 0}",
    ];
    let lose = |node| {
        let phases = phases.replace("NODE", node);
        simulate(&[(ORDERS, replicated)], &phases, &expect)
    };
    // The seed decides which of the two nodes has the primary.
    let mut losses = ["workers-htz/1", "workers-htz/2"].map(lose);
    losses.sort();
    let [replica, values] = losses;
    assert_eq!(replica[0], Some(0));
    assert_eq!((values[0], values[2]), (Some(20), Some(0)));
    // A minute without power, the start of machine and pod, and 172 s for 100 GiB at 5 Gbit/s.
    let repair = values[1].expect("it ends") / 1_000;
    assert!((230..480).contains(&repair), "{repair}");
}
