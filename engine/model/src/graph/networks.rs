//! Networks, firewalls and the MTU of the mesh.

use super::access::region_firewall;
use super::builder::GraphBuilder;
use super::subnets::{RegionDemand, machines_in, region_ranges};
use crate::catalog;
use crate::resource::{ResourceId, ResourceSpec};
use crate::topology::{Node, Topology};
use ipnet::Ipv4Net;
use quorate_manifest::manifest::{Manifest, Mtu};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// WireGuard's overhead over IPv6, in bytes: 40 IPv6 + 8 UDP + 32 WireGuard.
pub const MESH_OVERHEAD: u16 = 80;

impl GraphBuilder<'_> {
    /// Adds a network and a firewall for each provider and region with machines that need them. Existing subnets are
    /// not resources, so no step can target them.
    pub(super) fn networks(&mut self) {
        let topology = self.topology;
        let mut providers = BTreeMap::<&str, MachinesByRegion<'_>>::new();
        for node in topology.nodes.iter().filter(|node| needs_network(node)) {
            let regions = providers.entry(&node.provider).or_default();
            *regions.entry(&node.region).or_default() += 1;
        }
        for (provider, regions) in providers {
            let mut managed = regions.clone();
            managed
                .retain(|region, _| !uses_existing_subnets(&topology.manifest, provider, region));
            let ranges = ranges(topology, provider, &managed);
            let ranges: BTreeMap<_, _> = managed.into_keys().zip(ranges).collect();
            for region in regions.into_keys() {
                let (network, firewall) = network_ids(topology, provider, region);
                if let Some(&cidr) = ranges.get(region) {
                    let region = region.to_owned();
                    self.add(
                        &network,
                        provider,
                        ResourceSpec::Network { region, cidr },
                        &[],
                    );
                }
                let spec = region_firewall(&topology.manifest, provider, region);
                self.add(&firewall, provider, spec, &[]);
            }
        }
    }
}

/// Returns whether a node's machine is created in a network and behind a firewall.
pub(super) fn needs_network(node: &Node) -> bool {
    node.existing.is_none() && catalog::has_networks(node.provider_kind)
}

/// Returns whether a provider's machines in this region use existing subnets.
#[must_use]
pub fn uses_existing_subnets(manifest: &Manifest, provider: &str, region: &str) -> bool {
    let mut providers = manifest.spec.providers.iter();
    providers.any(|it| it.name == provider && it.uses_existing_subnets(region))
}

/// The ids of the network and the firewall of a region.
pub(super) fn network_ids(
    topology: &Topology,
    provider: &str,
    region: &str,
) -> (ResourceId, ResourceId) {
    let id = |kind: &str| topology.id(&format!("{kind}.{provider}/{region}"));
    (id("network"), id("firewall"))
}

/// The range of a provider's networks, unless the manifest sets another one.
pub const PROVIDER_NETWORK: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 16);

/// The range of a provider's networks.
#[must_use]
pub fn provider_network(manifest: &Manifest, provider: &str) -> Ipv4Net {
    let providers = manifest.spec.providers.iter();
    let mut configured = providers.filter(|it| it.name == provider);
    let configured = configured.find_map(|it| it.network_cidr);
    configured.unwrap_or(PROVIDER_NETWORK)
}

/// A number of machines for each region of a provider.
pub type MachinesByRegion<'a> = BTreeMap<&'a str, u64>;

/// Returns the maximum number of machines that a manifest allows in each network that Quorate creates at a provider.
#[must_use]
pub fn max_machines<'a>(manifest: &'a Manifest, provider: &'a str) -> MachinesByRegion<'a> {
    let mut regions = MachinesByRegion::new();
    let pools = manifest.spec.node_pools.iter();
    for pool in pools.filter(|pool| pool.provider == provider && pool.hosts.is_empty()) {
        let region = pool.region.as_deref().unwrap_or(provider);
        if !uses_existing_subnets(manifest, provider, region) {
            *regions.entry(region).or_default() += pool.node_range().1;
        }
    }
    regions
}

/// Returns the range of each region's network, in the order of `regions`. An existing network keeps its range as long
/// as the range has an address for every machine.
fn ranges(topology: &Topology, provider: &str, regions: &MachinesByRegion<'_>) -> Vec<Ipv4Net> {
    let cidr = provider_network(&topology.manifest, provider);
    let limits = max_machines(&topology.manifest, provider);
    let demands = regions.iter().map(|(region, machines)| {
        let (network, _) = network_ids(topology, provider, region);
        let existing_range = topology.networks.get(&network).copied();
        RegionDemand {
            machines: limits.get(*region).copied().unwrap_or(0).max(*machines),
            existing: existing_range
                .filter(|net| cidr.contains(net) && machines_in(*net) >= *machines),
        }
    });
    let demands: Vec<_> = demands.collect();
    let id_prefix = topology.id(&format!("network.{provider}/"));
    let existing = topology.networks.range(id_prefix.clone()..);
    let existing = existing.take_while(|(id, _)| id.as_str().starts_with(id_prefix.as_str()));
    let existing: Vec<_> = existing.map(|(_, range)| *range).collect();
    let mut ranges = region_ranges(cidr, &demands, &existing);
    if ranges.contains(&None) {
        // The new networks do not fit beside the networks that are about to be removed, so reuse the old ranges.
        ranges = region_ranges(cidr, &demands, &[]);
    }
    ranges
        .into_iter()
        .map(|range| range.unwrap_or(cidr))
        .collect()
}

/// Returns a node's pod subnet for the `bridge` CNI: the n-th /24 of `pods`, where n is the offset of the node's
/// address in the mesh.
#[must_use]
pub fn pod_subnet(mesh: Ipv4Net, pods: Ipv4Net, node: Ipv4Addr) -> Ipv4Net {
    // An address outside the mesh occurs only with a manifest that is refused anyway.
    let offset = u32::from(node).wrapping_sub(u32::from(mesh.network()));
    let start = u32::from(pods.network()).saturating_add(offset << 8);
    Ipv4Net::new_assert(Ipv4Addr::from(start), 24)
}

/// The MTU of the mesh, in bytes: the largest packet that fits every path between its nodes.
#[must_use]
pub fn mesh_mtu(manifest: &Manifest) -> u16 {
    let providers = manifest.spec.providers.iter();
    let is_used = |name: &str| {
        manifest
            .spec
            .node_pools
            .iter()
            .any(|pool| pool.provider == name)
    };
    let kinds = providers.filter(|p| is_used(&p.name)).map(|p| p.kind);
    match manifest.spec.mesh.mtu {
        Mtu::Auto => catalog::path_mtu(kinds) - MESH_OVERHEAD,
        Mtu::Fixed(bytes) => bytes,
    }
}

#[cfg(test)]
mod tests;
