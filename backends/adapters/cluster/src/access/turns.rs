//! Lets one procedure at a time work on each machine.

use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OwnedMutexGuard;

/// For each machine, whose turn it is in this process. The lock on a machine is free between two steps.
#[derive(Default)]
pub(crate) struct NodeTurns(Mutex<BTreeMap<ResourceId, Arc<tokio::sync::Mutex<()>>>>);

impl NodeTurns {
    pub(crate) async fn take(&self, machine: &ResourceId) -> OwnedMutexGuard<()> {
        let turn = {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(all.entry(machine.clone()).or_default())
        };
        turn.lock_owned().await
    }
}
