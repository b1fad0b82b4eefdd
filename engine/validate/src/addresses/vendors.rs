//! Vendors' constraints on a provider's networks. Each region gets one network.

use super::overlaps::nets_overlap;
use crate::view::ManifestView;
use ipnet::Ipv4Net;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Provider, ProviderKind};
use quorate_model::catalog;
use quorate_model::graph::{PROVIDER_NETWORK, RegionDemand, max_machines, region_ranges};
use std::collections::BTreeMap;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, provider) in view.providers() {
        let mut size_ranges = BTreeMap::<&str, (u64, u64)>::new();
        let pools = view.spec.node_pools.iter();
        for pool in pools.filter(|pool| pool.provider == provider.name) {
            let region = size_ranges
                .entry(pool.region.as_deref().unwrap_or(""))
                .or_default();
            let (min, max) = pool.node_range();
            *region = (region.0 + min, region.1 + max);
        }
        check_machine_limit(&path, provider, &size_ranges, found);
        check_reserved_ranges(view, &path, provider, found);
    }
    check_digitalocean_accounts(view, found);
}

/// Reports an error if a network certainly exceeds its machine limit, and a warning if autoscaling may exceed it.
fn check_machine_limit(
    path: &Path,
    provider: &Provider,
    size_ranges: &BTreeMap<&str, (u64, u64)>,
    found: &mut Vec<Finding>,
) {
    let Some(limit) = catalog::machines_per_network(provider.kind) else {
        return;
    };
    for (region, (min, max)) in size_ranges {
        let finding = if *min > limit {
            let message = format!(
                "`{}` has {min} machines in {region}, but the limit for one network is {limit}",
                provider.name
            );
            Finding::error("provider-network-full", path, message)
        } else if *max > limit {
            let message = format!(
                "`{}` can scale to {max} machines in {region}, but the limit for one network is \
                 {limit}",
                provider.name
            );
            Finding::warning("provider-network-full", path, message)
        } else {
            continue;
        };
        found.push(
            finding
                .why("each region gets one network, and the vendor refuses further machines in it")
                .fix("spread the pools over several regions or providers, or make them smaller"),
        );
    }
}

/// Reports networks that overlap a range that the vendor uses itself.
fn check_reserved_ranges(
    view: ManifestView<'_>,
    path: &Path,
    provider: &Provider,
    found: &mut Vec<Finding>,
) {
    let cidr = provider.network_cidr.unwrap_or(PROVIDER_NETWORK);
    let reserved = catalog::reserved_ranges(provider.kind);
    let regions = max_machines(view.manifest, &provider.name);
    let demands = regions.values().map(|machines| RegionDemand {
        machines: *machines,
        existing: None,
    });
    let ranges = region_ranges(cidr, &demands.collect::<Vec<_>>(), &[]);
    for (region, net) in regions.into_keys().zip(ranges) {
        // `provider-network-too-small` reports a region whose network does not fit.
        let Some(net) = net else { continue };
        let overlaps = |range: &Ipv4Net| nets_overlap(*range, net);
        let finding = if let Some(range) = reserved.iter().find(|range| overlaps(range)) {
            let message = format!("the network {net} of {region} overlaps with {range}");
            Finding::error("provider-network-reserved", path, message)
                .why("the vendor uses that range itself, and refuses networks in it")
        } else if let Some(range) = catalog::anchor_range(provider.kind, region).filter(overlaps) {
            let message = format!("the network {net} of {region} overlaps with {range}");
            Finding::warning("provider-network-reserved", path, message)
                .why("machines there have an address of that range on their public interface, too")
        } else {
            continue;
        };
        found.push(
            finding.fix("set the provider's `networkCidr` to another range, such as 10.30.0.0/16"),
        );
    }
}

/// DigitalOcean refuses networks that overlap within an account, whatever their regions.
fn check_digitalocean_accounts(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let mut providers: Vec<_> = view.providers().collect();
    providers.retain(|(_, provider)| provider.kind == ProviderKind::Digitalocean);
    let net = |provider: &Provider| provider.network_cidr.unwrap_or(PROVIDER_NETWORK);
    for (index, (path, b)) in providers.iter().enumerate() {
        let clashes = |a: &Provider| a.credentials == b.credentials && nets_overlap(net(a), net(b));
        let Some((_, a)) = providers[..index].iter().find(|(_, a)| clashes(a)) else {
            continue;
        };
        let message = format!(
            "`{}` and `{}` use the same account, and their networks overlap at {}",
            a.name,
            b.name,
            net(b)
        );
        found.push(
            Finding::error("provider-networks-one-account", path, message)
                .why("DigitalOcean refuses networks that overlap within an account")
                .fix("give one of them a `networkCidr` of its own, such as 10.30.0.0/16"),
        );
    }
}
