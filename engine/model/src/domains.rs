//! Failure domains: the single list that validation, reports and the standard suite share.
//!
//! The domains are every node, zone, region and provider, every `failureGroups` entry, every DNS service, and all spot
//! machines together. Accounts at the same vendor share its regions and zones, which are then domains in addition to
//! those of each account. Two domains may contain the same nodes, because their failure rates differ. This module knows
//! neither probabilities nor the impact of a loss.

mod area;
mod private_networks;
mod relay_nodes;
#[cfg(test)]
mod tests;

pub use area::{LostServices, OutageArea, SupportService};
pub use private_networks::{networks_without_jump_node, pool_network};
pub use relay_nodes::{MeshRelayNode, mesh_relay_nodes};

use crate::catalog::normalize_name;
use crate::topology::{Node, Topology};
use quorate_manifest::manifest::{Cluster, Domain, ProviderKind};
use quorate_manifest::text::list_names;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A set of nodes and services that can fail together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct FailureDomain {
    /// The domain's kind.
    pub kind: DomainKind,
    /// The domain's name, such as `htz`, `aws/eu-central-1/eu-central-1a`, `shop/rack/1`, or `htz+htz2/fsn1` for two
    /// accounts' region.
    pub name: String,
    /// Its nodes, as indices of [`Topology::nodes`].
    pub nodes: BTreeSet<usize>,
    /// Providers whose DNS service fails with it.
    pub dns: BTreeSet<String>,
    /// The orchestrators and buckets that fail with it.
    #[serde(skip)]
    pub services: LostServices,
    /// The providers, regions or zones that it consists of. Empty for nodes, spot machines and DNS services.
    #[serde(skip)]
    pub areas: BTreeSet<OutageArea>,
}

/// The kind of a failure domain, the largest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DomainKind {
    /// A cause that several providers share: `failureGroups`.
    Group,
    /// A provider's DNS service.
    Dns,
    /// All spot machines: they may be taken back at once.
    Spot,
    /// A provider.
    Provider,
    /// A region of a provider.
    Region,
    /// A zone of a region.
    Zone,
    /// One machine.
    Node,
}

impl DomainKind {
    /// Whether the domain is a provider or lies within one.
    #[must_use]
    pub fn is_location(self) -> bool {
        self >= Self::Provider
    }

    /// Returns the term that reports use for this kind.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Group => "shared group",
            Self::Dns => "DNS service",
            Self::Spot => "spot pools",
            Self::Provider => "provider",
            Self::Region => "region",
            Self::Zone => "zone",
            Self::Node => "node",
        }
    }
}

impl From<Domain> for DomainKind {
    fn from(domain: Domain) -> Self {
        match domain {
            Domain::Node => Self::Node,
            Domain::Zone => Self::Zone,
            Domain::Region => Self::Region,
            Domain::Provider => Self::Provider,
        }
    }
}

impl FailureDomain {
    /// Whether it is a region or a zone in which several accounts have nodes.
    #[must_use]
    pub fn is_shared_location(&self) -> bool {
        self.kind.is_location() && self.areas.len() > 1
    }

    /// Whether both domains contain the same nodes, DNS services and support services.
    #[must_use]
    pub fn has_same_losses(&self, other: &Self) -> bool {
        (&self.nodes, &self.dns, &self.services) == (&other.nodes, &other.dns, &other.services)
    }
}

/// The location of a node.
pub struct NodeLocation<'a> {
    /// The name of the node's own failure domain.
    pub name: String,
    /// Index of its pool.
    pub pool: usize,
    /// Its region.
    pub region: &'a str,
    /// Its zone.
    pub zone: &'a str,
}

/// All domains of a cluster, the largest first, then by name.
#[must_use]
pub fn failure_domains(topology: &Topology) -> Vec<FailureDomain> {
    fn location(node: &Node) -> NodeLocation<'_> {
        NodeLocation {
            name: node.domain(Domain::Node),
            pool: node.pool,
            region: &node.region,
            zone: &node.zone,
        }
    }
    let locations: Vec<NodeLocation<'_>> = topology.nodes.iter().map(location).collect();
    domains_of(&topology.manifest.spec, &locations)
}

/// Like [`failure_domains`], for the given nodes of a manifest that may not be valid.
pub fn domains_of(spec: &Cluster, nodes: &[NodeLocation<'_>]) -> Vec<FailureDomain> {
    let mut list = DomainList::default();
    for (at, node) in nodes.iter().enumerate() {
        let provider = &spec.node_pools[node.pool].provider;
        list.add(DomainKind::Node, node.name.clone(), [at], None);
        for (kind, region, zone) in [
            (DomainKind::Provider, None, None),
            (DomainKind::Region, Some(node.region), None),
            (DomainKind::Zone, Some(node.region), Some(node.zone)),
        ] {
            let area = OutageArea::new(provider, region, zone);
            list.add(kind, area.to_string(), [at], Some(area));
        }
    }
    let pool = |at: &usize| &spec.node_pools[nodes[*at].pool];
    let spot: Vec<usize> = (0..nodes.len()).filter(|at| pool(at).spot).collect();
    if !spot.is_empty() {
        let name = list_names(&spot.iter().map(|at| pool(at).name.clone()).collect());
        list.add(DomainKind::Spot, name, spot, None);
    }
    for dns in &spec.dns {
        let service = list.add(DomainKind::Dns, dns.provider.clone(), [], None);
        service.dns.insert(dns.provider.clone());
    }
    list.add_groups(spec);
    list.add_shared_locations(spec);
    let mut domains: Vec<FailureDomain> = list.0.into_values().collect();
    for domain in &mut domains {
        let dns_providers = spec.dns.iter().map(|dns| &dns.provider);
        let lost =
            dns_providers.filter(|provider| domain.areas.iter().any(|it| it.is_all_of(provider)));
        domain.dns.extend(lost.cloned());
        domain.services = LostServices::within(spec, &domain.areas);
    }
    domains
}

#[derive(Default)]
struct DomainList(BTreeMap<(DomainKind, String), FailureDomain>);

impl DomainList {
    /// Adds nodes and areas to a domain, and creates the domain if necessary.
    fn add(
        &mut self,
        kind: DomainKind,
        name: String,
        nodes: impl IntoIterator<Item = usize>,
        areas: impl IntoIterator<Item = OutageArea>,
    ) -> &mut FailureDomain {
        let entry = self.0.entry((kind, name.clone()));
        let domain = entry.or_insert_with(|| FailureDomain {
            kind,
            name,
            nodes: BTreeSet::new(),
            dns: BTreeSet::new(),
            services: LostServices::default(),
            areas: BTreeSet::new(),
        });
        domain.nodes.extend(nodes);
        domain.areas.extend(areas);
        domain
    }

    fn add_groups(&mut self, spec: &Cluster) {
        for provider in &spec.providers {
            let domain = self.0.get(&(DomainKind::Provider, provider.name.clone()));
            let nodes = domain
                .map(|domain| domain.nodes.clone())
                .unwrap_or_default();
            for group in &provider.failure_groups {
                let area = OutageArea::new(&provider.name, None, None);
                self.add(DomainKind::Group, group.clone(), nodes.clone(), Some(area));
            }
        }
    }

    /// Adds the regions and zones that several accounts at one vendor share. AWS gives each account its own zone names;
    /// equal names still count as one zone, because that is the worse case.
    fn add_shared_locations(&mut self, spec: &Cluster) {
        let mut by_location: BTreeMap<_, Vec<FailureDomain>> = BTreeMap::new();
        let is_subarea =
            |it: &&FailureDomain| matches!(it.kind, DomainKind::Region | DomainKind::Zone);
        for domain in self.0.values().filter(is_subarea) {
            let area = domain.areas.first().expect("a place is an area");
            let provider = spec.providers.iter().find(|it| it.name == area.provider);
            // Users choose the region names of their own machines freely, so equal names mean nothing.
            let is_self_hosted =
                |kind| matches!(kind, ProviderKind::Static | ProviderKind::Libvirt);
            if let Some(provider) = provider.filter(|it| !is_self_hosted(it.kind)) {
                let location =
                    [&area.region, &area.zone].map(|it| it.as_deref().map(normalize_name));
                let site = by_location.entry((provider.kind, &provider.endpoint, location));
                site.or_default().push(domain.clone());
            }
        }
        for parts in by_location.into_values().filter(|parts| parts.len() > 1) {
            let areas = parts.iter().flat_map(|part| part.areas.iter().cloned());
            let accounts: Vec<String> = areas.clone().map(|area| area.provider).collect();
            let location = &parts[0].name[accounts[0].len()..];
            let name = format!("{}{location}", accounts.join("+"));
            let nodes = parts.iter().flat_map(|part| part.nodes.iter().copied());
            self.add(parts[0].kind, name, nodes, areas);
        }
    }
}
