//! Translates advice for an imported workload into a change of its Kubernetes object.

use quorate_manifest::manifest::{Manifest, WorkloadObject};
use quorate_model::scheduling::pod_template;
use quorate_placement::SpreadConstraint;
use quorate_planning::advice::PatchOperation;
use serde_json::{Value, json};
use std::sync::Arc;

/// Returns the object that an operation on `before` affects, and the equivalent operation on that object. `after` is
/// the patched manifest. Returns `None` if the operation affects the manifest itself.
pub(super) fn object_operation<'a>(
    before: &'a Manifest,
    after: &Manifest,
    operation: &PatchOperation,
) -> Option<(&'a WorkloadObject, PatchOperation)> {
    let PatchOperation::Add { path, value } = operation else {
        return None;
    };
    let (index, field) = path.strip_prefix("/spec/workloads/")?.split_once('/')?;
    let at: usize = index.parse().ok()?;
    let object = before.spec.workloads.get(at)?.object.as_deref()?;
    let (path, value) = match field {
        "replicas" => ("/spec/replicas", value.clone()),
        "spread" => {
            let added = pod_template(after, after.spec.workloads.get(at)?)
                .spread
                .pop()?;
            (
                "/spec/template/spec/topologySpreadConstraints/-",
                constraint(&added),
            )
        }
        _ => return None,
    };
    let path = path.to_owned();
    Some((object, PatchOperation::Add { path, value }))
}

fn constraint(it: &SpreadConstraint) -> Value {
    let labels = it.selector.as_ref().map(|selector| &selector.match_labels);
    json!({
        "maxSkew": it.max_skew, "topologyKey": it.topology_key, "whenUnsatisfiable": it.when_unsatisfiable,
        "nodeTaintsPolicy": it.node_taints_policy, "labelSelector": {"matchLabels": labels},
    })
}

/// Normalizes a manifest for comparison: ignores line numbers, and whether advice is in the manifest or its objects.
pub(super) fn normalized(mut manifest: Manifest) -> Manifest {
    for at in 0..manifest.spec.workloads.len() {
        let pod = pod_template(&manifest, &manifest.spec.workloads[at]);
        let workload = &mut manifest.spec.workloads[at];
        if let Some(object) = workload.object.as_mut().map(Arc::make_mut) {
            (object.pod, object.line) = (Arc::new(pod), 0);
            // A PodDisruptionBudget given as a percentage changes with the replicas.
            (object.spread, object.budget) = (None, 0);
            workload.spread = None;
        }
    }
    manifest
}
