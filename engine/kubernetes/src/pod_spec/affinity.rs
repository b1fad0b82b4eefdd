//! Affinity, tolerations and spread constraints, in Kubernetes' format.

use super::PodSpec;
use quorate_placement::{
    InclusionPolicy, LabelSelector, Namespaces, NodeSelector, NodeSelectorTerm, PodAffinity,
    PodAffinityTerm, SpreadConstraint, TaintEffect, Toleration, Weighted, WhenUnsatisfiable,
};
use serde::Deserialize;
use std::collections::BTreeSet;

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Affinity {
    #[serde(rename = "nodeAffinity")]
    nodes: Terms<Option<NodeSelector>, NodeSelectorTerm>,
    #[serde(rename = "podAffinity")]
    pod_affinity: Terms<Vec<RawTerm>, RawTerm>,
    #[serde(rename = "podAntiAffinity")]
    pod_anti_affinity: Terms<Vec<RawTerm>, RawTerm>,
}

#[derive(Deserialize, Default)]
struct Terms<Required, Preferred> {
    #[serde(default, rename = "requiredDuringSchedulingIgnoredDuringExecution")]
    required: Required,
    #[serde(default = "Vec::new")]
    #[serde(rename = "preferredDuringSchedulingIgnoredDuringExecution")]
    preferred: Vec<Preference<Preferred>>,
}

#[derive(Deserialize)]
struct Preference<T> {
    weight: u32,
    #[serde(rename = "preference", alias = "podAffinityTerm")]
    term: T,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct RawTerm {
    label_selector: Option<LabelSelector>,
    namespaces: BTreeSet<String>,
    namespace_selector: Option<LabelSelector>,
    topology_key: String,
    match_label_keys: Vec<String>,
    mismatch_label_keys: Vec<String>,
}

impl Affinity {
    /// Sets the spec's affinity. The indexes in `namespace_selectors` follow the order in which terms are converted.
    pub(super) fn apply_to(self, spec: &mut PodSpec) {
        spec.template.node_affinity = self.nodes.required;
        spec.template.preferred_nodes = weighted(self.nodes.preferred, |term| term);
        let mut indexes = 0..;
        let mut convert = |term: RawTerm| {
            let index = indexes.next().expect("the range has no end");
            let namespaces = match term.namespace_selector {
                None if term.namespaces.is_empty() => Namespaces::Own,
                Some(all) if all == LabelSelector::default() => Namespaces::All,
                other => {
                    spec.namespace_selectors.extend(other.map(|it| (index, it)));
                    Namespaces::Named(term.namespaces)
                }
            };
            PodAffinityTerm {
                selector: term.label_selector,
                namespaces,
                topology_key: term.topology_key,
                match_label_keys: term.match_label_keys,
                mismatch_label_keys: term.mismatch_label_keys,
            }
        };
        let [affinity, anti_affinity] =
            [self.pod_affinity, self.pod_anti_affinity].map(|terms| PodAffinity {
                required: terms.required.into_iter().map(&mut convert).collect(),
                preferred: weighted(terms.preferred, &mut convert),
            });
        spec.template.pod_affinity = affinity;
        spec.template.pod_anti_affinity = anti_affinity;
    }
}

fn weighted<T, U>(all: Vec<Preference<T>>, mut convert: impl FnMut(T) -> U) -> Vec<Weighted<U>> {
    let all = all.into_iter().map(|one| Weighted {
        weight: one.weight,
        term: convert(one.term),
    });
    all.collect()
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct RawToleration {
    key: String,
    operator: String,
    value: String,
    effect: String,
    toleration_seconds: Option<i64>,
}

impl RawToleration {
    /// Returns `None` if the scheduler does not know the operator or the effect.
    pub(super) fn parse(&self) -> Option<Toleration> {
        Some(Toleration {
            key: Some(self.key.clone()).filter(|key| !key.is_empty()),
            value: match self.operator.as_str() {
                "" | "Equal" => Some(self.value.clone()),
                "Exists" => None,
                _ => return None,
            },
            effect: match self.effect.as_str() {
                "" => None,
                "NoSchedule" => Some(TaintEffect::NoSchedule),
                "PreferNoSchedule" => Some(TaintEffect::PreferNoSchedule),
                "NoExecute" => Some(TaintEffect::NoExecute),
                _ => return None,
            },
            seconds: self.toleration_seconds.map(|it| it.max(0).unsigned_abs()),
        })
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct RawSpread {
    max_skew: u32,
    topology_key: String,
    when_unsatisfiable: WhenUnsatisfiable,
    label_selector: Option<LabelSelector>,
    min_domains: Option<u32>,
    node_affinity_policy: Option<InclusionPolicy>,
    node_taints_policy: Option<InclusionPolicy>,
    #[serde(default)]
    match_label_keys: Vec<String>,
}

impl RawSpread {
    pub(super) fn into_constraint(self) -> SpreadConstraint {
        let default = SpreadConstraint::default();
        SpreadConstraint {
            max_skew: self.max_skew,
            topology_key: self.topology_key,
            when_unsatisfiable: self.when_unsatisfiable,
            selector: self.label_selector,
            min_domains: self.min_domains.unwrap_or(default.min_domains),
            node_affinity_policy: self
                .node_affinity_policy
                .unwrap_or(default.node_affinity_policy),
            node_taints_policy: self
                .node_taints_policy
                .unwrap_or(default.node_taints_policy),
            match_label_keys: self.match_label_keys,
        }
    }
}
