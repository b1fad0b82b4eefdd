//! The links of every machine: its tunnels to all other peers of the mesh.
//!
//! Links are up to date if they were configured from the current set of peers, which a fingerprint shows.
//! `quorate_model::mesh` decides which tunnels the peers need.

use super::PlanBuilder;
use crate::plan::{Deviation, WaitCondition};
use quorate_model::call::Verb;
use quorate_model::mesh::links_fingerprint;
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use std::sync::Arc;

#[derive(Debug, Clone, Copy)]
struct MeshState {
    /// Fingerprint of all known peers.
    fingerprint: u64,
    /// Whether this plan adds or removes peers.
    will_change: bool,
}

impl PlanBuilder<'_> {
    /// Creates and updates links. If this plan changes the mesh, links that are still correct get a step too, which
    /// waits for the change. Every machine must learn of every new peer, even a machine that is removed after that peer
    /// has replaced it.
    pub(super) fn plan_links(&mut self) {
        let topology = Arc::clone(&self.desired.topology);
        let mesh = MeshState {
            fingerprint: self.observed.history.peers.fingerprint(),
            will_change: self.mesh_changes(),
        };
        for node in &topology.nodes {
            let condition = self.condition(&node.id);
            if condition.is_blocked() {
                continue;
            }
            let installed = self.installed(condition, &node.id, Kind::Links);
            let (resource, spec) = self.with_fingerprint(&node.id.child("links"));
            self.plan_link(resource, spec, installed, mesh);
        }
        for machine in self.peers_being_removed() {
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
            self.plan_link(&Arc::new(resource), fingerprint, installed, mesh);
        }
    }

    /// Machines that are no longer desired, but stay in the mesh until they are removed. A machine that the cluster has
    /// to keep for now is skipped.
    fn peers_being_removed(&self) -> Vec<ResourceId> {
        let peers = self.observed.history.peers.keys();
        let linked = peers.filter(|machine| {
            let is_undesired = self.desired.get(machine).is_none();
            is_undesired
                && self.kept_for_cluster(machine).is_none()
                && self.observed.installed(machine, Kind::Links).is_some()
        });
        linked.cloned().collect()
    }

    fn plan_link(
        &mut self,
        resource: &Arc<Resource>,
        spec_hash: u64,
        installed: Option<u64>,
        mesh: MeshState,
    ) {
        let machine = resource.id.machine();
        let expected = links_fingerprint(spec_hash, mesh.fingerprint, &machine);
        let draft = &mut self.draft;
        let step = match installed {
            None => draft.correction(Verb::Create, resource, Deviation::Absent(None)),
            Some(links) if links != expected => {
                let why = "the tunnels differ from the current mesh";
                draft.step(Verb::Update, resource, why)
            }
            Some(_) if mesh.will_change => {
                draft.step(Verb::Update, resource, "the mesh will change")
            }
            Some(_) => return,
        };
        if installed == Some(expected) {
            self.draft.wait_until(step, WaitCondition::MeshChanged);
        }
        self.after_deps(step, &resource.id);
    }

    /// Whether this plan creates, updates or removes a peer. If this were true for any other change, the link steps
    /// that wait for a change of the mesh would never run, and the same plan would be made again and again.
    fn mesh_changes(&self) -> bool {
        self.draft.changes_kind(Kind::Peer) || self.removes_a_machine()
    }
}
