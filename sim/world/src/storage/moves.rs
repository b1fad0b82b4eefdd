//! Moves of local volumes to another node: the record of each move, and what is actually on the two disks.

use super::replicas::COMPARE_SPEEDUP;
use super::{COPY_RATE, SimStorage, StorageEnv, VolumeId, VolumeUse};
use crate::ids::EndpointId;
use crate::net::FlowLimits;
use quorate_manifest::time::{Span, Time};
use quorate_model::resource::ResourceId;
use quorate_node::{MoveState, VolumeBinding};

/// The source or the target of a move.
#[derive(Debug, Clone)]
pub(crate) struct MoveEnd {
    pub(crate) id: ResourceId,
    pub(crate) machine: EndpointId,
    node_index: usize,
}

#[derive(Debug, Clone)]
pub(crate) struct SimMove {
    pub(crate) state: MoveState,
    pub(crate) source: MoveEnd,
    pub(crate) target: MoveEnd,
    pub(crate) binding: VolumeBinding,
    /// The earlier move that this move reverses.
    pub(crate) undoes: Option<Box<SimMove>>,
    /// The latest run of rsync.
    copy: Option<CopyPass>,
}

/// One run of rsync, which continues without the orchestrator.
#[derive(Debug, Clone)]
struct CopyPass {
    state: MoveState,
    ends_at: Time,
    result: Option<Result<(), String>>,
    /// Whether a pod has written to the source since the pass started. The orchestrator does not see this.
    is_outdated: bool,
}

impl SimMove {
    /// The result of the copy pass for the move's current state. A failure is reported once.
    pub(crate) fn take_result(&mut self) -> Option<Result<(), String>> {
        let result = self
            .copy
            .as_ref()
            .filter(|it| it.state == self.state)?
            .result
            .clone()?;
        self.copy.take_if(|_| result.is_err());
        Some(result)
    }

    /// Whether the target has every write that the source has.
    pub(crate) fn is_copy_complete(&self) -> bool {
        self.copy
            .as_ref()
            .is_some_and(|it| it.result == Some(Ok(())) && !it.is_outdated)
    }
}

impl SimStorage {
    /// The local volumes, each with its size.
    pub(crate) fn local_volumes(&self) -> impl Iterator<Item = (VolumeId, u64)> {
        let local = self
            .volumes
            .keys()
            .filter(|id| self.local_machine(**id).is_some());
        local.map(|id| (*id, self.templates[&id.workload].data.size.0))
    }

    /// Creates a move that has not copied anything yet. Returns `None` if the volume or the target's disk is lost.
    pub(crate) fn new_move(&self, id: VolumeId, target: EndpointId) -> Option<SimMove> {
        let end = |node_index: usize| MoveEnd {
            id: self.nodes[node_index].spec.id.clone(),
            machine: self.nodes[node_index].spec.machine,
            node_index,
        };
        Some(SimMove {
            state: MoveState::default(),
            source: end(self
                .volumes
                .get(&id)?
                .own_set()?
                .holders(&self.nodes)
                .next()?),
            target: end(self.nodes.index_of(target)?),
            binding: VolumeBinding::Source,
            undoes: None,
            copy: None,
        })
    }

    /// Starts the copy pass for the current state of a move, unless it has already started.
    pub(crate) fn start_copy(&self, env: &impl StorageEnv, id: VolumeId, moving: &mut SimMove) {
        if moving
            .copy
            .as_ref()
            .is_some_and(|it| it.state == moving.state)
        {
            return;
        }
        let has_copy = moving.copy.as_ref().is_some_and(|it| it.result.is_some());
        let bytes =
            self.templates[&id.workload].data.size.0 / if has_copy { COMPARE_SPEEDUP } else { 1 };
        let round_trip = env.round_trip(moving.source.machine, moving.target.machine);
        let duration = FlowLimits::DEFAULT
            .transfer_time(bytes, round_trip)
            .max(Span::from_secs(bytes / COPY_RATE));
        moving.copy = Some(CopyPass {
            state: moving.state,
            ends_at: env.now() + duration,
            result: None,
            is_outdated: false,
        });
    }

    pub(super) fn observe_move(&mut self, env: &impl StorageEnv, usage: &VolumeUse) {
        let Some(SimMove {
            source,
            target,
            copy: Some(copy),
            ..
        }) = self.moves.get_mut(&usage.id)
        else {
            return;
        };
        copy.is_outdated |= usage.is_in_use && usage.machine == Some(source.machine);
        let works = |end: &MoveEnd| {
            env.node(end.machine).is_running && !self.nodes[end.node_index].is_wiped
        };
        if !(works(source) && works(target) && env.reaches(source.machine, target.machine)) {
            copy.result
                .get_or_insert_with(|| Err("the copy has lost its connection".to_owned()));
        } else if env.now() >= copy.ends_at {
            copy.result.get_or_insert(Ok(()));
        }
    }

    /// Points the PersistentVolume at its directory on the node of `end`, whatever the directory contains. Returns
    /// whether the node changed.
    pub(crate) fn point_at(&mut self, id: VolumeId, end: &MoveEnd) -> bool {
        let set = self.volumes.get_mut(&id).and_then(|it| it.own_set_mut());
        let replica = set.and_then(|set| set.replicas.first_mut());
        replica.is_some_and(|it| std::mem::replace(&mut it.node, end.node_index) != end.node_index)
    }
}
