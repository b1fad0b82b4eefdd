//! Selectors of pods and of nodes.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The labels of a pod or a node.
pub type Labels = BTreeMap<String, String>;

/// The comparison operator of a requirement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Operator {
    /// The label has one of the values.
    In,
    /// The label is missing, or has none of the values.
    NotIn,
    /// The label exists.
    Exists,
    /// The label is missing.
    DoesNotExist,
    /// The label is an integer above the value; only for nodes.
    Gt,
    /// The label is an integer below the value; only for nodes.
    Lt,
}

/// A condition for one label.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Requirement {
    /// The label.
    pub key: String,
    /// The comparison.
    pub operator: Operator,
    /// The values that the label is compared with.
    #[serde(default)]
    pub values: Vec<String>,
}

impl Requirement {
    /// Requires the label `key` to have this value.
    #[must_use]
    pub fn equals(key: &str, value: &str) -> Self {
        Self {
            key: key.to_owned(),
            operator: Operator::In,
            values: vec![value.to_owned()],
        }
    }

    fn matches(&self, labels: &Labels) -> bool {
        self.accepts(labels.get(&self.key))
    }

    fn accepts(&self, value: Option<&String>) -> bool {
        let is_listed = || value.is_some_and(|value| self.values.contains(value));
        let numbers = || {
            let number = |text: &String| text.parse::<i64>().ok();
            number(value?).zip(number(self.values.first()?))
        };
        match self.operator {
            Operator::In => is_listed(),
            Operator::NotIn => !is_listed(),
            Operator::Exists => value.is_some(),
            Operator::DoesNotExist => value.is_none(),
            Operator::Gt => numbers().is_some_and(|(label, limit)| label > limit),
            Operator::Lt => numbers().is_some_and(|(label, limit)| label < limit),
        }
    }
}

/// Selects pods whose labels meet all conditions. An empty selector selects all pods.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct LabelSelector {
    /// Labels with their values.
    pub match_labels: Labels,
    /// Further conditions.
    pub match_expressions: Vec<Requirement>,
}

impl LabelSelector {
    /// Selects pods that have all these labels.
    #[must_use]
    pub fn of(match_labels: Labels) -> Self {
        Self {
            match_labels,
            match_expressions: Vec::new(),
        }
    }

    /// Whether it selects an object with these labels.
    #[must_use]
    pub fn matches(&self, labels: &Labels) -> bool {
        has_all(labels, &self.match_labels)
            && self.match_expressions.iter().all(|it| it.matches(labels))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.match_labels.is_empty() && self.match_expressions.is_empty()
    }

    /// For each of `keys` that is in the pod's `own` labels, adds a condition with the pod's value.
    pub(crate) fn with_own_values(mut self, keys: &[String], own: &Labels, op: Operator) -> Self {
        let values = keys.iter().filter_map(|key| own.get_key_value(key));
        let conditions = values.map(|(key, value)| Requirement {
            operator: op,
            ..Requirement::equals(key, value)
        });
        self.match_expressions.extend(conditions);
        self
    }
}

/// Selects nodes that meet all conditions. An empty term selects no node.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NodeSelectorTerm {
    /// Conditions for labels.
    pub match_expressions: Vec<Requirement>,
    /// Conditions for `metadata.name`, the only field that Kubernetes allows here.
    pub match_fields: Vec<Requirement>,
}

impl NodeSelectorTerm {
    /// Selects nodes whose label has this value.
    #[must_use]
    pub fn label(key: &str, value: &str) -> Self {
        Self {
            match_expressions: vec![Requirement::equals(key, value)],
            match_fields: Vec::new(),
        }
    }

    /// Whether it selects the node with this name and these labels.
    #[must_use]
    pub fn matches(&self, name: &String, labels: &Labels) -> bool {
        !(self.match_expressions.is_empty() && self.match_fields.is_empty())
            && self.match_expressions.iter().all(|it| it.matches(labels))
            && self.match_fields.iter().all(|it| it.accepts(Some(name)))
    }
}

/// Selects nodes that match any of its terms.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NodeSelector {
    /// The alternatives.
    pub node_selector_terms: Vec<NodeSelectorTerm>,
}

impl NodeSelector {
    /// Selects nodes whose label has this value.
    #[must_use]
    pub fn label(key: &str, value: &str) -> Self {
        Self {
            node_selector_terms: vec![NodeSelectorTerm::label(key, value)],
        }
    }

    /// Whether it selects the node with this name and these labels.
    #[must_use]
    pub fn matches(&self, name: &String, labels: &Labels) -> bool {
        let mut terms = self.node_selector_terms.iter();
        terms.any(|term| term.matches(name, labels))
    }
}

pub(crate) fn has_all(labels: &Labels, required: &Labels) -> bool {
    let mut required = required.iter();
    required.all(|(key, value)| labels.get(key) == Some(value))
}
