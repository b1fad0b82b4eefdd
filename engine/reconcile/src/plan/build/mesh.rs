//! The links of every machine: its tunnels to all other peers of the mesh.
//!
//! Links are compared by the peers they were made from. Which tunnels follow from the peers is
//! decided in `quorate_model::mesh`.

use super::PlanBuilder;
use crate::plan::{Deviation, WaitCondition};
use quorate_model::call::Verb;
use quorate_model::mesh::links_fingerprint;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::sync::Arc;

/// The mesh as links see it.
#[derive(Debug, Clone, Copy)]
struct MeshState {
    /// Fingerprint of all known peers.
    peers: u64,
    /// Whether this plan adds or removes peers.
    changes: bool,
}

impl PlanBuilder<'_> {
    /// Makes and updates links. If this plan changes the mesh, links that are still correct are in
    /// the plan, too, and wait for the change: every machine must learn of every new peer, even a
    /// machine that is removed after that peer has taken its place.
    pub(super) fn links(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        let mesh = MeshState {
            peers: self.observed.history.peers.fingerprint(),
            changes: self.mesh_changes(),
        };
        for node in &topology.nodes {
            let condition = self.condition(&node.id);
            if condition.is_blocked() {
                continue;
            }
            let installed = self.installed(condition, &node.id, Kind::Links);
            let (resource, spec) = self.with_fingerprint(&node.id.child("links"));
            self.link(resource, spec, installed, mesh);
        }
        for machine in self.leaving_peers() {
            let installed = self.observed.installed(&machine, Kind::Links);
            let spec = ResourceSpec::Links {
                keepalive_s: topology.manifest.spec.mesh.keepalive.0.as_secs() as u16,
            };
            let fingerprint = spec.fingerprint();
            let resource = Resource {
                id: machine.child("links"),
                provider: String::new(),
                spec,
            };
            self.link(&Arc::new(resource), fingerprint, installed, mesh);
        }
    }

    /// Machines that are no longer desired, and are part of the mesh until they are removed. One
    /// that the cluster keeps for now is left alone.
    fn leaving_peers(&self) -> Vec<ResourceId> {
        let peers = self.observed.history.peers.keys();
        let linked = peers.filter(|machine| {
            let leaves = self.desired.get(machine).is_none();
            leaves
                && self.cluster_keeps(machine).is_none()
                && self.observed.installed(machine, Kind::Links).is_some()
        });
        linked.cloned().collect()
    }

    fn link(
        &mut self,
        resource: &Arc<Resource>,
        spec: u64,
        installed: Option<u64>,
        mesh: MeshState,
    ) {
        let machine = resource.id.machine();
        let wanted = links_fingerprint(spec, mesh.peers, &machine);
        let draft = &mut self.draft;
        let step = match installed {
            None => draft.correction(Verb::Create, resource, Deviation::Absent(None)),
            Some(links) if links != wanted => {
                let why = "the tunnels differ from the current mesh";
                draft.step(Verb::Update, resource, why)
            }
            Some(_) if mesh.changes => draft.step(Verb::Update, resource, "the mesh will change"),
            Some(_) => return,
        };
        if installed == Some(wanted) {
            self.draft.wait_until(step, WaitCondition::MeshChanged);
        }
        self.after_needs(step, &resource.id);
    }

    /// Whether this plan creates, updates or removes a peer. For any other change, links that wait
    /// for the mesh would never run, and the same plan would be made again and again.
    fn mesh_changes(&self) -> bool {
        self.draft.changes_kind(Kind::Peer) || self.removes_a_machine()
    }
}
