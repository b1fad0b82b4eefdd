//! The state of the cluster in each second of a run, from which reports draw machines, pods and volume replicas.
//!
//! These are plain values. Recording only reads the world, so it is not part of the trace.

use crate::ids::EndpointId;
use crate::kube::PodProgress;
use quorate_model::call::VolumeReplicaState;
use std::collections::BTreeMap;
use std::ops::Range;

/// The clients' success rate covers the requests that started within this many preceding seconds.
pub const SUCCESS_WINDOW_S: usize = 5;

/// The recording of a run. Times are whole seconds; second 0 is the moment before the first phase.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RunRecording {
    /// The last second.
    pub duration_s: u32,
    /// Every machine that has existed, by the endpoint ID with which `facts` refer to it.
    pub machines: BTreeMap<EndpointId, RecordedMachine>,
    /// Each fact with the seconds in which it was true.
    pub facts: Vec<(ClusterFact, Range<u32>)>,
    /// For each population of clients and each second, the percentage of requests that succeeded, rounded down. `None`
    /// means that there was no request.
    pub success: Vec<(String, Vec<Option<u8>>)>,
}

/// A machine and its location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedMachine {
    /// `pool/number`. A replacement machine has the same label as its predecessor.
    pub label: String,
    /// The machine's provider.
    pub provider: String,
    /// The machine's zone.
    pub zone: String,
}

/// A fact about the cluster that is true for some period.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterFact {
    /// The state of a machine.
    Machine(EndpointId, RecordedMachineState),
    /// A machine has an etcd member.
    Member(EndpointId, MemberState),
    /// A machine forwards a listener of a load balancer.
    Forward {
        /// The machine.
        machine: EndpointId,
        /// `balancer/listener`.
        listener: String,
        /// Whether the machine considers any backend up; `None` if the machine is lost.
        has_backend: Option<bool>,
    },
    /// The properties of a group of identical pods, and the size of the group.
    Pods(RecordedPod, u32),
    /// The properties of a group of identical volume replicas, and the size of the group.
    VolumeReplicas(RecordedReplica, u32),
    /// A DNS name at one provider.
    Name {
        /// The name.
        name: String,
        /// The provider.
        provider: String,
        /// The machines that the name resolves to, and whether each is lost; `None` if no name server responds.
        addresses: Option<Vec<(EndpointId, bool)>>,
    },
    /// The health of a workload.
    Workload {
        /// The workload's name.
        name: String,
        /// The number of ready pods on machines that are not lost.
        working: u32,
        /// The desired number of pods.
        desired: u32,
        /// If the workload cannot respond, the name of what is down: the workload itself or a dependency.
        down: Option<String>,
    },
    /// The description of an obstacle, and whether it is an outage.
    Obstacle(String, bool),
}

/// The true state of a machine, combined with what Kubernetes knows about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordedMachineState {
    /// The machine is running, and is a Ready node or a load balancer.
    Works,
    /// The machine is running, but is not in service yet or any more.
    Idle,
    /// The machine is running, but its node is not Ready.
    NotReady,
    /// The machine's node accepts no new pods.
    Cordoned,
    /// The machine is lost, but its node is still Ready.
    LostUnnoticed,
    /// The machine is off, paused, or cut off along with its provider.
    Lost,
    /// The machine no longer exists.
    Deleted,
}

/// The state of an etcd member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberState {
    /// The leader, which a quorum follows.
    Leader,
    /// A voter, while etcd has a leader.
    Voter,
    /// A voter, while etcd has no leader.
    Leaderless,
    /// A member that does not vote yet.
    Learner,
    /// The member's process or machine is not running.
    Lost,
}

/// The properties that distinguish pods in a recording.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordedPod {
    /// The pod's workload.
    pub workload: String,
    /// The pod's machine; `None` if it has no node.
    pub machine: Option<EndpointId>,
    /// The pod's lifecycle stage; `None` if its machine is lost.
    pub progress: Option<PodProgress>,
    /// Whether the pod was created during the run.
    pub is_new: bool,
    /// Whether the pod is the primary of a database.
    pub is_primary: bool,
}

/// The properties that distinguish volume replicas in a recording.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordedReplica {
    /// The workload whose data the replica has, or the name of a Ceph component.
    pub owner: String,
    /// The replica's machine.
    pub machine: EndpointId,
    /// The state that the storage system reports; `None` if the machine is lost.
    pub state: Option<VolumeReplicaState>,
}
