//! The endpoints of one Service that kube-proxy uses on each node.

use super::hop::{NodeRates, RequestHop};
use quorate_failover::Locality;
use quorate_manifest::manifest::{Manifest, ServiceRouting};
use quorate_model::locality::HintedNode;
use quorate_model::topology::Node;
use std::collections::{BTreeMap, BTreeSet};

/// The provider and the zone label of a node.
pub(super) struct NodeLocation<'a> {
    provider: &'a str,
    zone: String,
}

impl<'a> NodeLocation<'a> {
    pub(super) fn of(manifest: &Manifest, node: &'a Node) -> Self {
        let location: [&str; 3] = [&node.provider, &node.region, &node.zone];
        Self {
            provider: &node.provider,
            zone: HintedNode::at(manifest, String::new(), location).zone,
        }
    }
}

/// A part of the cluster to which kube-proxy can confine calls.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CallScope<'a> {
    Node(usize),
    Zone(&'a str),
    Provider(&'a str),
    Cluster,
}

/// The pods behind a Service, each given by the index of its node.
pub(crate) struct ServiceEndpoints<'a> {
    locations: &'a [NodeLocation<'a>],
    routing: ServiceRouting,
    /// The providers whose calls stay at that provider, because it has enough pods for its own callers.
    local_providers: BTreeSet<&'a str>,
    pods: BTreeMap<CallScope<'a>, Vec<usize>>,
}

impl<'a> ServiceEndpoints<'a> {
    pub(super) fn of(
        locations: &'a [NodeLocation<'a>],
        pods: &[usize],
        routing: ServiceRouting,
        caller_shares: Option<&BTreeMap<&'a str, u32>>,
    ) -> Self {
        let providers = pods.iter().map(|at| locations[*at].provider);
        let shares = caller_shares.filter(|_| routing == ServiceRouting::PreferSameProvider);
        let local = shares.map(|shares| Locality::of(providers, shares, None).local);
        let mut endpoints = Self {
            locations,
            routing,
            local_providers: local.unwrap_or_default(),
            pods: BTreeMap::new(),
        };
        for node in pods {
            for scope in endpoints.scopes(*node).into_iter().flatten() {
                endpoints.pods.entry(scope).or_default().push(*node);
            }
        }
        endpoints
    }

    /// The scopes in which a node looks for endpoints, in order.
    fn scopes(&self, node: usize) -> [Option<CallScope<'a>>; 4] {
        use ServiceRouting::{Local, PreferSameNode, PreferSameZone};
        let NodeLocation { provider, zone } = &self.locations[node];
        [
            matches!(self.routing, Local | PreferSameNode).then_some(CallScope::Node(node)),
            matches!(self.routing, PreferSameNode | PreferSameZone)
                .then_some(CallScope::Zone(zone)),
            self.local_providers
                .contains(provider)
                .then_some(CallScope::Provider(provider)),
            (self.routing != Local).then_some(CallScope::Cluster),
        ]
    }

    fn first_scope(&self, node: usize) -> Option<CallScope<'a>> {
        self.scopes(node)
            .into_iter()
            .flatten()
            .find(|it| self.pods.contains_key(it))
    }

    /// The pods over which a node spreads its connections evenly.
    pub(crate) fn used_by(&self, node: usize) -> &[usize] {
        self.first_scope(node)
            .map_or(&[], |scope| &self.pods[&scope])
    }

    /// Groups callers by the pods that they use, and omits those that reach no pod.
    pub(crate) fn hops(&self, callers: &NodeRates) -> Vec<RequestHop> {
        let mut groups = BTreeMap::<_, NodeRates>::new();
        for (node, rate) in callers {
            if let Some(scope) = self.first_scope(*node) {
                groups.entry(scope).or_default().insert(*node, *rate);
            }
        }
        let hops = groups.into_iter().map(|(scope, senders)| RequestHop {
            senders,
            targets: self.pods[&scope].clone(),
        });
        hops.collect()
    }
}
