//! Writes a workload as a controller that depends neither on the old nodes nor on their storage.

use super::workload::{DumpItems, MovingWorkload, requests};
use quorate_kubernetes::{Claim, Objects, OwnerKind};
use quorate_placement::label;
use serde_json::{Value, json};

pub(super) fn remove(object: &mut Value, fields: &[&str]) {
    if let Some(object) = object.as_object_mut() {
        object.retain(|key, _| !fields.contains(&key.as_str()));
    }
}

/// Filters the list in a field, if there is one.
pub(super) fn retain(object: &mut Value, field: &str, keeps: impl FnMut(&Value) -> bool) {
    if let Some(Value::Array(items)) = object.get_mut(field) {
        items.retain(keeps);
    }
}

pub(super) fn metadata(workload: &MovingWorkload<'_>, name: &str) -> Value {
    let mut metadata = json!({"name": name, "namespace": workload.name.namespace});
    if let Some(controller) = workload.controller.filter(|it| !it.annotations.is_empty()) {
        metadata["annotations"] = json!(controller.annotations);
    }
    if workload.is_task() {
        metadata["annotations"]["quorate.dev/ephemeral"] = "true".into();
    }
    metadata
}

pub(super) fn workload_spec(
    objects: &Objects,
    items: &DumpItems<'_>,
    workload: &MovingWorkload<'_>,
) -> Value {
    let kind = workload
        .kind
        .as_ref()
        .filter(|_| workload.controller.is_some());
    let old_spec = &items.get(
        &kind.map(ToString::to_string).unwrap_or_default(),
        &workload.name,
    )["spec"];
    let template = match workload.controller.and_then(|it| it.workload_ref.as_ref()) {
        Some(it) => {
            &items.get(&it.kind.to_string(), &workload.name.sibling(&it.name))["spec"]["template"]
        }
        None => old_spec
            .pointer("/jobTemplate/spec/template")
            .unwrap_or(&old_spec["template"]),
    };
    let running = workload
        .pods
        .first()
        .map(|(name, _)| &items.get("Pod", name)["spec"]);
    let mut pod = pod_spec(workload, &template["spec"], running);
    let mut labels = workload.declared_spec().template.labels.clone();
    for (_, other) in workload
        .pods
        .iter()
        .filter(|_| workload.controller.is_none())
    {
        labels.retain(|key, value| other.spec.template.labels.get(key) == Some(&*value));
    }
    if labels.is_empty() {
        labels.insert(
            "quorate.dev/workload".to_owned(),
            workload.name.name.clone(),
        );
    }
    let mut spec = json!({"replicas": workload.replicas, "selector": {"matchLabels": labels}});
    for field in [
        "selector",
        "minReadySeconds",
        "strategy",
        "ordinals",
        "podManagementPolicy",
    ] {
        // The selector of a ReplicationController has another format.
        let is_flat = field == "selector" && kind == Some(&OwnerKind::ReplicationController);
        if let Some(value) = old_spec.get(field).filter(|_| !is_flat) {
            spec[field] = value.clone();
        }
    }
    let claims = claim_templates(objects, workload);
    retain(&mut pod, "volumes", |volume| {
        let claim = volume["persistentVolumeClaim"]["claimName"].as_str();
        claim.is_none_or(|name| {
            !workload.is_task() && claims.iter().all(|it| it["metadata"]["name"] != name)
        })
    });
    if !claims.is_empty() {
        spec["volumeClaimTemplates"] = claims.into();
    }
    match workload.new_kind() {
        "DaemonSet" => remove(&mut spec, &["replicas"]),
        "Deployment" => remove(&mut spec, &["ordinals", "podManagementPolicy"]),
        _ => {}
    }
    spec["template"] = json!({"metadata": {"labels": labels}, "spec": pod});
    if !workload.declared_spec().annotations.is_empty() {
        spec["template"]["metadata"]["annotations"] = json!(workload.declared_spec().annotations);
    }
    spec
}

/// Returns the pod spec of the template, completed from a running pod. Only a running pod shows what admission adds,
/// such as sidecars.
fn pod_spec(workload: &MovingWorkload<'_>, template: &Value, running: Option<&Value>) -> Value {
    let mut pod = template.clone();
    match running {
        Some(running) if template.is_null() => {
            pod = running.clone();
            retain(&mut pod, "tolerations", |it| {
                it["tolerationSeconds"] != 300
                    || (it["key"] != label::NOT_READY && it["key"] != label::UNREACHABLE)
            });
        }
        Some(running) if requests(workload.spec) >= requests(workload.declared_spec()) => {
            for field in [
                "containers",
                "initContainers",
                "resources",
                "overhead",
                "priority",
            ] {
                if let Some(value) = running.get(field) {
                    pod[field] = value.clone();
                }
            }
        }
        _ => {}
    }
    remove(&mut pod, &["nodeName", "restartPolicy"]);
    pod
}

/// Keeps only the tolerations for node conditions. Returns whether there were others.
pub(super) fn remove_tolerations(pod: &mut Value) -> bool {
    let before = pod["tolerations"].clone();
    retain(pod, "tolerations", |it| {
        it["key"]
            .as_str()
            .is_some_and(|key| key.starts_with("node.kubernetes.io/"))
    });
    pod["tolerations"] != before
}

/// Returns the claim templates for the per-pod volumes of a StatefulSet, in the default StorageClass.
fn claim_templates(objects: &Objects, workload: &MovingWorkload<'_>) -> Vec<Value> {
    let size = |name: &str| {
        objects
            .claims
            .get(&workload.name.sibling(name))
            .map_or(0, Claim::size)
    };
    let template = |name: &str, bytes: u64| {
        let storage = format!("{}Mi", bytes.div_ceil(1 << 20));
        json!({"metadata": {"name": name}, "spec": {"resources": {"requests": {"storage": storage}}}})
    };
    let mut templates = Vec::new();
    if let Some(controller) = workload.controller {
        for (name, claim) in &controller.claim_templates {
            // Expanding a volume does not change its claim template, so take the largest size of any claim.
            let sizes = workload
                .pods
                .iter()
                .map(|(pod, _)| size(&format!("{name}-{}", pod.name)));
            templates.push(template(name, sizes.fold(claim.size(), u64::max)));
        }
    } else if workload.new_kind() == "StatefulSet" {
        for name in &workload.spec.claims {
            if workload
                .pods
                .iter()
                .skip(1)
                .all(|(_, pod)| !pod.spec.claims.contains(name))
            {
                templates.push(template(name, size(name)));
            }
        }
    }
    templates
}
