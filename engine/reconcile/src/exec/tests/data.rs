//! Tests of the data guard before a step, and of steps that wait while data moves.

use super::world::{TestWorld, success};
use super::{executor, initialised, limits, plan, provider, step};
use crate::data_guard::Disruption;
use crate::data_guard::databases::tests::database;
use crate::data_guard::tests::{cluster, worker};
use crate::exec::PlanSummary;
use crate::plan::{DataEffect, Plan, Step, WaitCondition};
use crate::seam::Notice;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, ClusterView, ErrorClass, Verb, VolumeSystem};
use std::sync::Arc;

fn guarded(step: Step, disruption: Disruption) -> Step {
    let effect = DataEffect {
        disruption,
        tolerance: None,
        lost: Vec::new(),
        interrupted: Vec::new(),
    };
    Step {
        data: Some(Box::new(effect)),
        ..step
    }
}

fn delete(number: usize, after: &[u32]) -> Step {
    let delete = step(worker(number), Verb::Delete, provider("a"), after);
    guarded(delete, Disruption::Destroy)
}

fn drain(number: usize) -> Step {
    let node = worker(number).child("worker");
    let drain = step(node, Verb::Drain, AdapterId::Cluster, &[]);
    guarded(drain, Disruption::Interrupt)
}

fn evacuated(number: usize) -> Step {
    let storage = worker(number).child("storage");
    Step {
        until: Some(WaitCondition::Evacuated),
        ..step(storage, Verb::Read, AdapterId::Cluster, &[])
    }
}

/// A Ceph cluster with these replicas, and this many GiB left to copy.
fn ceph(workers: &str, gibibytes: u64) -> ClusterView {
    let mut view = cluster(VolumeSystem::Ceph, (3, 2), workers);
    view.data.bytes_to_copy = gibibytes << 30;
    view
}

/// Executes a plan. `view_at` returns the cluster's view after a given number of seconds.
fn drive(
    plan: &Arc<Plan>,
    view_at: impl Fn(u64) -> ClusterView + 'static,
) -> (PlanSummary, TestWorld) {
    let mut world = TestWorld::new(|_, _| success());
    world.cluster = Box::new(move |now| view_at(Span(now.0).as_secs()));
    (super::drive(&mut world, plan), world)
}

#[test]
fn deletion_is_refused_if_its_replica_has_become_the_last_one() {
    let (summary, world) = drive(&plan(vec![delete(1, &[])]), |_| ceph("Gxx", 0));
    assert_eq!(world.count(&worker(1), Verb::Delete), 0);
    let error = &summary.failed[0].1;
    assert_eq!(error.class, ErrorClass::Refused);
    assert!(
        error
            .detail
            .ends_with("the node has the last replica of shop/db"),
        "{error}"
    );
}

#[test]
fn machine_listed_in_may_lose_is_deleted_without_a_query() {
    let mut plan = Arc::unwrap_or_clone(plan(vec![delete(1, &[])]));
    plan.permissions.may_lose = vec!["w/1".to_owned()];
    let (summary, world) = drive(&Arc::new(plan), |_| ceph("Gxx", 0));
    assert_eq!((summary.done, world.calls.len()), (1, 1));
}

#[test]
fn guard_does_not_rely_on_replicas_that_the_run_has_taken_down() {
    // The cluster continues to report all three replicas as healthy.
    for steps in [
        vec![drain(1), drain(2)],
        vec![delete(1, &[]), delete(2, &[0])],
    ] {
        let (summary, _) = drive(&plan(steps), |_| ceph("GGG", 0));
        assert_eq!((summary.done, summary.failed.len()), (1, 1));
        assert!(summary.failed[0].1.detail.contains("would not be writable"));
    }
}

#[test]
fn drain_waits_for_a_rebuild_and_then_has_its_whole_time() {
    let view_at = |seconds| {
        if seconds < 1_700 {
            ceph("GGR", 1)
        } else {
            ceph("GGG", 0)
        }
    };
    let (summary, world) = drive(&plan(vec![drain(1)]), view_at);
    assert!(summary.is_complete());
    let drained = world.calls.last().unwrap();
    assert!((1_700..1_740).contains(&Span(drained.at.0).as_secs()));
    let call = world.effects.iter().rev().find_map(|effect| match effect {
        crate::seam::Effect::Call { deadline, .. } => Some(deadline.since(drained.at)),
        _ => None,
    });
    assert_eq!(call, Some(limits().timeout(Verb::Drain)));
}

#[test]
fn wait_for_moving_data_is_postponed_and_one_without_progress_fails() {
    let steps = plan(vec![evacuated(1), delete(1, &[0])]);
    let (summary, world) = drive(&steps, |seconds| ceph("GGGR", 500 - seconds / 60));
    assert!(summary.postponed && summary.failed.is_empty());
    assert_eq!(
        (summary.skipped, world.count(&worker(1), Verb::Delete)),
        (2, 0)
    );
    let reasons = world.notices.iter().filter_map(|notice| match notice {
        Notice::Waiting { reason, .. } => Some(reason.as_str()),
        _ => None,
    });
    let reasons: Vec<_> = reasons.collect();
    assert_eq!(
        reasons[1],
        "replicas of shop/db have to move; 499 GiB left to copy"
    );
    assert!(
        (25..=31).contains(&reasons.len()),
        "once for each change: {reasons:?}"
    );

    let (summary, _) = drive(&steps, |_| ceph("GGGR", 500));
    assert!(!summary.postponed);
    let reason = &summary.failed[0].1.detail;
    assert!(reason.starts_with("timed out after 30m: replicas of shop/db"));
    assert!(reason.contains("lower the volumes' replica count"));
    let lowered = |_| cluster(VolumeSystem::Ceph, (2, 2), "GGG");
    assert!(drive(&steps, lowered).0.is_complete());

    let (summary, _) = drive(&steps, |seconds| {
        ceph(if seconds < 600 { "GGGR" } else { "-GGG" }, 0)
    });
    assert!(summary.is_complete());
}

#[test]
fn service_ends_a_wait_for_data_when_a_node_breaks() {
    let steps = plan(vec![evacuated(1)]);
    let mut world = TestWorld::new(|_, _| success());
    world.cluster = Box::new(|now| {
        let is_broken = Span(now.0).as_secs() >= 300;
        ceph(if is_broken { "GGGx" } else { "GGGR" }, 1)
    });
    let mut executor = executor(&steps, &limits(), 1, &initialised());
    executor.yield_to_repairs();
    assert!(world.drive(&mut executor, &steps, &limits(), None));
    assert!(executor.finished().unwrap().postponed);
    assert!((300..340).contains(&Span(world.now.0).as_secs()));
}

#[test]
fn plan_waits_until_the_storage_can_make_a_volume() {
    let wait = Step {
        until: Some(WaitCondition::StorageUsable),
        ..evacuated(1)
    };
    let view_at = |seconds| {
        let mut view = ClusterView::default();
        view.data.unusable = (seconds < 100).then(|| "no OSD".to_owned());
        view
    };
    let (summary, world) = drive(&plan(vec![wait]), view_at);
    assert!(summary.is_complete());
    assert!((100..130).contains(&Span(world.now.0).as_secs()));
}

fn on_replicas(verb: Verb, after: &[u32]) -> Step {
    step(worker(1).child("replicas"), verb, AdapterId::Cluster, after)
}

#[test]
fn replica_is_retired_only_when_the_others_are_current() {
    let retire = guarded(on_replicas(Verb::Retire, &[]), Disruption::Retire);
    let view_at = |seconds| database(if seconds < 300 { "CPL" } else { "CPC" });
    let (summary, world) = drive(&plan(vec![retire]), view_at);
    assert!(summary.is_complete());
    assert!((300..340).contains(&Span(world.calls.last().unwrap().at.0).as_secs()));
}

#[test]
fn machine_waits_for_a_successor_that_catches_up_and_not_for_one_that_is_missing() {
    let wait = Step {
        until: Some(WaitCondition::Replicated),
        ..on_replicas(Verb::Read, &[])
    };
    let steps = plan(vec![wait, delete(1, &[0])]);
    let (summary, _) = drive(&steps, |_| database("RPCL"));
    assert!(summary.postponed && summary.failed.is_empty());
    let (summary, _) = drive(&steps, |_| database("RPC"));
    assert!(summary.failed[0].1.detail.ends_with("lacks a replica"));
    assert!(drive(&steps, |_| database("RPCC")).0.is_complete());
}

#[test]
fn replica_or_primary_that_has_come_to_a_machine_needs_a_new_plan() {
    for (step, workers) in [(delete(1, &[]), "CPC"), (drain(1), "PCC")] {
        let (summary, world) = drive(&plan(vec![step]), move |_| database(workers));
        assert!(summary.postponed);
        assert_eq!(world.calls.len(), 1, "only the question");
    }
}
