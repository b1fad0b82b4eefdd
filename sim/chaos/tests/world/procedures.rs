//! Node procedures in a whole cluster, driven by the engine. They are interrupted between two changes while clients
//! keep writing.

use crate::inputs::{THREE_CLOUDS, edited_manifest, load_manifest, prepare, read_scenario};
use crate::passing::passing_runs;
use crate::started;
use crate::worlds::new_world;
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_manifest::time::{Span, Time};
use quorate_reconcile::engine::Mode;
use std::sync::Arc;

const UPGRADE: &str = "changes: [{upgrade: 1.36.1}], faults: [";
const RESTORE: &str =
    "changes: [{at: 30s, restore: disk}], faults: [{do: node.destroy, where: {pool: control-htz}},
                       {do: node.destroy, where: {pool: control-aws}}, ";

fn run(operation: &str, fault: &str, step: u32) -> RunOutcome {
    let text = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
          clients: [{{name: kubectl, through: api/api, rate: 1/s, asks: write, connectTimeout: 3s}}],
          phases: [{{name: work, for: 20m, {operation}{{do: {fault}, step: {step}}}]}},
                   {{name: healed, for: 1h, until: converged}}, {{name: after, for: 1m}}],
          expect: [{{measure: availability, of: kubectl, in: after, atLeast: 100%}}]}}"
    );
    let cluster = load_manifest(THREE_CLOUDS);
    started::run(&prepare(read_scenario(&text), cluster), 1)
}

/// Interrupts the operation at every `every`-th step, until it has no more steps.
fn assert_survives(operation: &str, every: usize, at_least: u32) {
    for fault in ["procedure.crash", "procedure.reboot"] {
        for step in (3..).step_by(every) {
            let run = run(operation, fault, step);
            let rows = format!("{fault} at {step}: {:#?}", run.expectations);
            if rows.contains("a fault waited for change") {
                assert!(step > at_least && run.verdict != Verdict::Pass, "{rows}");
                break;
            }
            assert_eq!(run.verdict, Verdict::Pass, "{rows}");
        }
    }
}

#[test]
fn upgrade_finishes_wherever_it_is_interrupted() {
    assert_survives(UPGRADE, 11, 40);
}

#[test]
fn restore_finishes_wherever_it_is_interrupted() {
    assert_survives(RESTORE, 13, 30);
}

/// The first node stores the new settings in kubeadm's configuration. The node that issues the join credentials does
/// not have their files yet, and neither does a reverted manifest.
#[test]
fn control_plane_node_is_replaced_while_the_api_server_settings_change() {
    let cluster = include_str!("../../../../ci/searches/operator-mistakes.yaml");
    for (settings, revert) in [
        ("encryption: {}", ""),
        ("audit: {level: Request}", "{at: 2m, apply: m}"),
    ] {
        let scenario = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, phases: [
                {{name: change, for: 3m, changes: [{{apply: next}}, {revert}],
                  faults: [{{do: node.destroy, where: {{name: cp-b/1}}, at: 15s}}]}},
                {{name: healed, for: 2h, until: converged}}],
              expect: [{{measure: lost-writes, atMost: 0}}]}}"
        );
        let settings = format!("    apiServer: {{{settings}}}\n    cni:");
        let next = edited_manifest(cluster, &[("    cni:", &settings)]);
        passing_runs(
            &scenario,
            [("m", load_manifest(cluster)), ("next", next)],
            1,
        );
    }
}

#[test]
#[ignore = "needs a minute: every step"]
fn upgrade_and_restore_finish_after_an_interruption_at_every_step() {
    assert_survives(UPGRADE, 1, 40);
    assert_survives(RESTORE, 1, 30);
}

#[test]
fn clone_of_a_world_continues_its_procedures() {
    let mut world = new_world(Arc::new(load_manifest(THREE_CLOUDS)), 1, Mode::Apply);
    world.start_orchestrator();
    let mut cloned = world.clone();
    for second in 1..=600 {
        cloned = cloned.clone();
        cloned.run(Time::ZERO + Span::from_secs(second));
    }
    world.run(cloned.now());
    assert!(world.converged_at().is_some());
    assert_eq!(cloned.trace_hash(), world.trace_hash());
}
