//! Moves local volumes off machines that are being removed, one volume group at a time in the whole cluster.
//!
//! The plan lists candidate machines for each group. The adapter chooses among them, because the choice depends on the
//! scheduler's state and the free disk space at the time of the move.

use super::PlanBuilder;
use crate::plan::PlannedMove;
use crate::plan::condition::MachineCondition;
use crate::plan::draft::{StepEdge, StepRef};
use crate::plan::durations::copy_duration;
use crate::plan::reasons::{BlockCause, BlockReason};
use quorate_manifest::manifest::Role;
use quorate_model::call::{BudgetCause, Verb, VolumeGroupView};
use quorate_model::resource::{Kind, ResourceId};

/// The volume moves that the plan has so far.
#[derive(Default)]
pub(super) struct MovePlan {
    pub(super) moves: Vec<PlannedMove>,
    /// Blocked replacement machines. The plan lists them after the old machines, whose entries explain the cause.
    pub(super) blocked: Vec<(ResourceId, String)>,
    last_step: Option<StepRef>,
}

impl<'a> PlanBuilder<'a> {
    pub(super) fn groups_to_move(&self, machine: &ResourceId) -> Vec<&'a VolumeGroupView> {
        let approval = &self.desired.topology.manifest.spec.volumes;
        let data_guard = self.data.guard.as_ref();
        data_guard.map_or_else(Vec::new, |it| it.groups_to_move(machine, approval))
    }

    /// Why the local volumes of a machine cannot move in this plan.
    pub(super) fn reason_not_to_move_volumes(&self, machine: &ResourceId) -> Option<BlockReason> {
        let mut groups = self.groups_to_move(machine);
        groups.retain(|group| group.moving.is_none());
        let reasons: Vec<_> = groups
            .iter()
            .filter_map(|it| self.reason_not_to_move_group(it))
            .collect();
        if !reasons.is_empty() {
            return Some(BlockReason {
                cause: BlockCause::MissingVolumePermission,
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

    /// Returns why a group cannot move. Listing its volumes in `mayLose` or `mayInterrupt` lifts the block.
    fn reason_not_to_move_group(&self, group: &VolumeGroupView) -> Option<String> {
        let why = match &group.placement {
            Err(why) => why,
            Ok(_) if self.expected_target(group).is_none() => {
                "no remaining or new node has the resources and the disk space, and meets the scheduling constraints \
                 of its pods"
            }
            Ok(_) => {
                let approval = &self.desired.topology.manifest.spec.volumes;
                let needs_approval = group.interrupts && !group.may_interrupt(approval);
                return needs_approval.then(|| group.permission_request());
            }
        };
        Some(format!(
            "{} cannot move: {why}; to discard the data instead, add it to spec.volumes.mayLose",
            group.names()
        ))
    }

    /// Returns the machine to which a group will probably move. A suitable new machine is preferred.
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

    /// The workers that may receive volumes. Workers that `mayLose` lists are excluded, because the data guard does not
    /// protect them.
    fn volume_candidates(&self) -> Vec<ResourceId> {
        let workers = self.desired.topology.with_role(Role::Worker);
        let machines = workers.map(|node| node.id.clone());
        machines.filter(|it| !self.may_lose_all(it)).collect()
    }

    /// Blocks the replacements of working nodes that must stay because of their local volumes, unless pending pods or a
    /// storage system could use the new machine. Returns whether any machine was blocked.
    pub(super) fn block_unusable_successors(&mut self) -> bool {
        if self.cluster().is_none_or(|view| view.pending_pods > 0) {
            return false;
        }
        let mut unusable = self.successors.clone();
        unusable.retain(|old, new| {
            self.data.reason_to_keep(old).is_some()
                && self.index.is_healthy(old)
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

    /// Resumes or undoes moves that an earlier plan started. Their pods may be stopped, so nothing else goes first.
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

    /// Returns the last volume move planned so far, if `machine` has volumes to move.
    pub(super) fn last_volume_move(&self, machine: &ResourceId) -> Option<StepRef> {
        self.moves
            .last_step
            .filter(|_| !self.groups_to_move(machine).is_empty())
    }

    /// Plans the moves off `machine` that have not started yet. Returns the first and the last step.
    pub(super) fn move_volumes(&mut self, machine: &ResourceId) -> Option<(StepRef, StepRef)> {
        let mut steps = Vec::new();
        for group in self.groups_to_move(machine) {
            if group.moving.is_none() {
                let why = format!("the data of {} is copied to another node", group.names());
                steps.push(self.move_step(Verb::Evacuate, group, &why));
            }
        }
        let first_and_last = (*steps.first()?, *steps.last()?);
        self.limit_unavailable(first_and_last, StepEdge::Settled);
        Some(first_and_last)
    }

    fn move_step(&mut self, verb: Verb, group: &VolumeGroupView, why: &str) -> StepRef {
        let id = group.id();
        let step = self
            .draft
            .step_without_spec(verb, (&id, Kind::StorageNode, ""), why);
        self.draft
            .set_expected(step, copy_duration(group.bytes()) + group.expected_pause());
        if let Some(earlier) = self.moves.last_step.replace(step) {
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
