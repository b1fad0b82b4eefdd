//! Validates the pool labels from which Rook or Kubernetes derive a node's topology, besides those that Quorate sets.
//!
//! All findings are warnings, because Rook continues if the cluster already has OSDs.

use super::view::ManifestView;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, NodePool, Role, Storage, StorageEngine};
use quorate_rules::{Timers, ZoneHealth};
use std::collections::{BTreeMap, BTreeSet};

/// Rook's topology levels below a zone, largest first. Their labels are `topology.rook.io/LEVEL`.
const ROOK_LEVELS: [&str; 7] = ["datacenter", "room", "pod", "pdu", "row", "rack", "chassis"];

/// Kubernetes' node lifecycle controller prefers this label to `topology.kubernetes.io/zone`.
const LEGACY_ZONE: &str = "failure-domain.beta.kubernetes.io/zone";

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
    // For Longhorn, Quorate sets the legacy zone label itself.
    let sets_zone = |it: &Storage| it.engine == StorageEngine::Longhorn && it.spread > Domain::Zone;
    if !storage.is_some_and(sets_zone) {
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

/// The first conflict that Rook's `CheckTopologyConflicts` would reject, with the path of its pool.
fn rook_conflict<'a>(groups: &'a [ZoneNodes<'_>]) -> Option<(&'a Path, String)> {
    let mut levels = BTreeMap::<&str, &str>::new();
    for nodes in groups {
        // If another region has a zone with the same name, the zone gets a longer name. Its short name then cannot
        // conflict.
        let mut same_name = groups.iter().filter(|other| other.zone == nodes.zone);
        if same_name.all(|other| other.region == nodes.region) {
            levels.entry(nodes.zone).or_insert("zone");
        }
        levels.insert(nodes.region, "region");
    }
    let mut parents = BTreeMap::<&str, String>::new();
    for nodes in groups {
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

/// Reports a legacy zone label that merges zones, so that losing one looks like a partial outage and stops evictions.
fn stopped_evictions(groups: &[ZoneNodes<'_>], timers: &Timers) -> Option<Finding> {
    let labelled = groups
        .iter()
        .filter(|it| it.pool.labels.contains_key(LEGACY_ZONE));
    let merged_zone = |nodes: &ZoneNodes<'_>| {
        let legacy_zone = nodes.pool.labels.get(LEGACY_ZONE).map(String::as_str);
        format!("{}/{}", nodes.region, legacy_zone.unwrap_or(nodes.zone))
    };
    let mut seen = BTreeSet::new();
    for group in labelled.filter(|nodes| seen.insert(merged_zone(nodes))) {
        let mut zones = BTreeMap::<&str, u64>::new();
        for nodes in groups
            .iter()
            .filter(|nodes| merged_zone(nodes) == merged_zone(group))
        {
            *zones.entry(nodes.zone).or_default() += nodes.nodes;
        }
        let merged_nodes: u64 = zones.values().sum();
        let (zone, lost) = zones.into_iter().max_by_key(|(_, nodes)| *nodes)?;
        let health = ZoneHealth {
            nodes: merged_nodes as usize,
            not_ready: lost as usize,
        };
        if health.taint_interval(timers).is_none() {
            let message = format!(
                "the label `{LEGACY_ZONE}` groups {merged_nodes} nodes into one zone, and {lost} of them \
                 are lost with {zone}"
            );
            let path = group.path.field("labels");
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
    use super::LEGACY_ZONE;
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const RACK: &str = "nodePools/3/labels";
    const AWS: &str = "nodePools/5/labels";

    fn ceph(one: RuleCase) -> RuleCase {
        one.and_set("storage", json!({"engine": "rook-ceph", "replicas": 2}))
    }

    fn rack(name: &str) -> Value {
        json!({"topology.rook.io/rack": name})
    }

    /// `workers` workers in one zone of aws and its control plane in another, all with the same legacy zone label.
    fn joined(one: RuleCase, workers: u32) -> RuleCase {
        ceph(one)
            .and_set("nodePools/1/labels", json!({LEGACY_ZONE: "all"}))
            .and_set("nodePools/5/zone", "eu-central-1c")
            .and_set("nodePools/5/autoscale/min", workers)
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let refused = |path, labels| ceph(case("label-refused-by-rook", path, labels));
        let twice = json!({"topology.rook.io/rack": "a", "topology.rook.io/row": "a"});
        let stops = case("label-stops-evictions", AWS, json!({LEGACY_ZONE: "all"}));
        vec![
            refused(RACK, rack("")).with_warning(),
            refused(RACK, twice),
            refused(RACK, rack("htz")),
            refused(RACK, rack("r1")).and_set(AWS, rack("r1")),
            // The pool's nodes are distributed round-robin over the zones.
            refused(AWS, rack("r1")).and_set("nodePools/5/autoscale/min", 2),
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
            // Longhorn ignores Rook's labels.
            RuleCase::clean(RACK, rack("")),
            joined(RuleCase::clean(AWS, json!({LEGACY_ZONE: "all"})), 2),
        ]);
    }
}
