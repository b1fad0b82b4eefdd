//! The components that are installed on a machine.

use crate::cloud::SimCloud;
use crate::cloud::resources::InstalledResource;
use quorate_model::mesh::{MeshKey, PeerTable};
use quorate_model::resource::{Kind, Resource, ResourceId};
use std::sync::Arc;

impl SimCloud {
    /// Records that the cluster's adapter installed a component. Returns false if there is no such machine.
    pub fn mark_installed(&mut self, machine: &ResourceId, resource: Arc<Resource>) -> bool {
        let Some(serial) = self.resources.machine(machine) else {
            return false;
        };
        let id = resource.id.clone();
        let installed = InstalledResource::bare(resource);
        self.runtime(serial).installed.insert(id, installed);
        true
    }

    /// Records that a component was removed. Returns false if it was not installed.
    pub fn unmark_installed(&mut self, machine: &ResourceId, resource: &ResourceId) -> bool {
        let Some(serial) = self.resources.machine(machine) else {
            return false;
        };
        self.runtime(serial).installed.remove(resource).is_some()
    }

    /// The components on a machine, sorted by id. A reboot starts them again.
    pub fn installed(&self, machine: &ResourceId) -> impl Iterator<Item = &Arc<Resource>> {
        let serial = self.resources.machine(machine);
        let runtime = serial.and_then(|serial| self.resources.all[serial].runtime.as_ref());
        let all = runtime
            .into_iter()
            .flat_map(|runtime| runtime.installed.values());
        all.map(|installed| &installed.resource)
    }

    /// The mesh state of a machine: its key, and the peers it was configured with.
    #[must_use]
    pub fn mesh(&self, machine: &ResourceId) -> (Option<MeshKey>, PeerTable) {
        let serial = self.resources.machine(machine);
        let runtime = serial.and_then(|serial| self.resources.all[serial].runtime.as_ref());
        let components = || {
            runtime
                .iter()
                .flat_map(|runtime| runtime.installed.values())
        };
        let links = components().find(|it| it.resource.spec.kind() == Kind::Links);
        let peers = links.map(|links| links.peers.clone());
        (
            components().find_map(|it| it.mesh_key),
            peers.unwrap_or_default(),
        )
    }
}
