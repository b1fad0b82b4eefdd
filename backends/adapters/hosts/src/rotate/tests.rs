//! Rotations with a simulated node and peers, in which every step can fail in every way.

use super::*;
use quorate_model::call::ErrorClass;

const OLD: MeshKey = MeshKey([1; 32]);
const NEW: MeshKey = MeshKey([2; 32]);

fn machine(n: u8) -> ResourceId {
    ResourceId::new(format!("shop/w/{n}"))
}

/// What happens to a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StepOutcome {
    /// Not done, with an error.
    Refused,
    /// Done, but the answer is lost.
    DoneUnheard,
    /// Not done, and there is no answer.
    LostUnheard,
}

/// A node that knows its key, and peers that know which key has the node's address.
struct RotationWorld {
    live: MeshKey,
    confirmed: bool,
    known: BTreeMap<ResourceId, (BTreeSet<MeshKey>, MeshKey)>,
    /// Machines that never answer.
    dead: BTreeSet<ResourceId>,
    /// Peers that get no handshake.
    deaf: BTreeSet<ResourceId>,
    fails: Option<(RotationAction, StepOutcome)>,
    trace: Vec<RotationAction>,
}

impl RotationWorld {
    fn new() -> Self {
        let knows = || ([OLD].into(), OLD);
        Self {
            live: OLD,
            confirmed: false,
            known: [(machine(2), knows()), (machine(3), knows())].into(),
            dead: BTreeSet::new(),
            deaf: BTreeSet::new(),
            fails: None,
            trace: Vec::new(),
        }
    }

    fn apply(&mut self, step: &RotationStep) -> RotationAnswer {
        if step.action == RotationAction::QueryKey
            && step.wait == DEAD_MAN_TIMEOUT
            && !self.confirmed
        {
            self.live = OLD;
        }
        let shaken = self.live == NEW && !self.deaf.contains(&step.machine);
        if let Some((keys, address)) = self.known.get_mut(&step.machine) {
            match step.action {
                RotationAction::Announce => drop(keys.insert(NEW)),
                RotationAction::MoveAddresses => *address = NEW,
                RotationAction::DropOldKey => drop(keys.remove(&OLD)),
                RotationAction::RevertPeer => {
                    *address = OLD;
                    keys.remove(&NEW);
                }
                RotationAction::CheckHandshake => return RotationAnswer::Handshake(shaken),
                act => panic!("{act:?} on a peer"),
            }
            return RotationAnswer::Done;
        }
        match step.action {
            RotationAction::MakeKey => return RotationAnswer::Key(NEW),
            RotationAction::QueryKey => return RotationAnswer::Key(self.live),
            RotationAction::Switch => self.live = NEW,
            RotationAction::Confirm => self.confirmed = true,
            RotationAction::Revert => {
                assert!(!self.confirmed, "a confirmed key is never reverted");
                self.live = OLD;
            }
            act => panic!("{act:?} on the node"),
        }
        RotationAnswer::Done
    }

    fn answer(&mut self, step: &RotationStep) -> Result<RotationAnswer, ApiError> {
        self.trace.push(step.action);
        let error = |class| Err(ApiError::new(class, format!("{:?} failed", step.action)));
        if self.dead.contains(&step.machine) {
            return error(ErrorClass::Retryable);
        }
        match self.fails {
            Some((act, fate)) if act == step.action => match fate {
                StepOutcome::Refused => error(ErrorClass::Retryable),
                StepOutcome::LostUnheard => error(ErrorClass::Unknown),
                StepOutcome::DoneUnheard => {
                    self.apply(step);
                    error(ErrorClass::Unknown)
                }
            },
            _ => Ok(self.apply(step)),
        }
    }

    fn run(&mut self) -> RotationEnd {
        let peers = self.known.keys().cloned().collect();
        let (mut rotation, mut steps) = Rotation::begin(&machine(1), OLD, peers);
        for _ in 0..100 {
            if let Some(ending) = rotation.end_state() {
                return ending.clone();
            }
            let mut next = Vec::new();
            for step in steps {
                let answer = self.answer(&step);
                next.extend(rotation.handle_answer(&step, answer));
            }
            steps = next;
        }
        panic!("the rotation does not end: {:?}", self.trace);
    }

    /// Checks that every peer that answers has the node's address behind the node's current key.
    fn assert_reachable(&mut self, message: &str) {
        if !self.confirmed {
            // The dead man's switch.
            self.live = OLD;
        }
        for (peer, (keys, address)) in &self.known {
            if !self.dead.contains(peer) {
                assert_eq!(*address, self.live, "{message}: {peer}");
                assert!(keys.contains(&self.live), "{message}: {peer}");
            }
        }
    }
}

#[test]
fn rotation_runs_its_steps_in_order() {
    let mut world = RotationWorld::new();
    let ending = RotationEnd::Rotated {
        key: NEW,
        behind: Vec::new(),
    };
    assert_eq!(world.run(), ending);
    use RotationAction::{
        Announce, CheckHandshake, Confirm, DropOldKey, MakeKey, MoveAddresses, Switch,
    };
    let order = [
        MakeKey,
        Announce,
        Announce,
        Switch,
        MoveAddresses,
        MoveAddresses,
        CheckHandshake,
        CheckHandshake,
        Confirm,
        DropOldKey,
        DropOldKey,
    ];
    assert_eq!(world.trace, order);
    world.assert_reachable("no failure");
    assert!(world.known.values().all(|(keys, _)| *keys == [NEW].into()));
}

#[test]
fn rotation_keeps_keys_consistent_after_any_failure() {
    let acts = [
        RotationAction::MakeKey,
        RotationAction::Announce,
        RotationAction::Switch,
        RotationAction::MoveAddresses,
        RotationAction::CheckHandshake,
        RotationAction::Confirm,
    ];
    for act in acts {
        for fate in [
            StepOutcome::Refused,
            StepOutcome::DoneUnheard,
            StepOutcome::LostUnheard,
        ] {
            let mut world = RotationWorld::new();
            world.fails = Some((act, fate));
            let ending = world.run();
            let message = format!("{act:?} {fate:?}");
            let done = fate == StepOutcome::DoneUnheard
                && matches!(act, RotationAction::Switch | RotationAction::Confirm);
            assert_eq!(
                matches!(ending, RotationEnd::Rotated { .. }),
                done,
                "{message}: {ending:?}"
            );
            assert!(
                done || matches!(ending, RotationEnd::Kept { .. }),
                "{message}: {ending:?}"
            );
            world.assert_reachable(&message);
        }
    }
}

#[test]
fn rotation_ignores_failures_after_confirmation() {
    for fate in [StepOutcome::Refused, StepOutcome::LostUnheard] {
        let mut world = RotationWorld::new();
        world.fails = Some((RotationAction::DropOldKey, fate));
        let RotationEnd::Rotated { key, behind } = world.run() else {
            panic!("the rotation was not confirmed");
        };
        assert_eq!((key, behind.len()), (NEW, 2));
        world.assert_reachable("a peer still has the old key");

        let mut world = RotationWorld::new();
        world.deaf.insert(machine(2));
        world.fails = Some((RotationAction::Revert, fate));
        assert!(matches!(world.run(), RotationEnd::Kept { .. }));
        world.assert_reachable("the dead man's switch restored the old key");
    }
}

#[test]
fn rotation_continues_without_an_unreachable_peer() {
    let mut world = RotationWorld::new();
    world.dead.insert(machine(3));
    let RotationEnd::Rotated { key, behind } = world.run() else {
        panic!("the other peer has the new key");
    };
    assert_eq!(key, NEW);
    assert_eq!(
        behind.into_iter().map(|(id, _)| id).collect::<Vec<_>>(),
        [machine(3)]
    );
    world.assert_reachable("one peer is unreachable");

    world = RotationWorld::new();
    world.dead.extend([machine(2), machine(3)]);
    assert!(matches!(world.run(), RotationEnd::Kept { .. }));
    assert_eq!(world.live, OLD, "no peer could check the new key");
    assert!(!world.trace.contains(&RotationAction::Switch));
}

#[test]
fn rotation_reverts_when_one_peer_has_no_handshake() {
    let mut world = RotationWorld::new();
    world.deaf.insert(machine(3));
    let RotationEnd::Kept { why } = world.run() else {
        panic!("one peer had no handshake");
    };
    assert!(why.detail.contains("shop/w/3"), "{why}");
    assert!(!world.trace.contains(&RotationAction::Confirm));
    let checks = world
        .trace
        .iter()
        .filter(|act| **act == RotationAction::CheckHandshake)
        .count();
    assert_eq!(checks as u32, 2 * HANDSHAKE_CHECKS);
    world.assert_reachable("the old key was restored");
    assert!(world.known.values().all(|(keys, _)| *keys == [OLD].into()));
}

#[test]
fn rotation_queries_the_key_of_a_silent_node() {
    // After the switch the node restores its old key by itself, and the peers restore it, too.
    let (mut rotation, mut steps) = Rotation::begin(&machine(1), OLD, [machine(2)].into());
    let silent = || Err(ApiError::new(ErrorClass::Unknown, "silent"));
    let mut trace = Vec::new();
    while rotation.end_state().is_none() {
        let step = steps.remove(0);
        trace.push(step.action);
        let answer = match step.action {
            RotationAction::MakeKey => Ok(RotationAnswer::Key(NEW)),
            RotationAction::CheckHandshake => Ok(RotationAnswer::Handshake(true)),
            RotationAction::Confirm | RotationAction::QueryKey => silent(),
            _ => Ok(RotationAnswer::Done),
        };
        steps = rotation.handle_answer(&step, answer);
    }
    assert!(matches!(
        rotation.end_state(),
        Some(RotationEnd::Unknown { key: NEW, .. })
    ));
    assert_eq!(
        trace
            .iter()
            .filter(|act| **act == RotationAction::QueryKey)
            .count() as u32,
        KEY_QUERIES
    );
    // The peers keep both keys until it is known which one the node uses.
    assert!(
        !trace.contains(&RotationAction::DropOldKey)
            && !trace.contains(&RotationAction::RevertPeer),
        "{trace:?}"
    );
}

#[test]
fn rotation_works_without_peers() {
    let mut world = RotationWorld::new();
    world.known.clear();
    assert!(matches!(world.run(), RotationEnd::Rotated { key: NEW, .. }));
    assert_eq!(
        world.trace,
        [
            RotationAction::MakeKey,
            RotationAction::Switch,
            RotationAction::Confirm
        ]
    );
}
