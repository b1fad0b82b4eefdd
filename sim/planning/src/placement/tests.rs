//! Compares placements of pods and volume replicas with the expected results.

mod loops;
mod luck;
mod tight;
mod volume_replicas;

pub(crate) use loops::any_design;

use super::*;
use quorate_manifest::manifest::{Manifest, Role};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A pool: name, provider, region, number of nodes, cores, taint effect.
pub(crate) type PoolOf<'a> = (&'a str, &'a str, &'a str, u32, u32, Option<&'a str>);

/// A cluster with its own control plane and these workers. Workloads without a memory request get
/// 0.
pub(crate) fn design(pools: &[PoolOf<'_>], workloads: &Value, storage: &Value) -> Design {
    let mut workloads = workloads.clone();
    for workload in workloads.as_array_mut().expect("a list") {
        if let Some(requests) = workload.get_mut("requests").and_then(Value::as_object_mut) {
            requests.entry("memory").or_insert(json!("0"));
        }
    }
    let names: BTreeSet<&str> = pools.iter().map(|pool| pool.1).collect();
    // Own servers are assumed to have an empty disk for Ceph.
    let kind = if storage["engine"] == "rook-ceph" {
        "static"
    } else {
        "hetzner"
    };
    let providers: Vec<Value> = names
        .iter()
        .map(|name| json!({"name": name, "type": kind}))
        .collect();
    let first = pools[0].1;
    let mut all = vec![json!({
        "name": "a-control", "provider": first, "region": "hel1", "count": 3,
        "machineType": "cx33", "image": "debian-12", "roles": ["control-plane"],
    })];
    for (name, provider, region, count, cores, taint) in pools {
        let taints: Vec<Value> = taint
            .iter()
            .map(|effect| json!({"key": "own", "effect": effect}))
            .collect();
        all.push(json!({
            "name": name, "provider": provider, "region": region, "count": count,
            "machineType": "cx33", "image": "debian-12", "roles": ["worker"], "taints": taints,
            "capacity": {"cpu": cores, "memory": format!("{}Gi", cores * 4)},
        }));
    }
    let mut text = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"kubernetes": {"version": "1.35.2"}, "providers": providers, "nodePools": all,
                 "workloads": workloads},
    });
    if !storage.is_null() {
        text["spec"]["storage"] = storage.clone();
    }
    let manifest: Manifest = serde_json::from_value(text).expect("a valid manifest");
    Design::of(&Arc::new(manifest)).expect("the mesh has room")
}

/// The placement of a design's pods while nothing is lost.
pub(crate) fn intact(design: &Design) -> PodPlacement {
    PodPlacement::scheduled(design, &LostParts::default())
}

/// The loss of these nodes alone.
pub(crate) fn lost_nodes(nodes: impl IntoIterator<Item = usize>) -> LostParts {
    LostParts {
        nodes: nodes.into_iter().collect(),
        ..LostParts::default()
    }
}

/// The nodes that are lost with the domain of this name.
pub(crate) fn lost(design: &Design, name: &str) -> LostParts {
    let found = design.domains.iter().position(|domain| domain.name == name);
    design.lost(&[found.unwrap_or_else(|| panic!("no {name}"))])
}

/// The number of a workload's pods on each node, by the node's id.
pub(crate) fn by_node(
    design: &Design,
    placement: &PodPlacement,
    workload: usize,
) -> Vec<(String, u32)> {
    let name = |at: usize| design.nodes()[at].id.to_string();
    let nodes = placement.nodes_of(workload);
    nodes.into_iter().map(|(at, n)| (name(at), n)).collect()
}

#[test]
fn eviction_is_blocked_in_a_partly_lost_zone() {
    let pools = [
        ("w1", "a", "fsn1", 5, 4, None),
        ("w2", "b", "fsn1", 2, 4, None),
        ("w3", "b", "nbg1", 2, 4, None),
    ];
    let workloads = json!([{"name": "web", "replicas": 9, "requests": {"cpu": 1}}]);
    let design = design(&pools, &workloads, &Value::Null);
    let before = intact(&design);
    let untainted = |lost: &LostParts| -> BTreeSet<usize> {
        let nodes = lost.nodes.iter().copied();
        nodes
            .filter(|node| TaintOrder::of(&before, lost).delay(*node).is_none())
            .collect()
    };
    // `a` and `b` have the same zone label: five of its seven nodes are lost.
    let blocked = untainted(&lost(&design, "a"));
    let all: Vec<usize> = lost(&design, "a").nodes.into_iter().collect();
    let control: BTreeSet<usize> = design.nodes_with_role(Role::ControlPlane).collect();
    assert!(
        all.iter()
            .all(|at| blocked.contains(at) != control.contains(at))
    );
    // Only two of seven: too few for Kubernetes to call the zone unhealthy.
    assert_eq!(untainted(&lost(&design, "b")), BTreeSet::new());
    let after = before.after_loss(&lost(&design, "a"));
    let on_blocked = before.pods[0]
        .iter()
        .flatten()
        .filter(|node| blocked.contains(node));
    assert_eq!(on_blocked.count(), 5, "each has a pod");
    assert_eq!(after.pod_counts(0).running, 4, "although all would fit");
    assert_eq!(before.rescheduled(&lost(&design, "a")).pending(), 0);
    let everything = lost_nodes(0..design.nodes().len());
    assert_eq!(untainted(&everything), everything.nodes);
}

#[test]
fn spread_do_not_schedule_and_schedule_anyway() {
    let pools = [
        ("w1", "a", "fsn1", 1, 4, None),
        ("w2", "b", "nbg1", 2, 16, None),
    ];
    for (rule, expected) in [("DoNotSchedule", [3, 4]), ("ScheduleAnyway", [3, 6])] {
        let workloads = json!([{
            "name": "web", "replicas": 9, "requests": {"cpu": 1},
            "spread": {"across": "provider", "whenUnsatisfiable": rule},
        }]);
        let design = design(&pools, &workloads, &Value::Null);
        let placed = intact(&design);
        let count = |pool: &str| -> u32 {
            let nodes = by_node(&design, &placed, 0);
            nodes
                .iter()
                .filter(|(id, _)| id.contains(pool))
                .map(|(_, n)| n)
                .sum()
        };
        assert_eq!([count("/w1/"), count("/w2/")], expected, "{rule}");
        let after = placed.after_loss(&lost(&design, "a"));
        assert_eq!(after.pending(), 0, "a lost place holds nobody up");
        assert_eq!(after.pod_counts(0).running, 9);
    }
}

#[test]
fn at_maximum_places_pending_pods() {
    let workloads = json!([{"name": "web", "replicas": 9, "requests": {"cpu": 1}}]);
    let mut design = design(&[("w", "a", "fsn1", 1, 4, None)], &workloads, &Value::Null);
    let manifest = Arc::make_mut(&mut design.manifest);
    let pool = &mut manifest.spec.node_pools[1];
    pool.count = None;
    pool.autoscale = Some(quorate_manifest::manifest::Autoscale { min: 1, max: 3 });
    let small = Design::with_pool_sizes(&design.manifest, BTreeMap::new()).expect("room");
    assert_eq!(intact(&small).pending(), 6);
    let large = at_maximum(&small).expect("room");
    assert_eq!(intact(&large).pending(), 0);
}
