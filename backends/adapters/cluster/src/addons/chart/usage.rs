//! Decides whether one object needs another. When uncertain, assumes a dependency, because a false positive only
//! prevents a deletion.

use crate::addons::readiness::is_custom;
use quorate_kubernetes::ObjectId;
use quorate_placement::{LabelSelector, Labels};
use serde::Deserialize as _;
use serde_json::{Value, json};

/// Whether `user` would stop working, or lose its protection, without `other`. Both are live objects.
pub(super) fn uses(user: &Value, other: &Value) -> bool {
    let (name, spec) = (&other["metadata"]["name"], &other["spec"]);
    match (kind(user), kind(other)) {
        ("Secret" | "Namespace" | "PersistentVolumeClaim" | "PersistentVolume", _) => false,
        ("CustomResourceDefinition", "Service") => mentions(&user["spec"]["conversion"], name),
        ("CustomResourceDefinition", _) => false,
        ("ConfigMap", "Service") => mentions(&user["data"], name),
        ("Service", _) => selects(user, other),
        ("RoleBinding" | "ClusterRoleBinding", kind) => {
            user["roleRef"]["kind"] == kind && user["roleRef"]["name"] == *name
        }
        ("ServiceAccount", _) => binds(other, &user["metadata"]["name"]),
        (_, "RoleBinding" | "ClusterRoleBinding") => {
            binds(other, &pod(user)["spec"]["serviceAccountName"])
        }
        (_, "ConfigMap" | "ServiceAccount") => mentions(&user["spec"], name),
        (_, "Service") if mentions(&user["spec"], name) => true,
        (_, "Service" | "NetworkPolicy" | "PodDisruptionBudget") => {
            // The pods of a custom resource are unknown, but operators label them with its name.
            selects(other, user)
                || (is_custom(&ObjectId::of(user, ""))
                    && mentions(&selector(other), &user["metadata"]["name"]))
        }
        (_, "HorizontalPodAutoscaler") => {
            spec["scaleTargetRef"]["kind"] == user["kind"]
                && spec["scaleTargetRef"]["name"] == user["metadata"]["name"]
        }
        _ => false,
    }
}

fn kind(object: &Value) -> &str {
    object["kind"].as_str().unwrap_or_default()
}

/// The pod or the pod template of a workload. Null for other objects.
fn pod(object: &Value) -> &Value {
    match kind(object) {
        "Pod" => object,
        "CronJob" => &object["spec"]["jobTemplate"]["spec"]["template"],
        _ => &object["spec"]["template"],
    }
}

fn selector(object: &Value) -> Value {
    match kind(object) {
        "Service" => json!({"matchLabels": object["spec"]["selector"]}),
        "NetworkPolicy" => object["spec"]["podSelector"].clone(),
        _ => object["spec"]["selector"].clone(),
    }
}

fn selects(object: &Value, workload: &Value) -> bool {
    let labels = Labels::deserialize(&pod(workload)["metadata"]["labels"]).unwrap_or_default();
    !pod(workload).is_null()
        && object["metadata"]["namespace"] == workload["metadata"]["namespace"]
        && LabelSelector::deserialize(selector(object)).is_ok_and(|it| it.matches(&labels))
}

fn binds(binding: &Value, account: &Value) -> bool {
    let mut subjects = binding["subjects"].as_array().into_iter().flatten();
    subjects.any(|it| it["kind"] == "ServiceAccount" && it["name"] == *account)
}

/// Whether a name occurs as a whole word, as in a reference, an argument or a URL. Labels and selectors do not count.
fn mentions(value: &Value, name: &Value) -> bool {
    let is_name_char = |c: char| c.is_ascii_alphanumeric() || c == '-';
    match (value, name) {
        (Value::String(text), Value::String(name)) => {
            text.match_indices(name.as_str()).any(|(at, _)| {
                !text[..at].ends_with(is_name_char)
                    && !text[at + name.len()..].starts_with(is_name_char)
            })
        }
        (Value::Array(items), _) => items.iter().any(|it| mentions(it, name)),
        (Value::Object(fields), _) => fields.iter().any(|(key, it)| {
            key != "labels" && !key.to_lowercase().ends_with("selector") && mentions(it, name)
        }),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(kind: &str, name: &str, spec: &Value) -> Value {
        json!({"kind": kind, "metadata": {"name": name}, "spec": spec})
    }

    #[test]
    fn workload_uses_what_it_names_and_what_selects_it() {
        let (labels, none) = (json!({"app": "db"}), Value::Null);
        let pod = json!({"serviceAccountName": "agent", "containers": [{"args": ["--to=http://backup.shop:80"]}],
            "volumes": [{"projected": {"sources": [{"configMap": {"name": "db-settings"}}]}}]});
        let set = object(
            "StatefulSet",
            "db",
            &json!({"template": {"metadata": {"labels": labels}, "spec": pod}}),
        );
        for (kind, name, spec, expected) in [
            ("ConfigMap", "db-settings", &none, true),
            ("ConfigMap", "db", &none, false),
            ("ServiceAccount", "agent", &none, true),
            ("Service", "backup", &none, true),
            ("Service", "a", &json!({"selector": labels}), true),
            ("Service", "a", &json!({"selector": {"app": "web"}}), false),
            ("Service", "a", &none, false),
            ("NetworkPolicy", "a", &json!({"podSelector": {}}), true),
            (
                "PodDisruptionBudget",
                "a",
                &json!({"selector": {"matchLabels": labels}}),
                true,
            ),
            ("Ingress", "db", &none, false),
        ] {
            assert_eq!(
                uses(&set, &object(kind, name, spec)),
                expected,
                "{kind} {name} {spec}"
            );
        }
    }

    #[test]
    fn custom_resource_uses_the_policy_for_its_pods() {
        let spec = json!({"podSelector": {"matchLabels": {"cnpg.io/cluster": "db"}}});
        let policy = object("NetworkPolicy", "a", &spec);
        for (version, kind, expected) in [
            ("postgresql.cnpg.io/v1", "Cluster", true),
            ("v1", "ConfigMap", false),
        ] {
            let user = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "db"}});
            assert_eq!(uses(&user, &policy), expected);
        }
    }
}
