//! The part of Rook's operator that decides when a new worker gets its OSD.
//!
//! A reconciliation creates OSDs on the nodes that are ready when it starts. Then it updates every OSD, each only once
//! `ceph osd ok-to-stop` agrees, and no other reconciliation starts until then (`pkg/operator/ceph/cluster/osd`). Rook
//! 1.15 waits indefinitely, as this model does; 1.20 starts over after 20 minutes.

use super::min_size;
use crate::storage::nodes::{StorageNode, StorageNodes};
use crate::storage::replicas::ReplicaSet;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

/// With fewer OSDs than this, Rook skips the `ok-to-stop` check.
const MIN_CHECKED_OSDS: usize = 3;

/// One process of the operator.
#[derive(Debug, Clone, Default)]
pub(super) struct RookOperator {
    /// The number of OSDs at the start of the last reconciliation; `None` before the first.
    osd_count: Option<usize>,
    /// The nodes whose OSDs the current reconciliation has not updated yet.
    queue: Vec<usize>,
    /// The node names that the operator has seen. A new node with one of these names triggers no reconciliation.
    seen_nodes: BTreeSet<ResourceId>,
}

impl RookOperator {
    pub(super) fn observe(&mut self, nodes: &mut StorageNodes, groups: &[ReplicaSet]) {
        let count = osds(nodes).count();
        let is_refused =
            |osd: &usize| count >= MIN_CHECKED_OSDS && !ok_to_stop(*osd, nodes, groups);
        self.queue.retain(is_refused);
        // Deleting an OSD's Deployment also triggers a reconciliation.
        let is_due = self.osd_count != Some(count)
            || awaiting_osd(nodes).any(|at| !self.seen_nodes.contains(&nodes[at].spec.id));
        if !is_due || !self.queue.is_empty() {
            return;
        }
        self.queue = osds(nodes).collect();
        for at in awaiting_osd(nodes).collect::<Vec<_>>() {
            nodes[at].awaits_osd = false;
        }
        self.osd_count = Some(osds(nodes).count());
        let names = osds(nodes).map(|at| nodes[at].spec.id.clone());
        self.seen_nodes.extend(names);
    }

    /// The nodes that still wait for an OSD, although the operator has already reconciled.
    pub(super) fn nodes_without_osd(&self, nodes: &StorageNodes) -> impl Iterator<Item = usize> {
        awaiting_osd(nodes).filter(|_| self.osd_count.is_some())
    }
}

fn select(nodes: &StorageNodes, test: fn(&StorageNode) -> bool) -> impl Iterator<Item = usize> {
    let found = nodes.iter().filter(move |(_, node)| test(node));
    found.map(|(at, _)| at)
}

fn osds(nodes: &StorageNodes) -> impl Iterator<Item = usize> {
    select(nodes, |it| {
        it.is_enrolled && !it.awaits_osd && it.spec.capacity != Some(0)
    })
}

fn awaiting_osd(nodes: &StorageNodes) -> impl Iterator<Item = usize> {
    select(nodes, |it| it.awaits_osd && it.is_schedulable())
}

/// Whether every placement group on an OSD would stay active without it.
fn ok_to_stop(osd: usize, nodes: &StorageNodes, groups: &[ReplicaSet]) -> bool {
    groups.iter().all(|group| {
        let serving = || group.good().filter(|it| nodes[it.node].works());
        serving().all(|it| it.node != osd) || serving().count() > min_size(group.desired) as usize
    })
}
