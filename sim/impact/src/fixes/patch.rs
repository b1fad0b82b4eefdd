//! Patches in the format of `kubectl patch`. They are tested by applying the same text that users see.

use super::yaml;
use crate::overlay::{ControllerKey, roll_out};
use quorate_kubernetes::{Controller, Kind, Name, Objects, pod_from_json};
use quorate_manifest::manifest::BudgetRule;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The name prefix of the HorizontalPodAutoscaler that KEDA creates for a ScaledObject.
pub(super) const KEDA_PREFIX: &str = "keda-hpa-";

/// A change to one object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Patch {
    /// The patched object, such as `Deployment shop/web`.
    pub object: String,
    /// The kind of the object, with its API group if it is a custom resource.
    pub kind: String,
    /// The object's namespace, if it has one.
    pub namespace: Option<String>,
    /// The object's name.
    pub name: String,
    /// The value for `kubectl patch --type`.
    pub patch_type: &'static str,
    /// The patch as one line of JSON.
    pub patch: String,
    /// The patch as a YAML file for Kustomize.
    pub yaml: String,
    /// The command for a POSIX shell.
    pub command: String,
    #[serde(skip)]
    target: PatchTarget,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum PatchTarget {
    Controller(ControllerKey),
    Autoscaler(Name),
    Budget(Name),
    Webhooks(Kind, String),
}

impl Patch {
    pub(super) fn new(target: PatchTarget, body: &Value) -> Self {
        let (kind, namespace, name) = match &target {
            PatchTarget::Controller((kind, it)) => {
                (kind.to_string(), Some(&it.namespace), &*it.name)
            }
            PatchTarget::Autoscaler(it) => match it.name.strip_prefix(KEDA_PREFIX) {
                Some(name) => ("ScaledObject.keda.sh".to_owned(), Some(&it.namespace), name),
                None => (
                    "HorizontalPodAutoscaler".to_owned(),
                    Some(&it.namespace),
                    &*it.name,
                ),
            },
            PatchTarget::Budget(it) => (
                "PodDisruptionBudget".to_owned(),
                Some(&it.namespace),
                &*it.name,
            ),
            PatchTarget::Webhooks(kind, name) => (kind.name().to_owned(), None, name.as_str()),
        };
        // A strategic patch finds a webhook by its name. A merge patch replaces whole lists.
        let patch_type = if namespace.is_some() {
            "merge"
        } else {
            "strategic"
        };
        let patch = body.to_string();
        let flag = namespace
            .map(|it| format!(" -n {}", quoted(it)))
            .unwrap_or_default();
        let resource = quoted(&format!("{}/{name}", kind.to_lowercase()));
        Self {
            object: namespace.map_or(format!("{kind} {name}"), |it| format!("{kind} {it}/{name}")),
            command: format!(
                "kubectl patch {resource}{flag} --type {patch_type} -p {}",
                quoted(&patch)
            ),
            yaml: kustomize_file(&kind, namespace, name, body),
            kind,
            namespace: namespace.cloned(),
            name: name.to_owned(),
            patch_type,
            patch,
            target,
        }
    }

    pub(super) fn target(&self) -> &PatchTarget {
        &self.target
    }
}

/// Renders a patch file for Kustomize. `kind` includes its API group if it is a custom resource.
fn kustomize_file(kind: &str, namespace: Option<&String>, name: &str, body: &Value) -> String {
    let kind = kind.split('.').next().unwrap_or(kind);
    let mut metadata = json!({"name": name});
    if let Some(namespace) = namespace {
        metadata["namespace"] = namespace.as_str().into();
    }
    let parts = [
        json!({"apiVersion": Kind::named(kind).map(Kind::api_version)}),
        json!({"kind": kind}),
        json!({"metadata": metadata}),
    ];
    let lines = parts.iter().chain([body]).flat_map(yaml::lines);
    lines.map(|it| it + "\n").collect()
}

fn quoted(word: &str) -> String {
    if word
        .chars()
        .all(|it| it.is_ascii_alphanumeric() || "-./".contains(it))
    {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

fn field<T: DeserializeOwned>(value: &Value, name: &str) -> Option<T> {
    T::deserialize(value.get(name)?).ok()
}

/// Applies patches and rolls out the workloads. Returns `None` if a patch does not fit its object.
pub(super) fn apply<'a>(
    objects: &mut Objects,
    patches: impl Iterator<Item = &'a Patch>,
) -> Option<()> {
    let mut changed = BTreeMap::new();
    for patch in patches {
        let body: Value = serde_json::from_str(&patch.patch).ok()?;
        let spec = &body["spec"];
        match &patch.target {
            PatchTarget::Controller(key) => {
                let mut controller = objects.controllers.get(key)?.clone();
                patch_controller(&mut controller, spec)?;
                changed.insert(key.clone(), controller);
            }
            PatchTarget::Autoscaler(name) => {
                let autoscaler = objects.autoscalers.get_mut(name)?;
                autoscaler.min = field(spec, "minReplicas").or(field(spec, "minReplicaCount"))?;
                let key = (
                    autoscaler.target.kind.clone(),
                    name.sibling(&autoscaler.target.name),
                );
                let controller = objects.controllers.get(&key)?.clone();
                changed.entry(key).or_insert(controller);
            }
            PatchTarget::Budget(name) => {
                objects.budgets.get_mut(name)?.rule =
                    BudgetRule::MaxUnavailable(field(spec, "maxUnavailable")?)
            }
            PatchTarget::Webhooks(kind, name) => {
                let webhooks = objects.webhooks.get_mut(&(*kind, name.clone()))?;
                for entry in body["webhooks"].as_array()? {
                    let webhook = webhooks.iter_mut().find(|it| entry["name"] == it.name)?;
                    webhook.scope.namespace_selector.match_expressions =
                        field(&entry["namespaceSelector"], "matchExpressions")?;
                }
            }
        }
    }
    roll_out(objects, changed);
    Some(())
}

fn patch_controller(controller: &mut Controller, spec: &Value) -> Option<()> {
    if let Some(replicas) = field(spec, "replicas") {
        (controller.replicas, controller.has_replicas) = (replicas, true);
    }
    let Some(fields) = spec["template"]["spec"].as_object() else {
        return Some(());
    };
    let parsed = pod_from_json(spec["template"].to_string().as_bytes())
        .ok()?
        .spec;
    let template = &mut Arc::make_mut(&mut controller.pod).template;
    for (name, value) in fields {
        match name.as_str() {
            "topologySpreadConstraints" => template.spread.clone_from(&parsed.template.spread),
            "tolerations" => template
                .tolerations
                .clone_from(&parsed.template.tolerations),
            "nodeSelector" => template
                .node_selector
                .retain(|key, _| value.get(key) != Some(&Value::Null)),
            "affinity" => template
                .node_affinity
                .clone_from(&parsed.template.node_affinity),
            _ => return None,
        }
    }
    Some(())
}
