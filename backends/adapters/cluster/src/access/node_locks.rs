//! Locks that allow only one procedure at a time on each machine.

use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OwnedMutexGuard;

/// An in-process lock for each machine. The lock on the machine itself is released between a procedure's steps.
#[derive(Default)]
pub(crate) struct NodeLocks(Mutex<BTreeMap<ResourceId, Arc<tokio::sync::Mutex<()>>>>);

impl NodeLocks {
    pub(crate) async fn lock(&self, machine: &ResourceId) -> OwnedMutexGuard<()> {
        let mutex = {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(all.entry(machine.clone()).or_default())
        };
        mutex.lock_owned().await
    }
}
