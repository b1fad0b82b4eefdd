//! Finds the replicas of a placement group, and the state of each.

use super::responses::{CephState, PlacementGroup, Pool};
use quorate_model::call::VolumeReplicaState;
use std::collections::BTreeSet;

/// States in which an OSD that serves a group may be missing objects.
const INCOMPLETE: [&str; 5] = [
    "degraded",
    "recovering",
    "recovery_wait",
    "recovery_toofull",
    "recovery_unfound",
];

/// The OSDs of a cluster, split into running and stopped ones.
pub(super) struct Osds {
    up: BTreeSet<i64>,
    /// The stopped OSDs that have run before, and so may have data.
    down: BTreeSet<i64>,
}

impl Osds {
    pub(super) fn from_state(state: &CephState) -> Self {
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

    /// Returns the OSDs that have or may have a replica of a group. An OSD may be listed twice.
    pub(super) fn replicas(
        &self,
        pool: &Pool,
        group: &PlacementGroup,
    ) -> Vec<(i64, VolumeReplicaState)> {
        let unknown = |osd: &i64| (*osd, VolumeReplicaState::Unknown);
        // Before the group has peered, any OSD may have the last writes.
        if !group.has_peered() {
            return self.up.iter().chain(&self.down).map(unknown).collect();
        }
        // The OSD that last reported the group is down, and no other has taken over.
        if group.has_any_state(&["stale"]) {
            return group.acting.iter().chain(&self.down).map(unknown).collect();
        }
        let is_complete = |osd: i64| {
            group.acting.contains(&osd)
                && (!group.has_any_state(&INCOMPLETE) || group.is_complete_on(osd))
        };
        let complete = group.acting.iter().filter(|osd| self.up.contains(osd));
        let complete = complete.filter(|osd| is_complete(**osd)).count() as u32;
        // Erasure-coded shards are useless unless there are enough of them.
        let is_enough = pool.is_replicated() || complete >= pool.min_size;
        let replica = |osd: &i64| match (self.up.contains(osd), is_complete(*osd)) {
            (true, true) if is_enough => (*osd, VolumeReplicaState::Good),
            (true, false) => (*osd, VolumeReplicaState::Rebuilding),
            (true, true) | (false, _) => unknown(osd),
        };
        let mut replicas: Vec<_> = group.acting.iter().chain(&group.up).map(replica).collect();
        // Ceph does not report which of the down OSDs have the missing replicas.
        if complete < pool.size {
            replicas.extend(self.down.iter().map(unknown));
        }
        replicas
    }
}

/// The bytes that Ceph has to copy for a group, if its objects have the same size.
pub(super) fn bytes_to_copy(group: &PlacementGroup) -> u64 {
    let counts = &group.stat_sum;
    let objects = i128::from(counts.num_objects_degraded + counts.num_objects_misplaced);
    let bytes = (i128::from(counts.num_bytes) * objects).checked_div(counts.num_objects.into());
    bytes.and_then(|bytes| bytes.try_into().ok()).unwrap_or(0)
}
