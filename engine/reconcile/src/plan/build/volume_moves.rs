//! Moves the local volumes of machines that leave, one group at a time in the whole cluster.
//!
//! The plan names the machines that may take a group. The adapter chooses among them, because only the scheduler's
//! state and the free disk space at that time can decide.

use super::PlanBuilder;
use crate::plan::PlannedMove;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{StepEdge, StepRef};
use crate::plan::durations::copy_duration;
use crate::plan::reasons::{BlockCause, BlockReason};
use quorate_manifest::manifest::Role;
use quorate_model::call::{BudgetCause, Verb, VolumeGroupView};
use quorate_model::resource::{Kind, ResourceId};

/// The moves of a plan so far.
#[derive(Default)]
pub(super) struct MovePlan {
    pub(super) moves: Vec<PlannedMove>,
    /// New machines that are not created. The plan lists them after the old ones, which have the cause.
    pub(super) blocked: Vec<(ResourceId, String)>,
    last: Option<StepRef>,
}

impl<'a> PlanBuilder<'a> {
    pub(super) fn groups_to_move(&self, machine: &ResourceId) -> Vec<&'a VolumeGroupView> {
        let consent = &self.desired.topology.manifest.spec.volumes;
        let data_guard = self.data.copies.as_ref();
        data_guard.map_or_else(Vec::new, |it| it.groups_to_move(machine, consent))
    }

    /// Why the local volumes of a machine cannot move in this plan.
    pub(super) fn reason_not_to_move_volumes(&self, machine: &ResourceId) -> Option<BlockReason> {
        let mut groups = self.groups_to_move(machine);
        groups.retain(|group| group.moving.is_none());
        let reasons: Vec<_> = groups
            .iter()
            .filter_map(|it| self.obstacle_of(it))
            .collect();
        if !reasons.is_empty() {
            return Some(BlockReason {
                cause: BlockCause::MissingVolumeConsent,
                message: reasons.join("; "),
            });
        }
        let mut budgets = self.index.node(machine)?.budgets.iter();
        let budget =
            budgets.find(|it| matches!(it.cause, BudgetCause::Never | BudgetCause::Overlap))?;
        let message = format!(
            "{} cannot move while the PodDisruptionBudget {} prevents the eviction of a pod on this node",
            groups.first()?.names(),
            budget.name
        );
        Some(message.into())
    }

    /// Why a group cannot move, unless the manifest allows the loss or the interruption of its volumes.
    fn obstacle_of(&self, group: &VolumeGroupView) -> Option<String> {
        let why = match &group.placement {
            Err(why) => why,
            Ok(_) if self.expected_target(group).is_none() => {
                "no remaining or new node has the resources and the disk space, and meets the scheduling constraints \
                 of its pods"
            }
            Ok(_) => {
                let consent = &self.desired.topology.manifest.spec.volumes;
                let lacks_consent = group.interrupts && !group.may_interrupt(consent);
                return lacks_consent.then(|| group.consent_request());
            }
        };
        Some(format!(
            "{} cannot move: {why}; to discard the data instead, add it to spec.volumes.mayLose",
            group.names()
        ))
    }

    /// The machine that will probably get a group: a new one if any is suitable.
    fn expected_target(&self, group: &VolumeGroupView) -> Option<ResourceId> {
        if let Some(moving) = &group.moving {
            return Some(moving.target.clone());
        }
        let placement = group.placement.as_ref().ok()?;
        let candidates = self.volume_candidates();
        let is_joining = |machine: &ResourceId| {
            !self.is_blocked(machine) && self.index.node(machine).is_none_or(|it| !it.ready)
        };
        let joining = || candidates.iter().filter(|it| is_joining(it));
        let new = match &placement.pools {
            Some(pools) => pools
                .iter()
                .find_map(|pool| joining().find(|it| it.pool() == pool)),
            None => joining().min_by_key(|it| it.pool() != group.machine.pool()),
        };
        let mut existing = placement.nodes.iter();
        new.or_else(|| existing.find(|it| candidates.contains(it)))
            .cloned()
    }

    /// A machine in `mayLose` gets no volume, because the data guard would not protect it there.
    fn volume_candidates(&self) -> Vec<ResourceId> {
        let workers = self.desired.topology.with_role(Role::Worker);
        let machines = workers.map(|node| node.id.clone());
        machines.filter(|it| !self.is_given_up(it)).collect()
    }

    /// Blocks the new machines that would replace working nodes which stay for their local volumes. Pending pods can
    /// use such a machine, and so can a storage system. Returns whether it has blocked one.
    pub(super) fn block_unusable_successors(&mut self) -> bool {
        if self.cluster().is_none_or(|view| view.pending_pods > 0) {
            return false;
        }
        let mut unusable = self.successors.clone();
        unusable.retain(|old, new| {
            self.data.reason_to_keep(old).is_some()
                && self.index.works(old)
                && !self.observed.is_off(old)
                && self.data.has_local_volumes(old)
                && *self.condition(new) == MachineCondition::Missing
        });
        for (old, new) in &unusable {
            let why = format!("will be created once {old}, which it replaces, can be removed");
            self.moves.blocked.push((new.clone(), why.clone()));
            self.conditions
                .insert(new.clone(), MachineCondition::blocked(why));
        }
        !unusable.is_empty()
    }

    /// Continues or undoes the moves that an earlier plan began. Their pods may be stopped, so they wait for nothing.
    pub(super) fn resume_volume_moves(&mut self) {
        let groups = self
            .cluster()
            .into_iter()
            .flat_map(|it| &it.data.volume_groups);
        for group in groups.filter(|group| group.moving.is_some()) {
            let names = group.names();
            if self.desired.get(&group.machine).is_some() {
                let why = format!(
                    "the node stays, so the move of {names} is undone unless it has succeeded"
                );
                self.move_step(Verb::Update, group, &why);
            } else {
                self.move_step(
                    Verb::Evacuate,
                    group,
                    &format!("an earlier plan began to move {names}"),
                );
            }
        }
    }

    /// The last step so far that moves volumes, if this machine has any to move.
    pub(super) fn last_volume_move(&self, machine: &ResourceId) -> Option<StepRef> {
        self.moves
            .last
            .filter(|_| !self.groups_to_move(machine).is_empty())
    }

    /// Moves the other groups of a machine that leaves. Returns the first step and the last one.
    pub(super) fn move_volumes(&mut self, machine: &ResourceId) -> Option<(StepRef, StepRef)> {
        let mut steps = Vec::new();
        for group in self.groups_to_move(machine) {
            if group.moving.is_none() {
                let why = format!("the data of {} is copied to another node", group.names());
                steps.push(self.move_step(Verb::Evacuate, group, &why));
            }
        }
        let ends = (*steps.first()?, *steps.last()?);
        self.in_turn(ends, StepEdge::Settled);
        Some(ends)
    }

    fn move_step(&mut self, verb: Verb, group: &VolumeGroupView, why: &str) -> StepRef {
        let id = group.id();
        let step = self
            .draft
            .step_without_spec(verb, (&id, Kind::StorageNode, ""), why);
        self.draft
            .expect(step, copy_duration(group.bytes()) + group.expected_pause());
        if let Some(earlier) = self.moves.last.replace(step) {
            self.draft.after(step, earlier);
        }
        let planned = PlannedMove {
            step: id,
            group: group.clone(),
            candidates: self.volume_candidates(),
            expected_target: self.expected_target(group),
        };
        self.moves.moves.push(planned);
        step
    }
}
