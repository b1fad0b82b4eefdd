//! The latency of a write to a volume, by the regions of its pod and its replicas.
//!
//! Longhorn's engine runs beside the pod and sends to all replicas at once, so the farthest replica sets the latency
//! (Longhorn documentation, concepts). Ceph's client writes to the primary replica, which sends to the others before it
//! responds (Ceph documentation, architecture). Each replica syncs its write.

use super::Latency;
use super::regions::{ProviderRegion, round_trip};
use crate::data::PlanningData;
use crate::design::Design;
use quorate_manifest::manifest::{Domain, StorageEngine};
use quorate_model::topology::Node;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// The latency of writes to a volume.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct WriteLatency {
    /// The workload.
    pub workload: String,
    /// The region of its pod.
    #[serde(rename = "place")]
    pub region: String,
    /// The number of replicas.
    #[serde(rename = "copies")]
    pub replicas: usize,
    /// The latency with the replicas as near as the spread allows.
    pub nearest: Latency,
    /// The latency with the replicas as far as the spread allows.
    pub farthest: Latency,
}

/// The machines that can store replicas, by the domain over which replicas are spread, with one machine per zone.
struct ReplicaDistances<'a> {
    design: &'a Design,
    domains: BTreeMap<String, Vec<&'a Node>>,
    replica_count: usize,
}

impl<'a> ReplicaDistances<'a> {
    fn new(design: &'a Design, spread: Domain, replicas: u32) -> Self {
        let mut domains: BTreeMap<String, Vec<&Node>> = BTreeMap::new();
        for at in design.storage_nodes() {
            let node = &design.nodes()[at];
            let in_domain = domains.entry(node.domain(spread)).or_default();
            if !in_domain.iter().any(|one| same_zone(one, node)) {
                in_domain.push(node);
            }
        }
        let replica_count = (replicas as usize).min(domains.len());
        let mut zones: BTreeMap<(ProviderRegion, &str), usize> = BTreeMap::new();
        if spread == Domain::Node {
            // Nodes in one zone have the same latencies, so keep only one more of them than there are replicas.
            domains.retain(|_, nodes| {
                let seen = zones
                    .entry((ProviderRegion::of(nodes[0]), nodes[0].zone.as_str()))
                    .or_default();
                *seen += 1;
                *seen <= replica_count + 1
            });
        }
        Self {
            design,
            domains,
            replica_count,
        }
    }

    /// The round-trip times from a machine to the nearest or farthest machine of each domain, in ascending order.
    fn trips(&self, from: &Node, skipped_domain: Option<&str>, farthest: bool) -> Vec<Latency> {
        let others = self
            .domains
            .iter()
            .filter(|(name, _)| Some(name.as_str()) != skipped_domain);
        let mut trips: Vec<Latency> = others
            .filter_map(|(_, nodes)| {
                let all = nodes.iter().map(|node| round_trip(self.design, from, node));
                if farthest {
                    all.max_by(Latency::order)
                } else {
                    all.min_by(Latency::order)
                }
            })
            .collect();
        trips.sort_by(Latency::order);
        trips
    }

    /// The latency from a pod to its farthest replica, for the nearest and for the farthest placement of replicas.
    fn longhorn(&self, pod: &Node) -> [Latency; 2] {
        let near = self.trips(pod, None, false);
        let far = self.trips(pod, None, true);
        let nearest = near.get(self.replica_count - 1).copied();
        let farthest = far.last().copied();
        [nearest, farthest].map(|one| one.unwrap_or(Latency::NONE))
    }

    /// The latency from a pod to the primary replica, and from there to the farthest other replica.
    fn ceph(&self, pod: &Node) -> [Latency; 2] {
        let others = self.replica_count - 1;
        let mut nearest: Option<Latency> = None;
        let mut farthest: Option<Latency> = None;
        for (domain, nodes) in &self.domains {
            for primary in nodes {
                let to_primary = round_trip(self.design, pod, primary);
                let leg = |far: bool| {
                    let trips = self.trips(primary, Some(domain), far);
                    let at = if far { trips.len() } else { others };
                    let last = at.checked_sub(1).filter(|_| others > 0);
                    last.and_then(|at| trips.get(at).copied())
                };
                let near = to_primary.then(leg(false).unwrap_or(Latency::NONE));
                let far = to_primary.then(leg(true).unwrap_or(Latency::NONE));
                let shorter = |best: &Latency| near.order(best).is_lt();
                if nearest.as_ref().is_none_or(shorter) {
                    nearest = Some(near);
                }
                let longer = |best: &Latency| far.order(best).is_gt();
                if farthest.as_ref().is_none_or(longer) {
                    farthest = Some(far);
                }
            }
        }
        [nearest, farthest].map(|one| one.unwrap_or(Latency::NONE))
    }
}

fn same_zone(a: &Node, b: &Node) -> bool {
    (&a.provider, &a.region, &a.zone) == (&b.provider, &b.region, &b.zone)
}

/// The latency of writes for every workload with data, by region of the pod.
pub(super) fn write_latencies(design: &Design, data: &PlanningData) -> Vec<WriteLatency> {
    let spec = &design.manifest.spec;
    let Some(storage) = &spec.storage else {
        return Vec::new();
    };
    let distances = ReplicaDistances::new(design, storage.spread, storage.replicas);
    if distances.replica_count == 0 {
        return Vec::new();
    }
    let sync = data.assumption("storage.sync").value;
    let mut pod_nodes: BTreeMap<ProviderRegion, &Node> = BTreeMap::new();
    // With Ceph, pods can also run on workers that have no disk for replicas.
    let workers = design
        .nodes()
        .iter()
        .filter(|node| spec.node_pools[node.pool].takes_pods());
    for node in distances.domains.values().flatten().copied().chain(workers) {
        pod_nodes.entry(ProviderRegion::of(node)).or_insert(node);
    }
    let mut writes = Vec::new();
    for workload in spec
        .workloads
        .iter()
        .filter(|workload| workload.is_stateful() && !spec.has_local_volumes(workload))
    {
        let preferred = workload.prefer.as_ref().map(|prefer| &prefer.provider);
        let is_preferred = |region: &ProviderRegion| {
            preferred.is_none_or(|preferred| *preferred == region.provider)
        };
        let none_preferred = !pod_nodes.keys().any(is_preferred);
        for (region, pod) in pod_nodes
            .iter()
            .filter(|(region, _)| none_preferred || is_preferred(region))
        {
            let [nearest, farthest] = match storage.engine {
                StorageEngine::Longhorn => distances.longhorn(pod),
                StorageEngine::RookCeph => distances.ceph(pod),
            };
            writes.push(WriteLatency {
                workload: workload.name.clone(),
                region: region.name(),
                replicas: distances.replica_count,
                nearest: nearest.plus(sync),
                farthest: farthest.plus(sync),
            });
        }
    }
    writes
}
