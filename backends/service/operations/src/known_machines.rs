//! The machines that the state and the manifest know, and SSH access to them. No provider is queried, so this works
//! without the providers' credentials, and while they are down.

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::messages::joined;
use crate::world::StoredCluster;
use quorate_hosts::MachineAdapter;
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceId;
use quorate_model::topology::static_hosts;
use quorate_node::node_name;
use quorate_state::StateStore;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of machines that a message lists.
const MAX_NAMES: usize = 20;

/// Why a name does not identify exactly one machine.
#[derive(Debug, thiserror::Error)]
pub enum MachineNameError {
    #[error("{cluster} has no machines")]
    NoMachines { cluster: String },
    #[error("{cluster} has no machine `{name}`: use one of {}", first_names(.ids))]
    Unknown {
        cluster: String,
        name: String,
        ids: Vec<ResourceId>,
    },
    #[error("`{name}` matches several machines: use one of {}", first_names(.ids))]
    Ambiguous { name: String, ids: Vec<ResourceId> },
}

fn first_names(ids: &[ResourceId]) -> String {
    let more = if ids.len() > MAX_NAMES { ", ..." } else { "" };
    joined(ids.iter().take(MAX_NAMES), ", ") + more
}

/// The machines of a cluster.
pub struct KnownMachines {
    /// The machines in the inventory, and the existing hosts of the manifest.
    pub ids: BTreeSet<ResourceId>,
    /// The adapter that reaches the machines over SSH.
    pub hosts: Arc<MachineAdapter>,
    /// The state, opened for reading.
    pub store: StateStore,
}

impl KnownMachines {
    /// Reads the machines from the state.
    pub fn open(context: &ClusterContext) -> Result<Self, OperationError> {
        Self::open_with(context, |hosts| hosts)
    }

    pub(crate) fn open_with(
        context: &ClusterContext,
        configure: fn(MachineAdapter) -> MachineAdapter,
    ) -> Result<Self, OperationError> {
        let (manifest, store) = (&context.manifest, context.existing_state()?);
        let (stored, mut problems) = (StoredCluster::read(manifest, Some(&store))?, Vec::new());
        let hosts = stored.open_hosts(manifest, Some(&store), None, &mut problems);
        for problem in &problems {
            let (what, fix) = (plain(&problem.what), plain(&problem.fix));
            context
                .messages
                .write(&format!("warning: {what}\n  fix: {fix}\n"));
        }
        let static_ids = static_hosts(manifest).map(|(id, ..)| id);
        Ok(Self {
            ids: stored.inventory.into_keys().chain(static_ids).collect(),
            hosts: Arc::new(configure(hosts)),
            store,
        })
    }

    /// Finds a machine by its ID (with or without the cluster's name), its node's name, or its address.
    pub fn find(&self, name: &str) -> Result<&ResourceId, MachineNameError> {
        let cluster = self.store.cluster();
        let matchers: [&dyn Fn(&ResourceId) -> bool; 3] = [
            &|id| id.as_str() == name || id.as_str() == format!("{cluster}/{name}"),
            &|id| node_name(id) == name,
            &|id| (self.hosts.login(id)).is_ok_and(|it| it.destination.address == name),
        ];
        let matching = |matcher: &&dyn Fn(&ResourceId) -> bool| -> Vec<_> {
            self.ids.iter().filter(|id| matcher(id)).collect()
        };
        let found = matchers.iter().map(matching).find(|it| !it.is_empty());
        let (cluster, name) = (cluster.to_owned(), name.to_owned());
        Err(match found {
            Some(found) if found.len() == 1 => return Ok(found[0]),
            Some(found) => {
                let ids = found.into_iter().cloned().collect();
                MachineNameError::Ambiguous { name, ids }
            }
            None if self.ids.is_empty() => MachineNameError::NoMachines { cluster },
            None => {
                let ids = self.ids.iter().cloned().collect();
                MachineNameError::Unknown { cluster, name, ids }
            }
        })
    }
}
