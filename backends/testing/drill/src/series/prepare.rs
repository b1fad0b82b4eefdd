//! Opens the cluster for a drill: its state, its machines and the adapters that reach them.

use super::SeriesError;
use crate::machines::MachineInjector;
use crate::targets::{DrillTargets, local_libvirt};
use quorate_chaos::scenario::Scenario;
use quorate_manifest::manifest::Manifest;
use quorate_model::jump_nodes::is_private;
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_operations::world::RealWorld;
use quorate_operations::{ClusterContext, OperationError, observe, state};
use quorate_reconcile::journal::JournalState;
use std::path::PathBuf;
use std::sync::Arc;

/// Fails if the scenario cannot run on real machines.
pub fn check_scenario(scenario: &Scenario) -> Result<(), SeriesError> {
    match scenario.phases.iter().find(|phase| phase.skip_quiet_time) {
        Some(phase) => Err(SeriesError::SkipsTime(phase.name.clone())),
        None => Ok(()),
    }
}

/// A cluster that has been opened for drills.
pub struct PreparedDrill {
    pub(super) manifest: Arc<Manifest>,
    /// The directory of the undo list.
    pub(super) dir: PathBuf,
    pub(super) targets: Arc<DrillTargets>,
    /// Injects and undoes faults.
    pub(super) injector: Arc<MachineInjector>,
    /// The adapters, which reach machines over SSH.
    pub(super) world: RealWorld,
    /// The cluster's UID, which its libvirt domains have as a label.
    pub(super) uid: u64,
    /// Receives notes and warnings, as complete lines.
    pub(super) log: fn(&str),
}

impl PreparedDrill {
    /// Opens the cluster to inject faults.
    pub fn open(context: &ClusterContext) -> Result<Self, OperationError> {
        let drill = Self::open_for_undo(context)?;
        // An outdated state may have an address that now belongs to someone else's machine.
        observe::require_current_state(&drill.world, context.messages)?;
        Ok(drill)
    }

    /// Opens the cluster without observing it.
    pub fn open_for_undo(context: &ClusterContext) -> Result<Self, OperationError> {
        let manifest = &context.manifest;
        let no_state = || SeriesError::NoState(context.state_location.clone());
        let store = state::read_state(&context.state_location)?.ok_or_else(no_state)?;
        let world = context.open_world(Some(&store))?;
        let journal = JournalState::replay(&world.journal);
        let uid = journal.uid.ok_or_else(no_state)?;
        let peers = world.peers().into_iter();
        let private = peers.filter(is_private).filter_map(|it| it.private);
        let injector = MachineInjector::new(Arc::clone(&world.hosts), manifest.spec.ssh.port)
            .with_private_machines(private.collect());
        let inventory = store.inventory()?;
        let inputs = TopologyInputs {
            existing: inventory.keys().cloned().collect(),
            addresses: journal.addresses,
            ..TopologyInputs::default()
        };
        let topology = Topology::resolve(manifest, &inputs)?;
        let mut providers = manifest.spec.providers.iter();
        if cfg!(not(target_os = "linux"))
            && providers.any(|it| local_libvirt(manifest, &it.name).is_some())
        {
            return Err(SeriesError::NeedsLinux("a drill with local libvirt machines").into());
        }
        Ok(Self {
            manifest: Arc::clone(manifest),
            dir: state::local_dir_of(&store),
            targets: Arc::new(DrillTargets::new(&topology, &inventory)),
            injector: Arc::new(injector),
            world,
            uid,
            log: context.messages.0,
        })
    }
}
