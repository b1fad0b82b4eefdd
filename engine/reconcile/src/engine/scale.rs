//! The autoscaler. A pool grows by the nodes that pending pods need, and shrinks by a node whose pods fit elsewhere.
//! Both decisions come from the scheduler.
//!
//! Sizes are not in the journal: after a crash they are restored from the machines that exist.

mod forecast;
mod grow;
mod orders;
mod settled;
mod shapes;
mod shrink;
#[cfg(test)]
mod tests;

pub use grow::WaitingPods;
pub use settled::settled_inputs;
pub use shrink::KeptNode;

use super::surge::surge;
use crate::exec::PlanSummary;
use crate::seam::Notice;
use forecast::Forecast;
use grow::ScaleUp;
use orders::Orders;
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use quorate_manifest::time::{Span, Time};
use quorate_model::call::MachineState;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::{Kind, ResourceId};
use quorate_model::topology::{Topology, TopologyInputs};
use serde::Serialize;
use shapes::NodeShapes;
use shrink::IdleNodes;
use std::collections::{BTreeMap, BTreeSet};

/// How long a new machine may take to become a ready node with all its labels and devices (Cluster
/// Autoscaler's default).
const JOIN_TIMEOUT: Span = Span::from_secs(900);

/// The pods and nodes that the autoscaler does not act on, with the reasons.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ScalingStatus {
    /// Pending pods for which no pool grows.
    pub waiting: Vec<WaitingPods>,
    /// Underutilized nodes that are kept, although their pool is above its minimum size.
    pub kept: Vec<KeptNode>,
}

/// The autoscaler's state, mainly the sizes of autoscaled pools.
#[derive(Debug, Clone, Default)]
pub(super) struct Scaling {
    sizes: BTreeMap<String, u32>,
    /// Whether the sizes have been restored from an observation, rather than taken only from the manifest.
    restored: bool,
    /// Machines that are to be removed, with the time of that decision.
    retired: BTreeMap<ResourceId, Time>,
    /// The machines that were requested for a scale-up.
    orders: Orders,
    /// What a new node of each pool is expected to look like.
    shapes: NodeShapes,
    idle: IdleNodes,
    status: ScalingStatus,
}

impl Scaling {
    /// Forgets the node shapes, and has the next observation restore the pool sizes. Both depend on the manifest.
    pub(super) fn manifest_changed(&mut self) {
        self.restored = false;
        self.shapes = NodeShapes::default();
    }

    pub(super) fn sizes(&self) -> BTreeMap<String, u32> {
        self.sizes.clone()
    }

    pub(super) fn retired(&self) -> BTreeSet<ResourceId> {
        self.retired.keys().cloned().collect()
    }

    /// Machines that were ordered for a scale-up, and are not ready nodes yet.
    pub(super) fn ordered(&self) -> BTreeSet<ResourceId> {
        self.orders.machines().cloned().collect()
    }

    pub(super) fn status(&self) -> &ScalingStatus {
        &self.status
    }

    pub(super) fn plan_ended(&mut self, now: Time, summary: &PlanSummary) {
        self.orders.plan_ended(now, summary);
    }

    /// Updates the pool sizes from an observation. For each failed order, the pool's size is reduced by one again.
    pub(super) fn observe(
        &mut self,
        now: Time,
        observed: &Observation,
        manifest: &Manifest,
    ) -> Vec<Notice> {
        if !std::mem::replace(&mut self.restored, true) {
            self.restore_sizes(observed, manifest);
        }
        // Remember a retired machine for a while even if it is not listed: its provider's list may lag, or be
        // unavailable.
        self.retired.retain(|id, since| {
            now.since(*since) < JOIN_TIMEOUT
                || observed.history.created.contains(id)
                || observed.listed().any(|(_, listed)| listed.id == *id)
        });
        self.shapes.note_new(now, self.orders.machines());
        let failed = self.orders.failed(now, observed).into_iter();
        let cancelled = failed.filter_map(|(machine, why)| self.cancel_order(now, machine, &why));
        let notices = cancelled.collect();
        for (_, pool) in scaled_pools(manifest) {
            if let Some((size, bounds)) = self.sizes.get_mut(&pool.name).zip(pool.autoscale) {
                *size = bounds.min.max(*size);
            }
        }
        notices
    }

    /// Cancels the order for a machine, and backs off from its zone for a while.
    pub(super) fn cancel_order(
        &mut self,
        now: Time,
        machine: ResourceId,
        why: &str,
    ) -> Option<Notice> {
        self.orders.cancel(now, &machine, why);
        let reason = format!("the scale-up with {machine} is canceled: {why}");
        self.retire(now, machine, reason)
    }

    /// Grows or shrinks the desired pools to fit the observed pods.
    pub(super) fn adjust(
        &mut self,
        now: Time,
        observed: &Observation,
        desired: &Desired,
    ) -> Vec<Notice> {
        let topology = &*desired.topology;
        let is_scaled = scaled_pools(&topology.manifest).next().is_some();
        let view = observed.cluster().filter(|_| is_scaled);
        let Some((cluster, pods)) = view.and_then(|it| Some((it, it.pods.as_deref()?))) else {
            self.idle = IdleNodes::default();
            return Vec::new();
        };
        self.shapes.learn(now, topology, pods);
        let can_shrink = |pool: &NodePool| {
            (self.sizes.get(&pool.name).zip(pool.autoscale))
                .is_some_and(|(size, it)| *size > it.min)
        };
        let shrinkable = scaled_pools(&topology.manifest).filter(|(_, pool)| can_shrink(pool));
        let shrinkable: BTreeSet<usize> = shrinkable.map(|(index, _)| index).collect();
        let new_taints = observed.new_taints(desired);
        let candidates = shrink::candidates(cluster, topology, &shrinkable);
        if pods.pending.is_empty() && candidates.is_empty() && new_taints.is_empty() {
            (self.idle, self.status) = Default::default();
            return Vec::new();
        }
        let mut forecast = Forecast::of(pods, topology, observed, &self.shapes, &new_taints);
        let growth = grow::grow(&mut forecast, self, topology, observed, now);
        let mut notices = self.order(now, growth, topology);
        // Pods are about to move, so it is too early to say which nodes are idle.
        if forecast.awaits_nodes() || !new_taints.is_empty() {
            (self.idle, self.status.kept) = Default::default();
            return notices;
        }
        let verdicts = shrink::verdicts(
            &mut forecast,
            &candidates,
            &self.idle,
            cluster,
            &topology.manifest,
        );
        self.status.kept = verdicts.kept;
        if let Some(machine) = self.idle.due(now, &verdicts.removable) {
            let reason = format!("{machine} has been idle, and its pods fit elsewhere");
            notices.extend(self.retire(now, machine, reason));
        }
        notices
    }

    /// Enlarges the pools by the machines of a scale-up, and reports pods that have started to wait.
    fn order(&mut self, now: Time, growth: ScaleUp, topology: &Topology) -> Vec<Notice> {
        let mut notices = Vec::new();
        for (pool, pool_growth) in growth.pool_growths {
            let pool = &topology.manifest.spec.node_pools[pool];
            let size = self.sizes.entry(pool.name.clone()).or_default();
            *size += pool_growth.sites.len() as u32;
            notices.push(Notice::Scaled {
                pool: pool.name.clone(),
                size: *size,
                reason: pool_growth.reason(),
            });
            for site in pool_growth.sites {
                self.orders.place(now, site, &pool.provider);
            }
        }
        let was_waiting = |pods: &WaitingPods| {
            let mut previous = self.status.waiting.iter();
            previous.any(|it| (&it.workload, &it.why) == (&pods.workload, &pods.why))
        };
        let newly_waiting = growth.waiting.iter().filter(|pods| !was_waiting(pods));
        notices.extend(newly_waiting.map(|pods| Notice::NotScaled {
            why: pods.to_string(),
        }));
        self.status.waiting = growth.waiting;
        notices
    }

    /// Marks a machine for removal, and reduces the size of its pool by one.
    fn retire(&mut self, now: Time, machine: ResourceId, reason: String) -> Option<Notice> {
        let pool = machine.pool().to_owned();
        let size = self.sizes.get_mut(&pool)?;
        *size = size.saturating_sub(1);
        self.retired.insert(machine, now);
        let size = *size;
        Some(Notice::Scaled { pool, size, reason })
    }

    /// Restores the sizes that an earlier engine had reached. Surge nodes of an upgrade do not
    /// count. If the upgrade has not created its surge nodes yet, the restored size may be too small, and the pool
    /// grows again later.
    fn restore_sizes(&mut self, observed: &Observation, manifest: &Manifest) {
        let surge_count = surge(manifest, &TopologyInputs::default(), observed);
        let size_of = |pool: &NodePool| {
            let listed = observed.listed().map(|(_, listed)| listed);
            let listed = listed.filter(|it| it.kind == Kind::Machine);
            let listed = listed.filter(|it| it.state != MachineState::Error);
            // The machines of an unreachable provider still exist.
            let is_unreachable = observed
                .unreachable_providers()
                .any(|it| it.0 == pool.provider);
            let prepared = observed.history.prepared.iter().filter(|_| is_unreachable);
            let machines = listed.map(|it| &it.id).chain(prepared);
            let machines: BTreeSet<_> = (machines.chain(self.orders.machines()))
                .filter(|id| id.pool() == pool.name && !self.retired.contains_key(id))
                .collect();
            let surge_count = surge_count.get(&pool.name).copied().unwrap_or(0);
            let size = (machines.len() as u32).saturating_sub(surge_count);
            let bounds = pool.autoscale?;
            Some((pool.name.clone(), size.clamp(bounds.min, bounds.max)))
        };
        let pools = scaled_pools(manifest);
        self.sizes = pools.filter_map(|(_, pool)| size_of(pool)).collect();
    }
}

/// Autoscaled pools of workers, each with its index in the manifest.
pub(super) fn scaled_pools(manifest: &Manifest) -> impl Iterator<Item = (usize, &NodePool)> {
    let pools = manifest.spec.node_pools.iter().enumerate();
    pools.filter(|(_, pool)| pool.autoscale.is_some() && pool.roles.contains(&Role::Worker))
}

/// Whether no new machine can be expected from a provider.
fn is_provider_down(observed: &Observation, provider: &str) -> bool {
    observed.unreachable_providers().any(|it| it.0 == provider)
        || observed.is_all_unreachable_at(provider)
}
