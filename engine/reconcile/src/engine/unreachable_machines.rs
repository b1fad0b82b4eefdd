//! Prepared machines that do not answer: since when, and whether they were started or restarted.
//!
//! It is not in the journal. After a crash the patience begins again, and so a machine is restarted once more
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

/// How long a refusal to start a machine is believed. Then somebody may have granted the permission.
const REFUSAL_LASTS: Span = Span::from_secs(300);

/// The silent machines.
#[derive(Debug, Clone, Default)]
pub(super) struct UnreachableMachines(BTreeMap<ResourceId, Unreachability>);

#[derive(Debug, Clone)]
struct Unreachability {
    /// The first observation without any sign of life.
    since: Time,
    /// The last observation had one.
    was_alive: bool,
    /// Until then it may be booting.
    boots_until: Time,
    /// A restart was tried.
    restarted: bool,
    /// When the provider has refused to start it, and why.
    refused_start: Option<(Time, String)>,
}

impl Unreachability {
    fn begins(now: Time) -> Self {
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
    /// Notes which of the prepared machines are silent in an observation. Any other sign of life starts the patience
    /// again, and so does a sign that could not be read.
    pub(super) fn observe(
        &mut self,
        now: Time,
        prepared: &BTreeSet<ResourceId>,
        observed: &Observation,
    ) {
        let silent = |id: &ResourceId| prepared.contains(id) && !observed.answers(id);
        self.0.retain(|id, _| silent(id));
        let working = LazyCell::new(|| observed.working_machines());
        for id in prepared.iter().filter(|id| silent(id)) {
            let unreachability = self
                .0
                .entry(id.clone())
                .or_insert(Unreachability::begins(now));
            let sign = observed.life_signs.get(id);
            let is_alive = working.contains(id)
                || observed.login_error(id).is_some()
                || matches!(sign, Some(LifeSign::HealthCheck | LifeSign::Unknown(_)));
            if std::mem::replace(&mut unreachability.was_alive, is_alive) || is_alive {
                (unreachability.since, unreachability.restarted) = (now, false);
            } else if let Some(LifeSign::Handshake(age)) = sign {
                let at = Time(now.0.saturating_sub(age.0));
                (unreachability.since, unreachability.restarted) =
                    (unreachability.since.max(at), false);
            }
        }
    }

    /// Whether a machine was silent in the last observation.
    pub(super) fn has(&self, machine: &ResourceId) -> bool {
        self.0.contains_key(machine)
    }

    /// Notes the machines that a plan has started or restarted.
    pub(super) fn plan_ended(
        &mut self,
        now: Time,
        plan: &Plan,
        summary: &PlanSummary,
        task: &Task,
    ) {
        let boot = task.limits.boot;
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
                    *unreachability = Unreachability::begins(now);
                    unreachability.boots_until = now + boot;
                }
                (Verb::Restart, None) => {
                    // Some vendors ask the system to shut down first, and reset it only minutes later.
                    unreachability.boots_until = now + boot.max(Span(task.repair_timeout.0 / 2));
                    unreachability.restarted = true;
                }
                // An account with the permissions of an earlier release still gets its machines replaced.
                (
                    Verb::Restart,
                    Some(ErrorClass::Auth | ErrorClass::Policy | ErrorClass::Invalid),
                ) => {
                    unreachability.restarted = true;
                }
                // Its successor has the same name, and a patience of its own.
                (Verb::Delete, None) if summary.complete() => {
                    *unreachability = Unreachability::begins(now)
                }
                _ => {}
            }
        }
    }

    /// Those that have been silent for the whole patience.
    pub(super) fn lost(&self, now: Time, repair_timeout: Span) -> BTreeSet<ResourceId> {
        let lost = self.0.iter();
        let lost =
            lost.filter(|(_, unreachability)| now.since(unreachability.since) >= repair_timeout);
        lost.map(|(id, _)| id.clone()).collect()
    }

    /// How far each has come with its restart, which is due after half of the patience.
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

    /// Those that their provider has lately refused to start, with its reason.
    pub(super) fn refused_starts(&self, now: Time) -> BTreeMap<ResourceId, String> {
        let refused = self.0.iter().filter_map(|(id, unreachability)| {
            let (at, why) = unreachability.refused_start.as_ref()?;
            (now.since(*at) < REFUSAL_LASTS).then(|| (id.clone(), why.clone()))
        });
        refused.collect()
    }

    /// Whether a machine that was switched on may still be booting, so that waiting makes sense.
    pub(super) fn any_boots(&self, now: Time) -> bool {
        let mut machines = self.0.values();
        machines.any(|unreachability| now < unreachability.boots_until && !unreachability.restarted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_fixtures::manifest;
    use quorate_model::graph::Desired;
    use quorate_model::topology::{Topology, TopologyInputs};
    use std::sync::Arc;

    #[test]
    fn patience_of_a_node_without_ssh_begins_when_it_is_no_longer_ready() {
        let pools = [
            ("cp", "a", 1, &["control-plane"][..]),
            ("w", "a", 1, &["worker"]),
        ];
        let topology = Topology::resolve(&manifest(&pools), &TopologyInputs::default()).unwrap();
        let mut observed = Observation::as_desired(&Desired::of(Arc::new(topology)));
        let (prepared, worker) = (
            observed.history.prepared.clone(),
            ResourceId::new("shop/w/1"),
        );
        observed.machines.remove(&worker);
        let (mut silent, repair_timeout) = (UnreachableMachines::default(), Span::from_secs(600));
        let at = |seconds| Time::ZERO + Span::from_secs(seconds);
        silent.observe(at(0), &prepared, &observed);
        silent.observe(at(3_600), &prepared, &observed);
        for node in &mut observed.cluster.as_mut().unwrap().as_mut().unwrap().nodes {
            node.ready = node.machine != worker;
        }
        silent.observe(at(3_630), &prepared, &observed);
        assert_eq!(silent.revivals(at(3_630), repair_timeout), BTreeMap::new());
        assert_eq!(silent.lost(at(4_229), repair_timeout), BTreeSet::new());
        assert_eq!(
            silent.lost(at(4_230), repair_timeout),
            [worker.clone()].into()
        );

        let handshake = LifeSign::Handshake(Span::from_secs(100));
        observed.life_signs.insert(worker.clone(), handshake);
        silent.observe(at(4_300), &prepared, &observed);
        assert_eq!(silent.lost(at(4_799), repair_timeout), BTreeSet::new());
        assert_eq!(silent.lost(at(4_800), repair_timeout), [worker].into());
    }
}
