use super::MoveAction::{Bind, Cancel, Copy, Evict, Fail, Finish, Record, Return, RollBack, Wait};
use super::VolumeBinding::{Fenced, Source, Target};
use super::*;
use MovePhase::{Binding, Copying, Starting, Stopping, Syncing};

type Change = fn(&mut MoveFacts);

fn state(phase: MovePhase, round: u32) -> MoveState {
    MoveState {
        phase,
        round,
        is_return: false,
    }
}

/// Returns the next action in a phase whose work is done, after applying `change` to the facts.
fn action(phase: MovePhase, change: Change) -> MoveAction {
    let mut facts = MoveFacts {
        source: MoveNode::Ready,
        target: MoveNode::Ready,
        source_stays: false,
        is_feasible: true,
        may_lose_target: false,
        binding: Some(match phase {
            Copying => Source,
            Stopping | Syncing => Fenced,
            Binding | Starting => Target,
        }),
        has_scheduled_pods: false,
        eviction_obstacle: None,
        not_ready: Some("it crashes".to_owned()),
        copy: Some(Ok(())),
    };
    change(&mut facts);
    state(phase, 0).next_action(&facts)
}

#[test]
fn pods_are_evicted_only_after_the_first_copy_and_the_fence() {
    assert_eq!(action(Copying, |it| it.copy = None), Copy);
    let has_budget: Change = |it| it.eviction_obstacle = Some("a budget".to_owned());
    assert_eq!(action(Copying, has_budget), Wait("a budget".to_owned()));
    assert!(matches!(action(Stopping, has_budget), RollBack(..)));
    assert_eq!(action(Copying, |_| {}), Record(state(Stopping, 0)));
    let is_unfenced: Change = |it| (it.binding, it.has_scheduled_pods) = (Some(Source), true);
    assert_eq!(action(Stopping, is_unfenced), Bind(Fenced));
    assert_eq!(action(Stopping, |it| it.has_scheduled_pods = true), Evict);
}

#[test]
fn an_uncertain_final_copy_returns_the_pods_to_the_source_in_a_new_round() {
    assert_eq!(action(Syncing, |_| {}), Record(state(Binding, 0)));
    let changes: [Change; 7] = [
        |it| it.copy = Some(Err("the disk is full".to_owned())),
        |it| it.has_scheduled_pods = true,
        |it| it.binding = Some(Source),
        |it| it.source = MoveNode::Gone,
        |it| it.target = MoveNode::NotReady,
        |it| it.is_feasible = false,
        |it| it.source_stays = true,
    ];
    for change in changes {
        let next = action(Syncing, change);
        assert!(
            matches!(next, Record(it) | RollBack(it, _) if it == state(Copying, 1)),
            "{next:?}"
        );
    }
    let is_fenced: Change = |it| (it.binding, it.source_stays) = (Some(Fenced), true);
    assert_eq!(action(Copying, is_fenced), Bind(Source));
    assert_eq!(action(Copying, |it| it.source_stays = true), Cancel);
}

#[test]
fn the_previous_copy_stays_until_the_pods_are_ready() {
    assert!(matches!(action(Starting, |_| {}), Wait(why) if why.starts_with("it crashes")));
    assert_eq!(action(Starting, |it| it.source_stays = true), Return);
    assert_eq!(action(Starting, |it| it.not_ready = None), Finish);
}

#[test]
fn the_previous_copy_replaces_a_lost_target_only_with_permission() {
    assert!(matches!(
        action(Starting, |it| it.target = MoveNode::Gone),
        Fail(_)
    ));
    assert!(matches!(
        action(Starting, |it| it.may_lose_target = true),
        Wait(_)
    ));
    let is_given_up: Change = |it| {
        (it.target, it.may_lose_target, it.binding) = (MoveNode::Gone, true, Some(Fenced));
    };
    assert_eq!(action(Starting, is_given_up), Record(state(Copying, 1)));
}
