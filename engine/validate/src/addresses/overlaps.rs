//! Validates that ranges neither overlap nor contain the addresses of existing hosts.

use super::AddressRange;
use super::sizes::SERVICE_PREFIX_MIN;
use crate::view::{ManifestView, with_paths};
use ipnet::Ipv4Net;
use quorate_manifest::diagnostic::Finding;
use std::net::Ipv4Addr;

/// Finds a free range inside 10.0.0.0/8 of about the same size as `original`.
pub(super) fn free_range(original: Ipv4Net, taken: &[AddressRange]) -> Option<Ipv4Net> {
    let prefix = match original.prefix_len() {
        exact @ SERVICE_PREFIX_MIN..=16 => exact,
        _ => 16,
    };
    let private = Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), 8);
    let mut nets = private
        .subnets(prefix)
        .expect("the prefix is longer than 8");
    nets.find(|net| !taken.iter().any(|range| nets_overlap(*net, range.net)))
}

pub(super) fn nets_overlap(a: Ipv4Net, b: Ipv4Net) -> bool {
    a.contains(&b.trunc()) || b.contains(&a.trunc())
}

pub(super) fn check_overlap(
    a: &AddressRange,
    b: &AddressRange,
    ranges: &[AddressRange],
    found: &mut Vec<Finding>,
) {
    if !nets_overlap(a.net, b.net) {
        return;
    }
    let message = format!(
        "{} ({}) and {} ({}) overlap",
        b.description, b.net, a.description, a.net
    );
    if a.is_local && b.is_local {
        found.push(
            Finding::note("provider-networks-overlap", &b.path, message)
                .why(
                    "this works, because the mesh joins the nodes, but the networks can never be \
                     peered",
                )
                .fix("give each provider a range of its own, such as 10.20.0.0/16"),
        );
    } else {
        found.push(
            Finding::error("cidr-overlap", &b.path, message)
                .why("a node would not know which of the two an address belongs to")
                .fix(match free_range(b.net, ranges) {
                    Some(net) => {
                        format!("move one of them, {} for example to `{net}`", b.description)
                    }
                    None => "make the ranges smaller".to_owned(),
                }),
        );
    }
}

pub(super) fn check_hosts(
    view: ManifestView<'_>,
    ranges: &[AddressRange],
    found: &mut Vec<Finding>,
) {
    for (path, pool) in view.pools() {
        for (path, host) in with_paths(path.field("hosts"), &pool.hosts) {
            let Ok(address) = host.address.parse::<Ipv4Addr>() else {
                continue;
            };
            let inside = |range: &&AddressRange| !range.is_local && range.net.contains(&address);
            if let Some(range) = ranges.iter().find(inside) {
                let message = format!("{address} is in the range of {}", range.description);
                found.push(
                    Finding::error("host-inside-cidr", &path.field("address"), message)
                        .why("nodes would look for the host inside the cluster")
                        .fix(format!(
                            "choose a range for {} that does not contain the hosts' own network",
                            range.description
                        )),
                );
            }
        }
    }
}
