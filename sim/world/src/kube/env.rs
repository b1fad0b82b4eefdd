//! The interface between the control loops and the other models: their env, events, and the notes that they report.

use super::{PodId, WorkloadId};
use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};

/// A caller of the API server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApiCaller {
    /// kubelet and kube-proxy of this machine, through their API proxy.
    Node(EndpointId),
    /// kube-controller-manager and kube-scheduler of this control plane.
    ControlPlane(EndpointId),
    /// The orchestrator, which drains nodes from outside the cluster.
    Operator,
}

/// The services that the control loops need from the rest of the world.
pub trait KubeEnv {
    /// The current time.
    fn now(&self) -> Time;
    /// Passes `event` to [`SimKube::handle`](super::SimKube::handle) after `delay`.
    fn after(&mut self, delay: Span, event: KubeEvent);
    /// Whether a write of this caller to the API would succeed now: it reaches an API server whose
    /// etcd has a quorum.
    fn api_writable(&mut self, from: ApiCaller) -> bool;
    /// Whether the machine is running: it is not off, paused or booting.
    fn machine_runs(&self, machine: EndpointId) -> bool;
    /// The time that a slow CPU on the machine adds to this work.
    fn slow_cpu_delay(&self, _machine: EndpointId, _work: Span) -> Span {
        Span::ZERO
    }
    /// Reports an event to the other models.
    fn note(&mut self, note: KubeNote);
    /// Reports the end of a drain, once for each [`SimKube::drain`](super::SimKube::drain) that
    /// returned true.
    fn drained(&mut self, machine: EndpointId, outcome: DrainOutcome);
}

/// A timer of the control loops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KubeEvent {
    /// A kubelet renews its lease.
    Lease {
        /// The machine.
        machine: EndpointId,
        /// The node's count of boots and registrations when the timer was set. The timer is ignored if it has changed.
        epoch: u32,
    },
    /// The node lifecycle controller checks the nodes.
    Monitor,
    /// The controllers renew or try to get their leader leases.
    Election,
    /// Controllers and scheduler handle changed replicas and pending pods.
    Sync,
    /// A controller retries the pods that a webhook refused.
    Recreate,
    /// Changed endpoints reach the nodes.
    Publish,
    /// A failover agent's endpoint changes reach the nodes. They need no controller.
    EndpointsRemoved,
    /// The eviction limiter of a zone allows the next taint.
    Taint {
        /// The index of the zone.
        zone: u16,
    },
    /// A pod's toleration has expired.
    Evict {
        /// The pod.
        pod: PodId,
        /// The node's `taint_epoch` when the timer was set. The timer is ignored if it has changed.
        epoch: u32,
    },
    /// A pod no longer tolerates a taint that the manifest gives its node.
    Untolerated {
        /// The pod.
        pod: PodId,
    },
    /// A container has started.
    Started {
        /// The pod.
        pod: PodId,
        /// The pod's start count when the timer was set.
        start: u32,
    },
    /// A terminating container has exited.
    Stopped {
        /// The pod.
        pod: PodId,
    },
    /// The attach-detach controller detaches a volume by force.
    ForceDetach {
        /// The workload of the volume.
        workload: WorkloadId,
        /// The index of the volume.
        slot: u32,
        /// The volume's attachment counter when the timer was set. The timer is ignored if it has changed.
        epoch: u32,
    },
    /// A drain continues.
    Drain {
        /// The node.
        machine: EndpointId,
        /// The drain's sequence number.
        epoch: u32,
    },
    /// Pod garbage collection checks whether to delete the pods of a node.
    Collect {
        /// The node.
        machine: EndpointId,
        /// The node's count of boots and registrations when the timer was set.
        epoch: u32,
    },
}

/// An event that the control loops report to the other models.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KubeNote {
    /// A container starts with a volume that was never unmounted from an earlier container, whose machine may be off.
    MountedTwice {
        /// The workload.
        workload: WorkloadId,
        /// The index of the volume.
        slot: u32,
        /// The machines of the earlier container and of the new container.
        machines: [EndpointId; 2],
    },
    /// The Ready condition of a node changed.
    Node {
        /// The node.
        machine: EndpointId,
        /// Whether the node is now Ready.
        ready: bool,
    },
    /// The NoExecute taint was added to a node, or removed from it.
    Tainted {
        /// The node.
        machine: EndpointId,
        /// Whether the taint was added.
        on: bool,
    },
    /// The state of a zone changed.
    Zone {
        /// The index of the zone.
        zone: u16,
        /// The new state.
        state: ZoneState,
    },
    /// A pod was evicted, by taint or by drain.
    Evicted {
        /// The workload.
        workload: WorkloadId,
        /// The node.
        machine: EndpointId,
    },
    /// The scheduler bound a pod to a node.
    Bound {
        /// The workload.
        workload: WorkloadId,
        /// The node.
        machine: EndpointId,
    },
    /// No node can run a pod.
    Unschedulable {
        /// The workload.
        workload: WorkloadId,
    },
    /// A volume was detached by force.
    ForceDetached {
        /// The workload.
        workload: WorkloadId,
        /// The node.
        machine: EndpointId,
    },
    /// A component became leader.
    Leads {
        /// The component.
        component: ElectedComponent,
        /// The node.
        machine: EndpointId,
    },
    /// A component exited, and restarts after a back-off.
    Exited {
        /// The component.
        component: ElectedComponent,
        /// The node.
        machine: EndpointId,
        /// Time until its next start.
        backoff: Span,
    },
}

/// How a drain ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrainOutcome {
    /// No pod is left on the node, or the node is gone.
    Done,
    /// Budgets did not allow all evictions in time, or the node was uncordoned.
    Stuck,
}

/// A component that elects a leader among the control planes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ElectedComponent {
    /// kube-controller-manager: node lifecycle, replicas, endpoints, volumes, budgets.
    ControllerManager,
    /// kube-scheduler.
    Scheduler,
}

/// The state of a zone, from the share of its nodes that are not ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ZoneState {
    /// Not checked yet.
    Initial,
    /// Most nodes are ready. Pods are evicted at the normal rate.
    Normal,
    /// At least three nodes, and at least 55 % of the nodes, are not ready. Pods are evicted slowly, or not at all if
    /// the zone is small.
    Partial,
    /// No node is ready. Pods are evicted at the normal rate, unless all zones are in this state.
    Full,
}
