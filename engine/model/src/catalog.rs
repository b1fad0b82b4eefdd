//! Providers' regions, machine types, networks and round-trip times, from dated files and tables that are compiled in.
//!
//! This module has no prices and queries no provider, so a name that is not listed here may still exist. This crate's
//! `data/README.md` describes the files and their sources.

mod disks;
mod distance;
mod measured;
mod measured_file;
mod networks;
mod retired;
mod rows;
mod rtt;
mod shapes;
mod zones;

pub use disks::{
    AWS_BOOT_GIB, DEFAULT_BOOT_GIB, GCP_BOOT_GIB, azure_has_premium_disks, billed_disk_type,
    gcp_disk_type,
};
pub use measured::{Distances, location_pair};
pub use measured_file::{BadRow, COLUMNS, csv_line, read_distances};
pub use networks::{anchor_range, has_networks, machines_per_network, reserved_ranges};
pub use retired::successor;
pub use rtt::{BETWEEN_ZONES, Rtt, RttSource, UNKNOWN_LOCATION, WITHIN_ZONE, rtt};
pub use zones::ZoneSpread;

use quorate_manifest::manifest::{ProviderKind, Resources};
use quorate_manifest::units::{Bytes, Cpu};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A region of a provider.
#[derive(Debug, Clone, PartialEq)]
pub struct Region {
    /// The name in the provider's API.
    pub name: &'static str,
    /// The API names of its zones; empty if it has none or none are known.
    pub zones: Vec<&'static str>,
    /// The latitude of the city that the provider names, in degrees north.
    pub latitude: f64,
    /// The longitude of that city, in degrees east.
    pub longitude: f64,
}

static REGIONS: LazyLock<BTreeMap<ProviderKind, Vec<Region>>> = LazyLock::new(|| {
    let mut regions = BTreeMap::<_, Vec<Region>>::new();
    for [provider, name, zones, latitude, longitude, _evidence] in
        rows::parse(include_str!("../data/regions.csv"))
    {
        let zones = zones.split(';').filter(|zone| !zone.is_empty()).collect();
        regions
            .entry(rows::provider(provider))
            .or_default()
            .push(Region {
                name,
                zones,
                latitude: rows::number(latitude),
                longitude: rows::number(longitude),
            });
    }
    regions
});

static MACHINES: LazyLock<BTreeMap<ProviderKind, BTreeMap<&'static str, Resources>>> =
    LazyLock::new(|| {
        let mut machines = BTreeMap::<_, BTreeMap<_, _>>::new();
        for [provider, name, vcpu, memory_gib, _evidence] in
            rows::parse(include_str!("../data/machines.csv"))
        {
            let resources = Resources {
                cpu: Cpu((rows::number(vcpu) * 1_000.0) as u64),
                memory: Bytes((rows::number(memory_gib) * (1u64 << 30) as f64) as u64),
            };
            let by_name = machines.entry(rows::provider(provider)).or_default();
            let duplicate = by_name.insert(name, resources);
            assert!(duplicate.is_none(), "a machine type is listed once: {name}");
        }
        machines
    });

/// Normalizes a name for comparison: removes spaces and converts it to lower case. Azure's "Germany West Central" is
/// `germanywestcentral` in its API, and no provider has names that differ only by case.
#[must_use]
pub fn normalize_name(name: &str) -> String {
    name.chars()
        .filter(|c| *c != ' ')
        .map(|c| c.to_ascii_lowercase())
        .collect()
}

/// Returns a provider's known regions, sorted by name; empty if the provider is not in the catalogue.
#[must_use]
pub fn regions(kind: ProviderKind) -> &'static [Region] {
    REGIONS.get(&kind).map_or(&[], Vec::as_slice)
}

/// A region by its API name or, for Azure, its display name. OVHcloud numbers the regions of one site, as in
/// `GRA11`, and the catalog has only the site.
#[must_use]
pub fn region(kind: ProviderKind, name: &str) -> Option<&'static Region> {
    let name = normalize_name(name);
    let site = name.trim_end_matches(|it: char| kind == ProviderKind::Ovh && it.is_ascii_digit());
    regions(kind).iter().find(|region| region.name == site)
}

/// Returns a provider's known machine types; empty if the provider is not in the catalogue.
pub fn machines(kind: ProviderKind) -> impl Iterator<Item = &'static str> {
    MACHINES
        .get(&kind)
        .into_iter()
        .flat_map(|m| m.keys().copied())
}

/// Returns the CPU and memory of a machine type, before any system reservations.
#[must_use]
pub fn machine(kind: ProviderKind, name: &str) -> Option<Resources> {
    if kind == ProviderKind::Oci && name.contains(".Flex") {
        return shapes::flexible_size(name);
    }
    let by_name = MACHINES.get(&kind)?;
    let exact = by_name.get(name);
    exact
        .or_else(|| {
            let found = by_name.iter().find(|(k, _)| k.eq_ignore_ascii_case(name));
            found.map(|(_, resources)| resources)
        })
        .copied()
}

/// Ethernet's MTU, in bytes (RFC 894).
const ETHERNET_MTU: u16 = 1_500;

/// Returns the smallest MTU, in bytes, of the Internet paths between machines of these providers. Google documents 1460
/// for its networks; all others use Ethernet's MTU.
#[must_use]
pub fn public_mtu(kinds: impl Iterator<Item = ProviderKind>) -> u16 {
    let mtu = |kind| match kind {
        ProviderKind::Gcp => 1_460,
        _ => ETHERNET_MTU,
    };
    kinds.map(mtu).min().unwrap_or(ETHERNET_MTU)
}

/// Returns the smallest MTU, in bytes, of all paths between machines of these providers, including the private networks
/// that connect neighbouring machines. Hetzner's private networks have an MTU of 1450.
#[must_use]
pub fn path_mtu(kinds: impl Iterator<Item = ProviderKind> + Clone) -> u16 {
    let private_mtu = |kind| match kind {
        ProviderKind::Hetzner => 1_450,
        _ => ETHERNET_MTU,
    };
    let smallest = kinds.clone().map(private_mtu).min().unwrap_or(ETHERNET_MTU);
    smallest.min(public_mtu(kinds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catalog_finds_known_regions_and_machine_types() {
        let frankfurt = region(ProviderKind::Aws, "eu-central-1").unwrap();
        assert_eq!(frankfurt.zones.len(), 3);
        assert_eq!(
            region(ProviderKind::Azure, "Germany West Central").map(|r| r.name),
            Some("germanywestcentral")
        );
        assert_eq!(region(ProviderKind::Hetzner, "eu-central-1"), None);
        assert_eq!(region(ProviderKind::Ovh, "GRA11").unwrap().name, "gra");
        assert!(regions(ProviderKind::Static).is_empty());
        let cx33 = machine(ProviderKind::Hetzner, "CX33").unwrap();
        assert_eq!((cx33.cpu, cx33.memory), (Cpu(4_000), Bytes(8 << 30)));
        let small = machine(ProviderKind::Aws, "t3.nano").unwrap();
        assert_eq!(small.memory, Bytes(1 << 29));
        assert_eq!(machine(ProviderKind::Aws, "cx33"), None);
        let gpu = machine(ProviderKind::Aws, "g5.xlarge").unwrap();
        assert_eq!((gpu.cpu, gpu.memory), (Cpu(4_000), Bytes(16 << 30)));
    }

    #[test]
    fn path_mtu_counts_private_networks() {
        use ProviderKind::{Aws, Gcp, Hetzner};
        for (kinds, public, any) in [
            (vec![], 1_500, 1_500),
            (vec![Aws], 1_500, 1_500),
            (vec![Aws, Gcp], 1_460, 1_460),
            (vec![Aws, Hetzner], 1_500, 1_450),
            (vec![Gcp, Hetzner], 1_460, 1_450),
        ] {
            let kinds = kinds.into_iter();
            assert_eq!((public_mtu(kinds.clone()), path_mtu(kinds)), (public, any));
        }
    }

    #[test]
    fn catalog_regions_are_unique_and_normal() {
        for (kind, regions) in REGIONS.iter() {
            for pair in regions.windows(2) {
                assert!(pair[0].name < pair[1].name, "{kind:?} {}", pair[1].name);
            }
            assert!(regions.iter().all(|r| normalize_name(r.name) == r.name));
            assert!(regions.iter().all(|r| r.latitude.abs() <= 90.0));
        }
    }
}
