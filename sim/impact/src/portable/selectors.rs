//! Node labels in a pod's scheduling rules: which are user-defined, and which the new nodes do not have.

use super::object::{remove, retain};
use super::workload::MovingWorkload;
use quorate_kubernetes::ties::is_tied_label;
use quorate_placement::{Taint, TaintEffect, label};
use serde_json::Value;

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

const ROLE_PREFIX: &str = "node-role.kubernetes.io/";
const CONTROL_PLANE_ROLES: [&str; 4] = ["control-plane", "controlplane", "etcd", "master"];
const WORKER_ROLES: [&str; 2] = ["node", "worker"];

/// Returns the current key of a label. Nodes also have the OS and architecture labels under older `beta.` keys.
pub(super) fn current_key(key: &str) -> &str {
    let stable = key.strip_prefix("beta.");
    stable
        .filter(|it| [label::OS, label::ARCH].contains(it))
        .unwrap_or(key)
}

fn is_role(key: &str, roles: &[&str]) -> bool {
    key.strip_prefix(ROLE_PREFIX)
        .is_some_and(|it| roles.contains(&it))
}

/// Whether the key of a label or taint marks a control plane node.
pub(super) fn is_control_plane_key(key: &str) -> bool {
    is_role(key, &CONTROL_PLANE_ROLES)
}

/// Whether the key of a label or taint comes from the user, not from Kubernetes or a vendor.
pub(super) fn is_user_defined(key: &str) -> bool {
    let built_in = ["kubernetes.io/", "node.kubernetes.io/", "quorate.dev/"];
    !(is_tied_label(key)
        || built_in.iter().any(|it| current_key(key).starts_with(it))
        || is_control_plane_key(key)
        || is_role(key, &WORKER_ROLES))
}

/// Whether a workload can keep requiring a label. `allows_empty` says whether the rule accepts an empty value, which
/// role labels have in the new cluster.
fn can_require(workload: &MovingWorkload<'_>, key: &str, allows_empty: bool) -> bool {
    let taint = Taint::new(label::CONTROL_PLANE, TaintEffect::NoSchedule);
    match key {
        // Without the rule, the DaemonSet would be counted on every worker node.
        _ if is_control_plane_key(key) && workload.new_kind() == "DaemonSet" => true,
        label::CONTROL_PLANE => {
            allows_empty
                && !workload.has_claims()
                && taint.is_tolerated(&workload.declared_spec().template.tolerations)
        }
        label::OS | label::ARCH => true,
        _ if is_role(key, &["worker"]) => allows_empty,
        _ => is_user_defined(key) || key.starts_with("quorate.dev/"),
    }
}

/// Removes the rules that only the old cluster's nodes can satisfy. Returns whether the caller must report that: rules
/// on the old platform's own labels (`is_tied_label`) are reported elsewhere, but other rules are not.
pub(super) fn remove_old_node_rules(workload: &MovingWorkload<'_>, pod: &mut Value) -> bool {
    let mut must_report = false;
    let mut keeps = |key: &str, allows_empty: bool| {
        let is_kept = can_require(workload, key, allows_empty);
        must_report |= !is_kept && !is_tied_label(key);
        is_kept
    };
    if let Some(Value::Object(selector)) = pod.get_mut("nodeSelector") {
        for (key, value) in std::mem::take(selector) {
            if keeps(current_key(&key), value == "") {
                selector.insert(current_key(&key).to_owned(), value);
            }
        }
    }
    retain(pod, "topologySpreadConstraints", |it| {
        let key = it["topologyKey"].as_str().unwrap_or_default();
        [label::HOSTNAME, label::ZONE, label::REGION].contains(&key) || !is_tied_label(key)
    });
    if let Some(affinity) = pod.pointer_mut("/affinity/nodeAffinity") {
        remove_old_affinity_rules(affinity, &mut keeps);
    }
    must_report
}

fn remove_old_affinity_rules(affinity: &mut Value, keeps: &mut impl FnMut(&str, bool) -> bool) {
    let terms = affinity.pointer_mut(&format!("/{REQUIRED}/nodeSelectorTerms"));
    let mut allows_any_node = false;
    for term in terms.and_then(Value::as_array_mut).into_iter().flatten() {
        remove(term, &["matchFields"]);
        if let Some(Value::Array(rules)) = term.get_mut("matchExpressions") {
            rules.retain_mut(|rule| {
                let Some(Value::String(key)) = rule.get_mut("key") else {
                    return true;
                };
                *key = current_key(key).to_owned();
                let key = key.clone();
                let mut values = rule["values"].as_array().into_iter().flatten();
                match rule["operator"].as_str() {
                    Some("NotIn" | "DoesNotExist") => !is_tied_label(&key),
                    operator => keeps(
                        &key,
                        operator == Some("Exists") || values.any(|it| it == ""),
                    ),
                }
            });
        }
        allows_any_node |= term["matchExpressions"][0].is_null();
    }
    if allows_any_node {
        remove(affinity, &[REQUIRED]);
    }
}
