//! Nodes: what they are, and whether pods may run there.
//!
//! Must not know the controller that checks the leases; see `lifecycle`.

use super::election::ComponentInstance;
use super::endpoints::EndpointTable;
use super::lifecycle::EvictionTaint as Evicting;
use super::pod::PodId;
use super::{KubeEnv, KubeEvent, SimKube};
use quorate_engine::manifest::{Resources, Taint, TaintEffect};
use quorate_engine::random::SeededRng;
use quorate_engine::time::{Span, Time};
use quorate_engine::units::{Bytes, Cpu};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The capacity of a machine of unknown size: two cores and 4 GiB, kubeadm's recommended minimum.
const SMALL: Resources = Resources {
    cpu: Cpu(2_000),
    memory: Bytes(4 << 30),
};

/// The share of a node that is reserved for the system, in per cent.
const RESERVED_PERCENT: u64 = 10;

/// The properties of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeSpec {
    /// Its name. Of equal nodes the scheduler takes the first by name.
    pub name: String,
    /// The provider's name in the manifest.
    pub provider: String,
    /// Label `topology.kubernetes.io/region`.
    pub region: String,
    /// Label `topology.kubernetes.io/zone`. Nodes of equal region and zone, whatever their
    /// provider, are one zone for the node-lifecycle controller, as in Kubernetes.
    pub zone: String,
    /// Runs an API server, kube-controller-manager and kube-scheduler.
    pub control_plane: bool,
    /// Runs workloads; else it has the control plane's NoSchedule taint.
    pub worker: bool,
    /// The total that pods may request (allocatable, without the system's share).
    pub capacity: Resources,
    /// Further taints. Workloads have no tolerations but the usual two of 300 s.
    pub taints: Vec<Taint>,
}

/// A node as the API shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeStatus {
    /// The machine.
    pub machine: u16,
    /// Condition Ready is true.
    pub ready: bool,
    /// Not cordoned.
    pub schedulable: bool,
    /// Runs an API server.
    pub control_plane: bool,
    /// Pods that a drain would evict: bound to the node and not terminating.
    pub pods: u32,
    /// The requests of its pods in thousandths of its capacity: the larger of CPU and memory.
    pub load_permille: u32,
}

#[derive(Debug, Clone)]
pub(super) struct NodeState {
    pub(super) name: String,
    pub(super) control_plane: bool,
    /// A worker without a taint that keeps workloads off.
    pub(super) takes_pods: bool,
    /// Has a PreferNoSchedule taint.
    pub(super) avoided: bool,
    pub(super) provider: u16,
    pub(super) zone: u16,
    /// Values of the labels for topology spread constraints: region and zone.
    pub(super) labels: [u16; 2],
    /// Thousandths of a core.
    pub(super) free_cpu: u64,
    /// Bytes.
    pub(super) free_memory: u64,
    pub(super) capacity: Resources,
    /// Counts boots and registrations: timers of earlier ones are void.
    pub(super) epoch: u32,
    pub(super) removed: bool,
    pub(super) ready: bool,
    pub(super) cordoned: bool,
    pub(super) out_of_service: bool,
    /// The lease in the API.
    pub(super) renewed: Time,
    /// The last renewal that the lifecycle controller has seen; `probe` is when it saw it.
    pub(super) observed: Time,
    pub(super) probe: Time,
    pub(super) taint: Evicting,
    /// Counts NoExecute taints and new leaders of the controller: timers of earlier ones are void.
    pub(super) taint_epoch: u32,
    pub(super) pods: BTreeSet<PodId>,
    /// Pods by workload that are bound and not terminating; `running` are those whose container
    /// runs.
    pub(super) placed: Vec<u32>,
    pub(super) running: Vec<u32>,
    /// Changes wait for this kubelet's next contact with the API.
    pub(super) has_pending_work: bool,
    /// The endpoints that this node's kube-proxy knows.
    pub(super) view: Arc<EndpointTable>,
    /// kube-proxy has read the services since the last boot, so node ports are open.
    pub(super) proxy_runs: bool,
    /// Controller manager and scheduler, on control planes.
    pub(super) instances: [ComponentInstance; 2],
    pub(super) jitter: SeededRng,
}

impl SimKube {
    /// Marks a node as unschedulable.
    pub fn cordon(&mut self, machine: u16) {
        if let Some(node) = self.node_mut(machine) {
            node.cordoned = true;
        }
    }

    /// Marks a node as schedulable. A running drain ends as [`super::DrainOutcome::Stuck`].
    pub fn uncordon<G: KubeEnv>(&mut self, g: &mut G, machine: u16) {
        let Some(node) = self.node_mut(machine) else {
            return;
        };
        node.cordoned = false;
        self.give_up_drain(g, machine);
        self.work.schedule = true;
        self.queue_follow_ups(g);
    }

    /// Sets the taint `node.kubernetes.io/out-of-service`: once the node is NotReady, its pods are
    /// deleted by force and its volumes detached at once. The taint ends when the node rejoins.
    pub fn out_of_service<G: KubeEnv>(&mut self, g: &mut G, machine: u16) {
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
        let wait = stream.between(Span::ZERO, self.settings.gc);
        g.after(wait, KubeEvent::Collect { machine, epoch });
    }

    /// All nodes as the API shows them, in order of machine.
    #[must_use]
    pub fn views(&self) -> Vec<NodeStatus> {
        let machines = 0..self.nodes.len() as u16;
        machines
            .filter_map(|machine| self.status(machine))
            .collect()
    }

    /// The node of a machine as the API shows it.
    #[must_use]
    pub fn status(&self, machine: u16) -> Option<NodeStatus> {
        let node = self.node(machine).filter(|node| !node.removed)?;
        Some(NodeStatus {
            machine,
            ready: node.ready,
            schedulable: !node.cordoned,
            control_plane: node.control_plane,
            pods: node.placed.iter().sum(),
            load_permille: node.load_permille(),
        })
    }
}

impl NodeState {
    fn load_permille(&self) -> u32 {
        let share = |free: u64, whole: u64| 1_000 - free.min(whole) * 1_000 / whole.max(1);
        let cpu = share(self.free_cpu, self.capacity.cpu.0);
        cpu.max(share(self.free_memory, self.capacity.memory.0)) as u32
    }
}

impl NodeSpec {
    /// A worker without a taint that keeps workloads off.
    #[must_use]
    pub fn takes_pods(&self) -> bool {
        let keeps_off = |taint: &Taint| match taint.effect {
            TaintEffect::NoSchedule | TaintEffect::NoExecute => true,
            TaintEffect::PreferNoSchedule => false,
        };
        self.worker && !self.taints.iter().any(keeps_off)
    }

    /// Has a taint that makes it the last choice: PreferNoSchedule.
    #[must_use]
    pub fn avoided(&self) -> bool {
        let mut taints = self.taints.iter();
        taints.any(|taint| taint.effect == TaintEffect::PreferNoSchedule)
    }

    /// The total that pods may request on a machine of this size: a tenth is reserved for the
    /// system. An unknown size counts as two cores and 4 GiB, kubeadm's recommended minimum.
    #[must_use]
    pub fn allocatable(machine: Option<Resources>) -> Resources {
        let whole = machine.unwrap_or(SMALL);
        let kept = |whole: u64| whole * (100 - RESERVED_PERCENT) / 100;
        Resources {
            cpu: Cpu(kept(whole.cpu.0)),
            memory: Bytes(kept(whole.memory.0)),
        }
    }
}

impl NodeState {
    /// Whether the lifecycle controller has not tainted it.
    pub(super) fn untainted(&self) -> bool {
        match self.taint {
            Evicting::None | Evicting::Queued => true,
            Evicting::On => false,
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
