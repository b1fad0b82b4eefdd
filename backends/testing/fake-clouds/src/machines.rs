//! The machines behind a simulated cloud. A [`MachineHost`] starts a machine for each server in the vendor's model, and
//! stops the machine when the server is deleted.
//!
//! Independent of vendors and hypervisors. The API's power actions do not affect the machines.

use crate::FakeCloudObject;
use ipnet::Ipv4Net;
use serde_json::Value;
use std::collections::BTreeSet;
use std::future::Future;
use std::net::Ipv4Addr;
use std::pin::Pin;

/// An address in a private network of a cloud.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrivateAddress {
    /// The network's ID at the vendor.
    pub network: String,
    /// The network's range. Its first address is the gateway.
    pub range: Ipv4Net,
    /// The machine's address.
    pub address: Ipv4Addr,
}

/// A server, with the networks and disks that its vendor attaches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimulatedMachine {
    /// The server's ID at the vendor, which is never reused.
    pub id: String,
    /// The server's name at the vendor.
    pub name: String,
    /// The public address.
    pub public: Option<Ipv4Addr>,
    /// Whether the interface has only the private address, and the vendor translates the public address (1:1 NAT).
    pub nat: bool,
    /// The addresses in private networks.
    pub private: Vec<PrivateAddress>,
    /// The size of the boot disk in GiB, if the request specifies it.
    pub system_disk_gib: Option<u64>,
    /// The sizes in GiB of the additional disks that are deleted with the server; at Hetzner, of the attached volumes.
    /// A host does not have to create these disks.
    pub disks_gib: Vec<u64>,
    /// The user data for cloud-init.
    pub user_data: String,
}

impl SimulatedMachine {
    /// Creates a machine behind 1:1 NAT. `public` is its public address, and `network` and `range` are the ID and the
    /// CIDR of its private network. The two JSON values are strings, as in the vendor's responses.
    pub(crate) fn behind_nat(
        object: FakeCloudObject,
        public: &Value,
        network: &str,
        range: &Value,
        disks_gib: Vec<u64>,
    ) -> Self {
        let range = range.as_str().and_then(|range| range.parse().ok());
        let private = object.private.first().zip(range);
        let private = private.map(|(address, range)| PrivateAddress {
            network: network.to_owned(),
            range,
            address: *address,
        });
        Self {
            id: object.id.to_string(),
            public: public.as_str().and_then(|address| address.parse().ok()),
            nat: true,
            private: private.into_iter().collect(),
            system_disk_gib: None,
            disks_gib,
            name: object.name,
            user_data: object.user_data.unwrap_or_default(),
        }
    }
}

/// The start or stop of a machine. The host reports failures itself, because the cloud's API does not know of them.
pub type MachineTask<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// Runs the machines of one simulated cloud.
pub trait MachineHost: Send + Sync {
    /// The range of the machines' public addresses.
    fn addresses(&self) -> Ipv4Net;
    /// Starts a machine.
    fn start<'a>(&'a self, machine: &'a SimulatedMachine) -> MachineTask<'a>;
    /// Stops the machine with this ID, and deletes its disk.
    fn stop<'a>(&'a self, id: &'a str) -> MachineTask<'a>;
}

/// One step in reconciling the host's machines with the cloud's servers.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum MachineChange {
    Start(SimulatedMachine),
    Stop(String),
}

/// Returns the next change. Machines of deleted servers stop first, because new machines may need their memory.
pub(crate) fn next_change(
    desired: Vec<SimulatedMachine>,
    running: &BTreeSet<String>,
) -> Option<MachineChange> {
    let is_deleted = |id: &&String| !desired.iter().any(|machine| machine.id == **id);
    if let Some(id) = running.iter().find(is_deleted) {
        return Some(MachineChange::Stop(id.clone()));
    }
    let new = desired
        .into_iter()
        .find(|machine| !running.contains(&machine.id));
    new.map(MachineChange::Start)
}
