//! Proposes pools for one node group, and keeps the cheapest ones that the scheduler accepts.
//!
//! If machines were divisible, the optimum would give each of the `n` cheapest failure domains capacity for `1 / (n -
//! 1)` of the pods. The search starts there for each `n`, adds margins until the pods fit, and then makes the pools
//! cheaper one at a time.

use super::demand::{GroupDemand, STORING_DOMAINS};
use super::offers::MachineOffer;
use super::trial::{PoolChoice, PoolTrial};
use quorate_manifest::manifest::{Disk, NodePool};
use quorate_manifest::units::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// Increasing margins: the waste per node (see [`GroupDemand::nodes_for`]), a demand factor, and extra minimum nodes.
const MARGINS: [(f64, f64, u32); 9] = [
    (0.0, 1.0, 0),
    (0.5, 1.0, 0),
    (1.0, 1.0, 0),
    (1.0, 1.05, 0),
    (1.0, 1.15, 1),
    (1.0, 1.3, 2),
    (1.0, 1.6, 2),
    (1.0, 2.2, 3),
    (1.0, 4.0, 6),
];
/// Above this pool size, larger machines are preferred, because private networks and failover agents have limits.
const LARGE_POOL: u32 = 70;
/// The budget for making pools cheaper: the number of pods times the number of trials.
const TRIAL_BUDGET: usize = 60_000;

pub(super) struct PoolSearch<'a> {
    trial: PoolTrial<'a>,
    demand: GroupDemand,
    /// The offers of each failure domain that has any.
    domains: Vec<Vec<MachineOffer>>,
}

/// Returns a key for recognizing pools that have already been tried.
fn key(pools: &[PoolChoice<'_>]) -> Vec<(String, u32)> {
    let keys = pools.iter().map(|it| {
        let pool = &it.offer.pool;
        let machine = (&pool.region, &pool.machine_type, pool.capacity);
        (format!("{machine:?}"), it.count)
    });
    keys.collect()
}

impl<'a> PoolSearch<'a> {
    pub(super) fn new(
        trial: PoolTrial<'a>,
        demand: GroupDemand,
        offers: Vec<MachineOffer>,
    ) -> Self {
        let mut domains = BTreeMap::<usize, Vec<MachineOffer>>::new();
        for offer in offers {
            domains.entry(offer.domain).or_default().push(offer);
        }
        Self {
            trial,
            demand,
            domains: domains.into_values().collect(),
        }
    }

    /// Returns a pool for each failure domain. If no margin is enough, the pools are sized for the requests alone.
    pub(super) fn cheapest(&self) -> Vec<PoolChoice<'_>> {
        let (domain_count, mut tried) = (self.domains.len(), BTreeSet::new());
        let mut best: Option<Vec<PoolChoice<'_>>> = None;
        // A majority of replicas survives a loss only with at least three failure domains.
        let min_domains = if self.demand.needs_spread { 3 } else { 2 };
        for used_domains in (domain_count.clamp(1, min_domains)..=domain_count).rev() {
            let limit = best
                .as_ref()
                .map_or(f64::INFINITY, |it| self.total_price(it));
            let mut proposals = MARGINS
                .into_iter()
                .map(|margin| self.proposal(used_domains, margin));
            best = proposals
                .find(|it| self.total_price(it) < limit && tried.insert(key(it)) && self.fits(it))
                .or(best);
        }
        let Some(mut best) = best else {
            return self.proposal(domain_count, MARGINS[2]);
        };
        for _ in 0..(TRIAL_BUDGET / self.trial.pods.len().max(1)).clamp(4, 200) {
            let Some(next) = self
                .cheaper_variants(&best)
                .into_iter()
                .find(|it| tried.insert(key(it)))
            else {
                break;
            };
            if self.fits(&next) {
                best = next;
            }
        }
        best
    }

    pub(super) fn node_pools(&self, pools: &[PoolChoice<'_>]) -> Vec<NodePool> {
        let nonempty_pools = pools.iter().filter(|it| it.count > 0).map(|it| {
            let (kind, size) = (it.offer.kind, Bytes((self.disk_gib(it.count) as u64) << 30));
            let disk = Disk {
                size: Bytes(kind.disk_gib(size) << 30),
            };
            NodePool {
                count: it.offer.fixed_count().is_none().then_some(it.count),
                disks: Vec::from_iter((size.0 > 0 && kind.adds_disks()).then_some(disk)),
                ..it.offer.pool.clone()
            }
        });
        nonempty_pools.collect()
    }

    /// Whether only one failure domain has offers. The pools can then survive only the loss of a node.
    fn is_single_domain(&self) -> bool {
        self.domains.len() == 1
    }

    fn fits(&self, pools: &[PoolChoice<'_>]) -> bool {
        self.trial
            .starved_workloads(pools, self.is_single_domain())
            .is_empty()
    }

    /// Returns each node's disk size. In a single failure domain, the pool stores two replicas of each volume.
    fn disk_gib(&self, count: u32) -> f64 {
        self.demand.disk_gib(if self.is_single_domain() {
            count / 2
        } else {
            count
        })
    }

    fn price(&self, pool: &PoolChoice<'_>) -> f64 {
        f64::from(pool.count)
            * (pool.offer.price + pool.offer.gib_price * self.disk_gib(pool.count))
    }

    fn total_price(&self, pools: &[PoolChoice<'_>]) -> f64 {
        pools.iter().map(|it| self.price(it)).sum()
    }

    /// The number of failure domains that need at least one node, for volume replicas or the pods of a StatefulSet.
    fn storing_domains(&self) -> usize {
        if self.demand.volumes.total > 0.0 || self.demand.needs_spread {
            STORING_DOMAINS.min(self.domains.len())
        } else {
            0
        }
    }

    fn cheapest_pool<'b>(
        &self,
        offers: &'b [MachineOffer],
        count: impl Fn(&MachineOffer) -> u32,
    ) -> PoolChoice<'b> {
        let pools = offers.iter().map(|offer| {
            let (needed, fixed) = (count(offer), offer.fixed_count());
            let excess = needed.saturating_sub(fixed.unwrap_or(LARGE_POOL));
            let count = fixed.unwrap_or(needed);
            (excess, PoolChoice { offer, count })
        });
        let best = pools.min_by_key(|(excess, it)| (*excess, (self.price(it) * 100.0) as u64));
        best.expect("each failure domain has an offer").1
    }

    /// Divides the pods among the `used_domains` cheapest failure domains, with one of the `MARGINS`.
    fn proposal(
        &self,
        used_domains: usize,
        (waste, factor, extra_nodes): (f64, f64, u32),
    ) -> Vec<PoolChoice<'_>> {
        let surviving_domains = used_domains.saturating_sub(1).max(1) as u32;
        let min_nodes = self.demand.min_nodes.div_ceil(surviving_domains) + extra_nodes;
        let count = |offer: &MachineOffer| {
            let nodes = self.demand.nodes_for(
                &offer.allocatable,
                factor / f64::from(surviving_domains),
                waste,
            );
            nodes.max(min_nodes) + u32::from(self.is_single_domain())
        };
        let mut pools = Vec::from_iter(self.domains.iter().map(|it| self.cheapest_pool(it, count)));
        let mut order = Vec::from_iter(0..pools.len());
        order.sort_by(|a, b| self.price(&pools[*a]).total_cmp(&self.price(&pools[*b])));
        for (rank, at) in order.into_iter().enumerate().skip(used_domains) {
            pools[at] = self.cheapest_pool(&self.domains[at], |_| {
                u32::from(rank < self.storing_domains())
            });
        }
        pools
    }

    /// Returns variants of `pools` in which one pool is cheaper: for each machine type, the largest count that costs
    /// less than that pool. The cheapest variant comes first.
    fn cheaper_variants<'b>(&'b self, pools: &[PoolChoice<'b>]) -> Vec<Vec<PoolChoice<'b>>> {
        let mut variants = Vec::new();
        for (at, (pool, offers)) in pools.iter().zip(&self.domains).enumerate() {
            let limit = self.price(pool);
            for offer in offers {
                let max_count = ((limit / offer.price) as u32).min(pool.count.max(LARGE_POOL));
                let counts = offer.fixed_count().map_or(0..=max_count, |it| it..=it);
                let mut smaller = counts.rev().map(|count| PoolChoice { offer, count });
                if let Some(choice) = smaller.find(|it| self.price(it) < limit) {
                    let mut next = pools.to_vec();
                    next[at] = choice;
                    variants.push(next);
                }
            }
        }
        variants.retain(|it| self.may_fit(it));
        variants.sort_by(|a, b| self.total_price(a).total_cmp(&self.total_price(b)));
        variants
    }

    /// Whether the total resources are enough after each loss. This rules out most pools without a trial.
    fn may_fit(&self, pools: &[PoolChoice<'_>]) -> bool {
        let after_loss = |per_node: &dyn Fn(&MachineOffer) -> f64| {
            let all: f64 = pools
                .iter()
                .map(|it| f64::from(it.count) * per_node(it.offer))
                .sum();
            let lost = pools.iter().map(|it| {
                f64::from(if self.is_single_domain() { 1 } else { it.count }) * per_node(it.offer)
            });
            all - lost.fold(0.0, f64::max)
        };
        pools.iter().filter(|it| it.count > 0).count() >= self.storing_domains()
            && after_loss(&|_| 1.0) >= f64::from(self.demand.min_nodes)
            && self.demand.resources.iter().all(|(name, it)| {
                after_loss(&|offer| offer.allocatable.get(name) as f64) >= it.total
            })
    }
}
