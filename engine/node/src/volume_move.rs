//! The procedure that moves local volumes to another node. It derives the next action from the observed [`MoveFacts`].
//!
//! No claim is ever deleted, so no controller can recreate one with an empty volume. Instead, each PersistentVolume is
//! replaced by one of the same name. While the copy is completed, the volumes are *fenced*: no node matches their
//! affinity, so no pod can start with either copy. The procedure never changes or deletes the source directory.
//!
//! The caller stores the [`MoveState`] in the cluster, and calls again after each action. Every action can be repeated.

use quorate_model::call::MovePhase;
use serde::{Deserialize, Serialize};

/// The persistent state of a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MoveState {
    /// The current phase.
    pub phase: MovePhase,
    /// The number of rollbacks so far. Each lets the pods run on the source again, so a copy from an earlier round
    /// lacks their writes.
    pub round: u32,
    /// Whether the move returns volumes to the node that they came from.
    pub is_return: bool,
}

/// Where the PersistentVolumes let pods run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VolumeBinding {
    /// Only on the source node.
    Source,
    /// Nowhere. Pods that are running keep their mounts.
    Fenced,
    /// On the target node.
    Target,
}

/// The state of the source or the target of a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveNode {
    /// The Node is Ready.
    Ready,
    /// The Node exists, and is not Ready.
    NotReady,
    /// The Node was deleted. A new one with its name may have another disk.
    Gone,
}

/// The state of the cluster, observed just before the next action is chosen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MoveFacts {
    /// The node that the volumes come from.
    pub source: MoveNode,
    /// The node that the volumes move to.
    pub target: MoveNode,
    /// Whether the source node is in the manifest again.
    pub source_stays: bool,
    /// Whether the target is in the manifest, the pods can run there, and no claim was deleted.
    pub is_feasible: bool,
    /// Whether `spec.volumes.mayLose` names the target.
    pub may_lose_target: bool,
    /// Where the volumes let pods run. `None` while the volumes have different bindings, or one of them is not bound to
    /// its claim.
    pub binding: Option<VolumeBinding>,
    /// Whether a pod that uses the volumes is on a node, and has not terminated.
    pub has_scheduled_pods: bool,
    /// Why the pods that use the volumes must not be evicted now.
    pub eviction_obstacle: Option<String>,
    /// Why the pods of the volumes are not Ready.
    pub not_ready: Option<String>,
    /// The result of [`MoveAction::Copy`] in the current state, if it has finished.
    pub copy: Option<Result<(), String>>,
}

/// The caller's next action.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MoveAction {
    /// Store this state.
    Record(MoveState),
    /// Store this state, which lets the pods run on the source again, and report the cause.
    RollBack(MoveState, String),
    /// Replace the PersistentVolumes.
    Bind(VolumeBinding),
    /// Start or continue the copy. In [`MovePhase::Syncing`], it ends when the copy is verified and durable.
    Copy,
    /// Evict the scheduled pods.
    Evict,
    /// End the move with the volumes on the source. The copy on the target is deleted only if the source is Ready.
    /// Cancelling a return restores the record of the move that the return was meant to undo.
    Cancel,
    /// Replace the move with one in the opposite direction, into new directories.
    Return,
    /// Delete the move's record, which releases the copy on the source.
    Finish,
    /// Try again later.
    Wait(String),
    /// Fail the step, because waiting would only delay repairs.
    Fail(String),
}

impl MoveState {
    /// The next action.
    #[must_use]
    pub fn next_action(self, facts: &MoveFacts) -> MoveAction {
        match self.phase {
            MovePhase::Copying => self.copy(facts),
            MovePhase::Stopping | MovePhase::Syncing => self.cut_over(facts),
            MovePhase::Binding | MovePhase::Starting => self.start(facts),
        }
    }

    /// Whether the target has, or may have, data that must not be destroyed.
    #[must_use]
    pub fn protects_target(self) -> bool {
        self.is_return || self.phase >= MovePhase::Binding
    }

    /// The action in the phase `Copying`, while the pods still run on the source.
    fn copy(self, facts: &MoveFacts) -> MoveAction {
        if facts.binding != Some(VolumeBinding::Source) {
            return MoveAction::Bind(VolumeBinding::Source);
        }
        if !self.can_continue(facts) {
            return MoveAction::Cancel;
        }
        match (&facts.eviction_obstacle, &facts.copy) {
            (Some(why), _) | (None, Some(Err(why))) => MoveAction::Wait(why.clone()),
            (None, Some(Ok(()))) => self.enter(MovePhase::Stopping),
            (None, None) => MoveAction::Copy,
        }
    }

    /// The action in the phases `Stopping` and `Syncing`: fence the volumes, evict the pods, and make the final copy.
    fn cut_over(self, facts: &MoveFacts) -> MoveAction {
        let roll_back = |why: &str| MoveAction::RollBack(self.next_round(), why.to_owned());
        if !self.can_continue(facts) {
            return MoveAction::Record(self.next_round());
        }
        let is_fenced = facts.binding == Some(VolumeBinding::Fenced);
        if self.phase == MovePhase::Stopping {
            return match &facts.eviction_obstacle {
                Some(why) => roll_back(why),
                None if !is_fenced => MoveAction::Bind(VolumeBinding::Fenced),
                None if facts.has_scheduled_pods => MoveAction::Evict,
                None => self.enter(MovePhase::Syncing),
            };
        }
        if !is_fenced || facts.has_scheduled_pods {
            return roll_back("a pod may have used the volumes during the final copy");
        }
        match &facts.copy {
            None => MoveAction::Copy,
            Some(Ok(())) => self.enter(MovePhase::Binding),
            Some(Err(why)) => roll_back(why),
        }
    }

    /// The action in the phases `Binding` and `Starting`: bind the volumes to the target, and wait for the pods.
    fn start(self, facts: &MoveFacts) -> MoveAction {
        if facts.target == MoveNode::Gone && facts.may_lose_target && facts.not_ready.is_some() {
            return self.use_previous_copy(facts);
        }
        if facts.binding != Some(VolumeBinding::Target) {
            return MoveAction::Bind(VolumeBinding::Target);
        }
        if self.phase == MovePhase::Binding {
            return self.enter(MovePhase::Starting);
        }
        let Some(why) = &facts.not_ready else {
            return MoveAction::Finish;
        };
        if facts.target != MoveNode::Ready {
            return MoveAction::Fail(
                "the new node is not Ready or was deleted; to return to the previous copy and lose the writes since \
                 the move, add the new machine to spec.volumes.mayLose"
                    .to_owned(),
            );
        }
        if self.is_return || facts.source != MoveNode::Ready {
            MoveAction::Wait(why.clone())
        } else if facts.source_stays {
            MoveAction::Return
        } else {
            MoveAction::Wait(format!(
                "{why}; the previous copy stays, and the data moves back if you put its machine into the manifest again"
            ))
        }
    }

    /// Rolls back to the source's copy. First evicts any pod that waits on a new node with the lost target's name.
    fn use_previous_copy(self, facts: &MoveFacts) -> MoveAction {
        if facts.binding != Some(VolumeBinding::Fenced) {
            MoveAction::Bind(VolumeBinding::Fenced)
        } else if facts.has_scheduled_pods {
            MoveAction::Evict
        } else {
            MoveAction::Record(self.next_round())
        }
    }

    fn can_continue(self, facts: &MoveFacts) -> bool {
        let is_desired = self.is_return || !facts.source_stays;
        is_desired && facts.is_feasible && [facts.source, facts.target] == [MoveNode::Ready; 2]
    }

    fn enter(self, phase: MovePhase) -> MoveAction {
        MoveAction::Record(Self { phase, ..self })
    }

    fn next_round(self) -> Self {
        Self {
            phase: MovePhase::Copying,
            round: self.round + 1,
            ..self
        }
    }
}

#[cfg(test)]
mod tests;
