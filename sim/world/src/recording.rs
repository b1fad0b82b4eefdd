//! The cluster in each second of a run, for pictures: where machines, pods and copies were, and in which state.
//!
//! Plain values. A recording only reads the world, so it is no part of the trace.

use crate::ids::EndpointId;
use crate::kube::PodProgress;
use quorate_model::call::VolumeReplicaState;
use std::collections::BTreeMap;
use std::ops::Range;

/// The success of clients is that of the requests which began in so many seconds before.
pub const SUCCESS_WINDOW_S: usize = 5;

/// A run. Times are whole seconds; second 0 is the moment before the first phase.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RunRecording {
    /// The last second.
    pub length: u32,
    /// Every machine that there has been, by the number that facts use.
    pub machines: BTreeMap<EndpointId, RecordedMachine>,
    /// What was so, and in which seconds.
    pub facts: Vec<(ClusterFact, Range<u32>)>,
    /// For each population of clients and each second, the percentage of requests that succeeded, rounded
    /// down. None: there was no request.
    pub success: Vec<(String, Vec<Option<u8>>)>,
}

/// A machine and its place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordedMachine {
    /// `pool/number`. A machine that replaces another one has the same.
    pub label: String,
    /// Its provider.
    pub provider: String,
    /// Its zone.
    pub zone: String,
}

/// Something that is so for a while.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterFact {
    /// The state of a machine.
    Machine(EndpointId, RecordedMachineState),
    /// A machine has a member of etcd.
    Member(EndpointId, MemberState),
    /// A machine forwards a role of a load balancer.
    Forward {
        /// The machine.
        machine: EndpointId,
        /// `balancer/role`.
        role: String,
        /// Whether it counts a backend as up. None: the machine is lost.
        has_backend: Option<bool>,
    },
    /// So many pods of one kind.
    Pods(RecordedPod, u32),
    /// So many copies of one kind.
    VolumeReplicas(RecordedReplica, u32),
    /// A DNS name at one provider.
    Name {
        /// The name.
        name: String,
        /// The provider.
        provider: String,
        /// The machines whose addresses it gives, and whether each is lost. None: no name server answers.
        addresses: Option<Vec<(EndpointId, bool)>>,
    },
    /// How well a workload works.
    Workload {
        /// Its name.
        name: String,
        /// Pods that are ready, on machines that are not lost.
        working: u32,
        /// Pods that it should have.
        desired: u32,
        /// What is down, so that it gives no answer: its own name, or that of something it needs.
        lacks: Option<String>,
    },
    /// What is in the way, in words, and whether a part of the cluster is down with it.
    Obstacle(String, bool),
}

/// The true state of a machine, with what Kubernetes knows of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordedMachineState {
    /// It runs, and is a Ready node or a load balancer.
    Works,
    /// It runs, and has no work yet or any more.
    Idle,
    /// It runs, and its node is not Ready.
    NotReady,
    /// Its node takes no new pods.
    Cordoned,
    /// It is lost, and its node is still Ready.
    LostUnnoticed,
    /// It is off, paused, or cut off with its provider.
    Lost,
    /// It does not exist any more.
    Deleted,
}

/// The state of a member of etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberState {
    /// It leads, and a quorum follows it.
    Leader,
    /// It is a voter, and etcd has a leader.
    Voter,
    /// It is a voter, and etcd has no leader.
    Leaderless,
    /// It does not vote yet.
    Learner,
    /// Its process or its machine does not run.
    Lost,
}

/// All that tells pods apart.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordedPod {
    /// Its workload.
    pub workload: String,
    /// None: it has no node.
    pub machine: Option<EndpointId>,
    /// How far it is. None: its machine is lost.
    pub progress: Option<PodProgress>,
    /// It was created during the run.
    pub is_new: bool,
    /// It is the primary of a database.
    pub is_primary: bool,
}

/// All that tells copies of volumes apart.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordedReplica {
    /// The workload whose data it has, or the part of Ceph.
    pub owner: String,
    /// Its machine.
    pub machine: EndpointId,
    /// What the storage says of it. None: its machine is lost.
    pub state: Option<VolumeReplicaState>,
}
