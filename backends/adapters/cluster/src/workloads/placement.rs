//! Placement of pods and data replicas: near their data if possible, and never all in one failure domain.

use quorate_manifest::manifest::{Manifest, Spread, Workload};
use quorate_model::scheduling::{
    NAME, TAINTS_POLICY, has_minor, pod_template, spread_key, spreads,
};
use serde_json::{Value, json};

/// The first minor release of Kubernetes that honors `matchLabelKeys`.
const MATCH_LABEL_KEYS: u32 = 27;

/// Returns the scheduling fields of a workload's pod template. The fields are preferences unless the manifest requires
/// more, because after the loss of a provider the pods must be able to start at the other providers.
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

/// Returns the PriorityClass of a workload. A class's value is immutable, so it is part of the name.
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

/// Returns a topology spread constraint (kubernetes.io, "Pod Topology Spread Constraints") for the pods that match
/// `selector`. `stateful` is true for the pods of a StatefulSet, and false for those of a Deployment.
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
        // Without this, cordoned nodes and the nodes of a lost failure domain count as domains without pods, which
        // blocks scheduling in all other domains.
        fields["nodeTaintsPolicy"] = json!("Honor");
    }
    if has_minor(manifest, MATCH_LABEL_KEYS) && !stateful {
        // Without this, old pods count during a rollout, and all new pods could end up in one failure domain. A
        // StatefulSet deletes an old pod before it creates the new one.
        fields["matchLabelKeys"] = json!(["pod-template-hash"]);
    }
    fields
}

/// Returns the PodDisruptionBudget of a workload, or `None` if `minAvailable` would be zero. That number comes from the
/// manifest and defaults to all pods but one. The API version is v1 since Kubernetes 1.21, and v1beta1 before
/// (<https://kubernetes.io/docs/reference/using-api/deprecation-guide/>).
#[must_use]
pub(crate) fn disruption_budget(manifest: &Manifest, workload: &Workload) -> Option<Value> {
    let kubernetes = manifest.spec.kubernetes.as_ref()?;
    let min_available = workload.disruption_budget();
    (min_available > 0).then(|| {
        let version = match kubernetes.minor() {
            Some(..=20) => "policy/v1beta1",
            _ => "policy/v1",
        };
        json!({
            "apiVersion": version, "kind": "PodDisruptionBudget",
            "metadata": {"name": workload.name},
            "spec": {"minAvailable": min_available, "selector": selector(workload)},
        })
    })
}
