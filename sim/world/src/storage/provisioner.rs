//! The single pod of the built-in provisioner of local volumes. While it is down, claims get no volume.

use super::StorageEnv;
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_model::graph::builtin::PROVISIONER_TOLERATION;

/// The estimated time from the end of the pod's toleration until its replacement works: the delay of the taint, plus
/// the start of the new pod.
const REPLACEMENT_TIME: Span = Span::from_secs(10);

#[derive(Debug, Clone, Default)]
pub(super) struct Provisioner {
    machine: Option<EndpointId>,
    /// When the pod's node stopped being Ready.
    unready_since: Option<Time>,
}

impl Provisioner {
    /// Assigns the pod a node if it has none or is evicted. `nodes` are ordered from most to least preferred.
    pub(super) fn observe(&mut self, env: &impl StorageEnv, nodes: &[EndpointId]) {
        let (now, node) = (
            env.now(),
            self.machine.map(|it| env.node(it)).unwrap_or_default(),
        );
        let since = self.unready_since.unwrap_or(now);
        self.unready_since = (!node.is_ready).then_some(since);
        let is_evicted = now.since(since) >= PROVISIONER_TOLERATION + REPLACEMENT_TIME;
        if node.is_registered && !node.is_drained && !is_evicted {
            return;
        }
        let is_eligible = |machine: &EndpointId| {
            let node = env.node(*machine);
            node.is_ready && !node.is_cordoned && env.reaches_api(*machine)
        };
        self.machine = nodes.iter().copied().find(is_eligible);
        self.unready_since = None;
    }

    pub(super) fn works(&self, env: &impl StorageEnv) -> bool {
        self.machine
            .is_some_and(|it| env.node(it).is_running && env.reaches_api(it))
    }
}
