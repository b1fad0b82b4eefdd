//! `quorate mesh rotate`: replaces the key of each machine, one after the other, while the mesh is
//! in use.
//!
//! A machine that gets no handshake with its new key returns to the old one by itself.

use crate::args::MeshRotateArgs as Args;
use crate::exit::Exit;
use crate::live::joined;
use crate::live::observe;
use crate::live::refuse;
use crate::live::runtime;
use crate::live::world::{self, LiveWorld};
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use quorate_hosts::rotate::RotationEnd;
use quorate_manifest::text::plain;
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{StateStore, StoreError};

/// Rotates the keys of the given machines.
pub(crate) fn run(args: &Args) -> Exit {
    let manifest = match read_manifest_of(&args.wanted) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    let cluster = &manifest.metadata.name;
    let dir = world::state_dir(args.wanted.live.state.as_deref(), cluster);
    let mut store = match world::open_state(&dir, cluster, "quorate mesh rotate") {
        Ok(store) => store,
        Err(error) => return refuse(&error),
    };
    let world = match LiveWorld::open(&manifest, Some(&store), args.wanted.live.agent.as_deref()) {
        Ok(world) => world,
        Err(problems) => {
            world::print_problems(&problems);
            return Exit::Failed;
        }
    };
    let machines = match machines(&args.machines, &JournalState::replay(&world.journal)) {
        Ok(machines) => machines,
        Err(error) => return refuse(&error),
    };
    if let Err(exit) = observe::require_current_state(&world) {
        return exit;
    }
    runtime::runtime().block_on(async {
        let mut all_well = true;
        for machine in &machines {
            if let Err(error) = store.check_lock() {
                return refuse(&error);
            }
            match rotate(&world, &mut store, machine).await {
                Ok(well) => all_well &= well,
                Err(error) => return refuse(&error),
            }
        }
        terminal::eprint(
            "Next: run `quorate apply` to update the WireGuard peers of all machines.\n",
        );
        if all_well { Exit::Fine } else { Exit::Failed }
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

/// The given machines, or all.
fn machines(given: &[String], state: &JournalState) -> Result<Vec<ResourceId>, PeerChoiceError> {
    if state.peers.is_empty() {
        return Err(PeerChoiceError::NoMesh);
    }
    if given.is_empty() {
        return Ok(state.peers.keys().cloned().collect());
    }
    let given: Vec<_> = given.iter().map(ResourceId::new).collect();
    let unknown: Vec<_> = given
        .iter()
        .filter(|id| !state.peers.contains_key(id))
        .cloned()
        .collect();
    if unknown.is_empty() {
        return Ok(given);
    }
    let known = state.peers.keys().cloned().collect();
    Err(PeerChoiceError::Unknown { unknown, known })
}

/// Rotates the key of one machine. Returns true if it has a new key and all others know it.
async fn rotate(
    world: &LiveWorld,
    store: &mut StateStore,
    machine: &ResourceId,
) -> Result<bool, StoreError> {
    let journal = store.journal()?;
    let state = JournalState::replay(&journal);
    let peers: Vec<MeshPeer> = state.peers.values().cloned().collect();
    let public = peers
        .iter()
        .filter_map(|peer| Some((peer.machine.clone(), peer.public?)));
    let addresses: Vec<_> = public.collect();
    let (key, well, text) = match world.hosts.rotate(machine, &peers, &addresses).await {
        RotationEnd::Rotated { key, behind } => {
            let mut text = format!("{machine}: has a new key");
            for (peer, fault) in &behind {
                text.push_str(&format!("; {peer} has not received it yet: {fault}"));
            }
            (Some(key), behind.is_empty(), text)
        }
        RotationEnd::Kept { why } => (None, false, format!("{machine}: keeps its old key: {why}")),
        RotationEnd::Unknown { why, .. } => {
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
    terminal::eprint(&format!("{}\n", plain(&text)));
    Ok(well)
}
