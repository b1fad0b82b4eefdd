//! Generates Kubernetes objects for the user's workloads.
//!
//! The objects have only the fields that follow from the manifest, so that server-side apply can merge them into the
//! workloads that the user deploys.

pub(crate) mod placement;
mod services;

pub use services::services;

use placement::{affinity, disruption_budget, priority_class};
use quorate_manifest::manifest::{Manifest, Workload};
use quorate_model::scheduling::NAME;
use serde_json::{Value, json};

/// Returns the PriorityClasses, and each workload's placement and PodDisruptionBudget. A stateful workload becomes a
/// StatefulSet, any other a Deployment. Workloads read from a Kubernetes object already have these and are skipped.
#[must_use]
pub fn workloads(manifest: &Manifest) -> Vec<Value> {
    let objects_of = |workload: &Workload| {
        let budget = disruption_budget(manifest, workload);
        std::iter::once(partial_object(manifest, workload)).chain(budget)
    };
    let mut classes = Vec::new();
    for class in manifest.spec.workloads.iter().filter_map(priority_class) {
        if !classes.contains(&class) {
            classes.push(class);
        }
    }
    let declared = manifest
        .spec
        .workloads
        .iter()
        .filter(|it| it.object.is_none());
    let parts = declared.flat_map(objects_of);
    classes.into_iter().chain(parts).collect()
}

fn partial_object(manifest: &Manifest, workload: &Workload) -> Value {
    let kind = if workload.is_stateful() {
        "StatefulSet"
    } else {
        "Deployment"
    };
    json!({
        "apiVersion": "apps/v1", "kind": kind,
        "metadata": {"name": workload.name},
        "spec": {"template": {
            "metadata": {"labels": {NAME: workload.name}},
            "spec": affinity(manifest, workload),
        }},
    })
}
