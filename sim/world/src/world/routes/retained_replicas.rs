//! The orchestrator's calls that roll back to, or release, the volume that a removed database replica left behind.

use crate::ids::EndpointId;
use crate::kube::WorkloadId;
use crate::storage::{LostData, VolumeId, volume_name};
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use quorate_model::call::{ApiError, DatabaseView, ErrorClass};
use quorate_model::resource::ResourceId;

impl SimWorld {
    pub(super) fn roll_back_replica(
        &mut self,
        workload: WorkloadId,
        database: &DatabaseView,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let replica = database.next_to_roll_back(machine);
        let Some((replica, node)) = replica.zip(self.shared.find(machine)) else {
            return Ok(());
        };
        if let Err(refusal) = database.allow_rollback(replica, &|_| true) {
            return Err(ApiError::new(
                ErrorClass::Refused,
                refusal.describe(&database.name),
            ));
        }
        let mut retained = self.retained_on(workload, node).into_iter();
        let state = self.databases.get_mut(workload);
        let id = retained.find(|id| state.replica_name(id.slot) == replica.name);
        let id = id.expect("its volume is retained");
        self.observer().check_retirement(id);
        self.databases.empty_replica(workload, id.slot);
        if !self.with_kube(|kube, env| kube.rebind_claim(env, workload, id.slot, node)) {
            let why = format!("the pod {} has not terminated yet", replica.name);
            return Err(ApiError::new(ErrorClass::Busy, why));
        }
        let successor = self
            .storage
            .local_machine(id)
            .and_then(|it| self.shared.find(it));
        self.storage.return_retained(id, node, successor);
        let state = self.databases.get_mut(workload);
        state.retiring.remove(&id.slot);
        state.retired.remove(&(node, id.slot));
        state.retired.extend(successor.map(|it| (it, id.slot)));
        if let Some(since) = state.unreplaced.remove(&(node, id.slot)) {
            state.model.restore_replica(id.slot as usize, since);
        }
        self.with_kube(|kube, env| kube.uncordon(env, node));
        let text = format!("{} has its old volume again", self.storage.claim_name(id));
        self.shared.note(TimelineTrack::Kube, text);
        Ok(())
    }

    pub(super) fn release_replica(
        &mut self,
        workload: WorkloadId,
        database: &DatabaseView,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let Some(node) = self.shared.find(machine) else {
            return Ok(());
        };
        for id in self.retained_on(workload, node) {
            if let Some(why) = database.why_incomplete(&|_| true) {
                return Err(ApiError::new(ErrorClass::Busy, why));
            }
            self.destroy_retained(id, machine, node);
        }
        Ok(())
    }

    /// Destroys the retained volumes on a disk that the orchestrator destroys.
    pub(super) fn destroy_all_retained(&mut self, machine: &ResourceId, node: EndpointId) {
        for workload in self.databases.workloads().collect::<Vec<_>>() {
            for id in self.retained_on(workload, node) {
                self.destroy_retained(id, machine, node);
            }
        }
    }

    /// Deletes a retained volume. If the replacement replica has not caught up yet, this is checked like the loss of a
    /// last replica.
    fn destroy_retained(&mut self, id: VolumeId, machine: &ResourceId, node: EndpointId) {
        let state = self.databases.get_mut(WorkloadId(id.workload));
        if state.unreplaced.remove(&(node, id.slot)).is_some() {
            let lost = LostData {
                name: volume_name(id),
                volumes: vec![id],
                last_fault_at: None,
            };
            self.observer().check_last_copy(machine, &lost);
        }
        self.storage.release_retained(id, node);
    }

    fn retained_on(&self, workload: WorkloadId, node: EndpointId) -> Vec<VolumeId> {
        let retired = self
            .databases
            .get(workload)
            .into_iter()
            .flat_map(|it| &it.retired);
        let here = retired.filter(|(machine, _)| *machine == node);
        let volumes = here.map(|&(_, slot)| VolumeId {
            workload: workload.0,
            slot,
        });
        volumes
            .filter(|id| self.storage.is_retained(*id, node))
            .collect()
    }
}
