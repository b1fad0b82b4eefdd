//! Node shapes: the kinds of nodes that a pool can add, modeled on its existing nodes.

use crate::domain::LossKind;
use crate::evaluator::NodeShape;
use crate::model::Model;
use quorate_kubernetes::{Node, NodePool, OwnerKind};
use quorate_placement::{LabelSelector, ResourceList, label};
use std::cmp::Reverse;
use std::collections::BTreeMap;

const CAPACITY_TYPE: &str = "karpenter.sh/capacity-type";
const ZONE_ID: &str = "topology.k8s.aws/zone-id";

/// The key prefixes of taints that describe the transient state of one node.
const TRANSIENT_TAINTS: [&str; 4] = [
    "node.kubernetes.io/",
    "karpenter.sh/disrupt",
    "ToBeDeletedByClusterAutoscaler",
    "DeletionCandidateOfClusterAutoscaler",
];

pub(super) fn capacity(node: &Node) -> ResourceList {
    let mut resources = node.placement.allocatable.clone();
    resources.0.extend(node.capacity.0.clone());
    resources.with("nodes", 1)
}

/// Returns the shape of a new node like the existing node `id`.
pub(crate) fn shape_like(model: &Model<'_>, id: usize) -> NodeShape {
    shape(model, id, model.nodes[id])
}

/// Returns the shape of a new node like `sample`, with the DaemonSet pods of the node `id`.
fn shape(model: &Model<'_>, id: usize, sample: &Node) -> NodeShape {
    let mut node = model
        .volume_limits
        .node(sample.placement.clone(), &sample.placement.name);
    let (name, hostname) = (
        std::mem::take(&mut node.name),
        node.labels.remove(label::HOSTNAME),
    );
    // Remove all labels that repeat the node's name: drivers of local volumes add such labels.
    node.labels
        .retain(|_, value| *value != name && Some(&*value) != hostname.as_ref());
    node.taints
        .retain(|taint| !TRANSIENT_TAINTS.iter().any(|it| taint.key.starts_with(it)));
    node.unschedulable = false;
    let daemons = model.pods_on[id].iter().filter(|pod| {
        matches!(
            model.pods[**pod].owner_kind(),
            Some(OwnerKind::DaemonSet | OwnerKind::Node)
        )
    });
    let kinds = LossKind::ALL.into_iter().filter(|it| *it > LossKind::Node);
    NodeShape {
        node,
        capacity: capacity(sample),
        daemons: daemons.map(|pod| model.scheduler_pod(*pod)).collect(),
        domains: kinds
            .filter_map(|kind| Some(kind.loss_name(kind.label_of(sample)?)))
            .collect(),
        uncertainty: None,
    }
}

/// Selects one node for each size, architecture, capacity type and zone, largest first.
fn samples(model: &Model<'_>, nodes: &[usize]) -> Vec<usize> {
    let kinds = nodes.iter().map(|id| (kind_of(model.nodes[*id]), *id));
    kinds.collect::<BTreeMap<_, _>>().into_values().collect()
}

fn kind_of(node: &Node) -> impl Ord + use<> {
    let amount = |resource| node.placement.allocatable.get(resource);
    let size = (
        amount(ResourceList::CPU),
        amount(ResourceList::MEMORY) >> 30,
    );
    let labels = [label::ARCH, "node.kubernetes.io/instance-type"]
        .map(|key| node.placement.labels.get(key).cloned());
    (
        Reverse(size),
        labels,
        node.is_spot(),
        node.zone().map(str::to_owned),
    )
}

/// Returns the shapes of a pool's existing nodes, in their current zones.
pub(super) fn existing(model: &Model<'_>, nodes: &[usize]) -> Vec<NodeShape> {
    samples(model, nodes)
        .into_iter()
        .map(|id| shape_like(model, id))
        .collect()
}

/// Returns the shapes of a pool's existing nodes, in every zone of their region that has a ready node.
pub(super) fn in_every_zone(model: &Model<'_>, nodes: &[usize]) -> Vec<NodeShape> {
    let ready = model.nodes.iter().filter(|it| it.is_ready);
    let zones: BTreeMap<_, _> = ready.map(|it| ((it.region(), it.zone()), *it)).collect();
    let mut shapes = BTreeMap::new();
    for id in samples(model, nodes) {
        let sample = model.nodes[id];
        for neighbor in zones.values().filter(|it| it.region() == sample.region()) {
            let node = in_zone_of(sample, neighbor);
            shapes
                .entry(kind_of(&node))
                .or_insert_with(|| shape(model, id, &node));
        }
    }
    shapes.into_values().collect()
}

/// Returns a copy of `node` in the zone of `neighbor`.
fn in_zone_of(node: &Node, neighbor: &Node) -> Node {
    let mut moved = node.clone();
    if let (Some(from), Some(to)) = (node.zone(), neighbor.zone()) {
        let labels = &mut moved.placement.labels;
        for value in labels.values_mut().filter(|it| *it == from) {
            to.clone_into(value);
        }
        labels.remove(ZONE_ID);
        labels.extend(
            neighbor
                .placement
                .labels
                .get(ZONE_ID)
                .map(|it| (ZONE_ID.to_owned(), it.clone())),
        );
    }
    moved
}

/// Returns the shapes of a Karpenter pool, including other zones and on-demand capacity if the NodePool allows them.
pub(super) fn for_karpenter(
    model: &Model<'_>,
    nodes: &[usize],
    node_pool: Option<&NodePool>,
) -> Vec<NodeShape> {
    let mut shapes = in_every_zone(model, nodes);
    let spot = LossKind::Spot.loss_name("nodes");
    for mut variant in shapes.clone() {
        if variant.domains.remove(&spot) {
            variant
                .node
                .labels
                .insert(CAPACITY_TYPE.to_owned(), "on-demand".to_owned());
            shapes.push(variant);
        }
    }
    let varying_labels = [label::ZONE, ZONE_ID, CAPACITY_TYPE];
    if let Some(node_pool) = node_pool {
        let requirements = node_pool
            .requirements
            .iter()
            .filter(|it| varying_labels.contains(&it.key.as_str()));
        let allowed = LabelSelector {
            match_expressions: requirements.cloned().collect(),
            ..LabelSelector::default()
        };
        shapes.retain(|it| allowed.matches(&it.node.labels));
        return shapes;
    }
    for shape in &mut shapes {
        shape.uncertainty = Some("it needs a new node, and the dump lacks the NodePool".to_owned());
    }
    shapes
}
