//! Why a pod is pending, with the number of nodes for each reason, as kube-scheduler reports it.

use crate::label;
use crate::resources::ResourceList;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Why a node refuses a pod. The variants are in filter order, and the first filter that fails gives the reason.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The node is cordoned.
    Cordoned,
    /// The pod does not tolerate the taint with this key.
    Taint(String),
    /// The pod's node selector or node affinity excludes the node.
    NodeAffinity,
    /// A host port of the pod is taken.
    HostPort,
    /// The node has too little of this resource left. A node can be short of several resources.
    Insufficient(String),
    /// A volume of the pod cannot be attached to the node.
    VolumeAffinity,
    /// The node is missing this label, which a spread constraint needs.
    MissingTopologyKey(String),
    /// The pod would exceed the skew over this label.
    Spread(String),
    /// The node does not satisfy the pod's affinity.
    PodAffinity,
    /// The node does not satisfy the pod's anti-affinity.
    PodAntiAffinity,
    /// The node does not satisfy the anti-affinity of existing pods.
    AntiAffinityOfOthers,
}

impl Reason {
    /// The reason as a verb phrase about one node, or about several.
    fn predicate(&self, is_singular: bool) -> String {
        let verb = |one, many| if is_singular { one } else { many };
        let (is, has, lacks) = (
            verb("is", "are"),
            verb("has", "have"),
            verb("lacks", "lack"),
        );
        match self {
            Self::Cordoned => format!("{is} cordoned"),
            Self::Taint(key) if key == label::UNREACHABLE => format!("{is} unreachable"),
            Self::Taint(key) => format!("{has} the taint {key}"),
            Self::NodeAffinity => format!("{is} excluded by its node selector or affinity"),
            Self::HostPort => format!("{has} its host port in use"),
            Self::Insufficient(name) if name == ResourceList::PODS => {
                format!("{is} at the pod limit")
            }
            Self::Insufficient(name) if name == ResourceList::CPU => format!("{lacks} CPU"),
            Self::Insufficient(name) => format!("{lacks} {name}"),
            Self::VolumeAffinity => "cannot reach its volume".to_owned(),
            Self::MissingTopologyKey(key) => format!("{lacks} the label {key}"),
            Self::Spread(key) => format!("would violate its topology spread over {key}"),
            Self::PodAffinity => format!("{is} excluded by its pod affinity"),
            Self::PodAntiAffinity => format!("{is} excluded by its pod anti-affinity"),
            Self::AntiAffinityOfOthers => {
                format!("{is} excluded by the anti-affinity of other pods")
            }
        }
    }
}

/// Why no node takes a pod. Shown as "3 nodes lack memory, 2 have the taint gpu".
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Unschedulable {
    /// Each reason with its number of nodes, the most frequent first.
    pub reasons: Vec<(Reason, u32)>,
}

impl Unschedulable {
    /// Describes the reasons for a single node: "lacks CPU and lacks memory".
    #[must_use]
    pub fn describe_one_node(&self) -> String {
        let reasons = self.reasons.iter().map(|it| it.0.predicate(true));
        reasons.collect::<Vec<_>>().join(" and ")
    }
}

impl fmt::Display for Unschedulable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(((reason, nodes), others)) = self.reasons.split_first() else {
            return f.write_str("there is no node");
        };
        let noun = if *nodes == 1 { "node" } else { "nodes" };
        write!(f, "{nodes} {noun} {}", reason.predicate(*nodes == 1))?;
        for (reason, nodes) in others {
            write!(f, ", {nodes} {}", reason.predicate(*nodes == 1))?;
        }
        Ok(())
    }
}
