//! The resources that adapters report to the engine, before any addresses and fields are added.

use crate::labels::OwnershipLabels;
use quorate_model::call::{MachineState, ProviderResource};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;

/// Returns a running resource with the ID and the fingerprint of its labels.
#[must_use]
pub fn running(labels: &OwnershipLabels, kind: Kind, provider_id: String) -> ProviderResource {
    ProviderResource {
        fingerprint: labels.fingerprint,
        state: MachineState::Running,
        ..leftover(&labels.id, kind, provider_id)
    }
}

/// Returns a placeholder for a resource of which only parts remain. No spec has its fingerprint, so the engine either
/// recreates or deletes it.
#[must_use]
pub fn leftover(id: &ResourceId, kind: Kind, provider_id: String) -> ProviderResource {
    ProviderResource {
        id: id.clone(),
        kind,
        provider_id,
        fingerprint: 0,
        state: MachineState::Error,
        address: None,
        private: None,
        powered_off: false,
        partly_deleted: false,
        host_key: None,
        fields: BTreeMap::new(),
    }
}
