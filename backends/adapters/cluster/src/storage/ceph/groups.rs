//! Where the copies of a placement group are, and what each is worth.

use super::answers::{CephState, PlacementGroup, Pool};
use quorate_model::call::VolumeReplicaState;
use std::collections::BTreeSet;

/// States in which an OSD that serves a group may miss objects.
const INCOMPLETE: [&str; 5] = [
    "degraded",
    "recovering",
    "recovery_wait",
    "recovery_toofull",
    "recovery_unfound",
];

/// The OSDs of a cluster, by whether they run.
pub(super) struct Osds {
    up: BTreeSet<i64>,
    /// Those that have run before, and so may have data.
    down: BTreeSet<i64>,
}

impl Osds {
    pub(super) fn of(state: &CephState) -> Self {
        let started = state.map.osds.iter().filter(|osd| osd.up_from > 0);
        let ids = |up| {
            let osds = started.clone().filter(move |osd| osd.is_up() == up);
            osds.map(|osd| osd.osd).collect()
        };
        Self {
            up: ids(true),
            down: ids(false),
        }
    }

    /// The OSDs that have a copy of a group, or may have one. An OSD may be named twice.
    pub(super) fn copies(
        &self,
        pool: &Pool,
        group: &PlacementGroup,
    ) -> Vec<(i64, VolumeReplicaState)> {
        let unknown = |osd: &i64| (*osd, VolumeReplicaState::Unknown);
        // Any OSD may have the last writes.
        if !group.has_peered() {
            return self.up.iter().chain(&self.down).map(unknown).collect();
        }
        // The OSD that reported it is down, and no other has taken over.
        if group.is_any(&["stale"]) {
            return group.acting.iter().chain(&self.down).map(unknown).collect();
        }
        let is_whole = |osd: i64| {
            group.acting.contains(&osd)
                && (!group.is_any(&INCOMPLETE) || group.misses_nothing_on(osd))
        };
        let whole = group.acting.iter().filter(|osd| self.up.contains(osd));
        let whole = whole.filter(|osd| is_whole(**osd)).count() as u32;
        // Too few shards are worth nothing without the others.
        let is_enough = pool.is_replicated() || whole >= pool.min_size;
        let replica = |osd: &i64| match (self.up.contains(osd), is_whole(*osd)) {
            (true, true) if is_enough => (*osd, VolumeReplicaState::Good),
            (true, false) => (*osd, VolumeReplicaState::Rebuilding),
            (true, true) | (false, _) => unknown(osd),
        };
        let mut copies: Vec<_> = group.acting.iter().chain(&group.up).map(replica).collect();
        // Ceph does not say which of the OSDs that are down have the missing copies.
        if whole < pool.size {
            copies.extend(self.down.iter().map(unknown));
        }
        copies
    }
}

/// The bytes that Ceph has to copy for a group, if its objects have the same size.
pub(super) fn bytes_to_copy(group: &PlacementGroup) -> u64 {
    let counts = &group.stat_sum;
    let objects = i128::from(counts.num_objects_degraded + counts.num_objects_misplaced);
    let bytes = (i128::from(counts.num_bytes) * objects).checked_div(counts.num_objects.into());
    bytes.and_then(|bytes| bytes.try_into().ok()).unwrap_or(0)
}
