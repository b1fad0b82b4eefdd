//! Which endpoints of a Service kube-proxy uses on each node.
//!
//! Topology hints are published together with the endpoints, so a node that cannot reach the API keeps both.

use super::ids::PodId;
use crate::ids::EndpointId;
use crate::net::CallBytes;
use quorate_failover::Locality;
use quorate_manifest::manifest::{Cluster, ServiceRouting, Workload, WorkloadNeed};
use std::collections::BTreeMap;

/// A ready pod and its machine.
pub(super) type PodEndpoint = (EndpointId, PodId);

/// The Service of a workload, and the sizes of the calls to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ServiceSpec {
    /// The routing of calls from pods.
    pub internal: ServiceRouting,
    /// The routing of connections to the node port.
    pub external: ServiceRouting,
    /// The sizes of a call from a pod.
    pub call_bytes: CallBytes,
    /// The size of a response to a client.
    pub response_bytes: u64,
}

impl ServiceSpec {
    /// The Service of a workload. A Service without callers keeps the default routing, which needs no topology hints.
    pub(super) fn of(spec: &Cluster, workload: &Workload) -> Self {
        // Without a Kubernetes object, the real Service of the workload is unknown. The cluster's default applies then,
        // because assuming the workload's own routing could hide failures.
        let effective = |routing| match (&workload.object, spec.prefers_same_provider()) {
            (Some(_), _) => routing,
            (None, true) => ServiceRouting::PreferSameProvider,
            (None, false) => ServiceRouting::AnyPod,
        };
        let mut service = Self::default();
        if let Some(traffic) = &workload.traffic {
            service.external = effective(spec.external_routing(workload));
            service.response_bytes = traffic.response.map_or(0, |it| it.0);
        }
        let mut needs = spec.workloads.iter().flat_map(Workload::needs);
        if needs.any(|it| matches!(it, WorkloadNeed::Workload(name) if name == workload.name)) {
            service.internal = effective(spec.internal_routing(workload));
        }
        if let Some(size) = workload.call_size {
            service.call_bytes = CallBytes {
                request: size.request.0,
                response: size.response.0,
            };
        }
        service
    }
}

/// A node's provider and zone label. Nodes with the same location get the same hints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct NodeLocation {
    pub(super) provider: String,
    pub(super) zone: Option<String>,
}

/// The inputs that determine the hints of all Services.
pub(super) struct HintInputs<'a> {
    pub(super) locations: &'a [NodeLocation],
    /// The expected share of calls from each provider. It is `None` if the failover agents set no hints.
    pub(super) shares: Option<BTreeMap<&'a str, u32>>,
    /// An avoided provider whose load balancers may still have clients.
    pub(super) draining: Option<&'a str>,
}

/// The endpoints of one Service for one kind of caller.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ServiceRoutes {
    routing: ServiceRouting,
    /// All ready endpoints. This list and those in `hinted` are ordered by machine.
    all: Vec<PodEndpoint>,
    /// The hinted endpoints for each location. Locations without any use all endpoints.
    hinted: Vec<Vec<PodEndpoint>>,
}

impl ServiceRoutes {
    /// `draining` has the ready pods at the draining provider, which have been removed from `all`.
    pub(super) fn new<'a>(
        routing: ServiceRouting,
        all: Vec<PodEndpoint>,
        draining: &[PodEndpoint],
        inputs: &HintInputs<'a>,
        location_of: impl Fn(&PodEndpoint) -> &'a NodeLocation,
    ) -> Self {
        if matches!(routing, ServiceRouting::AnyPod | ServiceRouting::Local) {
            return Self {
                routing,
                all,
                hinted: Vec::new(),
            };
        }
        let by_provider = routing == ServiceRouting::PreferSameProvider;
        let provider_of = |pod: &PodEndpoint| location_of(pod).provider.as_str();
        let locality = inputs.shares.as_ref().and_then(|shares| {
            let no_shares = BTreeMap::new();
            let shares = if by_provider { shares } else { &no_shares };
            let providers = all.iter().chain(draining).map(provider_of);
            let with_draining = Locality::of(providers, shares, inputs.draining);
            if with_draining.reserved.is_some() {
                return Some(with_draining);
            }
            let shares = quorate_failover::shares_without(shares, |it| Some(it) == inputs.draining);
            by_provider.then(|| Locality::of(all.iter().map(provider_of), &shares, None))
        });
        let is_reserved = locality.as_ref().is_some_and(|it| it.reserved.is_some());
        let reserved = if is_reserved { draining } else { &[] };
        let hinted = inputs.locations.iter().map(|caller| {
            let is_used = |pod: &PodEndpoint| match &locality {
                Some(locality) => locality.uses(caller.provider.as_str(), provider_of(pod)),
                None => !by_provider && caller.zone == location_of(pod).zone,
            };
            let mut used: Vec<_> = all
                .iter()
                .chain(reserved)
                .copied()
                .filter(is_used)
                .collect();
            used.sort_unstable();
            used
        });
        let hinted = hinted.collect();
        Self {
            routing,
            all,
            hinted,
        }
    }

    /// The endpoints among which a node at this location chooses with equal probability.
    #[inline(always)]
    pub(super) fn used_by(&self, node: EndpointId, location: usize) -> &[PodEndpoint] {
        let hinted = self.hinted.get(location).filter(|it| !it.is_empty());
        let used = hinted.unwrap_or(&self.all);
        if !matches!(
            self.routing,
            ServiceRouting::PreferSameNode | ServiceRouting::Local
        ) {
            return used;
        }
        let from_node = &used[used.partition_point(|it| it.0 < node)..];
        match &from_node[..from_node.partition_point(|it| it.0 == node)] {
            [] if self.routing == ServiceRouting::PreferSameNode => used,
            local => local,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ServiceRouting::{AnyPod, Local, PreferSameNode, PreferSameProvider, PreferSameZone};

    /// Nodes 0 to 19 are in two zones of `a`. Nodes 20 to 29 are at `b`, in a zone named like the first zone of `a`.
    fn used(routing: ServiceRouting, node: u16, ready: &[u16], draining: &[u16]) -> Vec<u16> {
        let locations = [("a", "1"), ("a", "2"), ("b", "1")].map(|(provider, zone)| NodeLocation {
            provider: provider.to_owned(),
            zone: Some(zone.to_owned()),
        });
        let inputs = HintInputs {
            locations: &locations,
            shares: Some([("a", 500_000), ("b", 500_000)].into()),
            draining: draining.first().map(|_| "b"),
        };
        let pods =
            |nodes: &[u16]| Vec::from_iter(nodes.iter().map(|it| (EndpointId(*it), PodId(0))));
        let location_of = |pod: &PodEndpoint| &locations[usize::from(pod.0) / 10];
        let routes =
            ServiceRoutes::new(routing, pods(ready), &pods(draining), &inputs, location_of);
        let used = routes.used_by(EndpointId(node), usize::from(node / 10));
        used.iter().map(|it| it.0.0).collect()
    }

    #[test]
    fn each_routing_selects_its_endpoints() {
        let used = |routing, node| used(routing, node, &[0, 10, 20], &[]);
        assert_eq!(used(AnyPod, 0), [0, 10, 20]);
        assert_eq!(used(PreferSameProvider, 0), [0, 10]);
        assert_eq!(used(PreferSameZone, 0), [0, 20]);
        assert_eq!(used(PreferSameNode, 0), [0]);
        assert_eq!(used(PreferSameNode, 1), [0, 20]);
        assert_eq!(used(Local, 0), [0]);
        assert!(used(Local, 1).is_empty());
    }

    #[test]
    fn provider_with_too_few_pods_uses_all() {
        let ready = [0, 1, 2, 3, 4, 20];
        assert_eq!(used(PreferSameProvider, 20, &ready, &[]), ready);
    }

    #[test]
    fn draining_provider_keeps_its_pods_for_its_own_callers() {
        assert_eq!(used(PreferSameProvider, 21, &[0, 10], &[20]), [20]);
        assert_eq!(used(PreferSameProvider, 1, &[0, 10], &[20]), [0, 10]);
        assert_eq!(used(AnyPod, 21, &[0, 10], &[20]), [0, 10]);
    }
}
