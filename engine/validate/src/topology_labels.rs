//! Labels of pools by which Rook or Kubernetes place nodes, beside those that Quorate sets itself.
//!
//! All findings are warnings: Rook goes on if the cluster has OSDs already.

use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, NodePool, Role, Storage, StorageEngine};
use quorate_rules::{Timers, ZoneHealth};
use std::collections::{BTreeMap, BTreeSet};

/// Rook's levels below a zone, the largest first. Their labels are `topology.rook.io/LEVEL`.
const ROOK_LEVELS: [&str; 7] = ["datacenter", "room", "pod", "pdu", "row", "rack", "chassis"];

/// Kubernetes' controller for nodes reads this label before `topology.kubernetes.io/zone`.
const OLD_ZONE: &str = "failure-domain.beta.kubernetes.io/zone";

/// The nodes of a pool in one zone.
struct ZoneNodes<'a> {
    path: Path,
    pool: &'a NodePool,
    /// The value of their region label.
    region: &'a str,
    zone: &'a str,
    nodes: u64,
}

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let storage = view.spec.storage.as_ref();
    let nodes = zone_nodes(view);
    if storage.is_some_and(|storage| storage.engine == StorageEngine::RookCeph) {
        found.extend(rook_conflict(&nodes).map(|(path, message)| {
            Finding::warning("label-refused-by-rook", &path.field("labels"), message)
                .why(
                    "Rook creates no OSDs in a new cluster while the topology labels of any node \
                     are inconsistent",
                )
                .fix(
                    "give each failure domain a unique name, and set a single `zone` for each \
                     pool with such labels; or remove the label",
                )
        }));
    }
    // For Longhorn, Quorate sets that label itself.
    let is_set = |it: &Storage| it.engine == StorageEngine::Longhorn && it.spread > Domain::Zone;
    if !storage.is_some_and(is_set) {
        let timers = view.spec.kubernetes.as_ref().map(Timers::of);
        found.extend(stopped_evictions(&nodes, &timers.unwrap_or_default()));
    }
}

fn zone_nodes(view: ManifestView<'_>) -> Vec<ZoneNodes<'_>> {
    let by_provider =
        |it: &Storage| it.engine == StorageEngine::RookCeph && it.spread == Domain::Provider;
    let by_provider = view.spec.storage.as_ref().is_some_and(by_provider);
    let mut all = Vec::new();
    for (path, pool) in view.pools() {
        if !pool.roles.iter().any(|role| *role != Role::LoadBalancer) {
            continue;
        }
        let region = pool.region.as_deref().unwrap_or(&pool.provider);
        let zones = view.nodes_by_zone(pool, pool.node_range().0).into_iter();
        let zones = zones.filter(|(_, nodes)| *nodes > 0);
        all.extend(zones.map(|(zone, nodes)| ZoneNodes {
            path: path.clone(),
            pool,
            region: if by_provider { &pool.provider } else { region },
            zone: if zone.is_empty() { region } else { zone },
            nodes,
        }));
    }
    all
}

/// The first thing that Rook's `CheckTopologyConflicts` refuses, with the place of its pool.
fn rook_conflict<'a>(all: &'a [ZoneNodes<'_>]) -> Option<(&'a Path, String)> {
    let mut levels = BTreeMap::<&str, &str>::new();
    for nodes in all {
        // A zone with the same name as one in another region gets a longer name.
        let mut namesakes = all.iter().filter(|other| other.zone == nodes.zone);
        if namesakes.all(|other| other.region == nodes.region) {
            levels.entry(nodes.zone).or_insert("zone");
        }
        levels.insert(nodes.region, "region");
    }
    let mut parents = BTreeMap::<&str, String>::new();
    for nodes in all {
        let mut parent = format!("zone {}/{}", nodes.region, nodes.zone);
        for level in ROOK_LEVELS {
            let key = format!("topology.rook.io/{level}");
            let Some(value) = nodes.pool.labels.get(&key) else {
                continue;
            };
            let first_level = *levels.entry(value).or_insert(level);
            let first_parent = parents.entry(value).or_insert_with(|| parent.clone());
            let conflict = if value.is_empty() {
                format!("the label `{key}` has no value")
            } else if first_level != level {
                format!("`{value}` is the name of a {level} and of a {first_level}")
            } else if *first_parent != parent {
                format!("the {level} `{value}` is in {first_parent} and in {parent}")
            } else {
                parent = format!("{level} {value}");
                continue;
            };
            return Some((&nodes.path, conflict));
        }
    }
    None
}

/// A label that joins zones makes the loss of one of them look like a partial one.
fn stopped_evictions(all: &[ZoneNodes<'_>], timers: &Timers) -> Option<Finding> {
    let labelled = all
        .iter()
        .filter(|it| it.pool.labels.contains_key(OLD_ZONE));
    let label = |nodes: &ZoneNodes<'_>| {
        let own = nodes.pool.labels.get(OLD_ZONE).map(String::as_str);
        format!("{}/{}", nodes.region, own.unwrap_or(nodes.zone))
    };
    let mut seen = BTreeSet::new();
    for first in labelled.filter(|nodes| seen.insert(label(nodes))) {
        let mut zones = BTreeMap::<&str, u64>::new();
        for nodes in all.iter().filter(|nodes| label(nodes) == label(first)) {
            *zones.entry(nodes.zone).or_default() += nodes.nodes;
        }
        let joined: u64 = zones.values().sum();
        let (zone, lost) = zones.into_iter().max_by_key(|(_, nodes)| *nodes)?;
        let health = ZoneHealth {
            nodes: joined as usize,
            not_ready: lost as usize,
        };
        if health.taint_interval(timers).is_none() {
            let message = format!(
                "the label `{OLD_ZONE}` groups {joined} nodes into one zone, and {lost} of them \
                 are lost with {zone}"
            );
            let path = first.path.field("labels");
            let finding = Finding::warning("label-stops-evictions", &path, message)
                .why(
                    "if most but not all nodes of a small zone are unreachable, Kubernetes \
                     evicts no pods",
                )
                .fix("remove the label: every node already has its real zone in another label");
            return Some(finding);
        }
    }
    None
}

#[cfg(test)]
pub(crate) mod tests {
    use super::OLD_ZONE;
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const RACK: &str = "/spec/nodePools/3/labels";
    const AWS: &str = "/spec/nodePools/5/labels";

    fn ceph(one: RuleCase) -> RuleCase {
        one.and_set(
            "/spec/storage",
            json!({"engine": "rook-ceph", "replicas": 2}),
        )
    }

    fn rack(name: &str) -> Value {
        json!({"topology.rook.io/rack": name})
    }

    /// So many workers in one zone of aws, and its control plane in another, with one label.
    fn joined(one: RuleCase, workers: u32) -> RuleCase {
        ceph(one)
            .and_set("/spec/nodePools/1/labels", json!({OLD_ZONE: "all"}))
            .and_set("/spec/nodePools/5/zone", json!("eu-central-1c"))
            .and_set("/spec/nodePools/5/autoscale/min", json!(workers))
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let refused = |path, labels| ceph(case("label-refused-by-rook", path, labels));
        let twice = json!({"topology.rook.io/rack": "a", "topology.rook.io/row": "a"});
        let stops = case("label-stops-evictions", AWS, json!({OLD_ZONE: "all"}));
        vec![
            refused(RACK, rack("")).with_warning(),
            refused(RACK, twice),
            refused(RACK, rack("htz")),
            refused(RACK, rack("r1")).and_set(AWS, rack("r1")),
            // The nodes of the pool take turns in the zones.
            refused(AWS, rack("r1")).and_set("/spec/nodePools/5/autoscale/min", json!(2)),
            joined(stops, 3).with_warning(),
        ]
    }

    #[test]
    fn topology_label_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn labels_without_a_conflict_are_accepted() {
        assert_codes(vec![
            ceph(RuleCase::clean(RACK, rack("r1"))).and_set(AWS, rack("r2")),
            // Longhorn does not read them.
            RuleCase::clean(RACK, rack("")),
            joined(RuleCase::clean(AWS, json!({OLD_ZONE: "all"})), 2),
        ]);
    }
}
