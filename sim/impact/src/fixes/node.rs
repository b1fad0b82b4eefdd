//! An additional node, as a fix for workloads whose replacements find no capacity.

use crate::cloud::shape_like;
use crate::model::Model;
use quorate_kubernetes::{Node, Objects, OwnerKind, Pod};
use quorate_placement::{ResourceList, label};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The name of the added node. No real node has an underscore.
const ADDED_NODE: &str = "one_more";

/// Returns the largest worker node of each pool and zone, starting with the zones that have the fewest nodes.
pub(super) fn samples(objects: &Objects) -> Vec<&Node> {
    let can_grow = |it: &&Node| it.is_ready && !it.is_fargate() && !it.is_control_plane();
    let mut nodes = Vec::from_iter(objects.nodes.values().filter(can_grow));
    let mut zone_sizes = BTreeMap::<_, usize>::new();
    for node in &nodes {
        *zone_sizes.entry(node.zone()).or_default() += 1;
    }
    nodes.sort_by_key(|&it| {
        (
            zone_sizes[&it.zone()],
            it.zone(),
            it.pool(),
            Reverse(it.placement.allocatable.get(ResourceList::MEMORY)),
        )
    });
    nodes.dedup_by_key(|it| (it.zone(), it.pool()));
    nodes
}

/// Adds a node like `sample`, with its DaemonSet pods.
pub(super) fn add_like(objects: &mut Objects, sample: &Node) {
    let (model, _) = Model::of(objects);
    let name = &sample.placement.name;
    let Some(id) = objects.nodes.keys().position(|it| it == name) else {
        return;
    };
    let mut node = Node {
        placement: shape_like(&model, id).node,
        ..sample.clone()
    };
    ADDED_NODE.clone_into(&mut node.placement.name);
    node.placement
        .labels
        .insert(label::HOSTNAME.to_owned(), ADDED_NODE.to_owned());
    let pods = model.pods_on[id].iter().map(|it| &model.pods[*it]);
    let daemons = pods
        .filter(|it| it.owner_kind() == Some(&OwnerKind::DaemonSet))
        .map(|it| {
            let pod = Pod {
                node: Some(ADDED_NODE.to_owned()),
                ..it.object.clone()
            };
            (
                it.name.sibling(&format!("{}-{ADDED_NODE}", it.name.name)),
                pod,
            )
        });
    let daemons = Vec::from_iter(daemons);
    objects.pods.extend(daemons);
    objects.nodes.insert(ADDED_NODE.to_owned(), node);
    if let Some(limits) = objects.volume_limits.get(name).cloned() {
        objects.volume_limits.insert(ADDED_NODE.to_owned(), limits);
    }
}

pub(super) fn summary(sample: &Node) -> String {
    let pool = sample
        .pool()
        .map(|it| format!(" to the pool {it}"))
        .unwrap_or_default();
    let zone = sample
        .zone()
        .map(|it| format!(" in the zone {it}"))
        .unwrap_or_default();
    format!("Add one node like {}{pool}{zone}.", sample.placement.name)
}
