//! What the storage needs of the rest of the world, and what it reports to it.

use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};

/// What the storage needs of the rest of the world.
pub trait StorageEnv {
    /// The current time.
    fn now(&self) -> Time;
    /// The state of a machine and of its node.
    fn node(&self, machine: EndpointId) -> NodeCondition;
    /// Whether packets of pods pass from one machine to another that runs, and back.
    fn reaches(&self, from: EndpointId, to: EndpointId) -> bool;
    /// The round trip between two machines.
    fn round_trip(&self, from: EndpointId, to: EndpointId) -> Span;
    /// Whether a pod on the machine can write to the Kubernetes API.
    fn reaches_api(&self, machine: EndpointId) -> bool;
}

/// The state of a machine and of its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct NodeCondition {
    /// The machine is not off, paused or booting.
    pub runs: bool,
    /// It has a Node object.
    pub is_registered: bool,
    /// That is Ready.
    pub is_ready: bool,
    /// It takes no new pods.
    pub is_cordoned: bool,
    /// Its pods were evicted, those of the storage among them.
    pub is_drained: bool,
}

/// A volume: that of one pod of a StatefulSet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct VolumeId {
    /// The number of the workload.
    pub workload: u16,
    /// The ordinal of the pod.
    pub slot: u32,
}

impl VolumeId {
    pub(super) fn number(self) -> u64 {
        u64::from(self.workload) << 32 | u64::from(self.slot)
    }
}

/// How a volume is used now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VolumeUse {
    /// The volume.
    pub id: VolumeId,
    /// The machine to which it is attached, or on which its pod waits for it.
    pub machine: Option<EndpointId>,
    /// The container of its pod runs.
    pub is_written: bool,
    /// It is that of a database's replica, which can fetch all data again from its primary.
    pub has_primary: bool,
}

/// An event of the storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorageNote {
    /// A volume takes writes again, or no longer.
    Writable(VolumeId, bool),
    /// A replica of Longhorn has all data: the volume, and the machine.
    Rebuilt(VolumeId, EndpointId),
    /// A database's replica has a new, empty volume in the place of a lost one.
    Emptied(VolumeId),
    /// Ceph has copied all that it can.
    Recovered,
    /// A monitor of Ceph has begun on this machine, in the place of another.
    MonitorMoved(EndpointId),
    /// Ceph's monitors have a quorum again, or no longer.
    MonitorQuorum(bool),
}
