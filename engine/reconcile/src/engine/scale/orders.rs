//! Machines by which pools have grown, until they are ready nodes; and the places that gave none.

use super::{TIME_TO_JOIN, is_lost};
use crate::exec::PlanSummary;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::MachineState;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::topology::FreeSite;
use std::collections::BTreeMap;

/// How long a place is avoided after its first failure. It doubles with each further one. Both are
/// Cluster Autoscaler's defaults.
const AVOIDED_FIRST: Span = Span::from_secs(300);
const AVOIDED_MAX: Span = Span::from_secs(1_800);
/// After so long without a failure, a place has its rank in the manifest again.
const FAILURE_REMEMBERED: Span = Span::from_secs(3 * 3_600);

#[derive(Debug, Clone, Default)]
pub(super) struct Orders {
    open: BTreeMap<ResourceId, Order>,
    /// By pool and zone.
    failures: BTreeMap<(String, String), PlaceFailure>,
}

#[derive(Debug, Clone)]
struct Order {
    provider: String,
    zone: String,
    /// When it was placed, or when the first plan for it ended.
    since: Time,
    was_planned: bool,
    /// Why a plan for it did not succeed.
    failure: Option<String>,
}

/// The last time that a zone of a pool gave no node.
#[derive(Debug, Clone)]
pub(super) struct PlaceFailure {
    pub(super) why: String,
    at: Time,
    avoided: Span,
}

impl PlaceFailure {
    pub(super) fn is_avoided(&self, now: Time) -> bool {
        now.since(self.at) < self.avoided
    }
}

impl Orders {
    pub(super) fn machines(&self) -> impl Iterator<Item = &ResourceId> {
        self.open.keys()
    }

    pub(super) fn failure(&self, site: &FreeSite) -> Option<&PlaceFailure> {
        let place = (site.machine.pool().to_owned(), site.zone.clone());
        self.failures.get(&place)
    }

    pub(super) fn place(&mut self, now: Time, site: FreeSite, provider: &str) {
        let order = Order {
            provider: provider.to_owned(),
            zone: site.zone,
            since: now,
            was_planned: false,
            failure: None,
        };
        self.open.insert(site.machine, order);
    }

    pub(super) fn plan_ended(&mut self, now: Time, summary: &PlanSummary) {
        for (machine, order) in &mut self.open {
            if !std::mem::replace(&mut order.was_planned, true) {
                order.since = now;
            }
            let mut failed = summary.failed.iter();
            let own = failed.find(|(step, _)| step.split(' ').any(|it| it == machine.as_str()));
            // It may have waited for another step, such as that for its network.
            let failure = own.or(summary.failed.first());
            order.failure = failure.map(|(step, error)| format!("{step} failed: {error}"));
        }
    }

    /// Closes the orders that have become ready nodes, and returns those that will not, with the cause.
    pub(super) fn failed(
        &mut self,
        now: Time,
        observed: &Observation,
    ) -> Vec<(ResourceId, String)> {
        self.failures
            .retain(|_, failure| now.since(failure.at) < FAILURE_REMEMBERED);
        let nodes = observed.cluster().into_iter().flat_map(|it| &it.nodes);
        for node in nodes.filter(|node| node.ready) {
            if let Some(order) = self.open.remove(&node.machine) {
                let pool = node.machine.pool().to_owned();
                self.failures.remove(&(pool, order.zone));
            }
        }
        let failed = self.open.iter().filter_map(|(machine, order)| {
            Some((machine.clone(), order.failed(machine, now, observed)?))
        });
        failed.collect()
    }

    pub(super) fn cancel(&mut self, now: Time, machine: &ResourceId, why: &str) {
        let Some(order) = self.open.remove(machine) else {
            return;
        };
        let place = (machine.pool().to_owned(), order.zone);
        let avoided = match self.failures.get(&place) {
            // Machines of one round fail together.
            Some(last) if last.is_avoided(now) => return,
            Some(last) => Span(last.avoided.0 * 2).min(AVOIDED_MAX),
            None => AVOIDED_FIRST,
        };
        let why = why.to_owned();
        let at = now;
        self.failures
            .insert(place, PlaceFailure { why, at, avoided });
    }
}

impl Order {
    fn failed(&self, machine: &ResourceId, now: Time, observed: &Observation) -> Option<String> {
        let listed = observed.listed().find(|(_, listed)| listed.id == *machine);
        let exists = match listed {
            Some((_, listed)) => listed.state != MachineState::Error,
            None => observed.history.created.contains(machine),
        };
        if !exists && is_lost(observed, &self.provider) {
            return Some(format!("{} is unreachable", self.provider));
        }
        // No machine joins a cluster that does not answer.
        let is_late = now.since(self.since) >= TIME_TO_JOIN && observed.cluster().is_some();
        let failure = self.failure.clone().filter(|_| !exists);
        failure.or_else(|| is_late.then(|| format!("the node is not Ready after {TIME_TO_JOIN}")))
    }
}
