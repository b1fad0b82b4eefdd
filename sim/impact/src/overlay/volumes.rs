//! The volumes that are provisioned for new pods.

use quorate_kubernetes::{Claim, Name, Objects, PersistentVolume};
use quorate_placement::{Node, NodeSelector, label};
use std::sync::Arc;

/// Binds each new claim of a scheduled pod to a new volume, modeled on an existing volume of its StorageClass.
pub(super) fn provision(objects: &mut Objects, pod_name: &Name) {
    let pod = objects.pods.get(pod_name);
    let Some((spec, node)) = pod.and_then(|it| Some((Arc::clone(&it.spec), it.node.clone()?)))
    else {
        return;
    };
    for key in spec.claims.iter().map(|it| pod_name.sibling(it)) {
        let Some(mut claim) = objects
            .claims
            .get(&key)
            .filter(|it| it.volume.is_none())
            .cloned()
        else {
            continue;
        };
        let node = &objects.nodes[&node].placement;
        let volume = copy_example(objects, &claim, node).unwrap_or_else(|| {
            let zone = node.labels.get(label::ZONE).filter(|_| !claim.is_shared());
            PersistentVolume {
                affinity: zone.map(|it| NodeSelector::label(label::ZONE, it)),
                is_shared: claim.is_shared(),
                is_location_assumed: claim.is_shared(),
                ..PersistentVolume::default()
            }
        });
        if example_volume(objects, &claim).is_none()
            && let Some(pod) = objects.pods.get_mut(pod_name)
        {
            let why = "no volume in the dump shows which nodes can reach its new volume";
            Arc::make_mut(&mut pod.spec)
                .unknown_rules
                .push(why.to_owned());
        }
        claim.volume = Some(key.to_string());
        objects.volumes.insert(key.to_string(), volume);
        objects.claims.insert(key, claim);
    }
}

fn example_volume<'a>(objects: &'a Objects, claim: &Claim) -> Option<&'a PersistentVolume> {
    let default = objects
        .storage_classes
        .iter()
        .find(|it| it.1.is_default)
        .map(|it| it.0);
    let class = claim.class.as_ref().or(default);
    let claims = objects.claims.values();
    let alike = claims
        .filter(|it| it.class.as_ref().or(default) == class && it.is_shared() == claim.is_shared());
    // Only the volumes that are provisioned here have a slash in their names.
    let mut names = alike
        .filter_map(|it| it.volume.as_ref())
        .filter(|it| !it.contains('/'));
    names.find_map(|it| objects.volumes.get(it))
}

fn copy_example(objects: &Objects, claim: &Claim, node: &Node) -> Option<PersistentVolume> {
    let mut volume = example_volume(objects, claim)?.clone();
    for term in volume
        .affinity
        .iter_mut()
        .flat_map(|it| &mut it.node_selector_terms)
    {
        for condition in &mut term.match_expressions {
            let node_value = node.labels.get(&condition.key);
            if let Some(node_value) = node_value.filter(|it| !condition.values.contains(it)) {
                condition.values = vec![node_value.clone()];
            }
        }
        for condition in &mut term.match_fields {
            condition.values = vec![node.name.clone()];
        }
    }
    volume.zone = volume
        .zone
        .map(|other| node.labels.get(label::ZONE).cloned().unwrap_or(other));
    Some(volume)
}
