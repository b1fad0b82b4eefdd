//! Nodes: their state, and whether pods may run on them.
//!
//! This module does not depend on the controller that checks the leases; see `lifecycle`.

use super::election::ComponentInstance;
use super::endpoints::EndpointTable;
use super::ids::PodId;
use super::lifecycle::EvictionTaint;
use super::{KubeEnv, KubeEvent, SimKube};
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::SeededRng;
use quorate_placement::{NodeId, ResourceList};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A node as the API shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KubeNodeStatus {
    /// The machine.
    pub machine: EndpointId,
    /// Whether the Ready condition is true.
    pub ready: bool,
    /// Whether the node is not cordoned.
    pub schedulable: bool,
    /// Whether the node runs an API server.
    pub control_plane: bool,
    /// The number of pods that a drain would evict: bound to the node and not terminating.
    pub pods: u32,
    /// The resource requests of the node's pods, in thousandths of its capacity: the larger of CPU and memory.
    pub load_permille: u32,
}

#[derive(Debug, Clone)]
pub(super) struct KubeNodeState {
    /// The node's ID in the scheduler.
    pub(super) id: NodeId,
    pub(super) control_plane: bool,
    pub(super) zone: u16,
    /// The index of the node's location, for topology hints.
    pub(super) location: usize,
    /// Counts boots and registrations, so that timers from earlier ones are ignored.
    pub(super) epoch: u32,
    /// Whether the Node object is deleted. This state remains until garbage collection has deleted the node's pods.
    pub(super) removed: bool,
    pub(super) ready: bool,
    pub(super) cordoned: bool,
    pub(super) out_of_service: bool,
    /// The last renewal of the node's Lease in the API.
    pub(super) renewed_at: Time,
    /// The value of `renewed_at` when failover agents tainted the node as lost. The next renewal removes that taint.
    pub(super) tainted_as_lost: Option<Time>,
    /// The last renewal that the lifecycle controller has seen. It saw that renewal at `observed_at`.
    pub(super) seen_renewal: Time,
    pub(super) observed_at: Time,
    pub(super) taint: EvictionTaint,
    /// Counts NoExecute taints and new leaders of the controller, so that timers from earlier ones are ignored.
    pub(super) taint_epoch: u32,
    pub(super) pods: BTreeSet<PodId>,
    /// The number of running containers of each workload.
    pub(super) running: Vec<u32>,
    /// Whether changes are waiting for this kubelet's next contact with the API.
    pub(super) has_pending_work: bool,
    /// The endpoints that this node's kube-proxy knows.
    pub(super) endpoints: Arc<EndpointTable>,
    /// Whether kube-proxy has read the Services since the last boot, so that node ports are open.
    pub(super) proxy_runs: bool,
    /// The instances of kube-controller-manager and kube-scheduler. Only control plane nodes use them.
    pub(super) instances: [ComponentInstance; 2],
    pub(super) jitter: SeededRng,
}

impl SimKube {
    /// Marks a node as unschedulable.
    pub fn cordon(&mut self, machine: EndpointId) {
        if let Some(node) = self.node_mut(machine) {
            node.cordoned = true;
        }
    }

    /// Marks a node as schedulable. A running drain ends as [`super::DrainOutcome::Stuck`].
    pub fn uncordon<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let Some(node) = self.node_mut(machine) else {
            return;
        };
        node.cordoned = false;
        self.abort_drain(env, machine);
        self.work.schedule = true;
        self.queue_follow_ups(env);
    }

    /// Sets the taint `node.kubernetes.io/out-of-service`: once the node is NotReady, its pods are
    /// deleted by force and its volumes detached at once. The taint ends when the node rejoins.
    pub fn set_out_of_service<G: KubeEnv>(&mut self, env: &mut G, machine: EndpointId) {
        let Some(node) = self.node_mut(machine).filter(|node| !node.removed) else {
            return;
        };
        if std::mem::replace(&mut node.out_of_service, true) {
            return;
        }
        let epoch = node.epoch;
        let mut stream = self
            .seed
            .stream_of(u64::from(machine) << 32 | u64::from(epoch), "gc");
        let wait = stream.between(Span::ZERO, self.settings.timers.pod_gc);
        env.after(wait, KubeEvent::Collect { machine, epoch });
    }

    /// All nodes as the API shows them, ordered by machine.
    #[must_use]
    pub fn node_statuses(&self) -> Vec<KubeNodeStatus> {
        let machines = (0..self.nodes.len()).map(EndpointId::at);
        machines
            .filter_map(|machine| self.status(machine))
            .collect()
    }

    /// The node of a machine as the API shows it.
    #[must_use]
    pub fn status(&self, machine: EndpointId) -> Option<KubeNodeStatus> {
        let node = self.node(machine).filter(|node| !node.removed)?;
        let pods = self.scheduler.pods_on(node.id).iter();
        let pods = pods.filter(|it| self.is_evicted_by_drain(PodId(it.pod.id as u32)));
        Some(KubeNodeStatus {
            machine,
            ready: node.ready,
            schedulable: !node.cordoned,
            control_plane: node.control_plane,
            pods: pods.filter(|pod| !pod.terminating).count() as u32,
            load_permille: self.load_permille(node.id),
        })
    }

    /// Whether the node of a machine is Ready; `None` if the API has no such node.
    #[must_use]
    pub fn readiness(&self, machine: EndpointId) -> Option<bool> {
        let node = self.node(machine).filter(|node| !node.removed)?;
        Some(node.ready)
    }

    /// Whether the API has a node for this machine that is not schedulable.
    #[must_use]
    pub fn is_cordoned(&self, machine: EndpointId) -> bool {
        self.node(machine)
            .is_some_and(|it| it.cordoned && !it.removed)
    }

    fn load_permille(&self, node: NodeId) -> u32 {
        let share = |resource| {
            let allocatable = self.scheduler.node(node).allocatable.get(resource);
            1_000 - self.scheduler.free(node, resource) * 1_000 / allocatable.max(1)
        };
        share(ResourceList::CPU).max(share(ResourceList::MEMORY)) as u32
    }
}

impl KubeNodeState {
    /// Whether the node is free of the lifecycle controller's taint.
    pub(super) fn untainted(&self) -> bool {
        match self.taint {
            EvictionTaint::None | EvictionTaint::Queued => true,
            EvictionTaint::On => false,
        }
    }
}

impl SimKube {
    /// Whether every node is Ready and without a taint of the lifecycle controller.
    #[must_use]
    pub fn all_ready(&self) -> bool {
        let mut nodes = self.nodes.iter().flatten().filter(|node| !node.removed);
        nodes.all(|node| node.ready && node.untainted())
    }
}
