//! `quorate mesh rotate`: replaces the key of each machine, one after the other, while the mesh is
//! in use.
//!
//! A machine that gets no handshake with its new key reverts to the old key by itself.

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::messages::{Messages, joined};
use crate::world::RealWorld;
use crate::{observe, rotation_record, runtime, state};
use quorate_hosts::rotate::RotationOutcome;
use quorate_model::jump_nodes::ssh_addresses;
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{StateStore, StoreError};

/// Rotates the keys of the given machines, or of all machines if none is given. Returns whether each machine has a new
/// key that all its peers know.
pub fn rotate_all(
    context: &ClusterContext,
    store: &mut StateStore,
    requested: &[String],
) -> Result<bool, OperationError> {
    let world = context.open_world(Some(store))?;
    let journal_state = JournalState::replay(&world.journal);
    let machines = select_machines(requested, &journal_state)?;
    observe::require_current_state(&world, context.messages)?;
    let dir = state::local_dir_of(store);
    rotation_record::add(&dir, &journal_state, &machines).map_err(|error| {
        let why = format!(
            "the rotation cannot be recorded in {}: {error}",
            dir.display()
        );
        OperationError::Failed(why.into())
    })?;
    runtime::runtime().block_on(async {
        let mut stops = runtime::signals()?;
        let mut all_rotated = true;
        for machine in &machines {
            if stops.try_recv().is_ok() {
                context.messages.line(
                    "Stopped. `quorate status` shows the machines that still have their old keys.",
                );
                return Err(OperationError::Stopped);
            }
            store.check_lock()?;
            all_rotated &= rotate(&world, store, machine, context.messages).await?;
        }
        Ok(all_rotated)
    })
}

/// Why the given machines have no keys to rotate.
#[derive(Debug, thiserror::Error)]
enum PeerChoiceError {
    #[error("there is no mesh yet: `quorate apply` creates it")]
    NoMesh,
    #[error("the mesh has no machine {}; its machines are: {}", joined(.unknown, ", "), joined(.known, ", "))]
    Unknown {
        unknown: Vec<ResourceId>,
        known: Vec<ResourceId>,
    },
}

/// Resolves the given machines, or returns all machines if none is given.
fn select_machines(
    requested: &[String],
    state: &JournalState,
) -> Result<Vec<ResourceId>, PeerChoiceError> {
    if state.peers.is_empty() {
        return Err(PeerChoiceError::NoMesh);
    }
    if requested.is_empty() {
        return Ok(state.peers.keys().cloned().collect());
    }
    let requested: Vec<_> = requested.iter().map(ResourceId::new).collect();
    let unknown: Vec<_> = requested
        .iter()
        .filter(|id| !state.peers.contains_key(id))
        .cloned()
        .collect();
    if unknown.is_empty() {
        return Ok(requested);
    }
    let known = state.peers.keys().cloned().collect();
    Err(PeerChoiceError::Unknown { unknown, known })
}

/// Rotates the key of one machine. Returns whether the machine has a new key that all its peers know.
async fn rotate(
    world: &RealWorld,
    store: &mut StateStore,
    machine: &ResourceId,
    messages: Messages,
) -> Result<bool, StoreError> {
    let journal = store.journal()?;
    let state = JournalState::replay(&journal);
    let peers: Vec<MeshPeer> = state.peers.values().cloned().collect();
    let addresses = ssh_addresses(&peers);
    let (key, is_complete, text) = match world.hosts.rotate(machine, &peers, &addresses).await {
        RotationOutcome::Rotated {
            key,
            outdated_peers,
        } => {
            let mut text = format!("{machine}: has a new key");
            for (peer, fault) in &outdated_peers {
                text.push_str(&format!("; {peer} has not received it yet: {fault}"));
            }
            (Some(key), outdated_peers.is_empty(), text)
        }
        RotationOutcome::Kept { why } => {
            (None, false, format!("{machine}: keeps its old key: {why}"))
        }
        RotationOutcome::Unknown { why, .. } => {
            let text = format!(
                "{machine}: did not respond, so its key is unknown; the next `quorate apply` \
                 reads it: {why}"
            );
            (None, false, text)
        }
    };
    if let Some(key) = key {
        let peer = MeshPeer {
            key,
            ..state.peers[machine].clone()
        };
        store.append(&[JournalEntry::PeerUpdated { peer }])?;
    }
    messages.line(&text);
    Ok(is_complete)
}
