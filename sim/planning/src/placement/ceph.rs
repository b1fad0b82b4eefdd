//! What a loss leaves of Ceph: its monitors, and the copies of its placement groups.
//!
//! Ceph divides all volumes into placement groups over all nodes with disks, so every volume has some
//! groups with the worst case of a loss. Which workers get the monitors is not known, only that they are
//! as far apart as `storage.spread` allows.

use super::SchedulerInput;
use super::input::SchedulerNode;
use crate::design::LostParts;
use quorate_manifest::manifest::{CEPH_MONITORS, Storage, StorageEngine, replicas_fit};
use quorate_manifest::quorum::quorum;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// Ceph's monitors after a loss.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct RemainingMonitors {
    /// The monitors that Ceph should have.
    pub monitors: u32,
    /// Those that are left in the worst case; 0 if there are too few workers for Ceph to start.
    pub left: u32,
    /// Those that are left in the best case.
    pub left_at_best: u32,
    /// A majority.
    pub needed: u32,
}

/// Ceph after a loss.
#[derive(Debug, Clone, Copy)]
pub(super) struct CephAfterLoss {
    pub(super) monitors: RemainingMonitors,
    /// The copies that the worst placement group has left.
    pub(super) copies_left: u32,
    /// Whether it can copy that group often enough for writes, on the remaining nodes.
    pub(super) can_rebuild: bool,
    /// Whether a node with disks is lost.
    pub(super) is_damaged: bool,
}

/// A place that keeps copies apart: some of its nodes, and how many of these are lost.
#[derive(Debug, Clone, Copy)]
struct CephPlace {
    nodes: u32,
    lost: u32,
}

impl SchedulerInput {
    fn ceph(&self) -> Option<&Storage> {
        let storage = self.storage.as_ref();
        storage.filter(|storage| storage.engine == StorageEngine::RookCeph)
    }

    /// Such nodes, by the place that keeps Ceph's copies apart.
    fn ceph_nodes(&self, is_wanted: fn(&SchedulerNode) -> bool) -> Vec<Vec<usize>> {
        let Some(storage) = self.ceph() else {
            return Vec::new();
        };
        let mut places = BTreeMap::<usize, Vec<usize>>::new();
        for (at, node) in self.nodes.iter().enumerate() {
            if is_wanted(node) {
                let label = node.labels[storage.spread as usize];
                places.entry(label).or_default().push(at);
            }
        }
        places.into_values().collect()
    }

    fn ceph_places(
        &self,
        lost: &LostParts,
        is_wanted: fn(&SchedulerNode) -> bool,
    ) -> Vec<CephPlace> {
        let place = |nodes: Vec<usize>| CephPlace {
            nodes: nodes.len() as u32,
            lost: nodes.iter().filter(|node| !lost.leaves(**node)).count() as u32,
        };
        self.ceph_nodes(is_wanted).into_iter().map(place).collect()
    }

    /// The nodes of each place that keeps copies apart, and how many places have to lose a node until a
    /// volume cannot be written. None without Ceph.
    pub(crate) fn ceph_tolerance(&self) -> Option<(Vec<Vec<usize>>, u32)> {
        let storage = self.ceph()?;
        let places = self.ceph_nodes(|node| node.stores);
        let copies = storage.replicas.min(places.len() as u32);
        let fatal = (copies + 1).saturating_sub(storage.replicas_to_write());
        Some((places, fatal))
    }

    /// Workers that may have the monitors: the first of each place in turn.
    pub(crate) fn typical_monitors(&self) -> Vec<usize> {
        let places = self.ceph_nodes(|node| node.takes_pods);
        let monitors = CEPH_MONITORS as usize;
        let turn = |turn: usize| places.iter().filter_map(move |nodes| nodes.get(turn));
        (0..monitors)
            .flat_map(turn)
            .take(monitors)
            .copied()
            .collect()
    }

    /// Whether Ceph's disks hold the copies of so many bytes.
    pub(super) fn ceph_holds(&self, bytes: u64) -> bool {
        let places = self.ceph_nodes(|node| node.stores);
        let replicas = self.ceph().map_or(0, |storage| storage.replicas);
        let copies = u64::from(replicas).min(places.len() as u64);
        let room = |nodes: &Vec<usize>| {
            let rooms = nodes.iter().map(|node| self.nodes[*node].volume_room);
            (rooms.fold(0, u64::saturating_add), 1)
        };
        copies > 0 && replicas_fit(bytes, copies, places.iter().map(room))
    }

    /// None without Ceph.
    pub(super) fn ceph_after(&self, lost: &LostParts) -> Option<CephAfterLoss> {
        let storage = self.ceph()?;
        let places = self.ceph_places(lost, |node| node.stores);
        let damaged = places.iter().filter(|place| place.lost > 0).count() as u32;
        let whole = storage.replicas.min(places.len() as u32);
        let alive = places
            .iter()
            .filter(|place| place.lost < place.nodes)
            .count() as u32;
        Some(CephAfterLoss {
            monitors: remaining_monitors(&self.ceph_places(lost, |node| node.takes_pods)),
            copies_left: whole.saturating_sub(damaged),
            can_rebuild: damaged < whole && alive >= storage.replicas_to_write(),
            is_damaged: damaged > 0,
        })
    }

    /// The surviving copies as a share of a volume's size, and the number of copies that the remaining
    /// nodes can hold. CRUSH fills places by their weight, each with at most one copy of anything.
    pub(super) fn surviving_copies(&self, lost: &LostParts, replicas: u32) -> (f64, u32) {
        let mut places = self.ceph_places(lost, |node| node.stores);
        let all = replicas.min(places.len() as u32);
        let alive = places.iter().filter(|place| place.lost < place.nodes);
        let target = replicas.min(alive.count() as u32);
        places.sort_by_key(|place| std::cmp::Reverse(place.nodes));
        let mut weight = f64::from(places.iter().map(|place| place.nodes).sum::<u32>());
        let (mut copies, mut surviving) = (f64::from(all), 0.0);
        for place in places {
            let nodes = f64::from(place.nodes);
            let share = (copies * nodes / weight).min(1.0);
            copies -= share;
            weight -= nodes;
            surviving += share * f64::from(place.nodes - place.lost) / nodes;
        }
        (surviving, target)
    }
}

/// Over all ways to spread the monitors evenly, each on a node of its own.
fn remaining_monitors(places: &[CephPlace]) -> RemainingMonitors {
    let all = CEPH_MONITORS;
    let (left, left_at_best) = if places.len() >= all as usize {
        let count = |test: fn(&&CephPlace) -> bool| places.iter().filter(test).count() as u32;
        let damaged = count(|place| place.lost > 0);
        let alive = count(|place| place.lost < place.nodes);
        (all.saturating_sub(damaged), all.min(alive))
    } else {
        // Each place has one, and one of them has the others, too.
        let with_others = |full: usize| {
            let mut left = (0, 0);
            for (at, place) in places.iter().enumerate() {
                let here = 1 + u32::from(at == full) * (all - places.len() as u32);
                if here > place.nodes {
                    return None;
                }
                left.0 += here.saturating_sub(place.lost);
                left.1 += here.min(place.nodes - place.lost);
            }
            Some(left)
        };
        let ways = (0..places.len()).filter_map(with_others);
        let extremes = ways.reduce(|a, b| (a.0.min(b.0), a.1.max(b.1)));
        extremes.unwrap_or_default()
    };
    RemainingMonitors {
        monitors: all,
        left,
        left_at_best,
        needed: quorum(all),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn monitors_are_counted_in_the_worst_and_the_best_case() {
        // Workers and lost workers of each place, and the monitors that are left.
        for (places, expected) in [
            (&[(1, 1), (1, 0), (1, 0)][..], (2, 2)),
            (&[(5, 4), (1, 0), (1, 0)], (2, 3)),
            (&[(1, 1), (1, 1), (1, 0), (1, 0)], (1, 2)),
            (&[(2, 2), (2, 0)], (1, 2)),
            (&[(2, 2), (1, 0)], (1, 1)),
            (&[(2, 0), (1, 1)], (2, 2)),
            (&[(4, 2)], (1, 2)),
            (&[(1, 0), (1, 0)], (0, 0)),
            (&[], (0, 0)),
        ] {
            let place = |&(nodes, lost): &(u32, u32)| CephPlace { nodes, lost };
            let found = remaining_monitors(&places.iter().map(place).collect::<Vec<_>>());
            assert_eq!((found.left, found.left_at_best), expected, "{places:?}");
        }
    }
}
