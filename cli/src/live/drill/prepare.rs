//! Opens what a drill works on: the state of the cluster, its machines and their hosts.

use super::error::DrillError;
use crate::args::DrillArgs as Args;
use crate::live::world::{self, LiveWorld};
use quorate_drill::action::LocalDomain;
use quorate_drill::machines::MachineInjector;
use quorate_drill::targets::{DrillTargets, KnownAddresses, local_libvirt};
use quorate_manifest::manifest::Manifest;
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_reconcile::journal::JournalState;
use quorate_state::StateStore;
use std::path::PathBuf;
use std::sync::Arc;

/// What a drill works on.
pub(super) struct PreparedDrill {
    pub(super) manifest: Arc<Manifest>,
    pub(super) dir: PathBuf,
    pub(super) targets: Arc<DrillTargets>,
    pub(super) injector: Arc<MachineInjector>,
    pub(super) world: LiveWorld,
    pub(super) uid: u64,
}

pub(super) fn ready(manifest: &Arc<Manifest>, args: &Args) -> Result<PreparedDrill, DrillError> {
    let cluster = &manifest.metadata.name;
    let dir = world::state_dir(args.live.state.as_deref(), cluster);
    let store = world::journal_state(&dir)?;
    let absent = || DrillError::NoState(dir.clone());
    let store = store.ok_or_else(absent)?;
    let world = LiveWorld::open(manifest, Some(&store), args.live.agent.as_deref());
    let world = world.map_err(|problems| {
        world::print_problems(&problems);
        DrillError::Reported
    })?;
    let uid = JournalState::replay(&world.journal)
        .uid
        .ok_or_else(absent)?;
    Ok(PreparedDrill {
        targets: Arc::new(targets(manifest, &store, &world)?),
        injector: Arc::new(MachineInjector::new(
            Arc::clone(&world.hosts),
            manifest.spec.ssh.port,
        )),
        manifest: Arc::clone(manifest),
        dir: world::local_dir_of(&store),
        world,
        uid,
    })
}

fn targets(
    manifest: &Arc<Manifest>,
    store: &StateStore,
    world: &LiveWorld,
) -> Result<DrillTargets, DrillError> {
    let inventory = store.inventory()?;
    let state = JournalState::replay(&world.journal);
    let roster = TopologyInputs {
        existing: inventory.keys().cloned().collect(),
        addresses: state.addresses,
        ..TopologyInputs::default()
    };
    let topology = Topology::resolve(manifest, &roster)?;
    let seen: KnownAddresses = inventory
        .iter()
        .map(|(id, machine)| (id.clone(), (machine.public, machine.private)))
        .collect();
    Ok(DrillTargets::new(&topology, &seen, |id, provider| {
        let (uri, container) = local_libvirt(manifest, provider)?;
        let name = id.as_str().replace('/', "-");
        Some(LocalDomain {
            uri,
            name,
            container,
        })
    }))
}
