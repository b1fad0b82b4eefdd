//! A Nova server and its states.

use super::catalog::OpenStackFlavor;
use quorate_manifest::time::Time;
use serde_json::Value;
use std::collections::BTreeMap;

/// The modelled states of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum OpenStackServerState {
    /// Building until this time. Then the server is active, or fails with this message.
    Building(Time, Option<String>),
    Active,
    /// Not running, with this status.
    Halted(&'static str),
    /// A power task is changing the status.
    Switching(PowerTask),
    /// Failed with this message.
    Failed(String),
    /// Being deleted until this time.
    Deleting(Time),
}

pub(super) struct OpenStackServer {
    pub(super) id: u64,
    pub(super) name: String,
    pub(super) created_at: Time,
    pub(super) flavor: &'static OpenStackFlavor,
    pub(super) image: Value,
    pub(super) metadata: BTreeMap<String, String>,
    pub(super) user_data: Option<String>,
    pub(super) key_name: Value,
    pub(super) zone: Value,
    pub(super) disks_gib: Vec<u64>,
    /// The size of the boot volume, if the server has one.
    pub(super) system_disk_gib: Option<u64>,
    /// The UUIDs of the server's ports.
    pub(super) ports: Vec<Value>,
    /// The ports that Nova created, and deletes with the server.
    pub(super) own_ports: Vec<Value>,
    pub(super) state: OpenStackServerState,
}

impl OpenStackServer {
    /// Returns the status as Nova names it.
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

/// A task that changes the status of a server when it finishes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PowerTask {
    pub(super) name: &'static str,
    /// The server's status while the task runs.
    pub(super) status: &'static str,
    pub(super) ends_at: Time,
    pub(super) final_status: &'static str,
}

impl PowerTask {
    pub(super) fn final_state(&self) -> OpenStackServerState {
        match self.final_status {
            "ACTIVE" => OpenStackServerState::Active,
            status => OpenStackServerState::Halted(status),
        }
    }
}
