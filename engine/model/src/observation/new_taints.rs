//! The nodes that are about to get a NoExecute taint, which evicts their pods.

use super::Observation;
use crate::graph::Desired;
use crate::resource::{Kind, ResourceId};
use crate::scheduling::{evicting_taints, has_evicting_taints};
use quorate_placement::Taint;
use std::collections::BTreeMap;

/// The machines of nodes that get a new NoExecute taint, each with all the NoExecute taints that it will have.
pub type NewTaints = BTreeMap<ResourceId, Vec<Taint>>;

impl Observation {
    /// Returns the nodes that are missing a NoExecute taint of their pool and are due for an update, which sets the
    /// taint. A changed value or effect counts as a new taint. A taint that a user removed is not restored until the
    /// next update.
    pub fn new_taints(&self, desired: &Desired) -> NewTaints {
        let topology = &desired.topology;
        let cluster = self
            .cluster()
            .filter(|_| has_evicting_taints(&topology.manifest));
        let nodes = cluster.into_iter().flat_map(|cluster| &cluster.nodes);
        let tainted_nodes = nodes.filter_map(|node| {
            let pool = &topology.manifest.spec.node_pools[topology.node(&node.machine)?.pool];
            let taints = evicting_taints(&pool.taints);
            let needs_update = |(part, kind)| {
                let spec = desired.with_fingerprint(&node.machine.child(part));
                let fingerprints = spec.zip(self.installed(&node.machine, kind));
                fingerprints.is_some_and(|((_, spec), installed)| spec != installed || node.drained)
            };
            let parts = [
                ("control-plane", Kind::ControlPlane),
                ("worker", Kind::Worker),
            ];
            let is_due = taints.iter().any(|it| !node.evicting_taints.contains(it))
                && parts.into_iter().any(needs_update);
            is_due.then(|| (node.machine.clone(), taints))
        });
        tainted_nodes.collect()
    }
}
