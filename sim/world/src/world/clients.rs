//! Clients of the cluster: where they are, and how they find its load balancers.

use super::view::WorldView;
use crate::ids::{EndpointId, RecordId};
use crate::traffic::ClientTarget;
use quorate_manifest::manifest::{Dns, LoadBalancer, Place};
use quorate_manifest::time::Span;
use quorate_model::graph::record_id;
use quorate_model::resource::ResourceId;

/// A location with clients.
#[derive(Debug, Clone)]
pub struct ClientSite {
    /// The site's name.
    pub name: String,
    /// The round-trip time to the load balancers, unless the site is near a region.
    pub rtt: Span,
    /// The region that the site is near.
    pub near: Option<Place>,
    /// Whether the site's resolvers cache answers.
    pub caches: bool,
    /// Whether no resolver caches an answer for longer than its TTL.
    pub strict_ttl: bool,
}

impl WorldView<'_> {
    /// Resolves `balancer/listener[@node]` to that node, or else to the load balancer's DNS name or its first node.
    pub(super) fn target_of(&self, listener: &str) -> Option<ClientTarget> {
        let spec = &self.manifest.spec;
        if let Some((_, node)) = listener.split_once('@') {
            let node = format!("{}/{node}", self.manifest.metadata.name);
            let endpoint = self.shared.find(&ResourceId::new(node));
            return endpoint.map(ClientTarget::LoadBalancer);
        }
        let load_balancer = listener.split('/').next()?;
        let dns_entry = spec
            .dns
            .iter()
            .find(|dns| dns.load_balancer == load_balancer);
        if let Some(record) = dns_entry.and_then(|dns| self.record_of(dns)) {
            return Some(ClientTarget::Name(record));
        }
        let load_balancer = spec
            .load_balancers
            .iter()
            .find(|lb| lb.name == load_balancer)?;
        let first = self.first_node_of(load_balancer);
        first.map(ClientTarget::LoadBalancer)
    }

    /// The ID of a host name's record set in the traffic model, once it exists.
    pub(super) fn record_of(&self, dns: &Dns) -> Option<RecordId> {
        let cluster = &self.manifest.metadata.name;
        let id = record_id(cluster, &dns.provider, &dns.full_name());
        self.dns_records.id_of(&id)
    }

    /// The node of a load balancer whose address clients use if the load balancer has no host name.
    pub(super) fn first_node_of(&self, load_balancer: &LoadBalancer) -> Option<EndpointId> {
        let pool = load_balancer.pools.first()?;
        let first = format!("{}/{pool}/1", self.manifest.metadata.name);
        self.shared.find(&ResourceId::new(first))
    }
}

#[cfg(test)]
mod tests;
