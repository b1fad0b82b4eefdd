//! Local volumes that no database replicates move with their pods.

use super::{LOCAL, cluster, replaced, simulate};
use crate::passing::count;
use quorate_manifest::manifest::Manifest;

const MOVED: &str = "has moved to";

fn with_pods(replicas: u32) -> Manifest {
    let mut manifest = cluster(&[LOCAL[0]]);
    for workload in &mut manifest.spec.workloads {
        if let Some(data) = &mut workload.data {
            (data.size.0, workload.replicas) = (1 << 30, replicas);
        }
    }
    manifest
}

/// A phase in which all workers are replaced.
fn replacement(changes: &str, faults: &str) -> String {
    format!(
        "{{name: p, for: 2h, until: converged, changes: [{{replace: [workers]}}, {changes}], faults: [{faults}]}}"
    )
}

#[test]
fn each_volume_moves_once_when_all_workers_are_replaced() {
    let run = simulate(with_pods(3), &replacement("", ""), &replaced(3));
    assert_eq!(count(&run, MOVED), 3);
}

#[test]
fn the_only_pod_of_a_workload_moves_only_with_permission() {
    let mut manifest = with_pods(1);
    let blocked = "{name: p, for: 30m, changes: [{replace: [workers]}]}";
    let run = simulate(manifest.clone(), blocked, &replaced(2));
    assert_eq!((count(&run, MOVED), count(&run, "create workers/")), (0, 2));
    manifest.spec.volumes.may_interrupt = vec!["default/*".to_owned()];
    let run = simulate(manifest, &replacement("", ""), &replaced(3));
    assert_eq!(count(&run, MOVED), 1);
}

#[test]
fn the_old_machine_stays_if_the_new_one_fails_before_the_pod_is_ready() {
    let whole = simulate(with_pods(3), &replacement("", ""), &replaced(3));
    let moved = whole.notes.iter().find(|it| it.text.contains(MOVED));
    let moved = moved.expect("a volume moves");
    let (at, target) = (moved.at.0 / 1_000_000 + 1, moved.text.rsplit(' ').next());
    let phase = format!(
        "{{name: p, for: {}ms, changes: [{{replace: [workers]}}],
          faults: [{{do: node.kill, where: {{name: {}}}, at: {at}ms}}]}}",
        at + 240_000,
        target.expect("the note ends with the machine")
    );
    let run = simulate(with_pods(3), &phase, &replaced(0));
    assert_eq!(count(&run, MOVED), 1);
}

#[test]
fn moves_continue_when_the_orchestrator_is_killed_again_and_again() {
    let kills = (0..40).map(|it| {
        format!(
            "{{do: orchestrator.crash, at: {}s, for: 2s}}",
            200 + 11 * it
        )
    });
    let faults = kills.collect::<Vec<_>>().join(", ");
    let run = simulate(with_pods(3), &replacement("", &faults), &replaced(3));
    assert_eq!(count(&run, MOVED), 3);
}

#[test]
fn a_replacement_can_be_rolled_back_at_any_time() {
    let mut returns = 0;
    for at in (180..230).step_by(3) {
        let revert = format!("{{at: {at}s, apply: m}}");
        let stop = format!("{{do: orchestrator.crash, at: {at}s, for: 1s}}");
        let run = simulate(with_pods(2), &replacement(&revert, &stop), "");
        // Only the first machines have the numbers 1 to 3, and this one was never replaced.
        let has_returned = |number| {
            count(&run, &format!("{MOVED} workers/{number}")) > 0
                && count(&run, &format!("create workers/{number}")) == 0
        };
        returns += usize::from((1..=3).any(has_returned));
    }
    assert!(returns > 0, "no run has moved a volume back");
}
