//! Changes of etcd's membership, and the quorum guard before them.

use super::world::{CallResponse, TestWorld, error, success};
use super::{drive_with, limits, machine, plan, step};
use crate::plan::{Plan, Step};
use crate::quorum::{FailureTolerance, MemberChange};
use crate::seam::Notice;
use crate::tests::assert_contains;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, ApiError, ErrorClass, MemberView, Verb};
use quorate_model::resource::ResourceId;
use std::sync::Arc;

fn members(n: usize, healthy: usize) -> Vec<MemberView> {
    (0..n)
        .map(|i| MemberView {
            machine: machine(i),
            learner: false,
            started: true,
            healthy: i < healthy,
            leader: i == 0,
        })
        .collect()
}

/// A world in which all calls succeed, with this many members and healthy members.
fn with_members(count: usize, healthy: usize) -> TestWorld {
    let mut world = TestWorld::new(|_, _| success());
    world.members = members(count, healthy);
    world
}

fn change(verb: Verb, number: usize, after: &[u32]) -> Step {
    let id = machine(number);
    let change = match verb {
        Verb::AddLearner => MemberChange::AddLearner(id.clone()),
        Verb::Promote => MemberChange::Promote(id.clone()),
        Verb::MoveLeader => MemberChange::MoveLeader(id.clone()),
        _ => MemberChange::Remove(id.clone()),
    };
    Step {
        change: Some(change),
        ..step(id.child("etcd"), verb, AdapterId::Cluster, after)
    }
}

fn drive(world: &mut TestWorld, plan: &Arc<Plan>) -> (u32, Vec<(String, ApiError)>) {
    let summary = super::drive(world, plan);
    (summary.done, summary.failed)
}

#[test]
fn guard_allows_one_of_two_concurrent_removals() {
    let plan = plan(vec![
        change(Verb::RemoveMember, 1, &[]),
        change(Verb::RemoveMember, 2, &[]),
    ]);
    let mut world = with_members(3, 3);
    let (done, failed) = drive(&mut world, &plan);
    assert_eq!((done, world.members.len()), (1, 2));
    assert_eq!(failed.len(), 1);
    assert_eq!(failed[0].1.class, ErrorClass::Refused);
    let refusal = "leaves 1 of the 3 voters that the manifest declares";
    assert_contains(&failed[0].1.detail, refusal);
}

#[test]
fn dead_member_is_replaced_in_plan_order() {
    let plan = plan(vec![
        change(Verb::RemoveMember, 2, &[]),
        change(Verb::AddLearner, 3, &[0]),
        change(Verb::Promote, 3, &[1]),
    ]);
    let mut world = with_members(3, 2);
    let (done, failed) = drive(&mut world, &plan);
    assert_eq!((done, failed.as_slice()), (3, &[][..]));
    assert_eq!((world.members.len(), world.min_tolerance), (3, 0));
    assert!(world.members.iter().all(|m| !m.learner && m.healthy));
}

#[test]
fn member_that_has_returned_is_not_removed_as_a_dead_one() {
    let tolerance = |healthy, voters| Some(FailureTolerance { voters, healthy });
    // The number of voters, the healthy voters at planning time and at execution time, and the voters in the end.
    for (voters, planned, healthy, left) in [(3, 2, 3, 3), (3, 2, 2, 2), (3, 3, 3, 2), (4, 3, 4, 3)]
    {
        let remove = Step {
            tolerance: tolerance(planned.min(voters - 1), voters - 1),
            ..change(Verb::RemoveMember, voters as usize - 1, &[])
        };
        let plan = Arc::new(Plan {
            steps: vec![remove],
            tolerance: tolerance(planned, voters),
            ..Plan::default()
        });
        let mut world = with_members(voters as usize, healthy);
        let (_, failed) = drive(&mut world, &plan);
        assert_eq!((world.members.len(), failed), (left, vec![]));
        let is_postponed = |it: &Notice| matches!(it, Notice::Postponed { .. });
        assert_eq!(
            world.notices.iter().any(is_postponed),
            left == voters as usize
        );
    }
}

#[test]
fn refused_change_is_retried_until_allowed() {
    // The first four reads of the cluster fail.
    let plan = plan(vec![change(Verb::AddLearner, 3, &[])]);
    let mut world = TestWorld::new(move |call, nth| {
        if call.verb == Verb::Read && nth < 4 {
            let busy = ApiError::new(ErrorClass::Retryable, "no leader");
            return CallResponse::Error(Span::from_ms(100), busy);
        }
        success()
    });
    world.members = members(3, 3);
    let (done, _) = drive(&mut world, &plan);
    assert_eq!((done, world.members.len()), (1, 4));

    let mut world = with_members(3, 2);
    let (done, failed) = drive(&mut world, &plan);
    assert_eq!((done, world.members.len()), (0, 3));
    assert_eq!(failed[0].1.class, ErrorClass::Refused);
    assert_contains(&failed[0].1.detail, "2 of 3 are");
    assert!(
        world.count(&ResourceId::new("shop"), Verb::Read) > 100,
        "it asks until its deadline"
    );
    let is_retry = |it: &&Notice| matches!(it, Notice::Retrying { .. });
    let retries = world.notices.iter().filter(is_retry).count();
    assert_eq!(retries, 1, "the same error is reported once");
}

#[test]
fn leader_moves_before_its_member_is_removed() {
    let remove = change(Verb::RemoveMember, 0, &[0]);
    let whole = plan(vec![change(Verb::MoveLeader, 0, &[]), remove.clone()]);
    let mut world = with_members(3, 3);
    let (done, _) = drive(&mut world, &whole);
    assert_eq!((done, world.members.len(), world.min_tolerance), (2, 2, 0));

    let alone = plan(vec![Step {
        after: Vec::new(),
        ..remove
    }]);
    let mut world = with_members(3, 3);
    let (done, failed) = drive(&mut world, &alone);
    assert_eq!((done, world.members.len()), (0, 3));
    assert_contains(&failed[0].1.detail, "move leadership");
}

#[test]
fn change_already_made_needs_no_call() {
    let plan = plan(vec![
        change(Verb::AddLearner, 1, &[]),
        change(Verb::Promote, 1, &[]),
        change(Verb::MoveLeader, 1, &[]),
        change(Verb::RemoveMember, 9, &[]),
    ]);
    let mut world = with_members(3, 3);
    let (done, failed) = drive(&mut world, &plan);
    assert_eq!((done, failed.len()), (4, 0));
    assert!(world.calls.iter().all(|made| made.call.verb == Verb::Read));
}

#[test]
fn member_change_without_a_response_is_checked_before_a_repeat() {
    let plan = plan(vec![change(Verb::RemoveMember, 2, &[])]);
    let mut world = TestWorld::new(|call, _| {
        if call.verb == Verb::RemoveMember {
            return CallResponse::DoneAndLost(Span::from_secs(1));
        }
        success()
    });
    world.members = members(3, 3);
    let (done, _) = drive(&mut world, &plan);
    assert_eq!((done, world.members.len()), (1, 2));
    let call = machine(2).child("etcd");
    assert_eq!(
        world.count(&call, Verb::RemoveMember),
        1,
        "the members showed that it was done"
    );
}

#[test]
fn force_overrides_policy_with_a_notice() {
    let plan = plan(vec![change(Verb::RemoveMember, 1, &[])]);
    let mut limits = limits();
    limits.guard.policy.force = true;
    let mut world = with_members(2, 2);
    drive_with(&mut world, &plan, &limits);
    assert_eq!(world.members.len(), 1);
    let is_forced = |it: &Notice| matches!(it, Notice::Forced { .. });
    assert!(world.notices.iter().any(is_forced));
}

#[test]
fn refusal_by_etcd_is_retried() {
    let plan = plan(vec![change(Verb::RemoveMember, 2, &[])]);
    let mut world = TestWorld::new(|call, nth| {
        if call.verb == Verb::RemoveMember && nth < 3 {
            return error(ErrorClass::Refused);
        }
        success()
    });
    world.members = members(3, 3);
    let (done, _) = drive(&mut world, &plan);
    assert_eq!((done, world.members.len()), (1, 2));
    let reads = world.count(&ResourceId::new("shop"), Verb::Read);
    assert_eq!(reads, 4, "the guard is asked before each attempt");
}

#[test]
fn guard_reads_the_cluster_again_after_five_seconds() {
    // A rate limit pauses the adapter for a minute after the cluster was read, so it is read again.
    let plan = plan(vec![
        change(Verb::RemoveMember, 2, &[]),
        step(machine(5), Verb::Drain, AdapterId::Cluster, &[]),
    ]);
    let mut world = TestWorld::new(|call, nth| {
        if call.verb == Verb::Drain && nth == 0 {
            let mut error = ApiError::new(ErrorClass::Retryable, "429");
            error.retry_after = Some(Span::from_secs(60));
            return CallResponse::Error(Span::from_ms(100), error);
        }
        success()
    });
    world.members = members(3, 3);
    let (done, _) = drive(&mut world, &plan);
    assert_eq!((done, world.members.len()), (2, 2));
    assert_eq!(world.count(&ResourceId::new("shop"), Verb::Read), 2);
}

#[test]
fn cancel_after_the_guard_skips_the_change() {
    let plan = plan(vec![change(Verb::RemoveMember, 2, &[])]);
    let mut world = with_members(3, 3);
    world.cancel_at = Some(world.now + Span::from_ms(100));
    let (done, failed) = drive(&mut world, &plan);
    assert_eq!((done, failed.len()), (0, 0));
    assert_eq!((world.calls.len(), world.members.len()), (1, 3));
}

#[test]
fn changes_after_one_that_timed_out_wait_only_a_minute() {
    let join = |number: usize| Step {
        settled: Vec::from_iter((number as u32).checked_sub(4)),
        deadline: Span::from_secs(600),
        ..change(Verb::AddLearner, number, &[])
    };
    let mut world = with_members(3, 2);
    let (_, failed) = drive(&mut world, &plan((3..8).map(join).collect()));
    assert_eq!(failed.len(), 5);
    assert_contains(&failed[4].1.detail, "2 of 3 are");
    let took = world.now.since(quorate_manifest::time::Time::ZERO);
    assert!(
        (Span::from_secs(840)..Span::from_secs(900)).contains(&took),
        "{took}"
    );
}
