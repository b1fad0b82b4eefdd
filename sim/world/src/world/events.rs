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

/// An event in the queue.
#[derive(Debug, Clone, Copy)]
pub(crate) enum WorldEvent {
    /// An event of etcd, with the number of clusters before this one.
    Etcd(u16, EtcdEvent),
    Traffic(TrafficEvent),
    Cloud(CloudEvent),
    Kube(KubeEvent),
    Control(DriverTimer),
    /// Something is due on a node.
    Node(EndpointId),
    /// The kubelet of a machine starts: endpoint, boot.
    Boot(EndpointId, u32),
    /// The API server of a machine begins to serve: endpoint, boot.
    ApiUp(EndpointId, u32),
    /// The API server of a machine is killed, because its member of etcd was removed.
    ApiEnds(EndpointId),
    /// A dead process restarts: endpoint, process, boot.
    Respawn(EndpointId, FaultProcess, u32),
    /// Killed name servers run again: the number of their provider.
    NameServersUp(u16),
    /// A mesh path is usable again after its handshake.
    PathsChanged,
    /// A new connection between etcd members is usable.
    MembersConnected,
    /// A read that etcd could not answer has waited long enough.
    ReadExpires(RequestId),
    /// A step of a request at a pod is over.
    Serving(ServingEvent),
    /// The locks of databases are checked.
    ObserveDatabases,
    /// The storage checks its copies.
    ObserveStorage,
    /// The failover agents ping and decide.
    FailoverTick,
    /// A witness gets the report of another one.
    FailoverReport,
    /// An API server with a slow processor sends a write to etcd: request, endpoint.
    WritePassedOn(RequestId, EndpointId),
    /// etcd's database on a slow disk has handled a write, which is answered now.
    WriteAnswered(RequestId),
}

/// A timer of the driver.
#[derive(Debug, Clone, Copy)]
pub(crate) enum DriverTimer {
    /// The engine asked to be woken.
    Wake(u32),
    /// The entries before a call are durable: it starts.
    Launch(u32, CallId),
    /// The deadline of a call.
    Deadline(u32, CallId),
    /// The orchestrator starts or restarts.
    Start(u32),
    /// A call to the cluster's adapter enters its next stage.
    Work(u64),
    /// A snapshot of etcd may be due.
    Snapshot,
    /// A restore of etcd asks whether the API answers.
    Restore,
    /// A process that was asked to stop is killed.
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

/// An effect of one model on the others. Each write to the API has two, so the large answers are boxed.
#[derive(Debug, Clone)]
pub(crate) enum ModelEffect {
    Etcd(EtcdNote),
    Traffic(TrafficNote),
    Kube(KubeNote),
    Cloud(cloud::CloudEffect),
    Node(EndpointId, NodeEffect),
    /// A node has ended the step of a call to the cluster.
    StepEnded(u64, Box<NodeResult<NodeResponse>>),
    /// A fault comes before the next change on a node: it reboots, or else the orchestrator dies.
    Interrupted {
        endpoint: EndpointId,
        reboots: bool,
    },
    /// A node has other authorities, or another certificate.
    TrustChanged(EndpointId),
    Answer {
        call: CallId,
        outcome: Box<CallResult>,
    },
    Write {
        request: RequestId,
        endpoint: EndpointId,
    },
    /// A read that etcd cannot answer now.
    Read {
        request: RequestId,
        endpoint: EndpointId,
    },
    /// A request to a workload whose pods have a limit or need something.
    Serve {
        request: RequestId,
        endpoint: EndpointId,
        workload: WorkloadId,
        /// It decides about the pod.
        connection: u64,
    },
    /// Its answer.
    Served {
        request: RequestId,
        ok: bool,
    },
    Drained {
        endpoint: EndpointId,
        outcome: DrainOutcome,
    },
    Duplicated(ResourceId),
}
