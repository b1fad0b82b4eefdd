//! Volumes on the disk of one node: `local`, `hostPath`, and those of drivers such as TopoLVM.

use super::node_lookup::{HOSTNAME, NodeLookup};
use super::volumes::{claim, claims_of, csi_source, was_claimed};
use super::{ceph, longhorn};
use crate::api::{is_finished, milli};
use k8s_openapi::api::core::v1::{
    Node, NodeSelectorRequirement, NodeSelectorTerm, PersistentVolume, Pod,
};
use kube::ResourceExt as _;
use quorate_model::call::{VolumeReplicaState, VolumeSystem, VolumeView};
use std::collections::{BTreeMap, BTreeSet};

/// The nodes of the pods that use each claim.
type ClaimNodes<'a> = BTreeMap<String, BTreeSet<&'a str>>;

/// Returns one entry per volume and node, because a local volume's directories on two nodes are not replicas.
pub(super) fn volumes(
    lookup: &NodeLookup,
    volumes: &[PersistentVolume],
    pods: &[Pod],
) -> Vec<VolumeView> {
    let pod_nodes = claim_nodes(pods);
    let mut views = Vec::new();
    for volume in volumes.iter().filter(|volume| was_claimed(volume)) {
        let (nodes, state) = nodes_of(volume, lookup, &pod_nodes);
        let capacity = volume.spec.as_ref().and_then(|spec| spec.capacity.as_ref());
        let size = capacity
            .and_then(|volumes| volumes.get("storage"))
            .map_or(0, milli);
        views.extend(nodes.into_iter().map(|node| VolumeView {
            system: VolumeSystem::Local,
            name: volume.name_any(),
            claims: Vec::from_iter(claim(volume)),
            bytes: u64::try_from(size / 1000).unwrap_or(u64::MAX),
            desired: 1,
            needed: 0,
            unused: false,
            replicas: lookup.replicas([(node, state)]),
        }));
    }
    views
}

/// Returns the local volumes that are older than their Node and whose pods are all Pending. The replacement of a lost
/// machine has the same name, so nothing else in the API shows that the volumes' data is missing.
pub(super) fn stranded(
    lookup: &NodeLookup,
    volumes: &[PersistentVolume],
    pods: &[Pod],
) -> BTreeSet<String> {
    let mut are_pending = BTreeMap::new();
    for pod in pods.iter().filter(|pod| !is_finished(pod)) {
        let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
        for claim in claims_of(pod) {
            *are_pending.entry(claim).or_insert(true) &= phase == Some("Pending");
        }
    }
    let is_stranded = |volume: &&PersistentVolume| {
        let is_newer = |name: &&str| {
            let created = lookup.node(name).and_then(|it| it.creation_timestamp());
            created > volume.creation_timestamp()
        };
        claim(volume).is_some_and(|it| are_pending.get(&it) == Some(&true)) && {
            let (nodes, state) = nodes_of(volume, lookup, &ClaimNodes::new());
            state == VolumeReplicaState::Good && nodes.iter().all(is_newer)
        }
    };
    volumes
        .iter()
        .filter(is_stranded)
        .map(|it| it.name_any())
        .collect()
}

/// Whether a volume may be on the disk of one node, based only on the PersistentVolume.
pub(super) fn may_be_local(volume: &PersistentVolume) -> bool {
    let is_node_rule = |rule: &NodeSelectorRequirement| {
        !rule.key.ends_with("zone") && !rule.key.ends_with("region")
    };
    is_host_directory(volume)
        || terms(volume)
            .iter()
            .flat_map(requirements)
            .any(is_node_rule)
}

/// Whether the node affinity of a volume allows this node.
pub(super) fn can_access(node: &Node, volume: &PersistentVolume) -> bool {
    let terms = terms(volume);
    terms.is_empty() || terms.iter().any(|term| selects(term, node))
}

fn is_host_directory(volume: &PersistentVolume) -> bool {
    let spec = volume.spec.as_ref();
    spec.is_some_and(|spec| spec.local.is_some() || spec.host_path.is_some())
}

pub(super) fn terms(volume: &PersistentVolume) -> &[NodeSelectorTerm] {
    let affinity = volume
        .spec
        .as_ref()
        .and_then(|it| it.node_affinity.as_ref());
    let required = affinity.and_then(|affinity| affinity.required.as_ref());
    required.map_or(&[], |selector| &selector.node_selector_terms)
}

/// Returns the nodes that have, or may have, a volume's data. Empty if the volume is not on a node's disk.
fn nodes_of<'a>(
    volume: &'a PersistentVolume,
    lookup: &NodeLookup<'a>,
    pod_nodes: &ClaimNodes<'a>,
) -> (BTreeSet<&'a str>, VolumeReplicaState) {
    let replicated =
        [longhorn::DRIVER, ceph::DRIVER_SUFFIX].map(|driver| csi_source(volume, driver));
    if replicated.iter().any(Option::is_some) {
        return (BTreeSet::new(), VolumeReplicaState::Unknown);
    }
    let terms = terms(volume);
    let mut candidates = named_nodes(terms, lookup);
    // If a driver lists several nodes, the volume is accessed over the network.
    if !is_host_directory(volume) && candidates.len() != 1 {
        return (BTreeSet::new(), VolumeReplicaState::Unknown);
    }
    if candidates.is_empty() {
        let nodes: Vec<&Node> = match terms {
            [] => lookup.worker_nodes().collect(),
            _ => {
                let fits = |node: &&Node| can_access(node, volume);
                lookup.nodes.iter().filter(fits).collect()
            }
        };
        candidates.extend(nodes.iter().filter_map(|it| it.metadata.name.as_deref()));
    }
    match claim(volume).and_then(|claim| pod_nodes.get(&claim)) {
        _ if candidates.len() == 1 && !terms.is_empty() => (candidates, VolumeReplicaState::Good),
        Some(nodes) => (nodes.clone(), VolumeReplicaState::Good),
        None => (candidates, VolumeReplicaState::Unknown),
    }
}

/// Returns the nodes that a node affinity names, whether they exist or not. CSI drivers use their own labels for a
/// node's name.
fn named_nodes<'a>(terms: &'a [NodeSelectorTerm], lookup: &NodeLookup) -> BTreeSet<&'a str> {
    let mut names = BTreeSet::new();
    for rule in terms.iter().flat_map(requirements) {
        let is_name = [HOSTNAME, "metadata.name"].contains(&rule.key.as_str());
        let values = rule.values.iter().flatten().map(String::as_str);
        let values = values.filter(|value| is_name || lookup.machine(value).is_some());
        names.extend(values.filter(|_| rule.operator == "In"));
    }
    names
}

pub(super) fn requirements(
    term: &NodeSelectorTerm,
) -> impl Iterator<Item = &NodeSelectorRequirement> {
    let all = term.match_expressions.iter().chain(&term.match_fields);
    all.flatten()
}

/// Whether a term may select a node. Numeric comparisons are assumed to match.
fn selects(term: &NodeSelectorTerm, node: &Node) -> bool {
    requirements(term).all(|rule| {
        let value = node.labels().get(&rule.key);
        let is_listed = rule.values.iter().flatten().any(|it| Some(it) == value);
        match rule.operator.as_str() {
            "In" => is_listed,
            "NotIn" => !is_listed,
            "Exists" => value.is_some(),
            "DoesNotExist" => value.is_none(),
            _ => true,
        }
    })
}

fn claim_nodes(pods: &[Pod]) -> ClaimNodes<'_> {
    let mut pod_nodes = ClaimNodes::new();
    for pod in pods {
        let Some(spec) = &pod.spec else { continue };
        let Some(node) = &spec.node_name else {
            continue;
        };
        for claim in claims_of(pod) {
            pod_nodes.entry(claim).or_default().insert(node);
        }
    }
    pod_nodes
}
