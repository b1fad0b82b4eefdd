//! Asks the scheduler whether pools are large enough, before and after each loss.

use super::offers::MachineOffer;
use quorate_manifest::manifest::{Domain, Manifest, Workload};
use quorate_model::scheduling::pod_template;
use quorate_placement::{Cluster, NodeId, NodeState, Pod, ResourceList, TemplateId};
use std::collections::{BTreeMap, BTreeSet};

/// With fewer pods than this, the choice between equally good nodes matters, so several seeds are tried.
const FEW_PODS: usize = 500;

/// A number of machines of one type. The count is 0 in a failure domain that is not used.
#[derive(Debug, Clone, Copy)]
pub(super) struct PoolChoice<'a> {
    pub(super) offer: &'a MachineOffer,
    pub(super) count: u32,
}

pub(super) struct PoolTrial<'a> {
    manifest: &'a Manifest,
    /// A cluster with a template for each workload, and no nodes.
    empty: Cluster,
    pub(super) pods: Vec<Pod>,
    /// By workload: whether its lost pods start on other nodes.
    can_move: Vec<bool>,
    /// Whether all pools are in one region, and have to survive the loss of any of its zones.
    by_zone: bool,
}

impl<'a> PoolTrial<'a> {
    pub(super) fn new(manifest: &'a Manifest, workloads: &[&Workload], survive: Domain) -> Self {
        let (mut empty, mut pods) = (Cluster::default(), Vec::new());
        for workload in workloads {
            let template = empty.add_template(pod_template(manifest, workload));
            pods.extend((0..workload.replicas as usize).map(|id| Pod { template, id }));
        }
        Self {
            manifest,
            empty,
            pods,
            by_zone: survive == Domain::Zone,
            can_move: Vec::from_iter(
                workloads
                    .iter()
                    .map(|it| !manifest.spec.has_local_volumes(it)),
            ),
        }
    }

    /// Returns the indices of workloads that need more nodes; empty if the pools are large enough. It tries the loss of
    /// each zone, of each failure domain or, with `by_node`, of one node in each pool.
    pub(super) fn starved_workloads(
        &self,
        pools: &[PoolChoice<'_>],
        by_node: bool,
    ) -> BTreeSet<usize> {
        // Spares are one extra node per pool and zone. They are added only to test whether more nodes would help.
        let (mut empty, mut spares) = (self.empty.clone(), Vec::new());
        let mut losses = BTreeMap::<usize, Vec<NodeId>>::new();
        for (at, pool) in pools.iter().enumerate() {
            let (zones, count) = (pool.offer.zones(), pool.count as usize);
            for (number, zone) in zones.iter().cycle().take(count + zones.len()).enumerate() {
                let node = empty.add_node(pool.offer.node(
                    self.manifest,
                    &format!("{at}-{number}"),
                    zone,
                ));
                if number >= count {
                    empty.set_state(node, NodeState::Deleted);
                    spares.push(node);
                }
                if self.by_zone {
                    losses.entry(number % zones.len()).or_default().push(node);
                } else if !by_node {
                    losses.entry(pool.offer.domain).or_default().push(node);
                } else if number == 0 {
                    losses.insert(at, vec![node]);
                }
            }
        }
        let seeds = if self.pods.len() < FEW_PODS { 3 } else { 1 };
        for seed in 1..=seeds {
            let mut intact = empty.clone();
            let pending = intact.schedule(self.pods.iter().copied(), seed).pending;
            let before = helped_by_spares(intact.clone(), &pending, &spares);
            let after = losses.values().map(|lost| {
                let (mut remaining, mut spares) = (intact.clone(), spares.clone());
                let mut pods = delete_nodes(&mut remaining, lost);
                pods.retain(|it| self.can_move[it.template.0]);
                let pending = remaining.schedule(pods, seed).pending;
                spares.retain(|it| !lost.contains(it));
                helped_by_spares(remaining, &pending, &spares)
            });
            if let Some(starved) = std::iter::once(before)
                .chain(after)
                .find(|it| !it.is_empty())
            {
                return starved;
            }
        }
        BTreeSet::new()
    }
}

/// Returns the evicted pods in an unfavorable order: small pods first, leaving the least capacity for large ones.
fn delete_nodes(cluster: &mut Cluster, nodes: &[NodeId]) -> Vec<Pod> {
    let mut pods = Vec::new();
    for &node in nodes {
        while let Some(pod) = cluster.pods_on(node).last().map(|it| it.pod) {
            cluster.unbind(pod, node);
            pods.push(pod);
        }
        cluster.set_state(node, NodeState::Deleted);
    }
    pods.sort_by_cached_key(|pod| {
        let requests = &cluster.template(pod.template).requests;
        // A millicore counts as much as 4 MiB, as in general-purpose machine types.
        let size = requests
            .get(ResourceList::CPU)
            .max(requests.get(ResourceList::MEMORY) >> 22);
        (size, pod.template.0)
    });
    pods
}

/// Returns the workloads with a pending pod that fits on a spare node. More nodes would not help the other pods.
fn helped_by_spares(mut cluster: Cluster, pending: &[Pod], spares: &[NodeId]) -> BTreeSet<usize> {
    for spare in spares {
        cluster.set_state(*spare, NodeState::Present);
    }
    let mut workloads: BTreeSet<usize> = pending.iter().map(|it| it.template.0).collect();
    workloads.retain(|at| {
        spares
            .iter()
            .any(|it| cluster.fits(TemplateId(*at), *it).is_ok())
    });
    workloads
}
