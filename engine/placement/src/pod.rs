//! A pod as the scheduler sees it. Equal pods share one template.

use crate::label;
use crate::resources::ResourceList;
use crate::selector::{LabelSelector, Labels, NodeSelector, NodeSelectorTerm};
use crate::taint::{Taint, TaintEffect, Toleration};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The fields of a pod that affect scheduling.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodTemplate {
    /// Its namespace.
    pub namespace: String,
    /// Its labels.
    pub labels: Labels,
    /// The requests of the whole pod, with init containers and overhead.
    pub requests: ResourceList,
    /// Labels that its node must have.
    pub node_selector: Labels,
    /// Required node affinity.
    pub node_affinity: Option<NodeSelector>,
    /// Preferred node affinity.
    pub preferred_nodes: Vec<Weighted<NodeSelectorTerm>>,
    /// Inter-pod affinity.
    pub pod_affinity: PodAffinity,
    /// Inter-pod anti-affinity.
    pub pod_anti_affinity: PodAffinity,
    /// Its tolerations.
    pub tolerations: Vec<Toleration>,
    /// Its topology spread constraints.
    pub spread: Vec<SpreadConstraint>,
    /// The selector of the pod's ReplicaSet or StatefulSet. A pod without spread constraints of its own prefers nodes
    /// and zones with few matching pods.
    pub owner_selector: Option<LabelSelector>,
    /// The ports that the pod binds on its node.
    pub host_ports: Vec<HostPort>,
    /// The value of its priority class.
    pub priority: i32,
    /// Whether the `preemptionPolicy` is `Never`.
    pub never_preempts: bool,
    /// The node affinity of each volume that is bound to its claims.
    pub volume_affinity: Vec<NodeSelector>,
    /// Whether the pod belongs to a DaemonSet, and so is never recreated on another node.
    pub is_daemon: bool,
}

impl PodTemplate {
    /// Turns this into a DaemonSet's template, with the tolerations that the DaemonSet controller adds.
    #[must_use]
    pub fn of_daemon_set(mut self) -> Self {
        let no_execute = [label::NOT_READY, label::UNREACHABLE];
        let no_execute = no_execute.map(|key| Toleration::exists(key, TaintEffect::NoExecute));
        let no_schedule = [
            "node.kubernetes.io/disk-pressure",
            "node.kubernetes.io/memory-pressure",
            "node.kubernetes.io/pid-pressure",
            label::UNSCHEDULABLE,
        ];
        let no_schedule = no_schedule.map(|key| Toleration::exists(key, TaintEffect::NoSchedule));
        self.tolerations
            .extend(no_execute.into_iter().chain(no_schedule));
        self.is_daemon = true;
        self
    }

    /// The seconds after which Kubernetes evicts the pod from a node with these taints, or `None` if it never
    /// does. For each NoExecute taint, the first toleration that matches counts.
    #[must_use]
    pub fn evicted_after(&self, taints: &[Taint]) -> Option<u64> {
        let evicting = taints
            .iter()
            .filter(|it| it.effect == TaintEffect::NoExecute);
        let seconds = evicting.filter_map(|taint| {
            let first = self.tolerations.iter().find(|it| it.tolerates(taint));
            first.map_or(Some(0), |toleration| toleration.seconds)
        });
        seconds.min()
    }

    /// Whether Kubernetes evicts the pod from a node with these taints, at once or later.
    #[must_use]
    pub fn is_evicted_by(&self, taints: &[Taint]) -> bool {
        self.evicted_after(taints).is_some()
    }
}

/// A preferred term with its weight.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Weighted<T> {
    /// From 1 to 100.
    pub weight: u32,
    /// The preferred term.
    pub term: T,
}

/// The terms of pod affinity, or of pod anti-affinity.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct PodAffinity {
    /// Terms that must be satisfied.
    pub required: Vec<PodAffinityTerm>,
    /// Terms that count for the score.
    pub preferred: Vec<Weighted<PodAffinityTerm>>,
}

/// Selects other pods, and defines which nodes count as co-located with them.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodAffinityTerm {
    /// The selector of the other pods. `None` selects no pod.
    pub selector: Option<LabelSelector>,
    /// The namespaces of the other pods.
    pub namespaces: Namespaces,
    /// Nodes with the same value of this label are in the same topology domain.
    pub topology_key: String,
    /// Label keys for which the other pods must have the same value as this pod.
    pub match_label_keys: Vec<String>,
    /// Label keys for which the other pods must not have this pod's value.
    pub mismatch_label_keys: Vec<String>,
}

/// The namespaces of a term.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Namespaces {
    /// The namespace of the pod that has the term.
    #[default]
    Own,
    /// The namespaces that the term lists, and those that its `namespaceSelector` selects.
    Named(BTreeSet<String>),
    /// All namespaces, as with an empty `namespaceSelector`.
    All,
}

/// A topology spread constraint.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SpreadConstraint {
    /// How many more pods a domain may have than the domain with the fewest.
    pub max_skew: u32,
    /// The label whose values are the domains.
    pub topology_key: String,
    /// Whether the constraint is a filter or a preference.
    pub when_unsatisfiable: WhenUnsatisfiable,
    /// The pods that count, in the pod's own namespace. `None` selects no pod.
    pub selector: Option<LabelSelector>,
    /// With fewer domains than this, the global minimum is 0.
    pub min_domains: u32,
    /// Whether to count only the nodes that the pod's node selector and node affinity allow.
    pub node_affinity_policy: InclusionPolicy,
    /// Whether to count only the nodes whose taints the pod tolerates.
    pub node_taints_policy: InclusionPolicy,
    /// Label keys for which the counted pods must have the same value as this pod.
    pub match_label_keys: Vec<String>,
}

impl Default for SpreadConstraint {
    fn default() -> Self {
        Self {
            max_skew: 1,
            topology_key: label::HOSTNAME.to_owned(),
            when_unsatisfiable: WhenUnsatisfiable::DoNotSchedule,
            selector: None,
            min_domains: 1,
            node_affinity_policy: InclusionPolicy::Honor,
            node_taints_policy: InclusionPolicy::Ignore,
            match_label_keys: Vec::new(),
        }
    }
}

/// What happens to a pod that would exceed the skew.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum WhenUnsatisfiable {
    /// The pod stays pending.
    DoNotSchedule,
    /// The pod is scheduled, preferably on a node that minimizes the skew.
    ScheduleAnyway,
}

/// Whether a spread constraint leaves out nodes that the pod cannot use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum InclusionPolicy {
    /// Such nodes are excluded.
    Honor,
    /// Such nodes are counted.
    Ignore,
}

/// A port on a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct HostPort {
    /// The port number.
    pub port: u16,
    /// Its protocol.
    pub protocol: Protocol,
    /// The host address, or `None` for all addresses, as with `0.0.0.0`.
    pub ip: Option<String>,
}

impl HostPort {
    pub(crate) fn conflicts_with(&self, other: &Self) -> bool {
        (self.port, self.protocol) == (other.port, other.protocol)
            && (self.ip.is_none() || other.ip.is_none() || self.ip == other.ip)
    }
}

/// The protocol of a port.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Protocol {
    /// TCP.
    #[default]
    Tcp,
    /// UDP.
    Udp,
    /// SCTP.
    Sctp,
}
