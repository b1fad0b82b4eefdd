//! The desired state of existing machines under earlier manifests. Machines and providers keep only fingerprints, so
//! this is the only way to find old values.

use super::resolve_desired;
use quorate_manifest::manifest::Manifest;
use quorate_model::graph::Desired;
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;
use quorate_model::topology::TopologyInputs;
use std::cmp::Reverse;
use std::sync::Arc;

/// Resolves each manifest to its desired resources, sorted by how well they match the existing machines, best first.
/// Ties keep their order.
#[must_use]
pub fn earlier_states(manifests: &[Arc<Manifest>], observed: &Observation) -> Vec<Desired> {
    let history = &observed.history;
    let mut inputs = TopologyInputs {
        existing: history.prepared.clone(),
        addresses: history
            .peers
            .values()
            .map(|it| (it.machine.clone(), it.address))
            .collect(),
        ..TopologyInputs::default()
    };
    for pool in history.prepared.iter().map(ResourceId::pool) {
        *inputs.sizes.entry(pool.to_owned()).or_default() += 1;
    }
    let resolve = |manifest| resolve_desired(manifest, inputs.clone(), observed).ok();
    let mut states: Vec<_> = manifests.iter().filter_map(resolve).collect();
    states.sort_by_key(|state| {
        let nodes = state.topology.nodes.iter();
        let scores = nodes.map(|node| {
            if history.prepared.contains(&node.id) {
                1
            } else {
                -1
            }
        });
        Reverse(scores.sum::<i64>())
    });
    states
}
