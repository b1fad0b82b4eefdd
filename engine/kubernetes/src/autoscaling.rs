//! The objects that show that a cluster can add nodes: Karpenter's NodePools and the Cluster Autoscaler's status.

use crate::cursor::text_at;
use crate::error::ReadError;
use crate::metadata::Object;
use crate::quantity::Quantities;
use crate::stream::RawObject;
use quorate_placement::{Labels, Operator, Requirement, ResourceList, Taint};
use serde::Deserialize;

/// A NodePool of Karpenter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodePool {
    /// The line at which it starts in the input.
    pub line: usize,
    /// The requirements that the labels of its nodes must meet.
    pub requirements: Vec<Requirement>,
    /// The labels that all its nodes get.
    pub labels: Labels,
    /// The taints that all its nodes get.
    pub taints: Vec<Taint>,
    /// The limits for the total resources of its nodes. A resource that is not listed has no limit.
    pub limits: ResourceList,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct NodePoolSpec {
    limits: Quantities,
    template: Object<NodeTemplate>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct NodeTemplate {
    requirements: Vec<RawRequirement>,
    taints: Vec<Taint>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum RawRequirement {
    Standard(Requirement),
    Inclusive {
        key: String,
        operator: Inclusive,
        values: Vec<String>,
    },
}

/// Karpenter's additional operators, `>=` and `<=`. They are converted to `Gt` and `Lt` by moving the bound by one.
#[derive(Deserialize)]
enum Inclusive {
    Gte,
    Lte,
}

impl From<RawRequirement> for Requirement {
    fn from(raw: RawRequirement) -> Self {
        match raw {
            RawRequirement::Standard(requirement) => requirement,
            RawRequirement::Inclusive {
                key,
                operator,
                values,
            } => {
                let (operator, step) = match operator {
                    Inclusive::Gte => (Operator::Gt, -1),
                    Inclusive::Lte => (Operator::Lt, 1),
                };
                let bounds = values.iter().filter_map(|it| it.parse::<i64>().ok());
                let values = bounds
                    .map(|it| it.saturating_add(step).to_string())
                    .collect();
                Self {
                    key,
                    operator,
                    values,
                }
            }
        }
    }
}

impl NodePool {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(String, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<NodePoolSpec> = raw.parse()?;
        let requirements = spec.template.spec.requirements.into_iter();
        let pool = Self {
            line: raw.line,
            requirements: requirements.map(Requirement::from).collect(),
            labels: spec.template.metadata.labels,
            taints: spec.template.spec.taints,
            limits: spec.limits.into_list(),
        };
        Ok((metadata.name, pool))
    }
}

/// The maximum size of each node group, if this ConfigMap is the Cluster Autoscaler's status. The status is YAML with
/// `name:` and `maxSize:`, or in older versions plain text with `Name:` and `maxSize=`.
pub(crate) fn node_groups(raw: &RawObject<'_>) -> Vec<(String, usize)> {
    let name = || text_at(raw.json, &["metadata", "name"]);
    if name().is_none_or(|it| it != "cluster-autoscaler-status") {
        return Vec::new();
    }
    let status = text_at(raw.json, &["data", "status"]).unwrap_or_default();
    let words = status.split([' ', '\r', '\n', '=', ')', '"']);
    let words: Vec<&str> = words.filter(|it| !it.is_empty()).collect();
    let (mut groups, mut name) = (Vec::new(), None);
    for pair in words.windows(2) {
        match pair[0] {
            "name:" | "Name:" => name = Some(pair[1].to_owned()),
            "maxSize:" | "maxSize" => groups.extend(name.take().zip(pair[1].parse::<usize>().ok())),
            _ => {}
        }
    }
    groups
}
