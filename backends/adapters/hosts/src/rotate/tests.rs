//! Rotations with a simulated node and peers, in which every step can fail in every way.

use super::*;
use RotationAction::{
    Announce, CheckHandshake, Confirm, DropOldKey, MakeKey, MoveAddresses, QueryKey, Revert,
    RevertPeer, Switch,
};
use quorate_model::call::ErrorClass;

const OLD: MeshKey = MeshKey([1; 32]);
const NEW: MeshKey = MeshKey([2; 32]);

fn machine(n: u8) -> ResourceId {
    ResourceId::new(format!("shop/w/{n}"))
}

/// How a step fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StepFailure {
    /// Not done, with an error.
    Refused,
    /// Done, but the response is lost.
    ResponseLost,
    /// Not done, and there is no response.
    RequestLost,
}

/// A node that knows its key, and peers that know which key has the node's address.
struct RotationWorld {
    live: MeshKey,
    confirmed: bool,
    known: BTreeMap<ResourceId, (BTreeSet<MeshKey>, MeshKey)>,
    /// Machines that never respond.
    dead: BTreeSet<ResourceId>,
    without_handshake: BTreeSet<ResourceId>,
    fails: Option<(RotationAction, StepFailure)>,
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
            without_handshake: BTreeSet::new(),
            fails: None,
            trace: Vec::new(),
        }
    }

    fn apply(&mut self, step: &RotationStep) -> RotationResponse {
        if step.action == QueryKey && step.wait == DEAD_MAN_TIMEOUT && !self.confirmed {
            self.live = OLD;
        }
        let has_handshake = self.live == NEW && !self.without_handshake.contains(&step.machine);
        if let Some((keys, address)) = self.known.get_mut(&step.machine) {
            match step.action {
                Announce => drop(keys.insert(NEW)),
                MoveAddresses => *address = NEW,
                DropOldKey => drop(keys.remove(&OLD)),
                RevertPeer => {
                    *address = OLD;
                    keys.remove(&NEW);
                }
                CheckHandshake => {
                    return RotationResponse::Handshake(has_handshake);
                }
                action => panic!("{action:?} on a peer"),
            }
            return RotationResponse::Done;
        }
        match step.action {
            MakeKey => return RotationResponse::Key(NEW),
            QueryKey => return RotationResponse::Key(self.live),
            Switch => self.live = NEW,
            Confirm => self.confirmed = true,
            Revert => {
                assert!(!self.confirmed, "a confirmed key is never reverted");
                self.live = OLD;
            }
            action => panic!("{action:?} on the node"),
        }
        RotationResponse::Done
    }

    fn respond(&mut self, step: &RotationStep) -> Result<RotationResponse, ApiError> {
        self.trace.push(step.action);
        let error = |class| Err(ApiError::new(class, format!("{:?} failed", step.action)));
        if self.dead.contains(&step.machine) {
            return error(ErrorClass::Retryable);
        }
        match self.fails {
            Some((action, failure)) if action == step.action => match failure {
                StepFailure::Refused => error(ErrorClass::Retryable),
                StepFailure::RequestLost => error(ErrorClass::Unknown),
                StepFailure::ResponseLost => {
                    self.apply(step);
                    error(ErrorClass::Unknown)
                }
            },
            _ => Ok(self.apply(step)),
        }
    }

    fn run(&mut self) -> RotationOutcome {
        let peers = self.known.keys().cloned().collect();
        let (mut rotation, mut steps) = Rotation::start(&machine(1), OLD, peers);
        for _ in 0..100 {
            if let Some(outcome) = rotation.outcome() {
                return outcome.clone();
            }
            let mut next = Vec::new();
            for step in steps {
                let response = self.respond(&step);
                next.extend(rotation.handle_response(&step, response));
            }
            steps = next;
        }
        panic!("the rotation does not end: {:?}", self.trace);
    }

    /// Runs a rotation that has to end with the new key, and returns the peers that are outdated.
    fn rotate(&mut self) -> Vec<ResourceId> {
        match self.run() {
            RotationOutcome::Rotated {
                key: NEW,
                outdated_peers,
            } => outdated_peers.into_iter().map(|(id, _)| id).collect(),
            other => panic!("{other:?}"),
        }
    }

    /// Checks that every responding peer routes the node's address to the node's current key.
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
    assert!(world.rotate().is_empty());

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
    let actions = [
        MakeKey,
        Announce,
        Switch,
        MoveAddresses,
        CheckHandshake,
        Confirm,
    ];
    for action in actions {
        for failure in [
            StepFailure::Refused,
            StepFailure::ResponseLost,
            StepFailure::RequestLost,
        ] {
            let mut world = RotationWorld::new();
            world.fails = Some((action, failure));
            let outcome = world.run();
            let message = format!("{action:?} {failure:?}");
            let done = failure == StepFailure::ResponseLost && matches!(action, Switch | Confirm);
            assert_eq!(
                matches!(outcome, RotationOutcome::Rotated { .. }),
                done,
                "{message}: {outcome:?}"
            );
            assert!(
                done || matches!(outcome, RotationOutcome::Kept { .. }),
                "{message}: {outcome:?}"
            );
            world.assert_reachable(&message);
        }
    }
}

#[test]
fn rotation_ignores_failures_after_confirmation() {
    for failure in [StepFailure::Refused, StepFailure::RequestLost] {
        let mut world = RotationWorld::new();
        world.fails = Some((DropOldKey, failure));
        assert_eq!(world.rotate().len(), 2);
        world.assert_reachable("a peer still has the old key");

        let mut world = RotationWorld::new();
        world.without_handshake.insert(machine(2));
        world.fails = Some((Revert, failure));
        assert!(matches!(world.run(), RotationOutcome::Kept { .. }));
        world.assert_reachable("the dead man's switch restored the old key");
    }
}

#[test]
fn rotation_continues_without_an_unreachable_peer() {
    let mut world = RotationWorld::new();
    world.dead.insert(machine(3));
    assert_eq!(world.rotate(), [machine(3)]);
    world.assert_reachable("one peer is unreachable");

    world = RotationWorld::new();
    world.dead.extend([machine(2), machine(3)]);
    assert!(matches!(world.run(), RotationOutcome::Kept { .. }));
    assert_eq!(world.live, OLD, "no peer could check the new key");
    assert!(!world.trace.contains(&Switch));
}

#[test]
fn rotation_reverts_when_one_peer_has_no_handshake() {
    let mut world = RotationWorld::new();
    world.without_handshake.insert(machine(3));
    let RotationOutcome::Kept { why } = world.run() else {
        panic!("one peer had no handshake");
    };
    assert!(why.detail.contains("shop/w/3"), "{why}");
    assert!(!world.trace.contains(&Confirm));
    let checks = world.trace.iter().filter(|it| **it == CheckHandshake);
    assert_eq!(checks.count() as u32, 2 * HANDSHAKE_CHECKS);
    world.assert_reachable("the old key was restored");
    assert!(world.known.values().all(|(keys, _)| *keys == [OLD].into()));
}

#[test]
fn rotation_queries_the_key_of_an_unreachable_node() {
    // After the switch the node restores its old key by itself, and the peers restore it, too.
    let (mut rotation, mut steps) = Rotation::start(&machine(1), OLD, [machine(2)].into());
    let no_response = || Err(ApiError::new(ErrorClass::Unknown, "silent"));
    let mut trace = Vec::new();
    while rotation.outcome().is_none() {
        let step = steps.remove(0);
        trace.push(step.action);
        let response = match step.action {
            MakeKey => Ok(RotationResponse::Key(NEW)),
            CheckHandshake => Ok(RotationResponse::Handshake(true)),
            Confirm | QueryKey => no_response(),
            _ => Ok(RotationResponse::Done),
        };
        steps = rotation.handle_response(&step, response);
    }
    assert!(matches!(
        rotation.outcome(),
        Some(RotationOutcome::Unknown { key: NEW, .. })
    ));
    let queries = trace.iter().filter(|it| **it == QueryKey);
    assert_eq!(queries.count() as u32, KEY_QUERIES);
    // The peers keep both keys until it is known which one the node uses.
    assert!(
        !trace.contains(&DropOldKey) && !trace.contains(&RevertPeer),
        "{trace:?}"
    );
}

#[test]
fn rotation_works_without_peers() {
    let mut world = RotationWorld::new();
    world.known.clear();
    world.rotate();
    assert_eq!(world.trace, [MakeKey, Switch, Confirm]);
}
