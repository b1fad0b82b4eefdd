//! Spreads the machines of a pool over its region's zones, if the pool names no zones.
//!
//! A few zones offer only old machine types. Such a zone's slots in the round-robin go to other zones. All other slots
//! keep their zone, because a machine stays in the zone in which it was created.

use super::{region, rows};
use quorate_manifest::manifest::ProviderKind;
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// A zone that offers only some old families of machine types.
struct OldZone {
    kind: ProviderKind,
    name: &'static str,
    families: Vec<&'static str>,
}

static OLD_ZONES: LazyLock<Vec<OldZone>> = LazyLock::new(|| {
    let rows = rows::parse(include_str!("../../data/zones.csv"));
    let zone = |[provider, name, families, _evidence]: [&'static str; 4]| OldZone {
        kind: rows::provider(provider),
        name,
        families: families.split(';').collect(),
    };
    rows.map(zone).collect()
});

fn offers(kind: ProviderKind, zone: &str, machine_type: &str) -> bool {
    let family = machine_type.split('.').next().unwrap_or_default();
    let mut old = OLD_ZONES.iter();
    let old = old.find(|old| old.kind == kind && old.name == zone);
    old.is_none_or(|old| old.families.contains(&family))
}

/// The round-robin assignment of machines to zones, for a pool that names no zones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneSpread {
    zones: &'static [&'static str],
    /// The zones that offer the pool's machine type.
    available: Vec<&'static str>,
}

impl ZoneSpread {
    /// The spread of a pool with this machine type.
    #[must_use]
    pub fn of(kind: ProviderKind, region_name: &str, machine_type: Option<&str>) -> Self {
        let found = region(kind, region_name);
        let zones = found.map_or(&[][..], |region| region.zones.as_slice());
        let offered = |zone: &&str| machine_type.is_none_or(|it| offers(kind, zone, it));
        let available: Vec<_> = zones.iter().copied().filter(offered).collect();
        let available = if available.is_empty() {
            zones.to_vec()
        } else {
            available
        };
        Self { zones, available }
    }

    /// Returns the zone of the machine with this number, counted from 1. `None` if no zones are known.
    #[must_use]
    pub fn zone(&self, number: u32) -> Option<&'static str> {
        let slot = number.saturating_sub(1) as usize;
        let zone = *self.zones.get(slot % self.zones.len().max(1))?;
        if self.available.contains(&zone) {
            return Some(zone);
        }
        // This zone does not offer the type, so its slots go to the zones that do, in turn.
        let round = slot / self.zones.len();
        Some(self.available[round % self.available.len()])
    }

    /// Returns how many of the first `machines` machines are in each zone. Empty if no zones are known.
    #[must_use]
    pub fn counts(&self, machines: u64) -> BTreeMap<&'static str, u64> {
        let mut counts = BTreeMap::new();
        let split_evenly = |zones: usize, count: u64| {
            let zones = zones as u64;
            (0..zones).map(move |at| count / zones + u64::from(at < count % zones))
        };
        for (zone, count) in self
            .zones
            .iter()
            .zip(split_evenly(self.zones.len(), machines))
        {
            if self.available.contains(zone) {
                *counts.entry(*zone).or_default() += count;
                continue;
            }
            for (other, count) in self
                .available
                .iter()
                .zip(split_evenly(self.available.len(), count))
            {
                *counts.entry(*other).or_default() += count;
            }
        }
        counts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spread(region: &str, machine_type: &str) -> ZoneSpread {
        ZoneSpread::of(ProviderKind::Aws, region, Some(machine_type))
    }

    #[test]
    fn machines_are_not_planned_where_their_type_is_not_offered() {
        let letters = |spread: &ZoneSpread| -> String {
            let zones = (1..=12).filter_map(|number| spread.zone(number));
            zones.filter_map(|zone| zone.chars().next_back()).collect()
        };
        assert_eq!(letters(&spread("us-east-1", "t3.medium")), "abcdafabcdbf");
        assert_eq!(letters(&spread("us-east-1", "m4.large")), "abcdefabcdef");
        assert_eq!(
            letters(&spread("eu-central-1", "t3.medium")),
            "abcabcabcabc"
        );
        assert_eq!(spread("moon-1", "t3.medium").zone(1), None);
    }

    #[test]
    fn counts_are_those_of_the_single_machines() {
        for (region, machine_type) in [
            ("us-east-1", "m7i.large"),
            ("us-east-1", "t2.micro"),
            ("eu-west-1", "m7i.large"),
        ] {
            let spread = spread(region, machine_type);
            for machines in 0..40 {
                let mut expected = BTreeMap::new();
                for zone in (1..=machines).filter_map(|number| spread.zone(number)) {
                    *expected.entry(zone).or_insert(0) += 1;
                }
                let mut counts = spread.counts(u64::from(machines));
                counts.retain(|_, count| *count > 0);
                assert_eq!(counts, expected, "{machines} in {region}");
            }
        }
        assert!(spread("moon-1", "m7i.large").counts(3).is_empty());
    }

    #[test]
    fn every_old_zone_is_one_of_a_region() {
        for old in OLD_ZONES.iter() {
            let mut regions = crate::catalog::regions(old.kind).iter();
            let known = regions.any(|region| region.zones.contains(&old.name));
            assert!(known, "{}", old.name);
        }
    }
}
