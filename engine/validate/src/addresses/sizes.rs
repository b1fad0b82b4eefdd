//! Ranges must be large enough for all nodes, pods and services.

use super::node_ranges::{POD_PREFIX, node_prefix};
use crate::view::ManifestView;
use ipnet::Ipv4Net;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{CniName, Provider, Role};
use quorate_model::graph::{PROVIDER_NETWORK, RegionDemand, max_machines, region_ranges};
use std::net::Ipv4Addr;

/// The prefix length of the largest private range, 10.0.0.0/8.
const PRIVATE_PREFIX_MIN: u8 = 8;
/// kubeadm assigns the tenth service address to cluster DNS, and a /28 is the smallest range with ten addresses.
const SERVICE_PREFIX_MAX: u8 = 28;
/// API servers refuse service ranges of more than 20 host bits.
pub(super) const SERVICE_PREFIX_MIN: u8 = 12;

/// The number of addresses in a range that can be assigned to machines.
pub(super) fn usable_addresses(net: Ipv4Net) -> u64 {
    (1u64 << (32 - net.prefix_len())).saturating_sub(2)
}

/// The longest prefix that has at least `count` usable addresses.
pub(super) fn prefix_for(count: u64) -> u8 {
    let bits = (count + 2).next_power_of_two().trailing_zeros();
    u8::try_from(32u32.saturating_sub(bits)).expect("a prefix is at most 32")
}

pub(super) fn check_mesh(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let net = view.spec.mesh.cidr;
    let max_nodes = view.max_machines();
    if usable_addresses(net) < max_nodes {
        let message = format!(
            "{net} has {} addresses for up to {max_nodes} nodes",
            usable_addresses(net)
        );
        let path = view.spec_path("mesh").field("cidr");
        found.push(
            Finding::error("mesh-too-small", &path, message)
                .why("every node needs its own mesh address, and keeps it for its whole lifetime")
                .fix(view.spec.larger_mesh_advice(prefix_for(max_nodes))),
        );
    }
}

pub(super) fn check_pods(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return;
    };
    let (net, per_node_prefix) = (kubernetes.pod_cidr, node_prefix(kubernetes));
    let runs_pods = |roles: &[Role]| roles.iter().any(|role| *role != Role::LoadBalancer);
    let pools = view.spec.node_pools.iter().filter(|p| runs_pods(&p.roles));
    let max_nodes: u64 = pools.map(|p| p.node_range().1).sum();
    let capacity = per_node_prefix
        .checked_sub(net.prefix_len())
        .map_or(0, |bits| 1u64 << bits);
    if capacity < max_nodes {
        let message = format!(
            "{net} has room for {capacity} nodes with a /{per_node_prefix} each, but the cluster can have \
                 {max_nodes}"
        );
        let prefix = u32::from(per_node_prefix)
            .saturating_sub(max_nodes.next_power_of_two().trailing_zeros());
        let path = view.spec_path("kubernetes").field("podCidr");
        found.push(
            Finding::error("pods-too-small", &path, message)
                .why("a node without a pod range of its own never becomes ready")
                .fix(format!("use a prefix of /{prefix} or shorter")),
        );
    }
}

/// Checks that the pod range has a /24 for each mesh address. The built-in bridge plugin derives each node's pod CIDR
/// from the host part of the node's mesh address.
pub(super) fn check_bridge(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let kubernetes = view.spec.kubernetes.as_ref();
    let Some(kubernetes) = kubernetes.filter(|k| k.cni.name == CniName::Bridge) else {
        return;
    };
    let (pod_prefix, mesh_prefix) = (
        kubernetes.pod_cidr.prefix_len(),
        view.spec.mesh.cidr.prefix_len(),
    );
    // The mesh may have only as many host bits as there are bits between the pod prefix and /24.
    let subnet_bits = POD_PREFIX.saturating_sub(pod_prefix);
    if 32 - mesh_prefix <= subnet_bits {
        return;
    }
    let message = format!(
        "the mesh {} has more addresses than the pod range {} has /24 networks",
        view.spec.mesh.cidr, kubernetes.pod_cidr
    );
    let path = view.spec_path("mesh").field("cidr");
    found.push(
        Finding::error("bridge-pods-too-small", &path, message)
            .why("the `bridge` plugin reserves one pod network for each mesh address")
            .fix(format!(
                "use a prefix of /{} or longer for the mesh",
                32 - subnet_bits
            )),
    );
}

pub(super) fn check_services(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(net) = view.spec.kubernetes.as_ref().map(|k| k.service_cidr) else {
        return;
    };
    let path = view.spec_path("kubernetes").field("serviceCidr");
    if net.prefix_len() > SERVICE_PREFIX_MAX {
        let message = format!("{net} is too small for services");
        found.push(
            Finding::error("services-too-small", &path, message)
                .why("kubeadm gives its tenth address to cluster DNS")
                .fix(format!(
                    "use a prefix of /{SERVICE_PREFIX_MAX} or shorter; /16 is usual"
                )),
        );
    } else if net.prefix_len() < SERVICE_PREFIX_MIN {
        let message = format!("{net} is too large for services");
        found.push(
            Finding::error("services-too-large", &path, message)
                .why("API servers refuse service ranges of more than 20 bits")
                .fix(format!(
                    "use a prefix of /{SERVICE_PREFIX_MIN} or longer; /16 is usual"
                )),
        );
    }
}

/// Each region needs its own network, large enough for all nodes of its pools.
pub(super) fn check_provider_network(
    view: ManifestView<'_>,
    path: &Path,
    provider: &Provider,
    found: &mut Vec<Finding>,
) {
    let regions = max_machines(view.manifest, &provider.name);
    let demands = regions.values().map(|machines| RegionDemand {
        machines: *machines,
        existing: None,
    });
    let demands: Vec<_> = demands.collect();
    let fits = |prefix: &u8| {
        let whole = Ipv4Net::new_assert(Ipv4Addr::UNSPECIFIED, *prefix);
        let ranges = region_ranges(whole, &demands, &[]);
        ranges.iter().all(Option::is_some)
    };
    let net = provider.network_cidr.unwrap_or(PROVIDER_NETWORK);
    if fits(&net.prefix_len()) {
        return;
    }
    let regions = regions.iter();
    let regions = regions.map(|(region, nodes)| format!("{region} for {nodes} nodes"));
    let message = format!(
        "{net} has no room for a network in each region: {}",
        regions.collect::<Vec<_>>().join(", ")
    );
    let needed_prefix = (PRIVATE_PREFIX_MIN..net.prefix_len()).rev().find(fits);
    let path = path.field("networkCidr");
    found.push(
        Finding::error("provider-network-too-small", &path, message)
            .why("each region gets one network: a /24 for up to 251 nodes, a larger one for more")
            .fix(match needed_prefix {
                Some(prefix) => format!("use a prefix of /{prefix} or shorter"),
                None => "make the node pools smaller".to_owned(),
            }),
    );
}
