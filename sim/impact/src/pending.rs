//! The pending pods of a dump that losing nodes can unblock, because that changes their topology spread.

use crate::evaluator::{Behavior, BlockedPod, Evaluator};
use crate::model::{Model, owners};
use quorate_kubernetes::{Name, OwnerKind, Pod};
use quorate_placement::{self as placement, Cluster, LabelSelector, WhenUnsatisfiable};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Adds the pods that fit on no node to `evaluator`, and their templates to `cluster`. Their ids continue after those
/// of the model's pods.
pub(crate) fn add_blocked(model: &Model<'_>, cluster: &mut Cluster, evaluator: &mut Evaluator) {
    let mut by_template = BTreeMap::new();
    let pods = model
        .objects
        .pods
        .iter()
        .filter(|it| may_wait_for_spread(it.1));
    for ((name, object), id) in pods.zip(model.pods.len()..) {
        let cached = by_template
            .entry((Arc::as_ptr(&object.spec), &object.owner))
            .or_insert_with(|| {
                let mut spec = model.objects.resolve(&object.spec);
                let (controller, _) = owners(model.objects, name, object);
                spec.template.owner_selector = controller.and_then(|it| it.selector.clone());
                evaluator.behaviors.push(Behavior {
                    grace: spec.grace,
                    ..Behavior::default()
                });
                let mut siblings = siblings(model, name, object);
                // A pod cannot serve in place of a sibling if it has its own volume, or may not start at all.
                if !spec.claims.is_empty() || !spec.unknown_rules.is_empty() {
                    siblings.clear();
                }
                let pod = placement::Pod {
                    template: cluster.add_template(spec.template),
                    id,
                };
                // If the pod already fits, the dump does not show what it is waiting for.
                cluster
                    .best_node(pod, 0)
                    .is_none()
                    .then_some(BlockedPod { pod, siblings })
            });
        if let Some(mut blocked) = cached.clone() {
            blocked.pod.id = id;
            evaluator.blocked.push(blocked);
        }
    }
}

fn may_wait_for_spread(pod: &Pod) -> bool {
    let mut spread = pod.spec.template.spread.iter();
    pod.node.is_none()
        && pod.unplaced.is_none()
        && !(pod.is_finished || pod.is_terminating)
        && spread.any(|it| it.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule)
}

/// Returns the ready pods of the same controller, except those in a Service or budget that does not select `pod`.
fn siblings(model: &Model<'_>, name: &Name, pod: &Pod) -> Vec<placement::Pod> {
    let services = model
        .objects
        .services
        .iter()
        .map(|it| (it.0, &it.1.selector));
    let budgets = model
        .objects
        .budgets
        .iter()
        .map(|it| (it.0, &it.1.selector));
    let unmatched_selectors: Vec<_> = services
        .chain(budgets)
        .filter(|it| it.0.namespace == name.namespace)
        .filter_map(|it| it.1.as_ref())
        .filter(|it| !it.matches(&pod.spec.template.labels))
        .collect();
    let mut found = model.serving_pods(&model.select(&name.namespace, &LabelSelector::default()));
    found.retain(|id| {
        let sibling = &model.pods[*id];
        sibling.object.owner == pod.owner
            && matches!(
                sibling.owner_kind(),
                Some(OwnerKind::ReplicaSet | OwnerKind::StatefulSet)
            )
            && !unmatched_selectors
                .iter()
                .any(|it| it.matches(&sibling.object.spec.template.labels))
    });
    found
        .into_iter()
        .map(|id| model.scheduler_pod(id))
        .collect()
}
