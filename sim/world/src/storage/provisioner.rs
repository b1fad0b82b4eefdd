//! The one pod of the built-in provisioner of local volumes. While it is away, claims get no volume.

use super::StorageEnv;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_model::graph::builtin::PROVISIONER_TOLERATION;

/// From the end of its toleration until the next pod works: the delay of the taint, and its start.
/// This is an estimate.
const REPLACEMENT: Span = Span::from_secs(10);

#[derive(Debug, Clone, Default)]
pub(super) struct Provisioner {
    machine: Option<EndpointId>,
    /// Since when its node is not Ready.
    unready_since: Option<Time>,
}

impl Provisioner {
    /// Gives the pod a node if it has none, or is evicted. `nodes` are in the order of its preference.
    pub(super) fn observe(&mut self, env: &impl StorageEnv, nodes: &[EndpointId]) {
        let (now, node) = (
            env.now(),
            self.machine.map(|it| env.node(it)).unwrap_or_default(),
        );
        let since = self.unready_since.unwrap_or(now);
        self.unready_since = (!node.is_ready).then_some(since);
        let is_evicted = now.since(since) >= PROVISIONER_TOLERATION + REPLACEMENT;
        if node.is_registered && !node.is_drained && !is_evicted {
            return;
        }
        let takes_it = |machine: &EndpointId| {
            let node = env.node(*machine);
            node.is_ready && !node.is_cordoned && env.reaches_api(*machine)
        };
        self.machine = nodes.iter().copied().find(takes_it);
        self.unready_since = None;
    }

    pub(super) fn works(&self, env: &impl StorageEnv) -> bool {
        self.machine
            .is_some_and(|it| env.node(it).runs && env.reaches_api(it))
    }
}
