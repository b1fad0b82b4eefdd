//! Tracks prepared machines that are unreachable: since when, and whether they were started or restarted.
//!
//! This state is not in the journal. After a crash the repair timeout starts again, so a machine is restarted once more
//! before it is replaced.

use super::Task;
use crate::exec::PlanSummary;
use crate::plan::Plan;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ErrorClass, Verb};
use quorate_model::observation::{LifeSign, Observation, Revival};
use quorate_model::resource::ResourceId;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

/// How long a refusal to start a machine is remembered. After that, somebody may have granted the permission.
const REFUSAL_TTL: Span = Span::from_secs(300);

#[derive(Debug, Clone, Default)]
pub(super) struct UnreachableMachines(BTreeMap<ResourceId, Unreachability>);

#[derive(Debug, Clone)]
struct Unreachability {
    /// The time of the first observation without any sign of life.
    since: Time,
    /// Whether the last observation had a sign of life.
    was_alive: bool,
    /// The machine may still be booting until this time.
    boots_until: Time,
    /// Whether a restart was tried.
    restarted: bool,
    /// When the provider refused to start the machine, and why.
    refused_start: Option<(Time, String)>,
}

impl Unreachability {
    fn new(now: Time) -> Self {
        Self {
            since: now,
            was_alive: false,
            boots_until: now,
            restarted: false,
            refused_start: None,
        }
    }
}

impl UnreachableMachines {
    /// Records which prepared machines are unreachable over SSH in an observation. Any other sign of life restarts the
    /// repair timeout, and so does a failed query for such a sign.
    pub(super) fn observe(
        &mut self,
        now: Time,
        prepared: &BTreeSet<ResourceId>,
        observed: &Observation,
    ) {
        let is_unreachable = |id: &ResourceId| prepared.contains(id) && !observed.responds(id);
        self.0.retain(|id, _| is_unreachable(id));
        let healthy = LazyCell::new(|| observed.healthy_machines());
        for id in prepared.iter().filter(|id| is_unreachable(id)) {
            let unreachability = self.0.entry(id.clone()).or_insert(Unreachability::new(now));
            let sign = observed.life_signs.get(id);
            let is_alive = healthy.contains(id)
                || observed.login_error(id).is_some()
                || matches!(sign, Some(LifeSign::HealthCheck | LifeSign::Unknown(_)));
            if std::mem::replace(&mut unreachability.was_alive, is_alive) || is_alive {
                (unreachability.since, unreachability.restarted) = (now, false);
            } else if let Some(LifeSign::Handshake(age)) = sign {
                let handshake_at = Time(now.0.saturating_sub(age.0));
                (unreachability.since, unreachability.restarted) =
                    (unreachability.since.max(handshake_at), false);
            }
        }
    }

    /// Whether a machine was unreachable in the last observation.
    pub(super) fn contains(&self, machine: &ResourceId) -> bool {
        self.0.contains_key(machine)
    }

    /// Records the machines that a plan has started or restarted.
    pub(super) fn plan_ended(
        &mut self,
        now: Time,
        plan: &Plan,
        summary: &PlanSummary,
        task: &Task,
    ) {
        let boot_time = task.limits.boot;
        for step in &plan.steps {
            let Some(unreachability) = self.0.get_mut(&step.resource) else {
                continue;
            };
            let mut failed = summary.failed.iter();
            let error = failed.find(|(title, _)| *title == step.title());
            let error = error.map(|(_, error)| error);
            match (step.verb, error.map(|error| error.class)) {
                (
                    Verb::Start,
                    Some(ErrorClass::Auth | ErrorClass::Policy | ErrorClass::Invalid),
                ) => {
                    unreachability.refused_start = error.map(|error| (now, error.detail.clone()));
                }
                (Verb::Start, None) => {
                    *unreachability = Unreachability::new(now);
                    unreachability.boots_until = now + boot_time;
                }
                (Verb::Restart, None) => {
                    // Some vendors ask the OS to shut down first, and reset the machine only minutes later.
                    unreachability.boots_until =
                        now + boot_time.max(Span(task.repair_timeout.0 / 2));
                    unreachability.restarted = true;
                }
                // An account with an earlier release's permissions cannot restart machines, but still replaces them.
                (
                    Verb::Restart,
                    Some(ErrorClass::Auth | ErrorClass::Policy | ErrorClass::Invalid),
                ) => {
                    unreachability.restarted = true;
                }
                // The replacement has the same name, and gets its own repair timeout.
                (Verb::Delete, None) if summary.is_complete() => {
                    *unreachability = Unreachability::new(now)
                }
                _ => {}
            }
        }
    }

    /// The machines that have been unreachable for the whole repair timeout.
    pub(super) fn lost(&self, now: Time, repair_timeout: Span) -> BTreeSet<ResourceId> {
        let lost = self.0.iter();
        let lost =
            lost.filter(|(_, unreachability)| now.since(unreachability.since) >= repair_timeout);
        lost.map(|(id, _)| id.clone()).collect()
    }

    /// The state of each machine's restart, which is due after half of the repair timeout.
    pub(super) fn revivals(
        &self,
        now: Time,
        repair_timeout: Span,
    ) -> BTreeMap<ResourceId, Revival> {
        let revival = |unreachability: &Unreachability| {
            if now < unreachability.boots_until {
                Some(Revival::Booting)
            } else if unreachability.restarted {
                Some(Revival::Failed)
            } else {
                (now.since(unreachability.since).0 >= repair_timeout.0 / 2).then_some(Revival::Due)
            }
        };
        let machines = self.0.iter();
        machines
            .filter_map(|(id, unreachability)| Some((id.clone(), revival(unreachability)?)))
            .collect()
    }

    /// The machines that their provider has recently refused to start, each with the provider's reason.
    pub(super) fn refused_starts(&self, now: Time) -> BTreeMap<ResourceId, String> {
        let refused = self.0.iter().filter_map(|(id, unreachability)| {
            let (at, why) = unreachability.refused_start.as_ref()?;
            (now.since(*at) < REFUSAL_TTL).then(|| (id.clone(), why.clone()))
        });
        refused.collect()
    }

    /// Whether a machine that was powered on may still be booting, so that it makes sense to wait.
    pub(super) fn is_any_booting(&self, now: Time) -> bool {
        let mut machines = self.0.values();
        machines.any(|unreachability| now < unreachability.boots_until && !unreachability.restarted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{built, id, small_cluster, view};

    #[test]
    fn repair_timeout_of_a_node_without_ssh_starts_when_it_is_no_longer_ready() {
        let mut observed = built(&small_cluster(1, 1));
        let (prepared, worker) = (observed.history.prepared.clone(), id("w/1"));
        observed.machines.remove(&worker);
        let (mut machines, repair_timeout) = (UnreachableMachines::default(), Span::from_secs(600));
        let at = |seconds| Time::ZERO + Span::from_secs(seconds);
        machines.observe(at(0), &prepared, &observed);
        machines.observe(at(3_600), &prepared, &observed);
        for node in &mut view(&mut observed).nodes {
            node.ready = node.machine != worker;
        }
        machines.observe(at(3_630), &prepared, &observed);
        assert_eq!(
            machines.revivals(at(3_630), repair_timeout),
            BTreeMap::new()
        );
        assert_eq!(machines.lost(at(4_229), repair_timeout), BTreeSet::new());
        assert_eq!(
            machines.lost(at(4_230), repair_timeout),
            [worker.clone()].into()
        );

        let handshake = LifeSign::Handshake(Span::from_secs(100));
        observed.life_signs.insert(worker.clone(), handshake);
        machines.observe(at(4_300), &prepared, &observed);
        assert_eq!(machines.lost(at(4_799), repair_timeout), BTreeSet::new());
        assert_eq!(machines.lost(at(4_800), repair_timeout), [worker].into());
    }
}
