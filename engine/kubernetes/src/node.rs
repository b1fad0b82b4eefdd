//! Nodes, with the locations and pools that their labels name.

use crate::error::ReadError;
use crate::metadata::{Conditions, Object};
use crate::quantity::Quantities;
use crate::stream::RawObject;
use quorate_model::scheduling::PROVIDER;
use quorate_placement::{self as placement, Labels, ResourceList, Taint, label};
use serde::Deserialize;

/// The labels that name a pool. The first one that a node has is used.
const POOL_LABELS: [&str; 14] = [
    "karpenter.sh/nodepool",
    "karpenter.sh/provisioner-name",
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    "cloud.google.com/gke-nodepool",
    "kubernetes.azure.com/agentpool",
    "agentpool",
    "doks.digitalocean.com/node-pool",
    "kops.k8s.io/instancegroup",
    "worker.gardener.cloud/pool",
    "lke.linode.com/pool-id",
    "k8s.scaleway.com/pool-name",
    "claudie.io/nodepool",
    "quorate.dev/pool",
];

/// Labels that mark a machine which its cloud can reclaim at any time.
const SPOT_LABELS: [(&str, &str); 9] = [
    ("karpenter.sh/capacity-type", "spot"),
    ("eks.amazonaws.com/capacityType", "spot"),
    ("cloud.google.com/gke-spot", "true"),
    ("cloud.google.com/gke-preemptible", "true"),
    ("kubernetes.azure.com/scalesetpriority", "spot"),
    ("kubernetes.azure.com/priority", "spot"),
    ("node.kubernetes.io/lifecycle", "spot"),
    ("node-lifecycle", "spot"),
    ("node-role.kubernetes.io/spot-worker", "true"),
];

/// A node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// The line at which it starts in the input.
    pub line: usize,
    /// The node as the scheduler sees it.
    pub placement: placement::Node,
    /// Whether its `Ready` condition is true.
    pub is_ready: bool,
    /// The minor version of its kubelet: 34 for 1.34.
    pub minor: Option<u32>,
    /// The ID of its machine at its cloud, such as `aws:///eu-west-1a/i-0abc`.
    pub provider_id: Option<String>,
    /// Its resources, including what is reserved for the system.
    pub capacity: ResourceList,
    /// Its modeled annotations.
    pub annotations: Labels,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct NodeSpec {
    #[serde(rename = "providerID")]
    provider_id: Option<String>,
    taints: Vec<Taint>,
    unschedulable: bool,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct NodeStatus {
    allocatable: Option<Quantities>,
    capacity: Quantities,
    conditions: Conditions,
    node_info: NodeInfo,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct NodeInfo {
    kubelet_version: String,
}

/// Parses one Node into the form that the scheduler uses.
///
/// # Errors
/// If the JSON is not a Node.
pub fn node_from_json(json: &[u8]) -> Result<placement::Node, ReadError> {
    Node::read(&RawObject::standalone("Node", json)).map(|node| node.placement)
}

impl Node {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<Self, ReadError> {
        let node: Object<NodeSpec, NodeStatus> = raw.parse()?;
        let minor = node.status.node_info.kubelet_version.split('.').nth(1);
        let mut capacity = node.status.capacity;
        let allocatable = node.status.allocatable.unwrap_or_else(|| capacity.clone());
        capacity.fill_from(&allocatable);
        Ok(Self {
            line: raw.line,
            placement: placement::Node {
                name: node.metadata.name,
                labels: node.metadata.labels,
                taints: node.spec.taints,
                allocatable: allocatable.into_list(),
                unschedulable: node.spec.unschedulable,
            },
            is_ready: node.status.conditions.is_true("Ready"),
            minor: minor.and_then(|minor| minor.parse().ok()),
            provider_id: node.spec.provider_id.filter(|it| !it.is_empty()),
            capacity: capacity.into_list(),
            annotations: node.metadata.annotations,
        })
    }

    /// Its provider, if Quorate or Claudie has labeled it.
    #[must_use]
    pub fn provider(&self) -> Option<&str> {
        self.label(&[PROVIDER, "claudie.io/provider-instance"])
    }

    /// Its region.
    #[must_use]
    pub fn region(&self) -> Option<&str> {
        self.label(&[label::REGION, "failure-domain.beta.kubernetes.io/region"])
    }

    /// The node's zone. In Azure regions without zones, this is the number of a fault domain.
    #[must_use]
    pub fn zone(&self) -> Option<&str> {
        self.label(&[label::ZONE, "failure-domain.beta.kubernetes.io/zone"])
    }

    /// Whether the node is on Azure and its zone label is the number of a fault domain, so that its real zone is
    /// unknown.
    #[must_use]
    pub fn is_in_fault_domain(&self) -> bool {
        let mut keys = self.placement.labels.keys();
        self.zone().is_some_and(|it| it.parse::<u8>().is_ok())
            && (self.provider_id.iter().any(|it| it.starts_with("azure:"))
                || keys.any(|it| it.starts_with("kubernetes.azure.com/")))
    }

    /// Whether its cloud can reclaim its machine at any time.
    #[must_use]
    pub fn is_spot(&self) -> bool {
        SPOT_LABELS.iter().any(|(key, value)| {
            self.label(&[key])
                .is_some_and(|it| it.eq_ignore_ascii_case(value))
        })
    }

    /// Whether AWS Fargate has created it for a single pod.
    #[must_use]
    pub fn is_fargate(&self) -> bool {
        self.label(&["eks.amazonaws.com/compute-type"]) == Some("fargate")
    }

    /// Its node pool or node group.
    #[must_use]
    pub fn pool(&self) -> Option<&str> {
        self.label(&POOL_LABELS)
    }

    /// Whether it is a control plane node.
    #[must_use]
    pub fn is_control_plane(&self) -> bool {
        let legacy = ["master", "controlplane"];
        self.has_role("control-plane") || legacy.iter().any(|role| self.has_role(role))
    }

    /// Whether it has the label `node-role.kubernetes.io/ROLE`.
    #[must_use]
    pub fn has_role(&self, role: &str) -> bool {
        let key = format!("node-role.kubernetes.io/{role}");
        self.placement.labels.contains_key(&key)
    }

    fn label(&self, keys: &[&str]) -> Option<&str> {
        let mut values = keys
            .iter()
            .filter_map(|key| self.placement.labels.get(*key));
        values.find(|value| !value.is_empty()).map(String::as_str)
    }
}
