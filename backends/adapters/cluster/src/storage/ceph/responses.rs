//! The fields of Ceph's responses that Quorate reads. A missing field is an error, never "no data".

use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// Everything that Ceph reports about itself.
pub(super) struct CephState {
    pub(super) map: OsdMap,
    pub(super) tree: OsdTree,
    pub(super) quorum: Quorum,
    pub(super) groups: Vec<PlacementGroup>,
    /// The node of each OSD.
    pub(super) osd_nodes: BTreeMap<i64, String>,
    /// For each evacuated node, why its OSDs are not safe to destroy.
    pub(super) in_use: BTreeMap<String, String>,
}

impl CephState {
    pub(super) fn osds_on<'a>(&'a self, node: &'a str) -> impl Iterator<Item = &'a Osd> {
        let is_here = move |osd: &&Osd| self.osd_nodes.get(&osd.osd).is_some_and(|it| it == node);
        self.map.osds.iter().filter(is_here)
    }

    pub(super) fn groups_of(&self, pool: &Pool) -> impl Iterator<Item = &PlacementGroup> {
        let prefix = format!("{}.", pool.pool);
        let groups = self.groups.iter();
        groups.filter(move |group| group.pgid.starts_with(&prefix))
    }
}

/// `ceph osd dump`
#[derive(Deserialize)]
pub(super) struct OsdMap {
    pub(super) pools: Vec<Pool>,
    pub(super) osds: Vec<Osd>,
}

#[derive(Deserialize)]
pub(super) struct Pool {
    pool: i64,
    #[serde(rename = "pool_name")]
    pub(super) name: String,
    r#type: u32,
    pub(super) size: u32,
    pub(super) min_size: u32,
    /// The keys and values of each application, such as `cephfs`.
    #[serde(default)]
    pub(super) application_metadata: BTreeMap<String, BTreeMap<String, String>>,
}

impl Pool {
    /// Whether each OSD has whole objects, and not shards of an erasure code.
    pub(super) fn is_replicated(&self) -> bool {
        self.r#type == 1
    }
}

#[derive(Deserialize)]
pub(super) struct Osd {
    pub(super) osd: i64,
    up: u8,
    r#in: u8,
    /// The epoch in which the OSD last came up; 0 if it never did.
    pub(super) up_from: u64,
}

impl Osd {
    pub(super) fn is_up(&self) -> bool {
        self.up != 0
    }

    pub(super) fn is_in(&self) -> bool {
        self.r#in != 0
    }
}

/// `ceph osd tree`
#[derive(Deserialize)]
pub(super) struct OsdTree {
    nodes: Vec<CrushItem>,
}

/// An OSD, or a bucket of the CRUSH map.
#[derive(Deserialize)]
pub(super) struct CrushItem {
    id: i64,
    pub(super) name: String,
    r#type: String,
    #[serde(default)]
    pub(super) children: Vec<i64>,
    crush_weight: Option<f64>,
}

impl OsdTree {
    pub(super) fn hosts(&self) -> impl Iterator<Item = &CrushItem> {
        self.nodes.iter().filter(|item| item.r#type == "host")
    }

    /// The OSDs under a bucket. None if there is no bucket of this name.
    pub(super) fn osds_under(&self, bucket: &str) -> Option<BTreeSet<i64>> {
        let mut pending = vec![self.nodes.iter().find(|item| item.name == bucket)?];
        let mut seen = BTreeSet::new();
        while let Some(item) = pending.pop() {
            let children = self.nodes.iter();
            pending
                .extend(children.filter(|it| item.children.contains(&it.id) && seen.insert(it.id)));
        }
        // Buckets have negative IDs.
        Some(seen.split_off(&0))
    }

    /// None if the OSD is not in the CRUSH map.
    pub(super) fn weight(&self, osd: i64) -> Option<f64> {
        self.nodes.iter().find(|item| item.id == osd)?.crush_weight
    }
}

/// `ceph quorum_status`
#[derive(Deserialize)]
pub(super) struct Quorum {
    pub(super) quorum_names: Vec<String>,
    monmap: MonitorMap,
}

#[derive(Deserialize)]
struct MonitorMap {
    mons: Vec<Monitor>,
}

#[derive(Deserialize)]
struct Monitor {
    name: String,
}

impl Quorum {
    /// The names of all monitors, in the quorum or not.
    pub(super) fn members(&self) -> impl Iterator<Item = &str> {
        self.monmap.mons.iter().map(|monitor| monitor.name.as_str())
    }
}

/// `ceph pg ls`
#[derive(Deserialize)]
pub(super) struct PgList {
    pub(super) pg_ready: bool,
    /// Ceph omits this field if there is no placement group.
    #[serde(default)]
    pub(super) pg_stats: Vec<PlacementGroup>,
}

#[derive(Deserialize)]
pub(super) struct PlacementGroup {
    /// The pool's ID, a dot, and the group's number.
    pgid: String,
    /// Such as `active+remapped+backfilling`.
    state: String,
    /// The OSDs on which the group should be.
    pub(super) up: Vec<i64>,
    /// The OSDs that currently serve the group.
    pub(super) acting: Vec<i64>,
    /// Unless the group is clean: the OSDs with no missing objects, as `3`, or with the shard as `3(1)`.
    avail_no_missing: Vec<String>,
    pub(super) stat_sum: ObjectCounts,
}

#[derive(Deserialize)]
pub(super) struct ObjectCounts {
    pub(super) num_bytes: i64,
    pub(super) num_objects: i64,
    pub(super) num_objects_degraded: i64,
    pub(super) num_objects_misplaced: i64,
}

impl PlacementGroup {
    /// Whether the group is in one of these states.
    pub(super) fn has_any_state(&self, states: &[&str]) -> bool {
        self.state.split('+').any(|state| states.contains(&state))
    }

    /// Whether the group's OSDs have agreed on its history. Until then, its counts are meaningless.
    pub(super) fn has_peered(&self) -> bool {
        self.has_any_state(&["active", "peered"])
    }

    pub(super) fn is_complete_on(&self, osd: i64) -> bool {
        let id = |shard: &String| shard.split('(').next()?.parse::<i64>().ok();
        self.avail_no_missing.iter().any(|it| id(it) == Some(osd))
    }
}
