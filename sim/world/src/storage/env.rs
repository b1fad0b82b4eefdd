//! The interface between the storage model and the other models: its env, its inputs, and the notes that it reports.

use crate::ids::EndpointId;
use quorate_manifest::time::{Span, Time};

/// The services that the storage model needs from the rest of the world.
pub trait StorageEnv {
    /// The current time.
    fn now(&self) -> Time;
    /// The state of a machine and of its node.
    fn node(&self, machine: EndpointId) -> NodeCondition;
    /// Whether pod traffic passes in both directions between two machines, and `to` is running.
    fn reaches(&self, from: EndpointId, to: EndpointId) -> bool;
    /// The round-trip time between two machines.
    fn round_trip(&self, from: EndpointId, to: EndpointId) -> Span;
    /// Whether a pod on the machine can write to the Kubernetes API.
    fn reaches_api(&self, machine: EndpointId) -> bool;
}

/// The state of a machine and of its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct NodeCondition {
    /// Whether the machine is running: it is not off, paused or booting.
    pub is_running: bool,
    /// Whether the machine has a Node object.
    pub is_registered: bool,
    /// Whether the node is Ready.
    pub is_ready: bool,
    /// Whether the node accepts no new pods.
    pub is_cordoned: bool,
    /// Whether the node's pods were evicted, including those of the storage system.
    pub is_drained: bool,
}

/// The ID of a volume, which belongs to one pod of a StatefulSet.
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
    /// The machine to which the volume is attached, or on which its pod waits for it.
    pub machine: Option<EndpointId>,
    /// Whether the container of the volume's pod is running.
    pub is_in_use: bool,
    /// Whether the volume belongs to a database replica, which can fetch all data again from its primary.
    pub has_primary: bool,
}

/// An event that the storage model reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StorageNote {
    /// A volume has become writable, or has stopped being writable.
    Writable(VolumeId, bool),
    /// A Longhorn replica of this volume has been rebuilt on this machine.
    Rebuilt(VolumeId, EndpointId),
    /// A database replica has a new, empty volume in place of a lost one.
    Emptied(VolumeId),
    /// Ceph has finished recovering as much as it can.
    Recovered,
    /// A Ceph monitor has started on this machine, in place of another monitor.
    MonitorMoved(EndpointId),
    /// Ceph's monitors have regained or lost their quorum.
    MonitorQuorum(bool),
}
