//! Phases that are unavailable by design pass regardless of why no client can write, and of whether a client tries to
//! write.

use crate::inputs::{load_manifest, prepare, read_scenario};
use crate::started;
use quorate_chaos::outcome::{RunOutcome, Verdict};

const CLUSTER: &str = include_str!("../../../../scenarios/manifests/three-switches.yaml");

const WRITERS: &str = "{name: writers, through: edge/api, rate: 10/s, asks: write, caches: false,
                        connectTimeout: 500ms, timeout: 1500ms}";

/// Runs a 30 s phase with these faults. `by_design` sets its `unavailableByDesign`.
fn run(clients: &str, faults: &str, by_design: bool) -> RunOutcome {
    let text = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
          orchestrator: {{heals: false}}, clients: [{clients}],
          phases: [{{name: cut, for: 30s, unavailableByDesign: {by_design}, faults: [{faults}]}}],
          expect: [{{measure: lost-writes, atMost: 0}}]}}"
    );
    started::run(&prepare(read_scenario(&text), load_manifest(CLUSTER)), 1)
}

#[test]
fn phase_passes_whatever_keeps_clients_from_writing() {
    let nobody = Verdict::UnavailableByDesign;
    let cases = [
        ("{do: node.kill, where: {role: load-balancer}}", nobody),
        (
            "{do: process.pause, process: kube-apiserver, where: {role: control-plane}}",
            nobody,
        ),
        (
            "{do: process.pause, process: name-server, where: {provider: names}}",
            nobody,
        ),
        (
            "{do: provider.outage, where: {provider: a}}, {do: provider.outage, where: {provider: b}}",
            nobody,
        ),
        ("{do: node.kill, where: {name: lb-a/1}}", Verdict::FailSlo),
    ];
    for (faults, expected) in cases {
        for clients in [WRITERS, ""] {
            let run = run(clients, faults, true);
            let mut outcomes = run.expectations.iter();
            let outcome = outcomes.find(|outcome| outcome.name.contains("no write succeeds"));
            let outcome = outcome.expect("the phase is judged");
            assert_eq!(outcome.verdict, expected, "{faults} [{clients}]: {run:#?}");
        }
    }
}

#[test]
fn looking_at_the_world_does_not_change_it() {
    let faults = "{do: node.kill, where: {role: control-plane, pick: leader}, at: 3s, for: 9s}";
    let hash = |by_design| run("", faults, by_design).trace_hash;
    assert_eq!(hash(true), hash(false));
}
