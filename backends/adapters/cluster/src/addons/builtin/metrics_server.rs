//! Runs metrics-server on every control plane node, so that metrics are available whenever the API is.

use crate::addons::release_edits::{adapt_probes, container, find_object, remove_field};
use crate::api::CONTROL_PLANE;
use quorate_manifest::manifest::Builtin;
use quorate_model::call::ApiError;
use quorate_model::graph::builtin::version;
use serde_json::{Value, json};

const NAME: &str = "metrics-server";
/// The image in the sources of a release, which the project's kustomization replaces.
const PLACEHOLDER_IMAGE: &str = "gcr.io/k8s-staging-metrics-server/metrics-server:master";
const REPOSITORY: &str = "registry.k8s.io/metrics-server";
const PRIORITY_CLASS: &str = "quorate-metrics-server";

pub(super) fn adapt(
    objects: &mut Vec<Value>,
    repository: Option<&str>,
    prefers_same_node: bool,
) -> Result<(), ApiError> {
    let daemon_set = find_object(objects, "Deployment", NAME)?;
    let server = container(daemon_set, NAME)?;
    if server["image"] == PLACEHOLDER_IMAGE {
        // A custom repository gets no subdirectory, as with kubeadm's CoreDNS image.
        let repository = repository.unwrap_or(REPOSITORY);
        server["image"] = json!(format!(
            "{repository}/{NAME}:v{}",
            version(Builtin::MetricsServer)
        ));
    }
    adapt_probes(server);
    daemon_set["kind"] = json!("DaemonSet");
    let spec = &mut daemon_set["spec"];
    for field in ["replicas", "strategy", "progressDeadlineSeconds"] {
        remove_field(spec, field);
    }
    let selector = json!({"k8s-app": NAME});
    spec["selector"] = json!({"matchLabels": selector});
    spec["template"]["metadata"]["labels"]["k8s-app"] = json!(NAME);
    let pod = &mut spec["template"]["spec"];
    pod["nodeSelector"][CONTROL_PLANE] = json!("");
    pod["tolerations"] = json!([{"operator": "Exists"}]);
    pod["priorityClassName"] = json!(PRIORITY_CLASS);

    let service = &mut find_object(objects, "Service", NAME)?["spec"];
    service["selector"] = selector;
    if prefers_same_node {
        service["trafficDistribution"] = json!("PreferSameNode");
    }
    // The upstream PriorityClass would preempt workloads on a full node that also has the worker role.
    objects.push(json!({
        "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass",
        "metadata": {"name": PRIORITY_CLASS}, "value": 1_000_000_000, "preemptionPolicy": "Never",
    }));
    Ok(())
}
