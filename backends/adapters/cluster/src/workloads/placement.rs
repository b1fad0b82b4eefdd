//! Placement of pods and of copies of data: near their data if possible, and never all in one
//! place.

use quorate_manifest::manifest::{Manifest, Spread, Workload};
use quorate_model::scheduling::{
    NAME, TAINTS_POLICY, has_minor, pod_template, spread_key, spreads,
};
use serde_json::{Value, json};

/// The minor release since which Kubernetes uses `matchLabelKeys`.
const MATCH_LABEL_KEYS: u32 = 27;

/// The fields of a workload's pod template that choose nodes. They are preferences, unless the
/// manifest demands more: after the loss of a provider, its pods have to start at the others.
#[must_use]
pub(crate) fn affinity(manifest: &Manifest, workload: &Workload) -> Value {
    let mut fields = json!({});
    let preferred = pod_template(manifest, workload).preferred_nodes;
    if !preferred.is_empty() {
        let terms = preferred.iter().map(|it| {
            json!({"weight": it.weight, "preference": {"matchExpressions": it.term.match_expressions}})
        });
        fields["affinity"]["nodeAffinity"] =
            json!({"preferredDuringSchedulingIgnoredDuringExecution": Value::from_iter(terms)});
    }
    if !workload.node_selector.is_empty() {
        fields["nodeSelector"] = json!(workload.node_selector);
    }
    if !workload.tolerations.is_empty() {
        fields["tolerations"] = json!(workload.tolerations);
    }
    if let Some(class) = priority_class(workload) {
        fields["priorityClassName"] = class["metadata"]["name"].clone();
    }
    let constraints = spreads(manifest, workload).into_iter();
    let constraints: Vec<_> = constraints
        .map(|spread| {
            constraint(
                manifest,
                spread,
                &selector(workload),
                workload.is_stateful(),
            )
        })
        .collect();
    if !constraints.is_empty() {
        fields["topologySpreadConstraints"] = json!(constraints);
    }
    fields
}

/// The PriorityClass of a workload. Its value cannot be changed, so it is part of the name.
pub(super) fn priority_class(workload: &Workload) -> Option<Value> {
    let value = workload.priority?;
    let name = format!("quorate-priority-{value}").replace("--", "-minus-");
    Some(json!({
        "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass",
        "metadata": {"name": name}, "value": value,
    }))
}

fn selector(workload: &Workload) -> Value {
    json!({"matchLabels": {NAME: workload.name}})
}

/// A topology spread constraint (kubernetes.io, "Pod Topology Spread Constraints") for the pods that
/// `selector` finds. `stateful`: they belong to a StatefulSet, and not to a Deployment.
pub(crate) fn constraint(
    manifest: &Manifest,
    spread: Spread,
    selector: &Value,
    stateful: bool,
) -> Value {
    let mut fields = json!({
        "maxSkew": spread.max_skew,
        "topologyKey": spread_key(manifest, spread.across),
        "whenUnsatisfiable": spread.when_unsatisfiable,
        "labelSelector": selector,
    });
    if has_minor(manifest, TAINTS_POLICY) {
        // Without this, cordoned nodes and those of a lost place count as places without pods, and
        // block all others.
        fields["nodeTaintsPolicy"] = json!("Honor");
    }
    if has_minor(manifest, MATCH_LABEL_KEYS) && !stateful {
        // Without this, old pods count during a rollout, and all new ones could get into one place.
        // A StatefulSet deletes an old pod before it creates the new one.
        fields["matchLabelKeys"] = json!(["pod-template-hash"]);
    }
    fields
}

/// The PodDisruptionBudget of a workload: the number in the manifest, else all pods but one. None
/// if that is zero. Its API version is v1 since Kubernetes 1.21, v1beta1 before
/// (<https://kubernetes.io/docs/reference/using-api/deprecation-guide/>).
#[must_use]
pub(crate) fn disruption_budget(manifest: &Manifest, workload: &Workload) -> Option<Value> {
    let kubernetes = manifest.spec.kubernetes.as_ref()?;
    let kept = workload.disruption_budget();
    (kept > 0).then(|| {
        let version = match kubernetes.minor() {
            Some(..=20) => "policy/v1beta1",
            _ => "policy/v1",
        };
        json!({
            "apiVersion": version, "kind": "PodDisruptionBudget",
            "metadata": {"name": workload.name},
            "spec": {"minAvailable": kept, "selector": selector(workload)},
        })
    })
}
