//! Trial changes that are rolled back. The cost depends on the number of changes, not on the size of the cluster.

use super::{BoundPod, Cluster, NodeId, NodeState};
use crate::node::Node;
use std::sync::Arc;

/// An entry of the undo log: a change, with the previous value. A `usize` is the pod's position on its node.
#[derive(Debug, Clone)]
pub(super) enum Undo {
    Inserted(NodeId, usize),
    Removed(NodeId, usize, BoundPod),
    State(NodeId, NodeState),
    Node(NodeId, Arc<Node>),
}

impl Cluster {
    /// Runs `changes` and rolls them back. Trials can be nested. An added node remains as a deleted node, and an added
    /// template remains too.
    pub fn trial<R>(&mut self, changes: impl FnOnce(&mut Self) -> R) -> R {
        let outer_log = self.undo.replace(Vec::new());
        let result = changes(self);
        for change in self.undo.take().into_iter().flatten().rev() {
            match change {
                Undo::Inserted(node, at) => self.remove(node, at),
                Undo::Removed(node, at, bound) => self.insert(node, at, bound),
                Undo::State(node, state) => self.set_state(node, state),
                Undo::Node(id, node) => self.nodes_mut().set_node(id.0, node),
            }
        }
        self.undo = outer_log;
        result
    }

    /// Like [`Self::trial`], but removes the added nodes completely, so that they do not change the choices of later
    /// trials.
    pub fn trial_with_new_nodes<R>(&mut self, changes: impl FnOnce(&mut Self) -> R) -> R {
        let old_count = self.states.len();
        let result = self.trial(changes);
        if self.states.len() > old_count {
            self.nodes_mut().truncate_nodes(old_count);
            self.states.truncate(old_count);
            self.pods.truncate(old_count);
            self.scoring_requests.truncate(old_count);
            self.grow_sums();
        }
        result
    }

    pub(super) fn record(&mut self, change: Undo) {
        if let Some(undo) = &mut self.undo {
            undo.push(change);
        }
    }
}
