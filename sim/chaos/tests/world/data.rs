//! No repair or change of workers loses a volume, with any kind of storage.

mod databases;
mod local_volumes;

use crate::inputs::edited_manifest;
use crate::passing::{count, passing_run};
use quorate_chaos::outcome::RunOutcome;
use quorate_manifest::manifest::Manifest;

const CEPH: &str = include_str!("../../../../scenarios/manifests/ceph-zones.yaml");

const STORAGE: &str = "storage: { engine: rook-ceph, replicas: 3, spread: zone }";

/// Returns the cluster with Ceph, after these replacements in its text.
pub(crate) fn cluster(edits: &[(&str, &str)]) -> Manifest {
    edited_manifest(CEPH, edits)
}

pub(crate) const LONGHORN: (&str, &str) = ("rook-ceph", "longhorn");

/// A self-replicating database on local volumes.
pub(crate) const LOCAL: [(&str, &str); 2] = [
    (STORAGE, ""),
    (
        "writes: 100/s",
        "writes: 100/s, replication: { lag: 0s, failover: 20s }",
    ),
];

/// Simulates phases in which no volume may be lost. All runs must pass.
fn simulate(manifest: Manifest, phases: &str, expect: &str) -> RunOutcome {
    let scenario = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
          clients: [{{name: users, through: web/https, rate: 1/s, connectTimeout: 3s}}],
          phases: [{phases}], expect: [{{measure: lost-volumes, atMost: 0}}, {expect}]}}"
    );
    passing_run(&scenario, manifest)
}

fn replaced(machines: u32) -> String {
    format!("{{measure: replaced, atLeast: {machines}, atMost: {machines}}}")
}

#[test]
fn powered_off_workers_keep_their_disks_during_the_outage() {
    // With the outage rule disabled, only the data guard blocks the replacement of the workers.
    let no_outage = (
        "  resilience:",
        "  repair: { maxUnhealthy: 9, maxConcurrent: 9 }\n  resilience:",
    );
    let phases = "{name: off, for: 40m, faults: [{do: node.kill, where: {pool: workers}}]},
                  {name: back, for: 1h, until: converged}";
    for edits in [&[no_outage][..], &[no_outage, LONGHORN]] {
        simulate(cluster(edits), phases, &replaced(0));
    }
    // Two pods: the third worker has no volume.
    let local = cluster(&[no_outage, LOCAL[0], LOCAL[1]]);
    simulate(local, phases, &replaced(1));
}

#[test]
fn partitioned_workers_are_removed_only_after_their_data_has_moved() {
    let phases =
        "{name: cut, for: 2h, until: converged, changes: [{at: 1m, replace: [workers]}], faults: [
        {do: net.partition, where: {name: workers/1}, at: 30s, for: 6m},
        {do: net.partition, where: {name: workers/2}, at: 30s, for: 6m},
        {do: net.partition, where: {name: workers/3}, at: 30s, for: 6m}]}";
    for edits in [&[][..], &[LONGHORN]] {
        simulate(cluster(edits), phases, &replaced(3));
    }
}

#[test]
fn half_of_the_workers_are_removed_one_at_a_time() {
    let phases =
        "{name: p, for: 2h, until: converged, changes: [{resize: {pool: workers, nodes: 3}}]}";
    for edits in [&[][..], &[LONGHORN]] {
        let mut manifest = cluster(edits);
        manifest.spec.node_pools[1].count = Some(6);
        let served = "{measure: availability, of: users, atLeast: 98%}";
        simulate(manifest, phases, &format!("{served}, {}", replaced(3)));
    }
}

#[test]
fn scale_down_keeps_the_zone_of_a_lost_worker() {
    let phases = "{name: p, for: 2h, until: converged, faults: [{do: node.destroy, where: {name: workers/2}}],
                   changes: [{upgrade: 1.35.3}, {resize: {pool: workers, nodes: 3}}]}";
    let mut manifest = cluster(&[]);
    manifest.spec.node_pools[1].count = Some(4);
    let run = simulate(manifest, phases, "{measure: lost-writes, atMost: 0}");
    assert_eq!(count(&run, "create workers/2 "), 1);
}

#[test]
fn replacements_of_lost_workers_get_the_replicas_again() {
    let lose = |number: u32| {
        format!(
            "{{name: p{number}, for: 30m, faults: [{{do: node.destroy, where: {{name: workers/{number}}}}}]}}"
        )
    };
    let phases = [1, 2, 3].map(lose).join(", ") + ", {name: back, for: 10m, until: available}";
    for edits in [&[][..], &[LONGHORN], &LOCAL] {
        simulate(cluster(edits), &phases, &replaced(3));
    }
}

#[test]
fn hanging_worker_is_restarted_and_not_replaced() {
    let phases = "{name: p, for: 15m, faults: [{do: node.pause, where: {name: workers/1}}]}";
    let run = simulate(cluster(&[]), phases, &replaced(0));
    assert_eq!(count(&run, "restart workers/1"), 1);
}

#[test]
fn local_volumes_are_moved_unless_the_manifest_gives_their_data_up() {
    let phases = "{name: p, for: 30m, changes: [{replace: [workers]}]}";
    let mut manifest = cluster(&LOCAL[..1]);
    simulate(manifest.clone(), phases, &replaced(3));
    manifest.spec.volumes.may_lose = vec!["default/data-orders-1".to_owned()];
    // The data of a volume in `mayLose` survives only in the database's other replicas.
    let mut database = cluster(&LOCAL);
    database.spec.volumes = manifest.spec.volumes;
    let run = simulate(database, phases, "{measure: replaced, atLeast: 2}");
    assert_eq!(
        count(&run, "default/data-orders-1 has lost its last replica"),
        1
    );
}

#[test]
fn upgrade_leaves_all_volumes_writable() {
    let phases = "{name: p, for: 1h, until: converged, changes: [{upgrade: 1.36.0}]}";
    for edits in [&[][..], &[LONGHORN]] {
        let mut manifest = cluster(edits);
        let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
        kubernetes.upgrade.max_unavailable = 3;
        let run = simulate(manifest, phases, &replaced(0));
        assert_eq!(count(&run, "is not writable"), 0);
    }
}

const WITH_PROOF: (&str, &str) = ("  storage:", "  failover: { volumes: true }\n  storage:");

/// A pod on each worker, which may run anywhere.
const ANYWHERE: [(&str, &str); 2] = [
    ("replicas: 2", "replicas: 3"),
    ("spread: { across: zone }", ""),
];

fn worker_fault(edits: &[(&str, &str)], faults: &str, missing: &str) -> RunOutcome {
    simulate(
        cluster(&[&ANYWHERE, edits].concat()),
        &format!("{{name: before, for: 1m}}, {{name: loss, for: 30m, faults: [{faults}]}}"),
        &format!("{{measure: pods-missing, of: orders, {missing}}}"),
    )
}

#[test]
fn volumes_leave_a_machine_that_is_off_or_gone_within_two_minutes() {
    // The stopped machine is started again, and the partition keeps that from causing the recovery.
    let cut = "{do: net.partition, where: {name: workers/1}, for: 5m}";
    let stopped = format!("{cut}, {{do: node.stop, where: {{name: workers/1}}}}");
    for faults in [&stopped, "{do: node.destroy, where: {name: workers/1}}"] {
        for edits in [&[WITH_PROOF][..], &[WITH_PROOF, LONGHORN]] {
            let run = worker_fault(edits, faults, "atMost: 2m");
            assert_eq!(count(&run, "detach workers/1"), 1, "{faults}");
        }
        worker_fault(&[], faults, "atLeast: 4m");
    }
}

#[test]
fn volumes_wait_while_their_writer_may_run() {
    let faults = "{do: net.partition, where: {name: workers/1}, for: 20m},
                  {do: provider.api-error, where: {provider: aws}, share: 100%, for: 20m}";
    let by_force = worker_fault(&[LONGHORN], faults, "atMost: 15m");
    assert!(count(&by_force, "has two writers") > 0);
    let waiting = worker_fault(&[LONGHORN, WITH_PROOF], faults, "atLeast: 18m");
    assert_eq!(count(&waiting, "has two writers"), 0);
}

#[test]
fn workers_being_removed_serve_their_replicas_again_after_an_eviction() {
    let run = simulate(
        cluster(&[LONGHORN, WITH_PROOF]),
        "{name: before, for: 1m},
         {name: off, for: 2m, changes: [{replace: [workers], at: 1s}], faults: [{do: node.stop, where: {role: worker}}]},
         {name: after, for: 3h, until: converged}",
        &replaced(3),
    );
    assert!(count(&run, "detach workers/") > 0);
}
