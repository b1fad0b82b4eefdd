//! Rook's operator, as far as it decides when a new worker gets its OSD.
//!
//! A reconciliation makes OSDs on the nodes that are ready at its start. Then it updates every OSD, each only when
//! `ceph osd ok-to-stop` agrees, and no other reconciliation begins before that (`pkg/operator/ceph/cluster/osd`). Rook
//! 1.15 waits without a limit, as this model does; 1.20 begins again after 20 minutes.

use super::min_size;
use crate::storage::nodes::{StorageNode, StorageNodes};
use crate::storage::replicas::ReplicaSet;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

/// With fewer OSDs, Rook does not ask whether one may stop.
const FEWEST_ASKED: usize = 3;

/// One process of the operator.
#[derive(Debug, Clone, Default)]
pub(super) struct RookOperator {
    /// The number of OSDs at the start of the last reconciliation; none before the first.
    osds: Option<usize>,
    /// The nodes whose OSDs the current reconciliation has not updated yet.
    queue: Vec<usize>,
    /// The names of the nodes that it has seen. Another node of such a name begins no reconciliation.
    seen: BTreeSet<ResourceId>,
}

impl RookOperator {
    pub(super) fn observe(&mut self, nodes: &mut StorageNodes, groups: &[ReplicaSet]) {
        let count = osds(nodes).count();
        let is_refused = |osd: &usize| count >= FEWEST_ASKED && !ok_to_stop(*osd, nodes, groups);
        self.queue.retain(is_refused);
        // The deletion of an OSD's Deployment begins one, too.
        let is_due = self.osds != Some(count)
            || waiting(nodes).any(|at| !self.seen.contains(&nodes[at].spec.id));
        if !is_due || !self.queue.is_empty() {
            return;
        }
        self.queue = osds(nodes).collect();
        for at in waiting(nodes).collect::<Vec<_>>() {
            nodes[at].awaits_osd = false;
        }
        self.osds = Some(osds(nodes).count());
        let names = osds(nodes).map(|at| nodes[at].spec.id.clone());
        self.seen.extend(names);
    }

    /// The nodes that wait for an OSD, although the operator has started before.
    pub(super) fn overlooked(&self, nodes: &StorageNodes) -> impl Iterator<Item = usize> {
        waiting(nodes).filter(|_| self.osds.is_some())
    }
}

fn such(nodes: &StorageNodes, is: fn(&StorageNode) -> bool) -> impl Iterator<Item = usize> {
    let found = nodes.iter().filter(move |(_, node)| is(node));
    found.map(|(at, _)| at)
}

fn osds(nodes: &StorageNodes) -> impl Iterator<Item = usize> {
    such(nodes, |it| {
        it.is_listed && !it.awaits_osd && it.spec.room != Some(0)
    })
}

fn waiting(nodes: &StorageNodes) -> impl Iterator<Item = usize> {
    such(nodes, |it| it.awaits_osd && it.is_open())
}

/// Whether every placement group on an OSD would stay active without it.
fn ok_to_stop(osd: usize, nodes: &StorageNodes, groups: &[ReplicaSet]) -> bool {
    groups.iter().all(|group| {
        let serving = || group.good().filter(|it| nodes[it.node].works());
        serving().all(|it| it.node != osd) || serving().count() > min_size(group.wanted) as usize
    })
}
