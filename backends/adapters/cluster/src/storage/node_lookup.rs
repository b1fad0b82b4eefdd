//! Maps node names to machines, even for deleted nodes, and derives the state of volume replicas from their nodes.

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

/// The nodes of a cluster, indexed by name.
pub(super) struct NodeLookup<'a> {
    cluster: &'a str,
    pub(super) nodes: &'a [Node],
    /// The nodes by name and by host name. The two differ only on nodes that Quorate does not manage.
    by_name: BTreeMap<&'a str, &'a Node>,
}

impl<'a> NodeLookup<'a> {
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

    /// Returns the machine with this node name, or `None` if Quorate does not manage it.
    pub(super) fn machine(&self, name: &str) -> Option<ResourceId> {
        names::machine_of_node(self.cluster, name)
    }

    /// The nodes that run workloads.
    pub(super) fn worker_nodes(&self) -> impl Iterator<Item = &'a Node> {
        let is_worker =
            |node: &&Node| !is_control_plane(node) || node.labels().contains_key(WORKER);
        self.nodes.iter().filter(is_worker)
    }

    /// The machines of the worker nodes.
    pub(super) fn workers(&self) -> impl Iterator<Item = ResourceId> {
        let nodes = self.worker_nodes();
        nodes.filter_map(|node| self.machine(&node.name_any()))
    }

    pub(super) fn is_ready(&self, name: &str) -> bool {
        self.node(name).and_then(node_ready) == Some(true)
    }

    /// Returns the best volume replica on each of these nodes. A replica on a node that is not Ready has an unknown
    /// state. A node that Quorate does not manage gets a placeholder machine ID, so that its replica counts.
    pub(super) fn replicas<'n>(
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
            let placeholder = || ResourceId::new(format!("{}/node-{name}/0", self.cluster));
            let machine = self.machine(name).unwrap_or_else(placeholder);
            let best_state = best.entry(machine).or_insert(state);
            *best_state = state.min(*best_state);
        }
        let replica = |(machine, state)| VolumeReplicaView { machine, state };
        best.into_iter().map(replica).collect()
    }
}
