//! Events in the queue, and effects of one model on the others.

use crate::cloud::{self, CloudEvent};
use crate::etcd::{EtcdEvent, EtcdNote};
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use crate::kube::{DrainOutcome, KubeEvent, KubeNote, WorkloadId};
use crate::serving::ServingEvent;
use crate::traffic::{RequestId, TrafficEvent, TrafficNote};
use quorate_model::call::{CallId, CallResult};
use quorate_model::resource::ResourceId;
use quorate_node::{NodeResponse, NodeResult};
use quorate_node_model::NodeEffect;

#[derive(Debug, Clone, Copy)]
pub(crate) enum WorldEvent {
    /// An etcd event, with the number of etcd clusters that preceded this one.
    Etcd(u16, EtcdEvent),
    Traffic(TrafficEvent),
    Cloud(CloudEvent),
    Kube(KubeEvent),
    /// A timer of the orchestrator's driver or of the cluster adapter.
    Control(DriverTimer),
    /// A node's timer is due.
    Node(EndpointId),
    /// The kubelet of a machine starts: endpoint, boot count.
    Boot(EndpointId, u32),
    /// The API server of a machine starts serving: endpoint, boot count.
    ApiUp(EndpointId, u32),
    /// The API server of a machine is killed, because its etcd member was removed.
    ApiDown(EndpointId),
    /// A dead process restarts: endpoint, process, boot count.
    Respawn(EndpointId, FaultProcess, u32),
    /// Killed name servers restart. The value is their provider's number.
    NameServersUp(u16),
    /// Paths have to be checked again: a mesh handshake has completed, or the failover agents have to wake up.
    PathsChanged,
    /// A new connection between etcd members is usable.
    MembersConnected,
    /// A read that etcd could not serve times out.
    ReadExpires(RequestId),
    /// A request finishes a step at a pod.
    Serving(ServingEvent),
    /// The primary locks of databases are checked.
    ObserveDatabases,
    /// The storage system checks its replicas.
    ObserveStorage,
    /// The failover agents ping and decide.
    FailoverTick,
    /// A witness receives another witness's report.
    FailoverReport,
    /// An API server with a slow CPU sends a write to etcd: request, endpoint.
    WriteForwarded(RequestId, EndpointId),
    /// etcd's database on a slow disk has applied a write, so the response is sent now.
    WriteApplied(RequestId),
}

/// A timer of the driver. Each `u32` is the orchestrator's start count, so that timers of earlier starts are ignored.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DriverTimer {
    /// A wake-up that the engine requested.
    Wake(u32),
    /// A call starts, because the journal entries before it are durable.
    Launch(u32, CallId),
    /// The deadline of a call.
    Deadline(u32, CallId),
    /// The orchestrator starts or restarts.
    Start(u32),
    /// The cluster adapter's call or procedure with this work ID enters its next stage.
    Work(u64),
    /// An etcd snapshot may be due.
    Snapshot,
    /// An etcd restore checks whether the API responds.
    Restore,
    /// The grace period of a process that was asked to stop is over, so the process is killed.
    Handover(u32),
}

impl DriverTimer {
    pub(crate) fn number(self) -> u64 {
        match self {
            Self::Wake(start) => 1 << 52 ^ u64::from(start),
            Self::Launch(start, call) => 2 << 52 ^ u64::from(start) << 32 ^ call.0,
            Self::Deadline(start, call) => 3 << 52 ^ u64::from(start) << 32 ^ call.0,
            Self::Start(start) => 4 << 52 ^ u64::from(start),
            Self::Work(number) => 5 << 52 ^ number,
            Self::Snapshot => 6 << 52,
            Self::Restore => 7 << 52,
            Self::Handover(start) => 8 << 52 ^ u64::from(start),
        }
    }
}

/// An effect of one model on the others. Each API write causes two effects, so large responses are boxed.
#[derive(Debug, Clone)]
pub(crate) enum ModelEffect {
    Etcd(EtcdNote),
    Traffic(TrafficNote),
    Kube(KubeNote),
    Cloud(cloud::CloudEffect),
    Node(EndpointId, NodeEffect),
    /// A node has finished a step of the cluster adapter's procedure with this work ID.
    StepFinished(u64, Box<NodeResult<NodeResponse>>),
    /// A fault occurs before the next change on a node: either the node reboots, or the orchestrator crashes.
    Interrupted {
        endpoint: EndpointId,
        reboots: bool,
    },
    /// A node's CAs or certificate have changed.
    TrustChanged(EndpointId),
    Response {
        call: CallId,
        outcome: Box<CallResult>,
    },
    /// A client's write has reached the API server on `endpoint`.
    Write {
        request: RequestId,
        endpoint: EndpointId,
    },
    /// A read that etcd cannot serve now.
    Read {
        request: RequestId,
        endpoint: EndpointId,
    },
    /// A request to a workload whose pods have a throughput limit or dependencies.
    Serve {
        request: RequestId,
        endpoint: EndpointId,
        workload: WorkloadId,
        /// Determines which pod is picked.
        connection: u64,
    },
    /// The response to a `Serve` request.
    Served {
        request: RequestId,
        ok: bool,
    },
    Drained {
        endpoint: EndpointId,
        outcome: DrainOutcome,
    },
    /// A provider has created a second resource with this id.
    Duplicated(ResourceId),
}
