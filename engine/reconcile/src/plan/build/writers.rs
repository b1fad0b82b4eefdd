//! With `failover.volumes`, a volume is detached from an unreachable node only with proof that no pod on that node
//! still writes to it (fencing).
//!
//! A powered-off machine may start at any time. So its pods are evicted first, and the provider confirms the power
//! state afterwards. If the machine starts after that confirmation, its kubelet no longer runs those pods.

use super::PlanBuilder;
use crate::plan::draft::{Milestone, StepRef};
use quorate_model::call::Verb;
use quorate_model::observation::ProviderView;
use quorate_model::resource::{Kind, ResourceId};

impl PlanBuilder<'_> {
    /// Detaches volumes from machines that are powered off or no longer exist.
    pub(super) fn free_volumes(&mut self) {
        let cluster = self
            .cluster()
            .filter(|_| self.has_volume_failover() && self.has_quorum());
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

    fn has_volume_failover(&self) -> bool {
        self.desired
            .topology
            .manifest
            .spec
            .moves_volumes_with_fencing()
    }

    /// Whether the machine's node has pods with attachable volumes, to which they may still write.
    fn has_writers(&self, machine: &ResourceId) -> bool {
        self.cluster()
            .is_some_and(|it| it.data.writers.contains_key(machine))
    }

    /// The provider of an unreachable machine, if that provider reports the machine as powered off or gone.
    fn provider_with_proof(&self, machine: &ResourceId) -> Option<String> {
        if self.observed.responds(machine) {
            return None;
        }
        if let Some((provider, listed)) = self.observed.listed().find(|(_, it)| it.id == *machine) {
            return listed.powered_off.then(|| provider.to_owned());
        }
        let node = self.desired.topology.node(machine)?;
        let is_gone = node.existing.is_none()
            && self.index.provider_view(&node.provider, machine) == ProviderView::Absent
            && !self.index.is_healthy(machine);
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

    fn detach(&mut self, machine: &ResourceId, fence: StepRef) {
        let target = (&machine.child("volumes"), Kind::StorageNode, "");
        let detach = self.draft.step_without_spec(
            Verb::Detach,
            target,
            "the node is fenced and no longer writes to its volumes",
        );
        self.draft.after(detach, fence);
        self.draft
            .register(Milestone::Detached(machine.clone()), detach);
    }

    pub(super) fn detaching_step(&self, machine: &ResourceId) -> Option<StepRef> {
        self.draft
            .step_reaching(&Milestone::Detached(machine.clone()))
    }

    /// Whether the Node must be deleted after its machine, because Kubernetes then attaches its volumes elsewhere. A
    /// drain does not prove that writers have stopped: it also finishes if the node becomes unreachable.
    pub(super) fn must_delete_node_last(&self, machine: &ResourceId) -> bool {
        let is_worker = self.index.node(machine).is_some_and(|it| !it.control_plane)
            || self.observed.installed(machine, Kind::Worker).is_some();
        self.has_volume_failover()
            && (is_worker || self.has_writers(machine))
            && self.detaching_step(machine).is_none()
    }

    /// Deletes the Node after `machine_gone`, the step that stops its machine permanently. Returns the last step.
    pub(super) fn delete_node_last(
        &mut self,
        machine: &ResourceId,
        machine_gone: StepRef,
    ) -> StepRef {
        if self.has_writers(machine) && !self.observed.responds(machine) {
            let evict = self.evict(machine);
            self.draft.after(evict, machine_gone);
            self.detach(machine, evict);
        }
        let delete = self.delete_node(machine, "its machine has stopped permanently");
        let delete = delete.unwrap_or(machine_gone);
        self.draft.after(delete, machine_gone);
        delete
    }
}
