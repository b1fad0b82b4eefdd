//! Changes to a pod template, as the fields of a JSON merge patch.

use quorate_placement::{
    InclusionPolicy, LabelSelector, PodTemplate, SpreadConstraint, TaintEffect, Toleration, label,
};
use serde_json::{Map, Value, json};

/// How long a patched pod stays on a lost node, in seconds.
pub(super) const TOLERATION_S: u64 = 30;

/// Fields of a pod's spec.
pub(super) type Fields = Map<String, Value>;

/// Removes the fields that are null or empty.
fn pruned(mut value: Value) -> Value {
    if let Some(fields) = value.as_object_mut() {
        fields.retain(|_, it| !it.is_null() && *it != json!([]) && *it != json!({}));
    }
    value
}

/// Requires an even spread over the values of `key`, and keeps the constraints for other keys. `revision` is the label
/// that keeps old pods from counting during a rolling update. `minor` is the Kubernetes minor version.
pub(super) fn spread(
    pod: &PodTemplate,
    selector: &LabelSelector,
    key: &str,
    revision: Option<&str>,
    minor: u32,
) -> Fields {
    // By default, the API server drops `nodeTaintsPolicy` before 1.26, and `matchLabelKeys` before 1.27.
    let (has_policies, revision) = (minor >= 26, revision.filter(|_| minor >= 27));
    let new = SpreadConstraint {
        topology_key: key.to_owned(),
        selector: Some(selector.clone()),
        node_taints_policy: if has_policies {
            InclusionPolicy::Honor
        } else {
            InclusionPolicy::Ignore
        },
        match_label_keys: revision.map(str::to_owned).into_iter().collect(),
        ..SpreadConstraint::default()
    };
    let all = pod.spread.iter().filter(|it| it.topology_key != key).chain([&new]).map(|it| {
        let mut constraint = pruned(json!({
            "maxSkew": it.max_skew,
            "topologyKey": it.topology_key,
            "whenUnsatisfiable": it.when_unsatisfiable,
            "minDomains": (it.min_domains > 1).then_some(it.min_domains),
            "nodeAffinityPolicy": (it.node_affinity_policy == InclusionPolicy::Ignore).then_some("Ignore"),
            "nodeTaintsPolicy": (it.node_taints_policy == InclusionPolicy::Honor).then_some("Honor"),
            "matchLabelKeys": it.match_label_keys,
        }));
        if let Some(selector) = &it.selector {
            constraint["labelSelector"] = pruned(json!(selector));
        }
        constraint
    });
    Fields::from_iter([("topologySpreadConstraints".to_owned(), all.collect())])
}

/// Returns tolerations that evict a pod from a lost node sooner. The first toleration that matches a taint applies.
pub(super) fn short_tolerations(pod: &PodTemplate) -> Fields {
    let keys = [label::UNREACHABLE, label::NOT_READY];
    let short = keys.map(|key| Toleration {
        seconds: Some(TOLERATION_S),
        ..Toleration::exists(key, TaintEffect::NoExecute)
    });
    let others = pod
        .tolerations
        .iter()
        .filter(|it| it.key.as_deref().is_none_or(|key| !keys.contains(&key)));
    let all = short.iter().chain(others).map(|it| {
        let operator = if it.value.is_some() { "Equal" } else { "Exists" };
        pruned(json!({"key": it.key, "operator": operator, "value": it.value, "effect": it.effect, "tolerationSeconds": it.seconds}))
    });
    Fields::from_iter([("tolerations".to_owned(), all.collect())])
}

/// Returns the fields that remove a pod's ties to zones or single nodes. Empty if it has no such ties.
pub(super) fn unpinning_fields(pod: &PodTemplate) -> Fields {
    let is_location = |key: &str| key == label::HOSTNAME || key.ends_with(".kubernetes.io/zone");
    let mut fields = Fields::new();
    let keys = pod.node_selector.keys().filter(|it| is_location(it));
    let removed: Fields = keys.map(|it| (it.clone(), Value::Null)).collect();
    if !removed.is_empty() {
        fields.insert("nodeSelector".to_owned(), removed.into());
    }
    if let Some(mut affinity) = pod.node_affinity.clone() {
        let terms = &mut affinity.node_selector_terms;
        for term in terms.iter_mut() {
            term.match_expressions.retain(|it| !is_location(&it.key));
        }
        let matches_all = terms
            .iter()
            .any(|it| it.match_expressions.is_empty() && it.match_fields.is_empty());
        if pod.node_affinity.as_ref() != Some(&affinity) {
            let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": (!matches_all).then_some(affinity)});
            fields.insert("affinity".to_owned(), json!({"nodeAffinity": required}));
        }
    }
    fields
}
