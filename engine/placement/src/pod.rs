//! What the scheduler knows of a pod. Equal pods share one template.

use crate::label;
use crate::resources::ResourceList;
use crate::selector::{LabelSelector, Labels, NodeSelector, NodeSelectorTerm};
use crate::taint::{Taint, TaintEffect, Toleration};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The fields of a pod that decide on its node.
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
    /// Pods that it wants to be near.
    pub pod_affinity: PodAffinity,
    /// Pods that it wants to be away from.
    pub pod_anti_affinity: PodAffinity,
    /// Its tolerations.
    pub tolerations: Vec<Toleration>,
    /// Its topology spread constraints.
    pub spread: Vec<SpreadConstraint>,
    /// The selector of its ReplicaSet or StatefulSet. A pod without constraints of its own prefers
    /// nodes and zones with few of these pods.
    pub owner_selector: Option<LabelSelector>,
    /// Ports that it takes on its node.
    pub host_ports: Vec<HostPort>,
    /// The value of its priority class.
    pub priority: i32,
    /// Its `preemptionPolicy` is `Never`.
    pub never_preempts: bool,
    /// The node affinity of each volume that is bound to its claims.
    pub volume_affinity: Vec<NodeSelector>,
    /// It belongs to a DaemonSet, so no other node replaces its own.
    pub is_daemon: bool,
}

impl PodTemplate {
    /// The same for a DaemonSet, with the tolerations that its controller adds.
    #[must_use]
    pub fn of_daemon_set(mut self) -> Self {
        let stays = [label::NOT_READY, label::UNREACHABLE];
        let stays = stays.map(|key| Toleration::exists(key, TaintEffect::NoExecute));
        let starts = [
            "node.kubernetes.io/disk-pressure",
            "node.kubernetes.io/memory-pressure",
            "node.kubernetes.io/pid-pressure",
            label::UNSCHEDULABLE,
        ];
        let starts = starts.map(|key| Toleration::exists(key, TaintEffect::NoSchedule));
        self.tolerations.extend(stays.into_iter().chain(starts));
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

/// A preference.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Weighted<T> {
    /// From 1 to 100.
    pub weight: u32,
    /// What is preferred.
    pub term: T,
}

/// The terms of pod affinity, or of pod anti-affinity.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct PodAffinity {
    /// Terms that have to hold.
    pub required: Vec<PodAffinityTerm>,
    /// Terms that count for the score.
    pub preferred: Vec<Weighted<PodAffinityTerm>>,
}

/// Other pods, and what counts as near them.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PodAffinityTerm {
    /// The pods; none selects no pod.
    pub selector: Option<LabelSelector>,
    /// Their namespaces.
    pub namespaces: Namespaces,
    /// Nodes with the same value of this label are near each other.
    pub topology_key: String,
    /// Labels in which the other pods equal this one.
    pub match_label_keys: Vec<String>,
    /// Labels in which they differ from it.
    pub mismatch_label_keys: Vec<String>,
}

/// The namespaces of a term.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Namespaces {
    /// That of the pod with the term.
    #[default]
    Own,
    /// Those that the term lists, and those that its `namespaceSelector` selects.
    Named(BTreeSet<String>),
    /// All, as with an empty `namespaceSelector`.
    All,
}

/// A topology spread constraint.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SpreadConstraint {
    /// How many more pods a domain may have than the one with the fewest.
    pub max_skew: u32,
    /// The label whose values are the domains.
    pub topology_key: String,
    /// Whether it is a filter or a preference.
    pub when_unsatisfiable: WhenUnsatisfiable,
    /// The pods that count, in the pod's own namespace; none selects no pod.
    pub selector: Option<LabelSelector>,
    /// With fewer domains than this, the fewest pods of a domain count as 0.
    pub min_domains: u32,
    /// Whether only nodes count that the pod's selector and node affinity allow.
    pub node_affinity_policy: InclusionPolicy,
    /// Whether only nodes count whose taints the pod tolerates.
    pub node_taints_policy: InclusionPolicy,
    /// Labels in which the pods that count equal this one.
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

/// What becomes of a pod that would exceed the skew.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum WhenUnsatisfiable {
    /// It waits.
    DoNotSchedule,
    /// It is placed.
    ScheduleAnyway,
}

/// Whether a spread constraint leaves out nodes that the pod cannot use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum InclusionPolicy {
    /// It leaves them out.
    Honor,
    /// It counts them.
    Ignore,
}

/// A port on a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct HostPort {
    /// Its number.
    pub port: u16,
    /// Its protocol.
    pub protocol: Protocol,
    /// The address; none for all, as with `0.0.0.0`.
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
