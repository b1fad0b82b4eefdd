//! Where requests go: from load balancers to nodes, and from nodes through Services to pods.
//!
//! The preference for a provider is decided by the same functions as on real machines. This module knows neither
//! prices nor latencies.

mod endpoints;
mod hop;

pub(crate) use endpoints::ServiceEndpoints;
pub(crate) use hop::{NodeRates, RequestHop};

use crate::design::Design;
use crate::placement::PodPlacement;
use endpoints::NodeLocation;
use quorate_failover::shares_without;
use quorate_manifest::manifest::{ClusterTrafficDistribution, Role, ServiceRouting};
use quorate_model::graph::forwards;
use quorate_model::locality::{caller_shares, has_hints};
use quorate_model::resource::ForwardedPort;
use quorate_validate::locality_hint;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The routes of a design for one placement of its pods. Workloads and nodes are given by their indices.
pub(crate) struct RequestRoutes<'a> {
    design: &'a Design,
    placement: &'a PodPlacement,
    locations: Vec<NodeLocation<'a>>,
    /// The share of calls that failover agents expect from each provider, if they write topology hints.
    caller_shares: Option<BTreeMap<&'a str, u32>>,
    /// The ports that each node forwards as a load balancer.
    ports: Vec<Vec<ForwardedPort>>,
}

impl<'a> RequestRoutes<'a> {
    pub(crate) fn of(design: &'a Design, placement: &'a PodPlacement) -> Self {
        let (topology, nodes) = (&design.topology, design.nodes());
        let workers = design
            .nodes_with_role(Role::Worker)
            .filter(|at| placement.lost.spares(*at));
        let remaining: BTreeSet<&str> = workers.map(|at| nodes[at].provider.as_str()).collect();
        let shares = || shares_without(&caller_shares(topology), |it| !remaining.contains(it));
        Self {
            design,
            placement,
            locations: nodes
                .iter()
                .map(|it| NodeLocation::of(&design.manifest, it))
                .collect(),
            caller_shares: has_hints(topology).then(shares),
            ports: nodes.iter().map(|it| forwards(topology, it)).collect(),
        }
    }

    /// The endpoints for calls from other pods.
    pub(crate) fn internal(&self, workload: usize) -> ServiceEndpoints<'_> {
        let spec = &self.design.manifest.spec;
        self.endpoints(workload, spec.internal_routing(&spec.workloads[workload]))
    }

    /// The endpoints for requests from load balancers.
    pub(crate) fn external(&self, workload: usize) -> ServiceEndpoints<'_> {
        let spec = &self.design.manifest.spec;
        self.endpoints(workload, spec.external_routing(&spec.workloads[workload]))
    }

    /// The endpoints of a workload's Service. A database ignores `routing`: all calls go to its primary, and each of
    /// its pods is the primary equally often.
    fn endpoints(&self, workload: usize, routing: ServiceRouting) -> ServiceEndpoints<'_> {
        let routing = if self.design.manifest.spec.workloads[workload].is_database() {
            ServiceRouting::AnyPod
        } else {
            routing
        };
        let pods: Vec<usize> = self.placement.pods[workload]
            .iter()
            .flatten()
            .copied()
            .collect();
        ServiceEndpoints::of(&self.locations, &pods, routing, self.caller_shares.as_ref())
    }

    /// The hops from load balancers to nodes for the clients of a workload. Each hop has one sender.
    pub(crate) fn ingress(&self, workload: usize) -> Option<Vec<RequestHop>> {
        let (design, spec, lost) = (
            self.design,
            &self.design.manifest.spec,
            &self.placement.lost,
        );
        let traffic = spec.workloads[workload].traffic.as_ref()?;
        let (balancer, listener) = traffic.through.split_once('/')?;
        let balancer = spec.load_balancers.iter().find(|it| it.name == balancer)?;
        let listener = balancer.listeners.iter().find(|it| it.name == listener)?;
        let (mut backends, endpoints) = (design.backends(listener), self.external(workload));
        backends.retain(|at| lost.spares(*at) && !endpoints.used_by(*at).is_empty());
        let mut entries = design.known_load_balancers(balancer);
        entries.retain(|at| lost.spares(*at));
        let rate = traffic.rate.0 as f64 / 1_000.0 / entries.len() as f64;
        let hops = entries.into_iter().flat_map(|entry| {
            let shares = self.backend_shares(entry, &traffic.through, &backends);
            shares.map(|(share, targets)| RequestHop {
                senders: NodeRates::from([(entry, rate * share)]),
                targets,
            })
        });
        Some(hops.filter(|hop| hop.rate() > 0.0).collect())
    }

    /// Returns two shares of a load balancer's connections, each with its backends: the share that is reserved for its
    /// own provider, and the rest, which is spread over all backends.
    fn backend_shares(
        &self,
        entry: usize,
        listener: &str,
        backends: &[usize],
    ) -> [(f64, Vec<usize>); 2] {
        let nodes = self.design.nodes();
        let mut local = backends.to_vec();
        local.retain(|at| nodes[*at].provider == nodes[entry].provider);
        let port = self.ports[entry].iter().find(|it| it.listener == listener);
        let reserved = port
            .and_then(ForwardedPort::local_backends)
            .map_or(0.0, |it| {
                it.reserved_per_mille(local.len(), backends.len() - local.len()) as f64 / 1_000.0
            });
        [(reserved, local), (1.0 - reserved, backends.to_vec())]
    }
}

/// Returns the design with `trafficDistribution: PreferSameProvider`, if the design has clients and `quorate check`
/// suggests that field.
pub(crate) fn preferring_same_provider(design: &Design) -> Option<Design> {
    let mut workloads = design.manifest.spec.workloads.iter();
    if workloads.all(|it| it.traffic.is_none()) || locality_hint(&design.manifest).is_none() {
        return None;
    }
    let mut changed = design.clone();
    for manifest in [&mut changed.manifest, &mut changed.topology.manifest] {
        Arc::make_mut(manifest).spec.traffic_distribution =
            Some(ClusterTrafficDistribution::PreferSameProvider);
    }
    Some(changed)
}
