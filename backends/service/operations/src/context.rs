//! The cluster that an operation works on.

use crate::error::OperationError;
use crate::messages::Messages;
use crate::state;
use crate::world::RealWorld;
use quorate_manifest::manifest::Manifest;
use quorate_state::{StateStore, StoreError};
use std::path::PathBuf;
use std::sync::Arc;

/// The cluster that an operation works on, and where its messages go.
pub struct ClusterContext {
    /// The desired state of the cluster.
    pub manifest: Arc<Manifest>,
    /// The directory or the bucket with the state.
    pub state_location: PathBuf,
    /// The agent program for machines, or a directory of agents. Defaults to the embedded agents.
    pub agent: Option<PathBuf>,
    /// Receives progress and warnings.
    pub messages: Messages,
}

impl ClusterContext {
    /// The name of the cluster.
    pub fn name(&self) -> &str {
        &self.manifest.metadata.name
    }

    /// Locks and opens the state for writing. `command` describes this process to other processes.
    pub fn lock_state(&self, command: &str) -> Result<StateStore, StoreError> {
        state::open_state(&self.state_location, self.name(), command, self.messages)
    }

    /// Opens the state for reading, and fails if the cluster has none.
    pub(crate) fn existing_state(&self) -> Result<StateStore, OperationError> {
        let (name, location) = (self.name(), self.state_location.display());
        let store = state::read_state(&self.state_location)?;
        store.filter(|it| it.cluster() == name).ok_or_else(|| {
            let why = format!(
                "{location} has no state of {name}: run `quorate apply` first, or name the state with \
                 `--state`"
            );
            OperationError::Failed(why.into())
        })
    }

    /// Opens the adapters for everything that the manifest names.
    pub fn open_world(&self, store: Option<&StateStore>) -> Result<RealWorld, OperationError> {
        RealWorld::open(&self.manifest, store, self.agent.as_deref())
            .map_err(OperationError::Problems)
    }
}
