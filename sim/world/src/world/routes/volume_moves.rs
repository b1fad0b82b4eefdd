//! The driver of the procedure that moves a local volume. Each call executes one action, so that a fault or an
//! orchestrator crash can occur between any two actions.

use crate::kube::{PodProgress, WorkloadId};
use crate::storage::{MoveEnd, SimMove, StorageEnv as _, VolumeId, volume_name};
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::shared::label;
use quorate_manifest::time::Span;
use quorate_model::call::{
    ApiError, Call, CallResult, ErrorClass, MovePhase, Reply, Verb, names_machine,
};
use quorate_model::resource::ResourceId;
use quorate_node::{MoveAction, MoveFacts, MoveNode, VolumeBinding};

impl SimWorld {
    pub(in crate::world) fn volume_move_call(&mut self, call: &Call, volume: &str) -> CallResult {
        self.release_previous_replicas();
        let Some((id, _)) = self
            .storage
            .local_volumes()
            .find(|it| volume_name(it.0) == volume)
        else {
            return Ok(Reply::Done);
        };
        let candidates = Vec::from_iter(call.peers.keys().cloned());
        let mut moving = match self.storage.moves.remove(&id) {
            Some(moving) => moving,
            None if call.verb == Verb::Update
                || self.storage.local_machine(id) != Some(&call.target.machine()) =>
            {
                return Ok(Reply::Done);
            }
            None => self.start_move(id, &candidates)?,
        };
        let facts = self.move_facts(id, &mut moving, &candidates);
        let mut response = ApiError {
            made_progress: true,
            ..ApiError::new(
                ErrorClass::Busy,
                format!("{} is moving", self.storage.claim_name(id)),
            )
        };
        match moving.state.next_action(&facts) {
            MoveAction::Record(state) | MoveAction::RollBack(state, _) => moving.state = state,
            MoveAction::Bind(binding) => self.bind_moving_volume(id, &mut moving, binding),
            MoveAction::Copy => {
                self.storage
                    .start_copy(&self.view().storage_env(), id, &mut moving);
                response.retry_after =
                    (moving.state.phase == MovePhase::Copying).then_some(Span::ZERO);
            }
            MoveAction::Evict => {
                self.with_kube(|kube, env| {
                    kube.evict_claimant(env, WorkloadId(id.workload), id.slot)
                });
                response.made_progress = false;
            }
            MoveAction::Return => {
                match self.start_move(id, std::slice::from_ref(&moving.source.id)) {
                    Ok(return_move) => {
                        let undone = std::mem::replace(&mut moving, return_move);
                        (moving.state.is_return, moving.undoes) = (true, Some(Box::new(undone)));
                    }
                    Err(error) => response = error,
                }
            }
            MoveAction::Cancel => {
                self.storage.moves.extend(moving.undoes.map(|it| (id, *it)));
                return Err(ApiError::new(ErrorClass::Busy, "the move is canceled"));
            }
            MoveAction::Finish => return Ok(Reply::Done),
            MoveAction::Wait(why) => response = ApiError::new(ErrorClass::Busy, why),
            MoveAction::Fail(why) => response = ApiError::new(ErrorClass::Invalid, why),
        }
        self.storage.moves.insert(id, moving);
        Err(response)
    }

    fn start_move(&self, id: VolumeId, candidates: &[ResourceId]) -> Result<SimMove, ApiError> {
        let refusal = |class, why| {
            ApiError::new(
                class,
                format!("{} cannot move: {why}", self.storage.claim_name(id)),
            )
        };
        let mut targets = self.view().volume_targets(id).into_iter();
        let target = targets.find(|it| {
            self.shared
                .machine(*it)
                .is_some_and(|it| candidates.contains(&it.id))
        });
        let target =
            target.ok_or_else(|| refusal(ErrorClass::Refused, "no remaining node can take it"))?;
        let moving = self
            .storage
            .new_move(id, target)
            .filter(|it| self.node_state(&it.source) == MoveNode::Ready);
        moving.ok_or_else(|| refusal(ErrorClass::Invalid, "its node is not Ready, or has lost it"))
    }

    fn node_state(&self, end: &MoveEnd) -> MoveNode {
        let node = self.view().storage_env().node(end.machine);
        match (node.is_registered, node.is_ready) {
            (false, _) => MoveNode::Gone,
            (true, false) => MoveNode::NotReady,
            (true, true) => MoveNode::Ready,
        }
    }

    fn move_facts(
        &mut self,
        id: VolumeId,
        moving: &mut SimMove,
        candidates: &[ResourceId],
    ) -> MoveFacts {
        let pod = self.kube.claimant(WorkloadId(id.workload), id.slot);
        let copy_result = moving.take_result();
        let is_about_to_stop = moving.state.phase == MovePhase::Copying && copy_result.is_some();
        let fits = !is_about_to_stop
            || self
                .view()
                .volume_targets(id)
                .contains(&moving.target.machine);
        MoveFacts {
            source: self.node_state(&moving.source),
            target: self.node_state(&moving.target),
            source_stays: candidates.contains(&moving.source.id),
            is_feasible: fits && candidates.contains(&moving.target.id),
            may_lose_target: names_machine(&self.manifest.spec.volumes.may_lose, &moving.target.id),
            binding: Some(moving.binding),
            has_scheduled_pods: pod.is_some_and(|it| it.machine.is_some()),
            eviction_obstacle: self
                .eviction_obstacle(id, moving.state.is_return)
                .map(str::to_owned),
            not_ready: (!self.view().is_claimant_ready(id))
                .then(|| "its pod is not Ready".to_owned()),
            copy: copy_result,
        }
    }

    fn eviction_obstacle(&mut self, id: VolumeId, is_return: bool) -> Option<&'static str> {
        let workload = WorkloadId(id.workload);
        let (pod, counts) = (
            self.kube.claimant(workload, id.slot)?,
            self.kube.counts(workload),
        );
        let is_ready = pod.progress == PodProgress::Ready;
        if is_ready && counts.ready < counts.desired {
            return Some("another pod of the workload has to be Ready first");
        }
        let is_allowed =
            (is_return && !is_ready) || self.with_kube(|kube, env| kube.can_evict(env, pod.pod));
        (!is_allowed).then_some("a PodDisruptionBudget does not allow the eviction")
    }

    fn bind_moving_volume(&mut self, id: VolumeId, moving: &mut SimMove, binding: VolumeBinding) {
        moving.binding = binding;
        let end = match binding {
            VolumeBinding::Source => Some(&moving.source),
            VolumeBinding::Fenced => None,
            VolumeBinding::Target => Some(&moving.target),
        };
        if let Some(end) = end.filter(|end| self.storage.point_at(id, end)) {
            self.observer().check_rebinding(id, moving);
            if binding == VolumeBinding::Target {
                self.storage
                    .previous_replicas
                    .insert((id, moving.source.machine));
            }
            let text = format!(
                "{} has moved to {}",
                self.storage.claim_name(id),
                label(&end.id)
            );
            self.shared.note(TimelineTrack::Kube, text);
        }
        let node = end.map(|it| it.id.to_string());
        self.with_kube(|kube, env| {
            kube.set_volume_node(env, WorkloadId(id.workload), id.slot, node)
        });
    }

    /// Stops protecting the old copy of each moved volume whose pod is Ready again.
    pub(in crate::world) fn release_previous_replicas(&mut self) {
        let mut replicas = std::mem::take(&mut self.storage.previous_replicas);
        replicas.retain(|(id, _)| !self.view().is_claimant_ready(*id));
        self.storage.previous_replicas = replicas;
    }
}
