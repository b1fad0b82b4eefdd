//! Divides a provider's range among its regions, each of which has one network.
//!
//! Arithmetic only: does not know manifests, nor who asks for a network.

use ipnet::Ipv4Net;
use std::iter;
use std::net::Ipv4Addr;

/// The prefix of a network with few machines.
const SMALL: u8 = 24;
/// A larger network has room for four times the machines that the manifest allows, if there is
/// room: its range can never change.
const SPARE_BITS: u8 = 2;
/// Addresses that providers keep for themselves: AWS and Azure five, the others fewer.
const RESERVED: u64 = 5;

/// What a region needs.
#[derive(Debug, Clone, Copy)]
pub struct RegionDemand {
    /// The most machines it may have.
    pub machines: u64,
    /// The range of its network, if that exists and is kept.
    pub kept: Option<Ipv4Net>,
}

/// How many machines a network has addresses for.
#[must_use]
pub fn machines_in(network: Ipv4Net) -> u64 {
    (1u64 << (32 - network.prefix_len())).saturating_sub(RESERVED)
}

/// The range of each region's network; none where there is no room left. No two overlap, and none
/// overlaps with those that are `taken`.
///
/// The region at position `n` has the `n`th /24 of the whole range. One that may have more machines
/// has a larger network, from the other end of the range.
#[must_use]
pub fn region_ranges(
    whole: Ipv4Net,
    regions: &[RegionDemand],
    taken: &[Ipv4Net],
) -> Vec<Option<Ipv4Net>> {
    let mut ranges: Vec<_> = regions.iter().map(|region| region.kept).collect();
    let mut taken: Vec<_> = taken
        .iter()
        .chain(ranges.iter().flatten())
        .copied()
        .collect();
    let exact: Vec<u8> = regions
        .iter()
        .map(|region| prefix_for(region.machines))
        .collect();
    for (at, range) in ranges.iter_mut().enumerate() {
        if range.is_none() && exact[at] == SMALL {
            let numbers = iter::once(at as u64).chain(0..blocks(whole, SMALL));
            *range = free_block(whole, SMALL, numbers, &taken);
            taken.extend(*range);
        }
    }
    for (at, range) in ranges.iter_mut().enumerate() {
        if range.is_none() && exact[at] < SMALL {
            let mut prefixes = exact[at].saturating_sub(SPARE_BITS)..=exact[at];
            *range = prefixes.find_map(|prefix| {
                let numbers = (0..blocks(whole, prefix)).rev();
                free_block(whole, prefix, numbers, &taken)
            });
            taken.extend(*range);
        }
    }
    ranges
}

/// The longest prefix of a network with addresses for so many machines, but no longer than a small
/// network's.
fn prefix_for(machines: u64) -> u8 {
    let fits =
        |prefix: &u8| machines_in(Ipv4Net::new_assert(Ipv4Addr::UNSPECIFIED, *prefix)) >= machines;
    (0..=SMALL).rev().find(fits).unwrap_or(0)
}

/// How many networks with this prefix a range has.
fn blocks(whole: Ipv4Net, prefix: u8) -> u64 {
    let bits = prefix.checked_sub(whole.prefix_len());
    bits.map_or(0, |bits| 1u64 << bits)
}

/// The first of these networks that exists in the range and overlaps with none that is taken.
fn free_block(
    whole: Ipv4Net,
    prefix: u8,
    numbers: impl Iterator<Item = u64>,
    taken: &[Ipv4Net],
) -> Option<Ipv4Net> {
    let first = u64::from(u32::from(whole.network()));
    let block = |number: u64| {
        let address = first + (number << (32 - prefix));
        Ipv4Net::new_assert(Ipv4Addr::from(address as u32), prefix)
    };
    let free = |block: &Ipv4Net| !taken.iter().any(|other| overlap(*block, *other));
    let numbers = numbers.filter(|number| *number < blocks(whole, prefix));
    numbers.map(block).find(free)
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
            kept: None,
        }
    }

    #[test]
    fn region_with_many_machines_has_a_larger_network() {
        let regions = [251, 252, 10_000].map(new);
        let ranges = region_ranges(net("10.0.0.0/15"), &regions, &[]);
        // No /16 is free any more for the last one, but half of one is.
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
            kept: Some(net("10.0.0.0/24")),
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
