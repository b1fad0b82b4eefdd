//! Replaces the mesh key of a node while the mesh is in use. This file decides the next step. It is
//! a pure state machine, without scripts, clock and connections.
//!
//! The node creates a new key. Its peers add it beside the old one. The node switches to the new
//! key and starts a dead man's switch, which restores the old key unless the new one is confirmed.
//! The peers move the node's addresses to the new key. When all of them have seen a handshake, the
//! node confirms the new key and deletes the old one. Any earlier failure leads back to the old
//! key. Unreachable peers are skipped.

mod drive;
mod phases;
mod step;

pub use step::{RotationAction, RotationAnswer, RotationEnd, RotationStep};

use quorate_model::call::ApiError;
use quorate_model::mesh::MeshKey;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// After this time the node restores the old key, unless the new one is confirmed.
pub const DEAD_MAN_TIMEOUT: Duration = Duration::from_secs(60);

/// How often a peer checks for a handshake with the new key, once a second. WireGuard repeats an
/// unanswered handshake after 5 s (Rekey-Timeout), so there is time for two attempts.
const HANDSHAKE_CHECKS: u32 = 15;

/// How often to query the key of a node if it is not known.
const KEY_QUERIES: u32 = 4;

/// The phase of a rotation.
#[derive(Debug, Clone, PartialEq, Eq)]
enum RotationPhase {
    Making,
    Announcing,
    Switching,
    /// It is not known whether the node has made this change, so it is asked for its key.
    KeyUnknown {
        change: KeyChange,
        asked: u32,
        why: ApiError,
    },
    Moving,
    Checking {
        asked: u32,
    },
    Confirming,
    Dropping,
    Reverting {
        why: ApiError,
    },
    RevertingPeers {
        why: ApiError,
    },
    Ended(RotationEnd),
}

/// A change of the node's own key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KeyChange {
    /// From the old key to the new one.
    Switch,
    /// The new key stays.
    Confirm,
}

/// The rotation of the key of one node.
#[derive(Debug, Clone)]
pub struct Rotation {
    node: ResourceId,
    old: MeshKey,
    new: Option<MeshKey>,
    /// Peers that have the new key.
    announced: BTreeSet<ResourceId>,
    outdated: BTreeMap<ResourceId, ApiError>,
    /// Peers that have not answered in this phase yet.
    open: BTreeSet<ResourceId>,
    /// The first error of the phase.
    error: Option<ApiError>,
    phase: RotationPhase,
}

impl Rotation {
    /// Starts the rotation of `node`, which has the key `old` and tunnels to `peers`. Returns the
    /// first steps, too.
    #[must_use]
    pub fn begin(
        node: &ResourceId,
        old: MeshKey,
        peers: BTreeSet<ResourceId>,
    ) -> (Self, Vec<RotationStep>) {
        assert!(!peers.contains(node), "a node is not its own peer");
        let rotation = Self {
            node: node.clone(),
            old,
            new: None,
            announced: peers,
            outdated: BTreeMap::new(),
            open: BTreeSet::new(),
            error: None,
            phase: RotationPhase::Making,
        };
        let steps = rotation.node_step(RotationAction::MakeKey, Duration::ZERO);
        (rotation, steps)
    }

    /// The new key, if the node has created it.
    #[must_use]
    pub fn new_key(&self) -> Option<MeshKey> {
        self.new
    }

    /// The end of the rotation, if it has ended.
    #[must_use]
    pub fn end_state(&self) -> Option<&RotationEnd> {
        match &self.phase {
            RotationPhase::Ended(ending) => Some(ending),
            RotationPhase::Making
            | RotationPhase::Announcing
            | RotationPhase::Switching
            | RotationPhase::KeyUnknown { .. }
            | RotationPhase::Moving
            | RotationPhase::Checking { .. }
            | RotationPhase::Confirming
            | RotationPhase::Dropping
            | RotationPhase::Reverting { .. }
            | RotationPhase::RevertingPeers { .. } => None,
        }
    }

    /// Takes the answer to a step, and returns the next steps, which can run at the same time.
    /// There are none if other answers are missing, or if the rotation has ended.
    ///
    /// # Panics
    /// If the step was not open.
    pub fn handle_answer(
        &mut self,
        step: &RotationStep,
        response: Result<RotationAnswer, ApiError>,
    ) -> Vec<RotationStep> {
        let on_node = step.machine == self.node;
        assert!(
            on_node || self.open.remove(&step.machine),
            "{step:?} is open"
        );
        match (self.phase.clone(), step.action) {
            (RotationPhase::Making, RotationAction::MakeKey) => self.made(response),
            (RotationPhase::Announcing, RotationAction::Announce) => self.announced(step, response),
            (RotationPhase::Switching, RotationAction::Switch) => self.switched(response),
            (RotationPhase::KeyUnknown { change, asked, why }, RotationAction::QueryKey) => {
                self.key_queried(change, asked, why, response)
            }
            (RotationPhase::Moving, RotationAction::MoveAddresses) => self.moved(response),
            (RotationPhase::Checking { asked }, RotationAction::CheckHandshake) => {
                self.checked(step, asked, response)
            }
            (RotationPhase::Confirming, RotationAction::Confirm) => self.confirmed(response),
            (RotationPhase::Dropping, RotationAction::DropOldKey) => self.dropped(step, response),
            // If this has failed, the dead man's switch restores the old key.
            (RotationPhase::Reverting { why }, RotationAction::Revert) => self.revert_peers(why),
            // If this has failed, the next update of the peer's links removes the new key.
            (RotationPhase::RevertingPeers { why }, RotationAction::RevertPeer) => {
                self.end_when_peers_reverted(why)
            }
            (phase, act) => panic!("{act:?} does not belong to {phase:?}"),
        }
    }

    fn end(&mut self, ending: RotationEnd) -> Vec<RotationStep> {
        assert!(self.open.is_empty(), "all peers have answered at the end");
        self.phase = RotationPhase::Ended(ending);
        Vec::new()
    }

    fn node_step(&self, act: RotationAction, wait: Duration) -> Vec<RotationStep> {
        vec![RotationStep {
            machine: self.node.clone(),
            action: act,
            wait,
        }]
    }

    /// The same action on every peer that has the new key.
    fn peer_steps(&mut self, act: RotationAction, wait: Duration) -> Vec<RotationStep> {
        assert!(
            self.open.is_empty(),
            "all peers have answered before the next phase"
        );
        self.open = self.announced.clone();
        let step = |at: &ResourceId| RotationStep {
            machine: at.clone(),
            action: act,
            wait,
        };
        self.announced.iter().map(step).collect()
    }
}

#[cfg(test)]
mod tests;
