//! Chooses the numbers of a pool's machines. A number determines the zone, and so whether volume replicas and etcd
//! members stay in separate zones.

use super::TopologyInputs;
use crate::resource::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// Returns the numbers of `size` machines whose ids start with `prefix`: existing ones first, then free ones.
///
/// A new pool gets the numbers from 1. A pool that grows, shrinks or gets new machines approximates the zone
/// distribution of such a new pool as closely as it can without replacing a machine.
pub(super) fn numbers(
    prefix: &str,
    size: u32,
    inputs: &TopologyInputs,
    zone: impl Fn(u32) -> Option<&'static str>,
) -> Vec<u32> {
    let numbers_in = |machines: &BTreeSet<ResourceId>| -> BTreeSet<u32> {
        let ids = machines.range(ResourceId::new(prefix)..);
        let numbers = ids.map_while(|id| id.as_str().strip_prefix(prefix));
        numbers.filter_map(|number| number.parse().ok()).collect()
    };
    let (retired, gone) = (numbers_in(&inputs.retired), numbers_in(&inputs.gone));
    let mut kept_numbers = &numbers_in(&inputs.existing) - &retired;
    // The number of machines that each zone has in a new pool.
    let mut shares: BTreeMap<_, i64> = BTreeMap::new();
    (1..=size).for_each(|number| *shares.entry(zone(number)).or_default() += 1);
    // The number of machines that each zone is missing; negative if it has too many.
    let mut deficits = shares.clone();
    (kept_numbers.iter()).for_each(|number| *deficits.entry(zone(*number)).or_default() -= 1);

    // Three passes drop machines, highest number first. The first drops the machines in `gone` from zones with a
    // surplus.
    let gone = || gone.iter().rev().copied();
    for number in gone() {
        let deficit = deficits.entry(zone(number)).or_default();
        if *deficit < 0 && kept_numbers.remove(&number) {
            *deficit += 1;
        }
    }
    // The second drops another machine in `gone` if a zone with a surplus can take over its share, so that the pool
    // stays as even. A zone never loses its last machine this way unless another zone gets its first.
    for number in gone() {
        let share_of = |zone| shares.get(&zone).copied().unwrap_or(0);
        let mut surplus_zones = deficits.iter().filter(|(_, deficit)| **deficit < 0);
        let receiver = surplus_zones.find(|(it, _)| share_of(**it) < share_of(zone(number)));
        if let Some((&receiver, _)) = receiver
            && kept_numbers.len() > size as usize
            && deficits[&zone(number)] == 0
            && kept_numbers.remove(&number)
        {
            *shares.entry(zone(number)).or_default() -= 1;
            *shares.entry(receiver).or_default() += 1;
            *deficits.entry(receiver).or_default() += 1;
        }
    }
    // The third drops any machine from a zone with a surplus.
    for number in kept_numbers.clone().into_iter().rev() {
        let deficit = deficits.entry(zone(number)).or_default();
        if *deficit < 0 && kept_numbers.len() > size as usize {
            kept_numbers.remove(&number);
            *deficit += 1;
        }
    }
    let free_numbers =
        (1..).filter(|number| !kept_numbers.contains(number) && !retired.contains(number));
    let wanted_numbers = free_numbers.filter(|number| {
        let deficit = deficits.entry(zone(*number)).or_default();
        *deficit -= 1;
        *deficit >= 0
    });
    let new = wanted_numbers.take(size as usize - kept_numbers.len());
    kept_numbers.iter().copied().chain(new).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_three_zones_even() {
        let ids = |numbers: &[u32]| {
            numbers
                .iter()
                .map(|n| ResourceId::new(format!("shop/w/{n}")))
                .collect()
        };
        let zone = |number: u32| Some(["c", "a", "b"][number as usize % 3]);
        // Columns: size, then existing, retired, gone and expected numbers.
        let cases: [(u32, [&[u32]; 4]); 14] = [
            (3, [&[], &[], &[], &[1, 2, 3]]),
            (3, [&[1, 2, 3], &[1, 2, 3], &[], &[4, 5, 6]]),
            (4, [&[1, 2, 3, 4], &[1, 2, 3, 4], &[], &[5, 6, 7, 10]]),
            (3, [&[1, 2, 3], &[2], &[], &[1, 3, 5]]),
            (3, [&[1, 2, 3, 4, 5, 6], &[], &[], &[1, 2, 3]]),
            (3, [&[1, 4, 5, 6], &[], &[], &[1, 5, 6]]),
            (3, [&[1, 4, 5, 6], &[], &[1], &[4, 5, 6]]),
            (3, [&[1, 4, 5, 6], &[], &[1, 5], &[4, 5, 6]]),
            (3, [&[1, 3, 6], &[], &[6], &[1, 3, 2]]),
            // A lost machine is created again if its zone would otherwise have too few.
            (3, [&[1, 2, 3, 4], &[], &[2], &[1, 2, 3]]),
            (3, [&[1, 2, 3, 4, 5], &[], &[3], &[1, 2, 3]]),
            (5, [&[1, 2, 3, 4, 5, 6], &[], &[2], &[1, 3, 4, 5, 6]]),
            (2, [&[1, 2, 3], &[], &[1], &[2, 3]]),
            // No machine is replaced just to even out the zones.
            (3, [&[1, 4, 5], &[], &[], &[1, 4, 5]]),
        ];
        for (size, [existing, retired, gone, expected]) in cases {
            let inputs = TopologyInputs {
                existing: ids(existing),
                retired: ids(retired),
                gone: ids(gone),
                ..TopologyInputs::default()
            };
            assert_eq!(
                numbers("shop/w/", size, &inputs, zone),
                expected,
                "{existing:?} {retired:?} {gone:?}"
            );
        }
    }
}
