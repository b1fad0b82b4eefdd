//! The kind of a failure domain, and the assumption that gives its failure rate.

use crate::availability::assumed_values::AssumedValues;
use crate::design::Design;
use quorate_manifest::manifest::ProviderKind;
use quorate_model::domains::{DomainKind, FailureDomain};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RateKind {
    Node,
    /// One spot machine.
    Spot,
    /// All spot machines of a domain at once.
    AllSpot,
    /// The site with the user's own machines.
    Site,
    Zone,
    Region,
    Provider,
    Dns,
    /// A failure group that the manifest declares.
    Group,
}

impl RateKind {
    pub(super) fn key(self) -> &'static str {
        match self {
            Self::Node => "node.failures",
            Self::Spot => "node.spot.failures",
            Self::AllSpot => "spot.outages",
            Self::Site => "site.outages",
            Self::Zone => "zone.outages",
            Self::Region => "region.outages",
            Self::Provider => "provider.outages",
            Self::Dns => "dns.outages",
            Self::Group => "group.outages",
        }
    }
}

pub(super) type DomainClass = (RateKind, String, Option<String>);

/// Returns the kind of a domain, the key of its rate, and the provider type whose published outages count. Returns
/// `None` if the domain does not fail by itself.
pub(super) fn class(
    design: &Design,
    domain: &FailureDomain,
    assumed: &AssumedValues<'_>,
) -> Option<DomainClass> {
    // A location that several accounts share fails once, and not again for each account.
    let is_part_of = |other: &FailureDomain| {
        other.kind == domain.kind
            && other.is_shared_location()
            && domain.areas.is_subset(&other.areas)
    };
    if domain.kind.is_location() && domain.areas.len() == 1 && design.domains.iter().any(is_part_of)
    {
        return None;
    }
    let spec = &design.manifest.spec;
    let first_node = domain.nodes.first().map(|at| &design.nodes()[*at]);
    let provider_name = match domain.kind {
        DomainKind::Dns => &domain.name,
        DomainKind::Group => {
            return Some((
                RateKind::Group,
                most_specific_key(assumed, RateKind::Group, &[&domain.name]),
                None,
            ));
        }
        _ => &first_node?.provider,
    };
    let provider = spec
        .providers
        .iter()
        .find(|provider| provider.name == *provider_name)?;
    let kind = match (domain.kind, is_site(provider.kind)) {
        (DomainKind::Node, _) => {
            let spot = first_node.is_some_and(|node| spec.node_pools[node.pool].spot);
            if spot { RateKind::Spot } else { RateKind::Node }
        }
        (DomainKind::Zone | DomainKind::Region, true) => return None,
        (DomainKind::Provider, true) => RateKind::Site,
        (DomainKind::Zone, false) => RateKind::Zone,
        (DomainKind::Region, false) => RateKind::Region,
        (DomainKind::Provider, false) => RateKind::Provider,
        (DomainKind::Dns, _) => RateKind::Dns,
        (DomainKind::Spot, _) => RateKind::AllSpot,
        (DomainKind::Group, _) => RateKind::Group,
    };
    let vendor = vendor(provider.kind);
    let key = most_specific_key(assumed, kind, &[provider_name, &vendor]);
    let outage_vendor = match kind {
        RateKind::Zone | RateKind::Region | RateKind::Provider | RateKind::Dns => Some(vendor),
        RateKind::Node | RateKind::Spot | RateKind::AllSpot | RateKind::Site | RateKind::Group => {
            None
        }
    };
    Some((kind, key, outage_vendor))
}

/// The key of the most specific assumption that exists.
fn most_specific_key(assumed: &AssumedValues<'_>, kind: RateKind, names: &[&str]) -> String {
    let mut keys = names.iter().map(|name| format!("{}.{name}", kind.key()));
    let found = keys.find(|key| assumed.has(key));
    found.unwrap_or_else(|| kind.key().to_owned())
}

/// Whether the machines are the user's own: they are at one site, and no vendor publishes their outages.
fn is_site(kind: ProviderKind) -> bool {
    matches!(kind, ProviderKind::Static | ProviderKind::Libvirt)
}

fn vendor(kind: ProviderKind) -> String {
    let text = serde_json::to_value(kind).unwrap_or_default();
    text.as_str().unwrap_or_default().to_owned()
}
