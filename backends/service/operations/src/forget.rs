//! Removes a dead machine from the state.
//!
//! The engine decides from an observation whether a machine may be forgotten.

use crate::error::OperationError;
use crate::former_manifests::last_manifest;
use crate::messages::Messages;
use crate::observe;
use crate::world::RealWorld;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_reconcile::engine::{ForgetRefusal, forget_machine};
use quorate_reconcile::journal::JournalState;
use quorate_state::{StateStore, unix_ms};
use std::sync::Arc;

/// Forgets a machine and its host key. `force` skips checking whether the machine still exists.
pub fn forget(
    store: &mut StateStore,
    machine: &ResourceId,
    reason: &str,
    force: bool,
    messages: Messages,
) -> Result<(), OperationError> {
    let state = JournalState::replay(&store.journal()?);
    // An unknown machine is refused without an observation.
    let observed = if force || !state.knows(machine) {
        None
    } else {
        Some(observe_world(store, messages)?)
    };
    let entry = forget_machine(&state, observed.as_ref(), machine, reason, unix_ms());
    let entry = entry.map_err(|why| match why {
        ForgetRefusal::UnknownMachine { .. } => OperationError::from(why),
        ForgetRefusal::Reachable { .. }
        | ForgetRefusal::Failing { .. }
        | ForgetRefusal::Listed { .. }
        | ForgetRefusal::ProviderUnreachable { .. } => {
            OperationError::Failed(format!("{why}; `--force` forgets it anyway").into())
        }
    })?;
    Ok(store.forget(&entry)?)
}

/// Observes the world with the manifest of the last run.
fn observe_world(store: &StateStore, messages: Messages) -> Result<Observation, OperationError> {
    let manifest = last_manifest(store)?;
    let Some(manifest) = manifest else {
        let text = "the state has no runs, so Quorate cannot check whether the machine still \
                    exists; `--force` forgets it without this check";
        return Err(OperationError::Failed(text.into()));
    };
    let world = RealWorld::open(&Arc::new(manifest), Some(store), None)
        .map_err(OperationError::Problems)?;
    Ok(observe::require_current_state(&world, messages)?
        .observation()
        .expect("the engine has observed")
        .clone())
}
