//! Divides a provider's range among its regions, each of which has one network.
//!
//! This module does only arithmetic. It knows neither manifests nor who requests a network.

use ipnet::Ipv4Net;
use std::iter;
use std::net::Ipv4Addr;

/// The prefix length of a network with few machines.
const SMALL_PREFIX: u8 = 24;
/// A network larger than a /24 gets these extra host bits (four times the manifest's machines) if enough addresses are
/// free, because its range can never change.
const SPARE_BITS: u8 = 2;
/// The addresses that providers reserve in each network: five at AWS and Azure, fewer elsewhere.
const RESERVED_ADDRESSES: u64 = 5;

/// The addresses that a region needs.
#[derive(Debug, Clone, Copy)]
pub struct RegionDemand {
    /// The maximum number of machines in the region.
    pub machines: u64,
    /// The range of its existing network, if that network is kept.
    pub existing: Option<Ipv4Net>,
}

/// How many machines a network has addresses for.
#[must_use]
pub fn machines_in(network: Ipv4Net) -> u64 {
    (1u64 << (32 - network.prefix_len())).saturating_sub(RESERVED_ADDRESSES)
}

/// Returns the range of each region's network, or `None` if no free range is large enough. The ranges overlap neither
/// each other nor those that are `taken`.
///
/// The region at position `n` gets the `n`th /24 of the whole range. A region that may have more machines than fit into
/// a /24 gets a larger network from the other end of the range.
#[must_use]
pub fn region_ranges(
    whole: Ipv4Net,
    regions: &[RegionDemand],
    taken: &[Ipv4Net],
) -> Vec<Option<Ipv4Net>> {
    let mut ranges: Vec<_> = regions.iter().map(|region| region.existing).collect();
    let mut taken: Vec<_> = taken
        .iter()
        .chain(ranges.iter().flatten())
        .copied()
        .collect();
    let needed_prefixes: Vec<u8> = regions
        .iter()
        .map(|region| prefix_for(region.machines))
        .collect();
    for (at, range) in ranges.iter_mut().enumerate() {
        if range.is_none() && needed_prefixes[at] == SMALL_PREFIX {
            let indices = iter::once(at as u64).chain(0..block_count(whole, SMALL_PREFIX));
            *range = free_block(whole, SMALL_PREFIX, indices, &taken);
            taken.extend(*range);
        }
    }
    for (at, range) in ranges.iter_mut().enumerate() {
        if range.is_none() && needed_prefixes[at] < SMALL_PREFIX {
            let mut prefixes = needed_prefixes[at].saturating_sub(SPARE_BITS)..=needed_prefixes[at];
            *range = prefixes.find_map(|prefix| {
                let indices = (0..block_count(whole, prefix)).rev();
                free_block(whole, prefix, indices, &taken)
            });
            taken.extend(*range);
        }
    }
    ranges
}

/// Returns the longest prefix length, at most [`SMALL_PREFIX`], of a network with enough addresses for `machines`.
fn prefix_for(machines: u64) -> u8 {
    let fits =
        |prefix: &u8| machines_in(Ipv4Net::new_assert(Ipv4Addr::UNSPECIFIED, *prefix)) >= machines;
    (0..=SMALL_PREFIX).rev().find(fits).unwrap_or(0)
}

/// Returns how many networks with this prefix length fit into `whole`.
fn block_count(whole: Ipv4Net, prefix: u8) -> u64 {
    let bits = prefix.checked_sub(whole.prefix_len());
    bits.map_or(0, |bits| 1u64 << bits)
}

/// Returns the first block of `whole`, among those at `indices`, that overlaps none that is `taken`.
fn free_block(
    whole: Ipv4Net,
    prefix: u8,
    indices: impl Iterator<Item = u64>,
    taken: &[Ipv4Net],
) -> Option<Ipv4Net> {
    let base = u64::from(u32::from(whole.network()));
    let block = |index: u64| {
        let address = base + (index << (32 - prefix));
        Ipv4Net::new_assert(Ipv4Addr::from(address as u32), prefix)
    };
    let is_free = |block: &Ipv4Net| !taken.iter().any(|other| overlap(*block, *other));
    let indices = indices.filter(|index| *index < block_count(whole, prefix));
    indices.map(block).find(is_free)
}

fn overlap(a: Ipv4Net, b: Ipv4Net) -> bool {
    a.contains(&b) || b.contains(&a)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn net(text: &str) -> Ipv4Net {
        text.parse().expect("a range")
    }

    fn new(machines: u64) -> RegionDemand {
        RegionDemand {
            machines,
            existing: None,
        }
    }

    #[test]
    fn region_with_many_machines_has_a_larger_network() {
        let regions = [251, 252, 10_000].map(new);
        let ranges = region_ranges(net("10.0.0.0/15"), &regions, &[]);
        // No /16 is left for the last region, but a /17 is.
        let expected = ["10.0.0.0/24", "10.1.248.0/21", "10.1.0.0/17"];
        assert_eq!(ranges, expected.map(|text| Some(net(text))));
        assert_eq!(
            region_ranges(net("10.0.0.0/24"), &regions[1..2], &[]),
            [None]
        );
    }

    #[test]
    fn existing_networks_keep_their_ranges() {
        let kept = RegionDemand {
            machines: 9_000,
            existing: Some(net("10.0.0.0/24")),
        };
        let ranges = region_ranges(net("10.0.0.0/16"), &[new(3), kept], &[net("10.0.1.0/24")]);
        assert_eq!(
            ranges,
            ["10.0.2.0/24", "10.0.0.0/24"].map(|text| Some(net(text)))
        );
    }

    proptest! {
        #[test]
        fn ranges_fit_and_never_overlap(
            prefix in 8u8..=24,
            sizes in prop::collection::vec(prop_oneof![1u64..=251, 252u64..=70_000], 1..6),
        ) {
            let whole = Ipv4Net::new_assert(Ipv4Addr::new(10, 0, 0, 0), prefix);
            let regions: Vec<_> = sizes.iter().copied().map(new).collect();
            let ranges = region_ranges(whole, &regions, &[]);
            for (at, range) in ranges.iter().enumerate() {
                let Some(range) = range else { continue };
                prop_assert!(whole.contains(range) && machines_in(*range) >= sizes[at]);
                let others = ranges[..at].iter().flatten();
                prop_assert!(others.copied().all(|other| !overlap(*range, other)));
            }
        }
    }
}
