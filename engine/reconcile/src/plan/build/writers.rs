//! With `failover.volumes` a volume leaves a node that does not answer only with proof that its writer has stopped.
//!
//! A machine that is off may start at any time. So its pods are evicted first, and its provider is asked afterwards:
//! whenever it starts after that answer, its kubelet no longer runs them.

use super::PlanBuilder;
use crate::plan::draft::{Milestone, StepRef};
use quorate_model::call::Verb;
use quorate_model::observation::ProviderView;
use quorate_model::resource::{Kind, ResourceId};

impl PlanBuilder<'_> {
    /// Takes the volumes from machines that are off or gone.
    pub(super) fn free_volumes(&mut self) {
        let cluster = self
            .cluster()
            .filter(|_| self.moves_volumes() && self.has_quorum());
        for machine in cluster.iter().flat_map(|it| it.data.writers.keys()) {
            let Some(provider) = self.provider_with_proof(machine) else {
                continue;
            };
            let evict = self.evict(machine);
            let proof = self.draft.confirm_off(machine, &provider);
            self.draft.after(proof, evict);
            self.detach(machine, proof);
        }
    }

    fn moves_volumes(&self) -> bool {
        self.desired
            .topology
            .manifest
            .spec
            .moves_volumes_with_proof()
    }

    fn has_writers(&self, machine: &ResourceId) -> bool {
        self.cluster()
            .is_some_and(|it| it.data.writers.contains_key(machine))
    }

    fn provider_with_proof(&self, machine: &ResourceId) -> Option<String> {
        if self.observed.answers(machine) {
            return None;
        }
        if let Some((provider, listed)) = self.observed.listed().find(|(_, it)| it.id == *machine) {
            return listed.powered_off.then(|| provider.to_owned());
        }
        let node = self.desired.topology.node(machine)?;
        let is_gone = node.existing.is_none()
            && self.index.provider_view(&node.provider, machine) == ProviderView::Absent
            && !self.index.works(machine);
        is_gone.then(|| node.provider.clone())
    }

    fn evict(&mut self, machine: &ResourceId) -> StepRef {
        let target = (&machine.child("volumes"), Kind::StorageNode, "");
        self.draft.step_without_spec(
            Verb::Evict,
            target,
            "its pods with volumes must not start on this node again",
        )
    }

    fn detach(&mut self, machine: &ResourceId, before: StepRef) {
        let target = (&machine.child("volumes"), Kind::StorageNode, "");
        let detach = self.draft.step_without_spec(
            Verb::Detach,
            target,
            "the node is fenced and no longer writes to its volumes",
        );
        self.draft.after(detach, before);
        self.draft
            .register(Milestone::Detached(machine.clone()), detach);
    }

    /// The step after which the volumes of a machine are free, if this plan has one.
    pub(super) fn detaching_step(&self, machine: &ResourceId) -> Option<StepRef> {
        self.draft
            .step_reaching(&Milestone::Detached(machine.clone()))
    }

    /// Whether a Node is deleted only after its machine, because Kubernetes then gives its volumes to others. A drain
    /// proves nothing: it also ends if the node falls silent.
    pub(super) fn node_outlasts(&self, machine: &ResourceId) -> bool {
        let is_worker = self.index.node(machine).is_some_and(|it| !it.control_plane)
            || self.observed.installed(machine, Kind::Worker).is_some();
        self.moves_volumes()
            && (is_worker || self.has_writers(machine))
            && self.detaching_step(machine).is_none()
    }

    /// Deletes such a Node after the step with which its machine is `gone`. Returns the last step.
    pub(super) fn delete_node_last(&mut self, machine: &ResourceId, gone: StepRef) -> StepRef {
        if self.has_writers(machine) && !self.observed.answers(machine) {
            let evict = self.evict(machine);
            self.draft.after(evict, gone);
            self.detach(machine, evict);
        }
        let delete = self.delete_node(machine, "its machine has stopped permanently");
        let delete = delete.unwrap_or(gone);
        self.draft.after(delete, gone);
        delete
    }
}
