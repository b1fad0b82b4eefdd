//! Tracks the machines of a scale-up until they are ready nodes, and the zones that failed to provide one.

use super::{JOIN_TIMEOUT, is_provider_down};
use crate::exec::PlanSummary;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::MachineState;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::topology::FreeSite;
use std::collections::BTreeMap;

/// The back-off for a zone after its first failure. It doubles with each further failure, up to `MAX_BACKOFF`. Both
/// values are Cluster Autoscaler's defaults.
const INITIAL_BACKOFF: Span = Span::from_secs(300);
const MAX_BACKOFF: Span = Span::from_secs(1_800);
/// After this long without a failure, a zone is no longer ranked behind the zones that have not failed.
const BACKOFF_RESET: Span = Span::from_secs(3 * 3_600);

#[derive(Debug, Clone, Default)]
pub(super) struct Orders {
    /// The orders whose machine is not a ready node yet.
    open: BTreeMap<ResourceId, Order>,
    /// The last failure, by pool and zone.
    failures: BTreeMap<(String, String), ZoneFailure>,
}

/// The request for one new machine.
#[derive(Debug, Clone)]
struct Order {
    provider: String,
    zone: String,
    /// When the order was placed, or when its first plan ended.
    since: Time,
    /// Whether a plan has ended since the order was placed.
    was_planned: bool,
    /// Why the last plan for the order failed.
    failure: Option<String>,
}

#[derive(Debug, Clone)]
pub(super) struct ZoneFailure {
    pub(super) why: String,
    at: Time,
    backoff: Span,
}

impl ZoneFailure {
    pub(super) fn is_backing_off(&self, now: Time) -> bool {
        now.since(self.at) < self.backoff
    }
}

impl Orders {
    pub(super) fn machines(&self) -> impl Iterator<Item = &ResourceId> {
        self.open.keys()
    }

    pub(super) fn failure(&self, site: &FreeSite) -> Option<&ZoneFailure> {
        let key = (site.machine.pool().to_owned(), site.zone.clone());
        self.failures.get(&key)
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
            let own_failure =
                failed.find(|(step, _)| step.split(' ').any(|it| it == machine.as_str()));
            // The machine may have depended on another step that failed, such as the one for its network.
            let failure = own_failure.or(summary.failed.first());
            order.failure = failure.map(|(step, error)| format!("{step} failed: {error}"));
        }
    }

    /// Closes the orders whose nodes are ready, and returns the orders that have failed, each with the cause.
    pub(super) fn failed(
        &mut self,
        now: Time,
        observed: &Observation,
    ) -> Vec<(ResourceId, String)> {
        self.failures
            .retain(|_, failure| now.since(failure.at) < BACKOFF_RESET);
        let nodes = observed.cluster().into_iter().flat_map(|it| &it.nodes);
        for node in nodes.filter(|node| node.ready) {
            if let Some(order) = self.open.remove(&node.machine) {
                let pool = node.machine.pool().to_owned();
                self.failures.remove(&(pool, order.zone));
            }
        }
        let failed = self.open.iter().filter_map(|(machine, order)| {
            Some((
                machine.clone(),
                order.failure_reason(machine, now, observed)?,
            ))
        });
        failed.collect()
    }

    pub(super) fn cancel(&mut self, now: Time, machine: &ResourceId, why: &str) {
        let Some(order) = self.open.remove(machine) else {
            return;
        };
        let key = (machine.pool().to_owned(), order.zone);
        let backoff = match self.failures.get(&key) {
            // Machines that were ordered in the same round fail together, which counts as one failure.
            Some(last) if last.is_backing_off(now) => return,
            Some(last) => Span(last.backoff.0 * 2).min(MAX_BACKOFF),
            None => INITIAL_BACKOFF,
        };
        let why = why.to_owned();
        let at = now;
        self.failures.insert(key, ZoneFailure { why, at, backoff });
    }
}

impl Order {
    fn failure_reason(
        &self,
        machine: &ResourceId,
        now: Time,
        observed: &Observation,
    ) -> Option<String> {
        let listed = observed.listed().find(|(_, listed)| listed.id == *machine);
        let exists = match listed {
            Some((_, listed)) => listed.state != MachineState::Error,
            None => observed.history.created.contains(machine),
        };
        if !exists && is_provider_down(observed, &self.provider) {
            return Some(format!("{} is unreachable", self.provider));
        }
        // A machine cannot join while the cluster is unreachable.
        let is_late = now.since(self.since) >= JOIN_TIMEOUT && observed.cluster().is_some();
        let failure = self.failure.clone().filter(|_| !exists);
        failure.or_else(|| is_late.then(|| format!("the node is not Ready after {JOIN_TIMEOUT}")))
    }
}
