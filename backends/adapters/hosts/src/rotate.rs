//! Replaces the mesh key of a node while the mesh is in use. This file decides the next step. It is
//! a pure state machine, without scripts, clock and connections.
//!
//! The node creates a new key. Its peers add it beside the old one. The node switches to the new key and starts a dead
//! man's switch, which restores the old key unless the new one is confirmed. The peers move the node's addresses to the
//! new key. When all of them have seen a handshake, the node confirms the new key and deletes the old one. Any failure
//! before the confirmation reverts the node to the old key. Unreachable peers are skipped.

mod drive;
mod phases;
mod step;

pub use step::{RotationAction, RotationOutcome, RotationResponse, RotationStep};

use quorate_model::call::ApiError;
use quorate_model::mesh::MeshKey;
use quorate_model::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// After this time the node restores the old key, unless the new one is confirmed.
pub const DEAD_MAN_TIMEOUT: Duration = Duration::from_secs(60);

/// How many times a peer checks for a handshake with the new key, once a second. WireGuard retries an unanswered
/// handshake after 5 s (Rekey-Timeout), so there is time for two attempts.
const HANDSHAKE_CHECKS: u32 = 15;

/// How many times a node is queried when its key is unknown.
const KEY_QUERIES: u32 = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
enum RotationPhase {
    CreatingKey,
    Announcing,
    Switching,
    /// It is unknown whether the node has made this change, so its key is queried.
    KeyUnknown {
        change: KeyChange,
        attempt: u32,
        why: ApiError,
    },
    Moving,
    Checking {
        attempt: u32,
    },
    Confirming,
    Dropping,
    Reverting {
        why: ApiError,
    },
    RevertingPeers {
        why: ApiError,
    },
    Finished(RotationOutcome),
}

/// A change of the node's own key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum KeyChange {
    /// From the old key to the new one.
    Switch,
    /// The node keeps the new key permanently.
    Confirm,
}

/// The rotation of the key of one node.
#[derive(Debug, Clone)]
pub struct Rotation {
    node: ResourceId,
    old_key: MeshKey,
    new_key: Option<MeshKey>,
    /// Peers that have the new key.
    announced: BTreeSet<ResourceId>,
    /// Peers that could not be given the new key, with the reason.
    outdated_peers: BTreeMap<ResourceId, ApiError>,
    /// Peers that have not responded in this phase yet.
    pending: BTreeSet<ResourceId>,
    /// The first error of the phase.
    error: Option<ApiError>,
    phase: RotationPhase,
}

impl Rotation {
    /// Starts the rotation of `node`, which has `old_key` and tunnels to `peers`. Also returns the first steps.
    #[must_use]
    pub fn start(
        node: &ResourceId,
        old_key: MeshKey,
        peers: BTreeSet<ResourceId>,
    ) -> (Self, Vec<RotationStep>) {
        assert!(!peers.contains(node), "a node is not its own peer");
        let rotation = Self {
            node: node.clone(),
            old_key,
            new_key: None,
            announced: peers,
            outdated_peers: BTreeMap::new(),
            pending: BTreeSet::new(),
            error: None,
            phase: RotationPhase::CreatingKey,
        };
        let steps = rotation.node_step(RotationAction::MakeKey, Duration::ZERO);
        (rotation, steps)
    }

    /// The new key, if the node has created it.
    #[must_use]
    pub fn new_key(&self) -> Option<MeshKey> {
        self.new_key
    }

    /// The outcome of the rotation, if it has finished.
    #[must_use]
    pub fn outcome(&self) -> Option<&RotationOutcome> {
        match &self.phase {
            RotationPhase::Finished(outcome) => Some(outcome),
            RotationPhase::CreatingKey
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

    /// Handles the response to a step, and returns the next steps, which can run concurrently. Returns no steps while
    /// other responses are outstanding, or if the rotation has finished.
    ///
    /// # Panics
    /// If the step was not pending.
    pub fn handle_response(
        &mut self,
        step: &RotationStep,
        response: Result<RotationResponse, ApiError>,
    ) -> Vec<RotationStep> {
        let on_node = step.machine == self.node;
        assert!(
            on_node || self.pending.remove(&step.machine),
            "{step:?} is open"
        );
        match (self.phase.clone(), step.action) {
            (RotationPhase::CreatingKey, RotationAction::MakeKey) => self.on_key_created(response),
            (RotationPhase::Announcing, RotationAction::Announce) => {
                self.on_announced(step, response)
            }
            (RotationPhase::Switching, RotationAction::Switch) => self.on_switched(response),
            (
                RotationPhase::KeyUnknown {
                    change,
                    attempt,
                    why,
                },
                RotationAction::QueryKey,
            ) => self.on_key_queried(change, attempt, why, response),
            (RotationPhase::Moving, RotationAction::MoveAddresses) => self.on_moved(response),
            (RotationPhase::Checking { attempt }, RotationAction::CheckHandshake) => {
                self.on_checked(step, attempt, response)
            }
            (RotationPhase::Confirming, RotationAction::Confirm) => self.on_confirmed(response),
            (RotationPhase::Dropping, RotationAction::DropOldKey) => {
                self.on_dropped(step, response)
            }
            // If the revert failed, the dead man's switch restores the old key.
            (RotationPhase::Reverting { why }, RotationAction::Revert) => self.revert_peers(why),
            // If the revert failed, the next update of the peer's links removes the new key.
            (RotationPhase::RevertingPeers { why }, RotationAction::RevertPeer) => {
                self.on_peer_reverted(why)
            }
            (phase, action) => panic!("{action:?} does not belong to {phase:?}"),
        }
    }

    fn finish(&mut self, outcome: RotationOutcome) -> Vec<RotationStep> {
        assert!(
            self.pending.is_empty(),
            "all peers have answered at the end"
        );
        self.phase = RotationPhase::Finished(outcome);
        Vec::new()
    }

    fn node_step(&self, action: RotationAction, wait: Duration) -> Vec<RotationStep> {
        vec![RotationStep {
            machine: self.node.clone(),
            action,
            wait,
        }]
    }

    /// Returns a step with this action for every peer that has the new key.
    fn peer_steps(&mut self, action: RotationAction, wait: Duration) -> Vec<RotationStep> {
        assert!(
            self.pending.is_empty(),
            "all peers have answered before the next phase"
        );
        self.pending = self.announced.clone();
        let step = |peer: &ResourceId| RotationStep {
            machine: peer.clone(),
            action,
            wait,
        };
        self.announced.iter().map(step).collect()
    }
}

#[cfg(test)]
mod tests;
