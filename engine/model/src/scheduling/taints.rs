//! The taints of a manifest in the scheduler's terms.

use super::pods::taint_effect;
use crate::call::Call;
use crate::resource::ResourceSpec;
use quorate_manifest::manifest::{self, Manifest};
use quorate_placement::{Taint, TaintEffect};

/// Converts a manifest's taints to the scheduler's type.
pub fn placement_taints(taints: &[manifest::Taint]) -> impl Iterator<Item = Taint> {
    taints.iter().map(|taint| Taint {
        key: taint.key.clone(),
        value: taint.value.clone(),
        effect: taint_effect(taint.effect),
    })
}

/// Returns the NoExecute taints. Kubernetes deletes the pods that do not tolerate them, regardless of
/// PodDisruptionBudgets.
#[must_use]
pub fn evicting_taints(taints: &[manifest::Taint]) -> Vec<Taint> {
    let all = placement_taints(taints);
    all.filter(|it| it.effect == TaintEffect::NoExecute)
        .collect()
}

/// Whether any pool has a NoExecute taint, in which case planning needs to know the cluster's pods.
#[must_use]
pub fn has_evicting_taints(manifest: &Manifest) -> bool {
    let mut taints = manifest.spec.node_pools.iter().flat_map(|it| &it.taints);
    taints.any(|taint| taint.effect == manifest::TaintEffect::NoExecute)
}

/// Returns the NoExecute taints that a node is about to get, if the drain call carries the node's spec. Such a drain
/// evicts only the pods that do not tolerate these taints.
#[must_use]
pub fn drained_for(drain: &Call) -> Option<Vec<Taint>> {
    match &drain.resource.as_ref()?.spec {
        ResourceSpec::ControlPlane { metadata, .. } | ResourceSpec::Worker { metadata, .. } => {
            Some(evicting_taints(&metadata.taints))
        }
        _ => None,
    }
}
