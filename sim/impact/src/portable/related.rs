//! The objects that move together with the workloads: Services, budgets, claims, policies and webhooks.

use super::object::{remove, retain};
use super::system::is_system_name;
use super::workload::{DumpItems, MovingWorkload, name_in};
use quorate_kubernetes::{Name, Objects, ServiceType};
use quorate_placement::LabelSelector;
use serde_json::Value;
use std::collections::BTreeSet;

fn selects(
    owner: &Name,
    selector: Option<&LabelSelector>,
    workloads: &[MovingWorkload<'_>],
) -> bool {
    selector.is_some_and(|selector| workloads.iter().any(|it| it.is_selected(owner, selector)))
}

pub(super) fn related_objects(
    objects: &Objects,
    items: &DumpItems<'_>,
    moving: &[MovingWorkload<'_>],
    staying: &[MovingWorkload<'_>],
) -> Vec<Value> {
    let stays = |service: &Name| {
        let selector = objects
            .services
            .get(service)
            .and_then(|it| it.selector.as_ref());
        !selects(service, selector, moving)
            && (is_system_name(service) || selects(service, selector, staying))
    };
    let mut related = Vec::new();
    for ((kind, name), item) in &items.0 {
        let mut in_namespace = moving
            .iter()
            .filter(|it| it.name.namespace == name.namespace);
        let moves = match kind.as_str() {
            "Namespace"
            | "PriorityClass"
            | "MutatingWebhookConfiguration"
            | "ValidatingWebhookConfiguration" => true,
            "LimitRange" | "ResourceQuota" => in_namespace.next().is_some(),
            "PersistentVolumeClaim" => {
                in_namespace.any(|it| it.declared_spec().claims.contains(&name.name))
            }
            "Service" => !stays(name),
            "PodDisruptionBudget" => {
                let budget = objects.budgets.get(name);
                let selector = budget.and_then(|it| it.selector.as_ref());
                // An operator's own budgets select role labels that no pod template has, and they delay no drain.
                in_namespace.any(|it| {
                    selector.is_some_and(|selector| it.is_selected(name, selector))
                        && !it.software().iter().any(|program| program.releases_budget)
                })
            }
            _ => false,
        };
        if !moves {
            continue;
        }
        let mut item = Value::clone(item);
        remove(&mut item, &["status"]);
        remove(
            &mut item["metadata"],
            &["uid", "resourceVersion", "creationTimestamp"],
        );
        if kind == "PersistentVolumeClaim" {
            remove(
                &mut item["spec"],
                &["storageClassName", "volumeName", "selector"],
            );
        }
        retain(&mut item, "webhooks", |it| {
            !stays(&name_in(&it["clientConfig"]["service"]))
        });
        related.push(item);
    }
    related
}

/// Returns notes on the Services and claims that have no counterpart in the new cluster yet.
pub(super) fn notes<'a>(
    objects: &'a Objects,
    moving: &[MovingWorkload<'_>],
) -> Vec<(&'static str, &'a Name)> {
    let mut mounted_claims = BTreeSet::new();
    for workload in moving.iter().filter(|it| it.has_claims()) {
        let specs = workload
            .pods
            .iter()
            .map(|(_, pod)| &*pod.spec)
            .chain([workload.declared_spec()]);
        mounted_claims.extend(
            specs
                .flat_map(|it| &it.claims)
                .map(|it| workload.name.sibling(it)),
        );
    }
    let unused_claims = objects
        .claims
        .keys()
        .filter(|it| !mounted_claims.contains(*it));
    let exposed_services = objects.services.iter().filter(|(name, it)| {
        matches!(it.kind, ServiceType::NodePort | ServiceType::LoadBalancer)
            && selects(name, it.selector.as_ref(), moving)
    });
    let unused_claims = unused_claims.map(|name| {
        (
            "Claims that are not counted, because no lasting pod mounts them",
            name,
        )
    });
    let exposed_services = exposed_services.map(|(name, _)| {
        (
            "Services that need a listener if they are to be public",
            name,
        )
    });
    unused_claims.chain(exposed_services).collect()
}
