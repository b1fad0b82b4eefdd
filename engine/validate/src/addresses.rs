//! Validates that address ranges are private, do not overlap, and are large enough.
//!
//! Addresses are assigned by the topology, not here.

pub(crate) mod node_ranges;
mod overlaps;
mod sizes;
#[cfg(test)]
pub(crate) mod tests;
mod vendors;

use super::view::ManifestView;
use ipnet::Ipv4Net;
use overlaps::{check_hosts, check_overlap};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_model::catalog::has_networks;
use sizes::{check_bridge, check_mesh, check_pods, check_provider_network, check_services};

struct AddressRange {
    path: Path,
    description: String,
    net: Ipv4Net,
    /// Whether the range is routed only inside one provider. Two such ranges may overlap.
    is_local: bool,
}

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let ranges = ranges(view);
    for range in &ranges {
        check_range(range, found);
    }
    for (i, b) in ranges.iter().enumerate() {
        for a in &ranges[..i] {
            check_overlap(a, b, &ranges, found);
        }
    }
    check_hosts(view, &ranges, found);
    check_mesh(view, found);
    check_pods(view, found);
    node_ranges::validate(view, found);
    check_bridge(view, found);
    check_services(view, found);
    for (path, provider) in view.providers() {
        if has_networks(provider.kind) {
            check_provider_network(view, &path, provider, found);
        }
    }
    vendors::validate(view, found);
}

fn ranges(view: ManifestView<'_>) -> Vec<AddressRange> {
    let (spec, kubernetes) = (view.spec, view.spec_path("kubernetes"));
    let range = |path: Path, what: &str, net| AddressRange {
        path,
        description: what.to_owned(),
        net,
        is_local: false,
    };
    let mut ranges = vec![range(
        view.spec_path("mesh").field("cidr"),
        "the mesh",
        spec.mesh.cidr,
    )];
    if let Some(settings) = &spec.kubernetes {
        let services = kubernetes.field("serviceCidr");
        ranges.extend([
            range(kubernetes.field("podCidr"), "pods", settings.pod_cidr),
            range(services, "services", settings.service_cidr),
        ]);
    }
    for (path, provider) in view.providers() {
        if let Some(net) = provider.network_cidr {
            ranges.push(AddressRange {
                path: path.field("networkCidr"),
                description: format!("the network of `{}`", provider.name),
                net,
                is_local: true,
            });
        }
    }
    ranges
}

fn check_range(range: &AddressRange, found: &mut Vec<Finding>) {
    let (net, path) = (range.net, &range.path);
    if net.addr() != net.network() {
        let message = format!("{net} does not begin with the first address of its range");
        found.push(
            Finding::error("cidr-has-host-bits", path, message)
                .why("clouds and Kubernetes refuse ranges with host bits set")
                .fix(format!("write `{}`", net.trunc())),
        );
    }
    let private_ranges = [
        "10.0.0.0/8",
        "172.16.0.0/12",
        "192.168.0.0/16",
        "100.64.0.0/10",
    ];
    let private_ranges =
        private_ranges.map(|net| net.parse::<Ipv4Net>().expect("constants are ranges"));
    if !private_ranges
        .iter()
        .any(|block| block.contains(&net.trunc()))
    {
        let message = format!("{net} for {} is not private", range.description);
        found.push(
            Finding::warning("cidr-not-private", path, message)
                .why("nodes could not reach the Internet hosts that use these addresses")
                .fix("choose a range inside 10.0.0.0/8 (RFC 1918) or 100.64.0.0/10 (RFC 6598)"),
        );
    }
}
