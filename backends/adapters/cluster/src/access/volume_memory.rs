//! What this process remembers about local volumes between calls. The safety of a volume move does not depend on it.

use quorate_model::call::VolumeUsage;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

#[derive(Default)]
pub(crate) struct VolumeMemory(Mutex<VolumeRecords>);

#[derive(Default)]
pub(crate) struct VolumeRecords {
    /// The last measurement of each volume group, with its time.
    pub(crate) usage: BTreeMap<ResourceId, (Instant, Option<VolumeUsage>)>,
    /// For each volume group, the errors of the move attempts that failed after they had stopped the group's pods.
    pub(crate) failures: BTreeMap<ResourceId, Vec<String>>,
}

impl VolumeMemory {
    pub(crate) fn lock(&self) -> MutexGuard<'_, VolumeRecords> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
