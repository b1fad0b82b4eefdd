//! What this process remembers about local volumes between calls. No move needs it to be safe.

use quorate_model::call::VolumeUsage;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

#[derive(Default)]
pub(crate) struct VolumeMemory(Mutex<Remembered>);

#[derive(Default)]
pub(crate) struct Remembered {
    /// The last measurement of each volume group, with its time.
    pub(crate) usage: BTreeMap<ResourceId, (Instant, Option<VolumeUsage>)>,
    /// Why each attempt has failed that stopped the pods of a volume group.
    pub(crate) failures: BTreeMap<ResourceId, Vec<String>>,
}

impl VolumeMemory {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
