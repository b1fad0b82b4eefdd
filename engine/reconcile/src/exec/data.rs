//! Steps that affect the cluster's data: consulting the data guard before a step, and waiting while replicas move.
//!
//! This module does not depend on the guard's rule. It only decides when to consult the guard, and how long to wait.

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

/// The longest interval between two polls while data is moving.
const MAX_POLL_INTERVAL: Span = Span::from_secs(30);

/// How long a step waits for data while another machine is broken, if the engine would repair that machine.
const MAX_REPAIR_DELAY: Span = Span::from_secs(60);

/// Machines that this run has drained, rebooted or deleted. The cluster may report their replicas as healthy for a
/// while, so two steps that are each allowed could together take down all replicas.
#[derive(Debug, Clone, Default)]
pub(super) struct DisruptedMachines {
    /// For each machine, when it returned to service or its replacement of the same name joined. `None` until then.
    back_at: BTreeMap<ResourceId, Option<Time>>,
}

impl DisruptedMachines {
    pub(super) fn record_success(&mut self, step: &Step, now: Time) {
        let joins = (step.verb, step.kind) == (Verb::Create, Kind::Worker);
        if (joins || step.ends_drain())
            && let Some(back_at) = self.back_at.get_mut(&step.resource.machine())
        {
            *back_at = Some(now);
        }
    }

    /// The machines that were not yet back in service when the cluster was queried.
    fn down_at(&self, queried_at: Time) -> impl Iterator<Item = &ResourceId> {
        let machines = self.back_at.iter();
        let down = machines.filter(move |(_, back_at)| back_at.is_none_or(|at| at > queried_at));
        down.map(|(machine, _)| machine)
    }
}

impl Executor {
    /// Lets waits for data end early while a node or an etcd member is broken: nothing is repaired while a plan runs,
    /// and the data may not move until the repair is done. Only `quorate run` enables this.
    pub fn yield_to_repairs(&mut self) {
        self.yields_to_repairs = true;
    }

    /// Whether a volume move is postponed to the next plan, so that a long copy delays no repair. The adapter sets
    /// `retry_after` while the nodes copy by themselves and no pod is stopped.
    pub(super) fn copy_yields(&self, step: u32, error: &ApiError, now: Time) -> bool {
        let started = self.steps[step as usize].started_at.unwrap_or(now);
        self.yields_to_repairs
            && self.planned(step).resource.moved_volume().is_some()
            && error.retry_after.is_some()
            && now.since(started) >= MAX_REPAIR_DELAY
    }

    /// Whether a step reads the cluster and consults the data guard before its call. The guard is skipped for a machine
    /// that `mayLose` lists.
    pub(super) fn needs_data_guard(&self, step: &Step) -> bool {
        step.data.is_some()
            && !DataGuard::may_lose_all(&step.resource.machine(), &self.plan.permissions)
    }

    /// Consults the data guard. If it refuses, the step waits and tries again.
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
        let down = self.disrupted.down_at(self.steps[step as usize].queried_at);
        data_guard.assume_down(down.filter(|other| **other != machine));
        match data_guard.allow(&machine, effect.disruption, &self.plan.permissions) {
            Ok(accepted) => {
                let affected = &accepted.lost | &accepted.interrupted;
                if !affected.is_empty() && self.steps[step as usize].attempts == 0 {
                    context.notify(Notice::Forced {
                        step: planned.title(),
                        refusal: format!(
                            "spec.volumes allows the loss or interruption of {}",
                            list_names(&affected)
                        ),
                    });
                }
                // The time spent waiting does not count against the deadline of the step's own work.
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

    /// Records that a step is about to take down the replicas on its machine.
    pub(super) fn record_disruption(&mut self, step: u32) {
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

    /// Handles a new view of the cluster for a step that is waiting for the storage.
    pub(super) fn check_data_wait(
        &mut self,
        step: u32,
        view: &ClusterView,
        context: &mut EventContext<'_>,
    ) {
        let planned = self.planned(step);
        let machine = planned.resource.machine();
        let pending = match planned.until {
            Some(WaitCondition::Evacuated) => DataGuard::of(view).pending_evacuation(&machine),
            Some(WaitCondition::Replicated) => DataGuard::of(view).pending_replication(&machine),
            _ => view
                .data
                .unusable
                .as_ref()
                .map(|cause| format!("the storage cannot provision a volume: {cause}")),
        };
        match pending {
            None => self.succeed(step, context),
            Some(why) => {
                self.wait_for_data(step, StepRequest::Act, ErrorClass::Busy, why, view, context);
            }
        }
    }

    /// Waits, and reports the reason whenever the reason or the amount of remaining data has changed.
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
        wait.has_progressed |= bytes < wait.max_bytes;
        wait.max_bytes = wait.max_bytes.max(bytes);
        state.failures = 0;
        let waited = context.now.since(state.started_at.unwrap_or(context.now));
        self.report_wait(step, ApiError::new(class, reason), context);
        let is_broken = view.nodes.iter().any(|node| !node.ready)
            || view.members.iter().any(|member| !member.healthy);
        if self.yields_to_repairs && is_broken && waited >= MAX_REPAIR_DELAY {
            return self.postpone(step, context);
        }
        let delay = Span(waited.0 / 4).clamp(Span::from_secs(2), MAX_POLL_INTERVAL);
        self.wait(step, request, delay, context);
    }
}
