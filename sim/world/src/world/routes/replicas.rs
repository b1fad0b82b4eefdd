//! The orchestrator's calls about the database replicas on a machine: switchover, and retiring (removing) a replica.

use crate::kube::WorkloadId;
use crate::storage::{StorageEnv as _, VolumeId};
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::call::{DatabaseView, ReplicaState, ReplicaView};
use quorate_model::resource::ResourceId;

impl SimWorld {
    /// Handles the calls about databases. Each call takes the next step, and is repeated until it is done.
    pub(in crate::world) fn replica_call(&mut self, call: &Call) -> CallResult {
        let machine = call.target.machine();
        let mut outcome = Ok(Reply::Done);
        for workload in self.databases.workloads().collect::<Vec<_>>() {
            let Some(database) = self.view().database_view(workload) else {
                continue;
            };
            let result = match call.verb {
                Verb::SwitchOver => self.switch_over(workload, &database, &machine),
                Verb::Retire => self.retire(workload, &database, &machine),
                _ if call.target == machine.replicas() => {
                    self.roll_back_replica(workload, &database, &machine)
                }
                _ => self.release_replica(workload, &database, &machine),
            };
            outcome = result.and(outcome);
        }
        outcome
    }

    fn switch_over(
        &mut self,
        workload: WorkloadId,
        database: &DatabaseView,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let mut local = database.replicas.iter().filter(|it| it.machine == *machine);
        if !local.any(|replica| replica.state == ReplicaState::Primary) {
            return Ok(());
        }
        let accepts_pods = |replica: &&ReplicaView| {
            let node = self.shared.find(&replica.machine);
            let node = node.map(|it| self.view().storage_env().node(it));
            node.is_some_and(|node| node.is_ready && !node.is_cordoned)
        };
        let is_being_removed = |replica: &&ReplicaView| {
            let engine = self.driver.engine();
            engine.is_some_and(|engine| !engine.expected().contains(&replica.machine))
        };
        let others = database.replicas.iter().filter(|it| it.machine != *machine);
        let current = others.filter(|it| it.state == ReplicaState::Current);
        let Some(successor) = current.filter(accepts_pods).min_by_key(is_being_removed) else {
            return Err(busy(format!(
                "no replica of {} can take over",
                database.name
            )));
        };
        let successor = self.volume_of(workload, successor).slot as usize;
        let model = &mut self.databases.get_mut(workload).model;
        model.switch_over(self.shared.now(), successor);
        Err(busy(format!("{} switches over", database.name)))
    }

    fn retire(
        &mut self,
        workload: WorkloadId,
        database: &DatabaseView,
        machine: &ResourceId,
    ) -> Result<(), ApiError> {
        let Some((replica, node)) = database
            .next_to_retire(machine)
            .zip(self.shared.find(machine))
        else {
            return Ok(());
        };
        if let Some(why) = database.reason_not_to_retire(machine) {
            return Err(ApiError::new(ErrorClass::Refused, why));
        }
        let id = self.volume_of(workload, replica);
        self.kube.cordon(node);
        if self.databases.get_mut(workload).retiring.insert(id.slot) {
            self.observer().check_retirement(id);
            if replica.state.is_current() {
                let state = self.databases.get_mut(workload);
                state.unreplaced.insert((node, id.slot), self.shared.now());
            }
        }
        self.databases.empty_replica(workload, id.slot);
        if !self.with_kube(|kube, env| kube.delete_claim(env, workload, id.slot)) {
            return Err(busy(format!(
                "the pod {} has not terminated yet",
                replica.name
            )));
        }
        self.storage.retain_local(id, node);
        let state = self.databases.get_mut(workload);
        state.retiring.remove(&id.slot);
        state.retired.insert((node, id.slot));
        let text = format!("the replica {} is removed", self.storage.claim_name(id));
        self.shared.note(TimelineTrack::Kube, text);
        Ok(())
    }

    fn volume_of(&self, workload: WorkloadId, replica: &ReplicaView) -> VolumeId {
        let view = self.view();
        let mut volumes = view.replica_slots(workload);
        let volume = volumes.find(|id| replica.volumes == [crate::storage::volume_name(*id)]);
        volume.expect("a replica has a volume")
    }
}

fn busy(why: String) -> ApiError {
    ApiError::new(ErrorClass::Busy, why)
}
