//! A database on local volumes moves one replica at a time, and loses no write.

use crate::data::{LOCAL, cluster};
use crate::inputs::{prepare, standard_failure};
use crate::passing::{count, passing_run, time_of};
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_manifest::manifest::{Manifest, Workload};

/// Three replicas in three zones. They lag, so that a failover would lose writes.
fn three_replicas() -> Manifest {
    let edits = [("replicas: 2\n", "replicas: 3\n"), ("lag: 0s", "lag: 2s")];
    cluster(&[LOCAL, edits].concat())
}

/// Simulates phases in which no write may be lost, and the database may not be down for more than ten seconds.
fn simulate(manifest: Manifest, phases: &str, machines: u32) -> RunOutcome {
    let scenario = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, phases: [{phases}], expect: [
            {{measure: lost-volumes, atMost: 0}}, {{measure: lost-writes, of: orders, atMost: 0}},
            {{measure: workload-down, atMost: 10s}}, {{measure: replaced, atLeast: {machines}, atMost: {machines}}}]}}"
    );
    passing_run(&scenario, manifest)
}

#[test]
fn workers_are_replaced_with_one_switchover_and_then_upgraded() {
    let replace = "{name: p, for: 1h, until: converged, changes: [{replace: [workers]}]}";
    let run = simulate(three_replicas(), replace, 3);
    assert_eq!(count(&run, " is removed"), 3);
    assert_eq!(count(&run, "takes over"), 1);
    let upgrade = "{name: q, for: 1h, until: converged, changes: [{upgrade: 1.36.0}]}";
    let mut manifest = three_replicas();
    manifest.spec.kubernetes.as_mut().unwrap().upgrade.max_surge = 0;
    let run = simulate(manifest, &format!("{replace}, {upgrade}"), 3);
    assert_eq!(count(&run, " is removed"), 3);
}

#[test]
fn orchestrator_that_is_killed_again_and_again_finishes_the_move() {
    for every in [37, 41, 53, 67] {
        let phases = format!(
            "{{name: p, for: 30m, changes: [{{replace: [workers]}}],
               faults: [{{do: orchestrator.crash, every: {every}s}}]}},
             {{name: q, for: 1h, until: converged}}"
        );
        let run = simulate(three_replicas(), &phases, 3);
        assert_eq!(count(&run, " is removed"), 3, "{every}");
    }
}

#[test]
fn rollback_restores_the_old_volume_while_the_new_replica_catches_up() {
    let replace = "changes: [{replace: [workers]}]";
    let phase = format!("{{name: p, for: 1h, until: converged, {replace}}}");
    let removal = time_of(&simulate(three_replicas(), &phase, 3), " is removed");
    let removed_at = removal.expect("a replica moves").0 / 1_000_000_000;
    for delay in [1, 20] {
        let scenario = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, phases: [
                {{name: p, for: {}s, {replace}}},
                {{name: q, for: 1h, until: converged, changes: [{{apply: m}}], faults: [{{do: orchestrator.crash, for: 1s}}]}}],
              expect: [{{measure: lost-volumes, atMost: 0}}, {{measure: lost-writes, of: orders, atMost: 0}}]}}",
            removed_at + delay
        );
        let run = passing_run(&scenario, three_replicas());
        let counts = [" is removed", "has its old volume again"].map(|it| count(&run, it));
        assert_eq!(counts, [1, 1], "{delay}");
    }
}

#[test]
fn move_continues_when_a_person_deletes_the_claim_of_a_destroyed_worker_at_once() {
    let scenario = "{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, phases: [
        {name: p, for: 10s, changes: [{replace: [workers]}], faults: [{do: node.destroy, where: {name: workers/2}}]},
        {name: q, for: 1h, until: converged, changes: [{restoreVolumes: true}]}],
        expect: [{measure: replaced, atLeast: 2}]}";
    let run = passing_run(scenario, three_replicas());
    assert_eq!(count(&run, " is removed"), 2);
}

#[test]
fn suite_replaces_the_workers_and_leaves_the_provider() {
    let manifest = three_replicas();
    for name in ["workers-replaced", "provider-left", "upgrade"] {
        let run = standard_failure(&manifest, name).run(1);
        let cause = &run.diagnosis.cause;
        assert_eq!(run.verdict, Verdict::Pass, "{name}: {cause:?}");
    }
}

#[test]
fn cause_of_an_unfinished_move_is_the_blocked_workers_and_not_a_short_wait() {
    let leave_within = |limit: &str| {
        let scenario = serde_json::json!({
            "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "s", "manifest": "m",
            "phases": [{"name": "p", "for": limit, "until": "converged", "changes": [{"leave": "aws"}]}],
            "expect": [{"measure": "lost-volumes", "atMost": 0}],
        });
        let scenario = serde_json::from_value(scenario).expect("a scenario");
        // The only pod of a workload is not moved without the manifest's permission.
        let single = cluster(&[LOCAL[0], ("replicas: 2\n", "replicas: 1\n")]);
        prepare(scenario, single).run(1)
    };
    let after_wait = leave_within("1h");
    let mut notes = after_wait.notes.iter();
    let wait = notes.rfind(|it| it.text.contains(" waits "));
    let wait = wait.expect("etcd has made a step wait");
    let during_wait = leave_within(&format!("{}ms", wait.at.0 / 1_000_000 + 100));
    for run in [after_wait, during_wait] {
        let cause = run.diagnosis.cause.expect("it does not end").text;
        assert!(
            cause.starts_with("Quorate blocks changes to workers/"),
            "{cause}"
        );
        assert!(cause.ends_with(" more; see the replay)"), "{cause}");
    }
}

/// Returns the cluster with failover agents, and a database operator with this many replicas.
fn with_operator(replicas: u32, is_fast: bool) -> Manifest {
    let mut manifest = three_replicas();
    manifest.spec.failover = serde_json::from_str(r#"{"pods": true}"#).expect("valid settings");
    let workloads = &mut manifest.spec.workloads;
    workloads[0].operator = Some("operator".to_owned());
    let data = workloads[0].data.as_mut().expect("it has data");
    data.replication.as_mut().expect("a database").fast_failover = is_fast;
    workloads.push(Workload {
        replicas,
        spread: workloads[0].spread,
        ..Workload::named("operator")
    });
    manifest
}

/// Partitions the workers of each set in turn, and returns the longest time in seconds until a replica takes over.
fn max_takeover_seconds(manifest: &Manifest, sets: [&[u32]; 3]) -> u64 {
    let seconds = sets.into_iter().filter_map(|workers| {
        let fault = |it| format!("{{do: net.partition, where: {{name: workers/{it}}}}}");
        let faults = workers.iter().map(fault).collect::<Vec<_>>().join(", ");
        let scenario = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, expect: [{{measure: lost-volumes, atMost: 0}}],
              phases: [{{name: p, for: 9m, faults: [{faults}]}}]}}"
        );
        let run = passing_run(&scenario, manifest.clone());
        Some(time_of(&run, "takes over")?.0 / 1_000_000_000)
    });
    seconds.max().expect("one worker has the primary")
}

#[test]
fn operator_promotes_a_replica_only_after_the_loss_is_detected() {
    let seconds = |manifest| max_takeover_seconds(&manifest, [&[1], &[2], &[3]]);
    assert!((20..25).contains(&seconds(three_replicas())));
    assert!((55..85).contains(&seconds(with_operator(3, false))));
    assert!((22..42).contains(&seconds(with_operator(3, true))));
}

#[test]
fn operator_that_is_lost_with_the_primary_is_evicted_when_its_lease_has_expired() {
    let seconds = max_takeover_seconds(&with_operator(1, true), [&[1, 2], &[2, 3], &[1, 3]]);
    // The sum of the Lease's expiry, the start of a pod, and the failover.
    assert!((38..58).contains(&seconds), "{seconds}");
}
