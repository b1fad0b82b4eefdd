//! The state of Ceph after a loss: its monitors, and the replicas of its placement groups.
//!
//! Ceph divides all volumes into placement groups over all nodes with disks, so every volume has some groups that
//! suffer the worst case of a loss. It is not known which workers get the monitors, only that they are as far apart as
//! `storage.spread` allows.

use super::SchedulerInput;
use super::input::SchedulerNode;
use crate::design::LostParts;
use quorate_manifest::manifest::{CEPH_MONITORS, Storage, StorageEngine, replicas_fit};
use quorate_manifest::quorum::quorum;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// Ceph's monitors after a loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct RemainingMonitors {
    /// The monitors that Ceph should have.
    pub monitors: u32,
    /// Those that are left in the worst case; 0 if there are too few workers for Ceph to start.
    pub left: u32,
    /// Those that are left in the best case.
    pub left_at_best: u32,
    /// A majority.
    pub needed: u32,
}

/// The state of Ceph after a loss.
#[derive(Debug, Clone, Copy)]
pub(super) struct CephAfterLoss {
    pub(super) monitors: RemainingMonitors,
    /// The remaining replicas of the worst placement group.
    pub(super) replicas_left: u32,
    /// Whether Ceph can rebuild enough replicas of that group on the remaining nodes to accept writes.
    pub(super) can_rebuild: bool,
    /// Whether a node with disks is lost.
    pub(super) is_damaged: bool,
}

/// A failure domain over which Ceph spreads data or monitors: its eligible nodes, and how many of them are lost.
#[derive(Debug, Clone, Copy)]
struct CephDomain {
    nodes: u32,
    lost: u32,
}

impl SchedulerInput {
    fn ceph(&self) -> Option<&Storage> {
        let storage = self.storage.as_ref();
        storage.filter(|storage| storage.engine == StorageEngine::RookCeph)
    }

    /// The nodes that satisfy `is_included`, grouped by the failure domains over which Ceph spreads replicas.
    fn ceph_nodes(&self, is_included: fn(&SchedulerNode) -> bool) -> Vec<Vec<usize>> {
        let Some(storage) = self.ceph() else {
            return Vec::new();
        };
        let mut domains = BTreeMap::<usize, Vec<usize>>::new();
        for (at, node) in self.nodes.iter().enumerate() {
            if is_included(node) {
                let label = node.labels[storage.spread as usize];
                domains.entry(label).or_default().push(at);
            }
        }
        domains.into_values().collect()
    }

    fn ceph_domains(
        &self,
        lost: &LostParts,
        is_included: fn(&SchedulerNode) -> bool,
    ) -> Vec<CephDomain> {
        let domain = |nodes: Vec<usize>| CephDomain {
            nodes: nodes.len() as u32,
            lost: nodes.iter().filter(|node| !lost.spares(**node)).count() as u32,
        };
        self.ceph_nodes(is_included)
            .into_iter()
            .map(domain)
            .collect()
    }

    /// The storage nodes of each failure domain, and the number of domains that have to lose a node before a volume
    /// becomes unwritable. `None` without Ceph.
    pub(crate) fn ceph_tolerance(&self) -> Option<(Vec<Vec<usize>>, u32)> {
        let storage = self.ceph()?;
        let domains = self.ceph_nodes(|node| node.stores_volumes);
        let replica_count = storage.replicas.min(domains.len() as u32);
        let fatal_domains = (replica_count + 1).saturating_sub(storage.replicas_to_write());
        Some((domains, fatal_domains))
    }

    /// A typical choice of workers for the monitors: the first worker of each domain in turn.
    pub(crate) fn typical_monitors(&self) -> Vec<usize> {
        let domains = self.ceph_nodes(|node| node.accepts_pods);
        let monitors = CEPH_MONITORS as usize;
        let round = |round: usize| domains.iter().filter_map(move |nodes| nodes.get(round));
        (0..monitors)
            .flat_map(round)
            .take(monitors)
            .copied()
            .collect()
    }

    /// Whether Ceph's disks have capacity for all replicas of `bytes` bytes.
    pub(super) fn fits_in_ceph(&self, bytes: u64) -> bool {
        let domains = self.ceph_nodes(|node| node.stores_volumes);
        let replicas = self.ceph().map_or(0, |storage| storage.replicas);
        let replica_count = u64::from(replicas).min(domains.len() as u64);
        let capacity = |nodes: &Vec<usize>| {
            let capacities = nodes.iter().map(|node| self.nodes[*node].volume_capacity);
            (capacities.fold(0, u64::saturating_add), 1)
        };
        replica_count > 0 && replicas_fit(bytes, replica_count, domains.iter().map(capacity))
    }

    /// The state of Ceph after a loss. `None` without Ceph.
    pub(super) fn ceph_after(&self, lost: &LostParts) -> Option<CephAfterLoss> {
        let storage = self.ceph()?;
        let domains = self.ceph_domains(lost, |node| node.stores_volumes);
        let domains_with_loss = domains.iter().filter(|domain| domain.lost > 0).count() as u32;
        let replica_count = storage.replicas.min(domains.len() as u32);
        let remaining_domains = domains
            .iter()
            .filter(|domain| domain.lost < domain.nodes)
            .count() as u32;
        Some(CephAfterLoss {
            monitors: remaining_monitors(&self.ceph_domains(lost, |node| node.accepts_pods)),
            replicas_left: replica_count.saturating_sub(domains_with_loss),
            can_rebuild: domains_with_loss < replica_count
                && remaining_domains >= storage.replicas_to_write(),
            is_damaged: domains_with_loss > 0,
        })
    }

    /// Returns the surviving replicas as a multiple of a volume's size, and the number of replicas that the remaining
    /// nodes can store. CRUSH fills domains by weight, with at most one replica of an object in each.
    pub(super) fn surviving_replicas(&self, lost: &LostParts, replicas: u32) -> (f64, u32) {
        let mut domains = self.ceph_domains(lost, |node| node.stores_volumes);
        let initial_replicas = replicas.min(domains.len() as u32);
        let remaining_domains = domains.iter().filter(|domain| domain.lost < domain.nodes);
        let target = replicas.min(remaining_domains.count() as u32);
        domains.sort_by_key(|domain| std::cmp::Reverse(domain.nodes));
        let mut weight = f64::from(domains.iter().map(|domain| domain.nodes).sum::<u32>());
        let (mut unassigned, mut surviving) = (f64::from(initial_replicas), 0.0);
        for domain in domains {
            let nodes = f64::from(domain.nodes);
            let share = (unassigned * nodes / weight).min(1.0);
            unassigned -= share;
            weight -= nodes;
            surviving += share * f64::from(domain.nodes - domain.lost) / nodes;
        }
        (surviving, target)
    }
}

/// The worst and best case over all even spreads of the monitors, with each monitor on its own node.
fn remaining_monitors(domains: &[CephDomain]) -> RemainingMonitors {
    let total = CEPH_MONITORS;
    let (left, left_at_best) = if domains.len() >= total as usize {
        let count = |test: fn(&&CephDomain) -> bool| domains.iter().filter(test).count() as u32;
        let domains_with_loss = count(|domain| domain.lost > 0);
        let remaining_domains = count(|domain| domain.lost < domain.nodes);
        (
            total.saturating_sub(domains_with_loss),
            total.min(remaining_domains),
        )
    } else {
        // Each domain has one monitor, and one domain also has the remaining monitors.
        let left_with_extras = |crowded: usize| {
            let mut left = (0, 0);
            for (at, domain) in domains.iter().enumerate() {
                let monitors = 1 + u32::from(at == crowded) * (total - domains.len() as u32);
                if monitors > domain.nodes {
                    return None;
                }
                left.0 += monitors.saturating_sub(domain.lost);
                left.1 += monitors.min(domain.nodes - domain.lost);
            }
            Some(left)
        };
        let spreads = (0..domains.len()).filter_map(left_with_extras);
        let extremes = spreads.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        extremes.unwrap_or_default()
    };
    RemainingMonitors {
        monitors: total,
        left,
        left_at_best,
        needed: quorum(total),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn monitors_are_counted_in_the_worst_and_the_best_case() {
        // The workers and lost workers of each domain, and the remaining monitors in the worst and the best case.
        for (domains, expected) in [
            (&[(1, 1), (1, 0), (1, 0)][..], (2, 2)),
            (&[(5, 4), (1, 0), (1, 0)], (2, 3)),
            (&[(1, 1), (1, 1), (1, 0), (1, 0)], (1, 2)),
            (&[(2, 2), (2, 0)], (1, 2)),
            (&[(2, 2), (1, 0)], (1, 1)),
            (&[(2, 0), (1, 1)], (2, 2)),
            (&[(4, 2)], (1, 2)),
            (&[(1, 0), (1, 0)], (0, 0)),
            (&[], (0, 0)),
        ] {
            let domain = |&(nodes, lost): &(u32, u32)| CephDomain { nodes, lost };
            let found = remaining_monitors(&domains.iter().map(domain).collect::<Vec<_>>());
            assert_eq!((found.left, found.left_at_best), expected, "{domains:?}");
        }
    }
}
