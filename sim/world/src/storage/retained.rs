//! The local volumes of removed database replicas, which stay on their disks without a claim.

use super::{SimStorage, VolumeId};
use crate::ids::EndpointId;

impl SimStorage {
    /// Deletes the claim of a local volume on this machine, but keeps the data. The next pod gets an empty volume.
    pub fn retain_local(&mut self, id: VolumeId, machine: EndpointId) {
        let volume = self.volumes.remove(&id);
        self.retained.extend(volume.map(|it| ((id, machine), it)));
    }

    /// Whether a machine still has the data of a retained volume.
    #[must_use]
    pub fn is_retained(&self, id: VolumeId, machine: EndpointId) -> bool {
        let set = self
            .retained
            .get(&(id, machine))
            .and_then(|it| it.own_set());
        set.is_some_and(|it| !it.is_lost(&self.nodes))
    }

    /// Binds the claim to its retained volume on `machine`. The claim's volume on `successor` is retained instead.
    pub fn return_retained(
        &mut self,
        id: VolumeId,
        machine: EndpointId,
        successor: Option<EndpointId>,
    ) {
        let old = self.retained.remove(&(id, machine));
        if let Some(successor) = successor {
            self.retain_local(id, successor);
        }
        self.volumes.extend(old.map(|it| (id, it)));
    }

    /// Deletes a retained volume.
    pub fn release_retained(&mut self, id: VolumeId, machine: EndpointId) {
        self.retained.remove(&(id, machine));
    }
}
