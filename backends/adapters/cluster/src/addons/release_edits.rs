//! Finds and changes parts of an upstream release's objects.

use quorate_model::call::{ApiError, ErrorClass};
use serde_json::Value;

pub(super) fn find_object<'a>(
    objects: &'a mut [Value],
    kind: &str,
    name: &str,
) -> Result<&'a mut Value, ApiError> {
    let mut objects = objects.iter_mut();
    let found = objects.find(|object| object["kind"] == kind && object["metadata"]["name"] == name);
    found.ok_or_else(|| unexpected_manifest(&format!("{kind} {name}")))
}

/// A container in the pod template of an object.
pub(super) fn container<'a>(object: &'a mut Value, name: &str) -> Result<&'a mut Value, ApiError> {
    let containers = object.pointer_mut("/spec/template/spec/containers");
    let mut containers = containers
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten();
    let found = containers.find(|container| container["name"] == name);
    found.ok_or_else(|| unexpected_manifest(&format!("the container {name}")))
}

pub(super) fn remove_field(object: &mut Value, field: &str) {
    if let Some(fields) = object.as_object_mut() {
        fields.remove(field);
    }
}

/// Makes a container ready as soon as it responds. Its probes tolerate failures for at least as long as before.
pub(super) fn adapt_probes(container: &mut Value) {
    for name in ["startupProbe", "readinessProbe", "livenessProbe"] {
        let Some(probe) = container.get_mut(name).filter(|it| it.is_object()) else {
            continue;
        };
        // With the default of 1 s, the kubelet keeps restarting the container on a busy node.
        probe["timeoutSeconds"] = probe["timeoutSeconds"].as_u64().unwrap_or(1).max(5).into();
        if name == "livenessProbe" {
            continue;
        }
        let period = probe["periodSeconds"].as_u64().unwrap_or(10);
        let failures = probe["failureThreshold"].as_u64().unwrap_or(3);
        probe["initialDelaySeconds"] = 0.into();
        probe["periodSeconds"] = 2.into();
        probe["failureThreshold"] = period.saturating_mul(failures).div_ceil(2).into();
    }
}

pub(super) fn unexpected_manifest(part: &str) -> ApiError {
    let message = format!("cannot find {part} at the expected place in the installation manifest");
    ApiError::new(ErrorClass::Invalid, message)
}
