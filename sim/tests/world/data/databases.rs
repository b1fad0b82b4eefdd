//! A database on local volumes moves one replica at a time, and loses no write.

use crate::data::{LOCAL, cluster};
use crate::passing::passing_runs;
use quorate_engine::manifest::{Manifest, Workload};
use quorate_sim::outcome::{RunOutcome, Verdict};
use quorate_sim::run::PreparedScenario;
use quorate_sim::suite::suite;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Three replicas in three zones. They lag, so that a failover would lose writes.
fn three_replicas() -> Manifest {
    let edits = [("replicas: 2\n", "replicas: 3\n"), ("lag: 0s", "lag: 2s")];
    cluster(&[LOCAL, edits].concat())
}

/// Plays phases in which no write may be lost, and the database is never down for more than ten seconds.
fn play(manifest: Manifest, phases: &str, machines: u32) -> RunOutcome {
    let scenario = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, phases: [{phases}], expect: [
            {{measure: lost-volumes, atMost: 0}}, {{measure: lost-writes, of: orders, atMost: 0}},
            {{measure: workload-down, atMost: 10s}}, {{measure: replaced, atLeast: {machines}}}]}}"
    );
    passing_runs(&scenario, [("m", manifest)], 1).swap_remove(0)
}

fn count(run: &RunOutcome, text: &str) -> usize {
    run.notes.iter().filter(|it| it.text.contains(text)).count()
}

#[test]
fn workers_are_replaced_with_one_switchover_and_then_upgraded() {
    let replace = "{name: p, for: 1h, until: converged, changes: [{replace: [workers]}]}";
    let run = play(three_replicas(), replace, 3);
    assert_eq!(
        (count(&run, "is given up"), count(&run, "takes over")),
        (3, 1)
    );
    let upgrade = "{name: q, for: 1h, until: converged, changes: [{upgrade: 1.36.0}]}";
    let mut manifest = three_replicas();
    manifest.spec.kubernetes.as_mut().unwrap().upgrade.max_surge = 0;
    let run = play(manifest, &format!("{replace}, {upgrade}"), 3);
    assert_eq!(count(&run, "is given up"), 3);
}

#[test]
fn orchestrator_that_is_killed_again_and_again_finishes_the_move() {
    for every in [37, 41, 53, 67] {
        let phases = format!(
            "{{name: p, for: 30m, changes: [{{replace: [workers]}}],
               faults: [{{do: orchestrator.crash, every: {every}s}}]}},
             {{name: q, for: 1h, until: converged}}"
        );
        let run = play(three_replicas(), &phases, 3);
        assert_eq!(count(&run, "is given up"), 3, "{every}");
    }
}

#[test]
fn suite_replaces_the_workers_and_leaves_the_provider() {
    let manifest = three_replicas();
    let failures = suite(&Arc::new(manifest.clone()), "m").expect("the mesh has room");
    let manifests = BTreeMap::from([("m".to_owned(), manifest)]);
    for name in ["workers-replaced", "provider-left", "upgrade"] {
        let found = failures.iter().find(|it| it.scenario.name == name);
        let scenario = found.expect(name).scenario.clone();
        let run = PreparedScenario::new(scenario, &manifests).run(1);
        assert_eq!(
            run.verdict,
            Verdict::Pass,
            "{name}: {:?}",
            run.diagnosis.cause
        );
    }
}

#[test]
fn cause_of_an_unfinished_move_is_the_held_worker_and_not_a_wait_that_has_ended() {
    let scenario = serde_json::json!({
        "apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "s", "manifest": "m",
        "phases": [{"name": "p", "for": "1h", "until": "converged", "changes": [{"leave": "aws"}]}],
        "expect": [{"measure": "lost-volumes", "atMost": 0}],
    });
    let scenario = serde_json::from_value(scenario).expect("a valid scenario");
    let manifests = BTreeMap::from([("m".to_owned(), cluster(&LOCAL[..1]))]);
    let run = PreparedScenario::new(scenario, &manifests).run(1);
    assert!(count(&run, " waits ") > 0, "etcd has made a step wait");
    let cause = run.diagnosis.cause.expect("it does not end").text;
    assert!(cause.starts_with("Quorate holds workers/"), "{cause}");
}

#[test]
fn operator_promotes_a_replica_only_after_the_loss_is_detected() {
    let takes_over_after = |operator: Option<&str>, is_fast: bool| {
        let mut manifest = three_replicas();
        manifest.spec.failover = serde_json::from_str("{}").expect("the defaults");
        let workloads = &mut manifest.spec.workloads;
        workloads[0].operator = operator.map(str::to_owned);
        let data = workloads[0].data.as_mut().expect("it has data");
        data.replication.as_mut().expect("a database").fast_failover = is_fast;
        workloads.push(Workload {
            replicas: 3,
            spread: workloads[0].spread,
            ..Workload::named("operator")
        });
        let seconds = (1..=3).filter_map(|worker| {
            let scenario = format!(
                "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, expect: [{{measure: lost-volumes, atMost: 0}}],
                  phases: [{{name: p, for: 9m, faults: [{{do: net.partition, where: {{name: workers/{worker}}}}}]}}]}}"
            );
            let run = passing_runs(&scenario, [("m", manifest.clone())], 1).swap_remove(0);
            let note = run.notes.iter().find(|it| it.text.contains("takes over"))?;
            Some(note.at.0 / 1_000_000_000)
        });
        seconds.max().expect("one worker has the primary")
    };
    assert!((20..25).contains(&takes_over_after(None, false)));
    assert!((55..85).contains(&takes_over_after(Some("operator"), false)));
    assert!((22..42).contains(&takes_over_after(Some("operator"), true)));
}
