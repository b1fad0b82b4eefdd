//! The design that actually results from a change: local volumes stay on the machines that the change keeps, regardless
//! of where a new cluster would put them.

use super::planned::planned_change;
use crate::design::{Design, KeptVolumes, LostParts};
use crate::placement::PodPlacement;
use quorate_manifest::manifest::{Manifest, Role, Workload};
use quorate_manifest::text::list_names;
use quorate_model::topology::{MeshFull, Node};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The design of `new` when it is applied to a cluster that runs as `before`. If no local volume stays, this equals the
/// design of a new cluster.
pub(crate) fn design_after(before: &Design, new: &Arc<Manifest>) -> Result<Design, MeshFull> {
    with_kept_volumes(before, new)?.map_or_else(|| Design::of(new), Ok)
}

/// Like [`design_after`], but returns `None` if no local volume stays or the change is refused.
fn with_kept_volumes(before: &Design, new: &Arc<Manifest>) -> Result<Option<Design>, MeshFull> {
    let old = &before.manifest.spec;
    if !old.workloads.iter().any(|it| old.has_local_volumes(it)) {
        return Ok(None);
    }
    let planned = planned_change(before, new)?;
    if !planned.problems.is_empty() {
        return Ok(None);
    }
    let mut design = planned.design;
    let nodes = design.nodes().iter().enumerate();
    let indices: BTreeMap<_, _> = nodes.map(|(at, node)| (&node.id, at)).collect();
    let new_index = |node: &Node| indices.get(&node.id).copied();
    let placed = PodPlacement::scheduled(before, &LostParts::default());
    let mut kept = KeptVolumes {
        pods: BTreeMap::new(),
        old_nodes: before.nodes().iter().filter_map(new_index).collect(),
    };
    for (at, workload) in new.spec.workloads.iter().enumerate() {
        let is_same = |it: &Workload| it.name == workload.name && old.has_local_volumes(it);
        let old_index = old.workloads.iter().position(is_same);
        let Some(old_index) = old_index.filter(|_| new.spec.has_local_volumes(workload)) else {
            continue;
        };
        for (ordinal, node) in (0..workload.replicas as usize).zip(&placed.pods[old_index]) {
            let node = node.and_then(|node| new_index(&before.nodes()[node]));
            kept.pods.extend(node.map(|node| ((at, ordinal), node)));
        }
    }
    design.kept_volumes = kept;
    Ok((!design.kept_volumes.pods.is_empty()).then_some(design))
}

/// If the change adds workers in zones that had none, explains that local volumes stay and how to move them.
pub(crate) fn kept_volumes_sentence(design: &Design) -> Option<String> {
    let (kept, nodes) = (&design.kept_volumes, design.nodes());
    kept.pods.first_key_value()?;
    let location = |at: usize| (&nodes[at].provider, &nodes[at].region, &nodes[at].zone);
    let (old, new): (Vec<_>, Vec<_>) =
        (design.nodes_with_role(Role::Worker)).partition(|at| kept.old_nodes.contains(at));
    let old: BTreeSet<_> = old.into_iter().map(location).collect();
    new.into_iter().find(|at| !old.contains(&location(*at)))?;
    let workloads = &design.manifest.spec.workloads;
    let names = kept.pods.keys().map(|(at, _)| workloads[*at].name.clone());
    let providers = kept.pods.values().map(|at| nodes[*at].provider.clone());
    let (names, providers) = (
        list_names(&names.collect()),
        list_names(&providers.collect()),
    );
    Some(format!(
        "The local volumes of {names} stay on the machines that are kept at {providers}, and the \
         new design is evaluated with that placement. To move the replicas of a database, give \
         it a strict `spread` and replace these machines, for example by changing their image: \
         `apply` then moves one replica at a time."
    ))
}
