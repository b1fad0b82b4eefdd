//! A server of Nova, and the states that it goes through.

use super::catalog::OpenStackFlavor;
use quorate_manifest::time::Time;
use serde_json::Value;
use std::collections::BTreeMap;

/// The states of a server that the model has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum OpenStackServerState {
    /// Being built until this time; then it runs, or has failed for this reason.
    Building(Time, Option<String>),
    Active,
    /// It does not run, and has this status.
    Halted(&'static str),
    /// A task changes its status.
    Switching(PowerTask),
    /// Failed for this reason.
    Failed(String),
    /// Gone at this time.
    Deleting(Time),
}

pub(super) struct OpenStackServer {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) made: Time,
    pub(super) flavor: &'static OpenStackFlavor,
    pub(super) image: Value,
    pub(super) metadata: BTreeMap<String, String>,
    pub(super) user_data: Option<String>,
    pub(super) key_name: Value,
    pub(super) zone: Value,
    pub(super) disks_gib: Vec<u64>,
    /// The size of its boot volume, if it has one.
    pub(super) system_disk_gib: Option<u64>,
    /// The UUIDs of its ports.
    pub(super) ports: Vec<Value>,
    /// Those that Nova has created, and deletes with the server.
    pub(super) own_ports: Vec<Value>,
    pub(super) state: OpenStackServerState,
}

impl OpenStackServer {
    /// Nova's word.
    pub(super) fn status(&self) -> &'static str {
        match self.state {
            OpenStackServerState::Building(..) => "BUILD",
            OpenStackServerState::Active | OpenStackServerState::Deleting(_) => "ACTIVE",
            OpenStackServerState::Halted(status) => status,
            OpenStackServerState::Switching(task) => task.status,
            OpenStackServerState::Failed(_) => "ERROR",
        }
    }
}

/// Work that changes the status of a server at its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PowerTask {
    pub(super) name: &'static str,
    /// The status meanwhile.
    pub(super) status: &'static str,
    pub(super) until: Time,
    pub(super) then: &'static str,
}

impl PowerTask {
    pub(super) fn result(&self) -> OpenStackServerState {
        match self.then {
            "ACTIVE" => OpenStackServerState::Active,
            status => OpenStackServerState::Halted(status),
        }
    }
}
