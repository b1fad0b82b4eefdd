//! From the names of nodes to machines, also after the nodes are deleted, and what a copy is worth there.

use crate::api::{is_control_plane, node_ready};
use crate::names;
use k8s_openapi::api::core::v1::Node;
use kube::ResourceExt as _;
use quorate_model::call::{VolumeReplicaState, VolumeReplicaView};
use quorate_model::resource::ResourceId;
use quorate_model::scheduling::WORKER;
use std::collections::BTreeMap;

/// The label by which pods and volumes are bound to a node.
pub(super) const HOSTNAME: &str = "kubernetes.io/hostname";

/// The nodes of a cluster.
pub(super) struct Places<'a> {
    cluster: &'a str,
    pub(super) nodes: &'a [Node],
    /// By name and by host name, which differ only on nodes that Quorate does not manage.
    by_name: BTreeMap<&'a str, &'a Node>,
}

impl<'a> Places<'a> {
    pub(super) fn new(cluster: &'a str, nodes: &'a [Node]) -> Self {
        let names = nodes.iter().flat_map(|node| {
            let names = [node.labels().get(HOSTNAME), node.metadata.name.as_ref()];
            let names = names.into_iter().flatten();
            names.map(move |name| (name.as_str(), node))
        });
        Self {
            cluster,
            nodes,
            by_name: names.collect(),
        }
    }

    pub(super) fn node(&self, name: &str) -> Option<&'a Node> {
        self.by_name.get(name).copied()
    }

    /// The machine with this name as a node; none if Quorate does not manage it.
    pub(super) fn machine(&self, name: &str) -> Option<ResourceId> {
        names::machine_of_node(self.cluster, name)
    }

    /// The nodes that run workloads.
    pub(super) fn worker_nodes(&self) -> impl Iterator<Item = &'a Node> {
        let works = |node: &&Node| !is_control_plane(node) || node.labels().contains_key(WORKER);
        self.nodes.iter().filter(works)
    }

    /// Their machines.
    pub(super) fn workers(&self) -> impl Iterator<Item = ResourceId> {
        let nodes = self.worker_nodes();
        nodes.filter_map(|node| self.machine(&node.name_any()))
    }

    pub(super) fn is_ready(&self, name: &str) -> bool {
        self.node(name).and_then(node_ready) == Some(true)
    }

    /// The copies on these nodes: for each machine its best one. Nothing is known of a copy on a node
    /// that is not ready. A node that Quorate does not manage gets a made-up machine, so that its copy
    /// counts.
    pub(super) fn copies<'n>(
        &self,
        on_nodes: impl IntoIterator<Item = (&'n str, VolumeReplicaState)>,
    ) -> Vec<VolumeReplicaView> {
        let mut best = BTreeMap::new();
        for (name, state) in on_nodes {
            let state = if self.is_ready(name) {
                state
            } else {
                VolumeReplicaState::Unknown
            };
            let foreign = || ResourceId::new(format!("{}/node-{name}/0", self.cluster));
            let machine = self.machine(name).unwrap_or_else(foreign);
            let known = best.entry(machine).or_insert(state);
            *known = state.min(*known);
        }
        let replica = |(machine, state)| VolumeReplicaView { machine, state };
        best.into_iter().map(replica).collect()
    }
}
