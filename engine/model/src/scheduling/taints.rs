//! The taints of a manifest in the scheduler's terms.

use super::pods::taint_effect;
use crate::call::Call;
use crate::resource::ResourceSpec;
use quorate_manifest::manifest::{self, Manifest};
use quorate_placement::{Taint, TaintEffect};

/// All of these taints.
pub fn placement_taints(taints: &[manifest::Taint]) -> impl Iterator<Item = Taint> {
    taints.iter().map(|taint| Taint {
        key: taint.key.clone(),
        value: taint.value.clone(),
        effect: taint_effect(taint.effect),
    })
}

/// Those with the effect NoExecute. Kubernetes deletes the pods that do not tolerate them, without regard to
/// PodDisruptionBudgets.
#[must_use]
pub fn evicting_taints(taints: &[manifest::Taint]) -> Vec<Taint> {
    let all = placement_taints(taints);
    all.filter(|it| it.effect == TaintEffect::NoExecute)
        .collect()
}

/// Whether any pool has such a taint. Then a plan needs to know the pods.
#[must_use]
pub fn has_evicting_taints(manifest: &Manifest) -> bool {
    let mut taints = manifest.spec.node_pools.iter().flat_map(|it| &it.taints);
    taints.any(|taint| taint.effect == manifest::TaintEffect::NoExecute)
}

/// The taints that a drain prepares, if it carries the spec of its node. Then it evicts only the pods that do not
/// tolerate them.
#[must_use]
pub fn drained_for(drain: &Call) -> Option<Vec<Taint>> {
    match &drain.resource.as_ref()?.spec {
        ResourceSpec::ControlPlane { place, .. } | ResourceSpec::Worker { place, .. } => {
            Some(evicting_taints(&place.taints))
        }
        _ => None,
    }
}
