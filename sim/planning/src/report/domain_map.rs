//! The map of failure domains.

use crate::design::Design;
use quorate_manifest::manifest::Role;
use quorate_model::domains::DomainKind;
use quorate_pages::MapDomain;
use std::collections::BTreeMap;

/// Returns the tree of providers, regions and zones with their nodes.
pub(super) fn failure_domain_map(design: &Design) -> Vec<MapDomain> {
    let mut providers = BTreeMap::<_, BTreeMap<_, BTreeMap<_, Vec<MapDomain>>>>::new();
    for node in design.nodes() {
        let zones = providers.entry(&node.provider).or_default();
        let nodes = zones
            .entry(&node.region)
            .or_default()
            .entry(&node.zone)
            .or_default();
        let marks = node.roles.iter().map(|role| match role {
            Role::ControlPlane => "etcd".to_owned(),
            Role::Worker => "worker".to_owned(),
            Role::LoadBalancer => "load balancer".to_owned(),
        });
        nodes.push(MapDomain {
            name: node.id.to_string(),
            kind: DomainKind::Node.word().to_owned(),
            marks: marks.collect(),
            children: Vec::new(),
        });
    }
    let domain = |name: &str, kind: DomainKind, children: Vec<MapDomain>| MapDomain {
        name: name.to_owned(),
        kind: kind.word().to_owned(),
        marks: Vec::new(),
        children,
    };
    let zones = |zones: BTreeMap<&String, Vec<MapDomain>>| {
        let zones = zones.into_iter();
        zones
            .map(|(name, nodes)| domain(name, DomainKind::Zone, nodes))
            .collect()
    };
    let regions = |regions: BTreeMap<&String, BTreeMap<_, _>>| {
        let regions = regions.into_iter();
        regions
            .map(|(name, children)| domain(name, DomainKind::Region, zones(children)))
            .collect()
    };
    let providers = providers.into_iter();
    providers
        .map(|(name, children)| domain(name, DomainKind::Provider, regions(children)))
        .collect()
}
