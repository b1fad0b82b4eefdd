//! The steps of a key rotation, their responses, and its outcome.

use quorate_model::call::ApiError;
use quorate_model::mesh::MeshKey;
use quorate_model::resource::ResourceId;
use std::time::Duration;

/// An action on the node or on a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RotationAction {
    /// Node: create a new key. The response is a [`RotationResponse::Key`].
    MakeKey,
    /// Peer: add the new key, without addresses.
    Announce,
    /// Node: use the new key, and start the dead man's switch.
    Switch,
    /// Peer: move the node's addresses to the new key.
    MoveAddresses,
    /// Peer: check for a handshake with the new key. The response is a [`RotationResponse::Handshake`].
    CheckHandshake,
    /// Node: keep the new key and delete the old one.
    Confirm,
    /// Peer: remove the old key.
    DropOldKey,
    /// Node: restore the old key.
    Revert,
    /// Peer: move the addresses back to the old key, and remove the new one.
    RevertPeer,
    /// Node: query the key in use. The response is a [`RotationResponse::Key`].
    QueryKey,
}

/// An action on one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RotationStep {
    /// The machine.
    pub machine: ResourceId,
    /// The action.
    pub action: RotationAction,
    /// How long to wait before the action.
    pub wait: Duration,
}

/// The response to a successful step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RotationResponse {
    /// The action is complete.
    Done,
    /// A public key.
    Key(MeshKey),
    /// Whether there was a handshake.
    Handshake(bool),
}

/// The outcome of a rotation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RotationOutcome {
    /// The node has the new key, and the old one is deleted.
    Rotated {
        /// The new key. The caller has to record it, and to update the links of all peers.
        key: MeshKey,
        /// Peers without the new key, with the reason.
        outdated_peers: Vec<(ResourceId, ApiError)>,
    },
    /// The node has the old key, or restores it within [`DEAD_MAN_TIMEOUT`](super::DEAD_MAN_TIMEOUT).
    Kept {
        /// What failed.
        why: ApiError,
    },
    /// The node stopped responding before it had confirmed the new key. The next observation shows which key it has.
    Unknown {
        /// The new key.
        key: MeshKey,
        /// What failed.
        why: ApiError,
    },
}
