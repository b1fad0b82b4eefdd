//! Steps and the cluster's data: the guard for copies before a step, and waiting while copies move.
//!
//! Does not know the rule for copies, only when to ask it and how long waiting makes sense.

use super::stage::StepRequest;
use super::{EventContext, Executor};
use crate::data_guard::{DataGuard, Disruption};
use crate::plan::{Step, WaitCondition};
use crate::seam::Notice;
use quorate_manifest::text::{bytes_text, list_names};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, ClusterView, ErrorClass, ReplicaState, Verb};
use quorate_model::resource::{Kind, ResourceId};
use std::collections::BTreeMap;

/// The longest time between two questions while data move.
const SLOWEST_POLL: Span = Span::from_secs(30);

/// How long a step waits for data while another machine is broken, if the engine would repair that.
const WAIT_BESIDE_REPAIRS: Span = Span::from_secs(60);

/// Machines that this run has drained, rebooted or deleted. The cluster may show their copies as good for a
/// while, and two steps that are each allowed could together take all copies away.
#[derive(Debug, Clone, Default)]
pub(super) struct DisruptedMachines {
    /// Each with the time at which it was back at work, or a new machine of its name had joined.
    back_at: BTreeMap<ResourceId, Option<Time>>,
}

impl DisruptedMachines {
    /// Notes that a step has succeeded.
    pub(super) fn succeeded(&mut self, step: &Step, now: Time) {
        let joins = (step.verb, step.kind) == (Verb::Create, Kind::Worker);
        if (joins || step.ends_drain())
            && let Some(back_at) = self.back_at.get_mut(&step.resource.machine())
        {
            *back_at = Some(now);
        }
    }

    /// Those that were not back yet when a question was asked.
    fn away_at(&self, asked: Time) -> impl Iterator<Item = &ResourceId> {
        let machines = self.back_at.iter();
        let away = machines.filter(move |(_, back_at)| back_at.is_none_or(|at| at > asked));
        away.map(|(machine, _)| machine)
    }
}

impl Executor {
    /// Lets waits for data end early while a node or a member of etcd is broken: nothing is repaired while a plan
    /// runs, and the data may be waiting for just that. Only for an engine that never ends.
    pub fn yield_to_repairs(&mut self) {
        self.yields_to_repairs = true;
    }

    /// Whether a volume move lets the engine plan again, so that a long copy delays no repair. The adapter sets
    /// `retry_after` while the nodes copy by themselves and no pod is stopped.
    pub(super) fn copy_yields(&self, step: u32, error: &ApiError, now: Time) -> bool {
        let begun = self.steps[step as usize].begun.unwrap_or(now);
        self.yields_to_repairs
            && self.planned(step).resource.moved_volume().is_some()
            && error.retry_after.is_some()
            && now.since(begun) >= WAIT_BESIDE_REPAIRS
    }

    /// Whether a step reads the cluster and asks the guard for copies before its call. Nothing has to be known
    /// about a machine that the manifest gives up.
    pub(super) fn needs_data_guard(&self, step: &Step) -> bool {
        step.data.is_some() && !DataGuard::is_given_up(&step.resource.machine(), &self.plan.consent)
    }

    /// Asks the guard for copies. If it refuses, the step waits and asks again.
    pub(super) fn data_guard_allows(
        &mut self,
        step: u32,
        view: &ClusterView,
        context: &mut EventContext<'_>,
    ) -> bool {
        let planned = self.planned(step);
        let Some(effect) = planned
            .data
            .as_ref()
            .filter(|_| self.needs_data_guard(planned))
        else {
            return true;
        };
        let machine = planned.resource.machine();
        let mut data_guard = DataGuard::of(view);
        let away = self.disrupted.away_at(self.steps[step as usize].asked_at);
        data_guard.distrust(away.filter(|other| **other != machine));
        match data_guard.allow(&machine, effect.disruption, &self.plan.consent) {
            Ok(accepted) => {
                let harmed = &accepted.lost | &accepted.interrupted;
                if !harmed.is_empty() && self.steps[step as usize].attempts == 0 {
                    context.notify(Notice::Forced {
                        step: planned.title(),
                        refusal: format!(
                            "spec.volumes allows the loss or interruption of {}",
                            list_names(&harmed)
                        ),
                    });
                }
                // The time of the wait is not taken from the step's own work.
                if self.steps[step as usize].data_wait.take().is_some() {
                    self.restart_clock(step, context.now);
                }
                true
            }
            Err(refusal) if refusal.needs_new_plan() => {
                self.postpone(step, context);
                false
            }
            Err(refusal) => {
                let why = refusal.to_string();
                self.wait_for_data(
                    step,
                    StepRequest::ReadCluster,
                    ErrorClass::Refused,
                    why,
                    view,
                    context,
                );
                false
            }
        }
    }

    /// Notes that a step is about to take the copies on its machine away.
    pub(super) fn note_disruption(&mut self, step: u32) {
        let planned = self.planned(step);
        let disruption = planned.data.as_ref().map(|data| data.disruption);
        if matches!(
            disruption,
            Some(Disruption::Interrupt | Disruption::Destroy)
        ) {
            let machine = planned.resource.machine();
            self.disrupted.back_at.insert(machine, None);
        }
    }

    /// A step that waits for the storage has read the cluster.
    pub(super) fn data_read(
        &mut self,
        step: u32,
        view: &ClusterView,
        context: &mut EventContext<'_>,
    ) {
        let planned = self.planned(step);
        let machine = planned.resource.machine();
        let left = match planned.until {
            Some(WaitCondition::Evacuated) => DataGuard::of(view).evacuation_left(&machine),
            Some(WaitCondition::Replicated) => DataGuard::of(view).replication_left(&machine),
            _ => view
                .data
                .unusable
                .as_ref()
                .map(|cause| format!("the storage cannot provision a volume: {cause}")),
        };
        match left {
            None => self.succeed(step, context),
            Some(why) => {
                self.wait_for_data(step, StepRequest::Act, ErrorClass::Busy, why, view, context);
            }
        }
    }

    /// Waits, and says for what whenever that or the amount of data has changed.
    fn wait_for_data(
        &mut self,
        step: u32,
        request: StepRequest,
        class: ErrorClass,
        why: String,
        view: &ClusterView,
        context: &mut EventContext<'_>,
    ) {
        let bytes = view.data.bytes_to_copy;
        let reason = match bytes {
            0 => why,
            bytes => format!("{why}; {} left to copy", bytes_text(bytes)),
        };
        let (machine, data_guard) = (self.planned(step).resource.machine(), DataGuard::of(view));
        let mut replicas = data_guard
            .databases_on(&machine)
            .flat_map(|it| &it.replicas);
        let state = &mut self.steps[step as usize];
        let wait = state.data_wait.get_or_insert_default();
        wait.is_catching_up = replicas.any(|it| it.state == ReplicaState::CatchingUp);
        wait.has_progressed |= bytes < wait.most;
        wait.most = wait.most.max(bytes);
        state.failures = 0;
        let waited = context.now.since(state.begun.unwrap_or(context.now));
        self.note_wait(step, ApiError::new(class, reason), context);
        let is_broken = view.nodes.iter().any(|node| !node.ready)
            || view.members.iter().any(|member| !member.healthy);
        if self.yields_to_repairs && is_broken && waited >= WAIT_BESIDE_REPAIRS {
            return self.postpone(step, context);
        }
        let span = Span(waited.0 / 4).clamp(Span::from_secs(2), SLOWEST_POLL);
        self.wait(step, request, span, context);
    }
}
