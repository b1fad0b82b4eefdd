//! Vendors' restrictions on networks: the maximum number of machines, and reserved address ranges.

use super::normalize_name;
use ipnet::Ipv4Net;
use quorate_manifest::manifest::ProviderKind;

/// Ranges that DigitalOcean uses itself in every region ("Plan your VPC network").
const DIGITALOCEAN_RESERVED: [&str; 4] = [
    "10.229.0.0/16",
    "10.244.0.0/16",
    "10.245.0.0/16",
    "10.246.0.0/24",
];

/// The ranges of DigitalOcean's anchor IPs by region: an anchor IP is a droplet's second address on its public
/// interface, which receives the traffic of reserved IPs. The ranges of fra1, nyc3, sfo3 and tor1 were read in the
/// output of droplets; the others are general knowledge.
const DIGITALOCEAN_ANCHORS: [(&str, &str); 12] = [
    ("ams3", "10.18.0.0/16"),
    ("blr1", "10.47.0.0/16"),
    ("fra1", "10.19.0.0/16"),
    ("lon1", "10.16.0.0/16"),
    ("nyc1", "10.10.0.0/16"),
    ("nyc2", "10.13.0.0/16"),
    ("nyc3", "10.17.0.0/16"),
    ("sfo2", "10.46.0.0/16"),
    ("sfo3", "10.48.0.0/16"),
    ("sgp1", "10.15.0.0/16"),
    ("syd1", "10.49.0.0/16"),
    ("tor1", "10.20.0.0/16"),
];

/// Returns whether new machines get a private network and a firewall from their provider. Other
/// machines have only a public address and their host firewall.
#[must_use]
pub fn has_networks(kind: ProviderKind) -> bool {
    !matches!(kind, ProviderKind::Verda | ProviderKind::Cloudrift)
}

/// Returns the maximum number of machines in one network, or `None` if the vendor documents no limit. The limit of
/// Hetzner Cloud is the vendor's, as quoted in kube-hetzner's pull request 1217.
#[must_use]
pub fn machines_per_network(kind: ProviderKind) -> Option<u64> {
    (kind == ProviderKind::Hetzner).then_some(100)
}

/// Ranges that a vendor refuses for networks, because it uses them itself in every region.
#[must_use]
pub fn reserved_ranges(kind: ProviderKind) -> Vec<Ipv4Net> {
    match kind {
        ProviderKind::Digitalocean => DIGITALOCEAN_RESERVED.map(parse_range).to_vec(),
        _ => Vec::new(),
    }
}

/// The range of a region's anchor IPs: the additional addresses that machines have on their public interface.
#[must_use]
pub fn anchor_range(kind: ProviderKind, region: &str) -> Option<Ipv4Net> {
    let region = normalize_name(region);
    let mut anchors = DIGITALOCEAN_ANCHORS
        .iter()
        .filter(|_| kind == ProviderKind::Digitalocean);
    let found = anchors.find(|(name, _)| *name == region)?;
    Some(parse_range(found.1))
}

fn parse_range(text: &str) -> Ipv4Net {
    text.parse().expect("constants are ranges")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::region;

    #[test]
    fn ranges_are_valid_and_of_known_regions() {
        let kind = ProviderKind::Digitalocean;
        assert_eq!(reserved_ranges(kind).len(), 4);
        for (name, text) in DIGITALOCEAN_ANCHORS {
            assert!(region(kind, name).is_some(), "{name}");
            assert_eq!(anchor_range(kind, name), Some(text.parse().unwrap()));
        }
        assert_eq!(anchor_range(kind, "atl1"), None);
        assert_eq!(anchor_range(ProviderKind::Hetzner, "fra1"), None);
    }
}
