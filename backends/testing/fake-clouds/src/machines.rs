//! Machines behind a simulated cloud. A [`MachineHost`] starts one for each server that the vendor's model
//! has, and stops it when the server is gone.
//!
//! Knows neither the vendors nor a hypervisor. Power actions of the API do not reach the machines.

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
    /// The network's id at the vendor.
    pub network: String,
    /// The network's range. Its first address is the gateway.
    pub range: Ipv4Net,
    /// The machine's address.
    pub address: Ipv4Addr,
}

/// A server as its vendor connects it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SimulatedMachine {
    /// Its id at the vendor, which no other server ever has.
    pub id: String,
    /// Its name at the vendor.
    pub name: String,
    /// The address at which others reach it.
    pub public: Option<Ipv4Addr>,
    /// Its interface has only the private address, and the vendor translates the public one (1:1 NAT).
    pub nat: bool,
    /// Its private networks.
    pub private: Vec<PrivateAddress>,
    /// The GiB of its boot disk, if the request has a size.
    pub system_disk_gib: Option<u64>,
    /// The GiB of its additional disks that are deleted with it; at Hetzner, of its attached volumes.
    /// A host need not make them.
    pub disks_gib: Vec<u64>,
    /// The user data for cloud-init.
    pub user_data: String,
}

impl SimulatedMachine {
    /// A machine behind 1:1 NAT. `public` is its address, `network` the name and the range of its private
    /// network, as answers write them.
    pub(crate) fn behind_nat(
        thing: FakeCloudObject,
        public: &Value,
        network: &str,
        range: &Value,
        disks_gib: Vec<u64>,
    ) -> Self {
        let range = range.as_str().and_then(|range| range.parse().ok());
        let private = thing.private.first().zip(range);
        let private = private.map(|(address, range)| PrivateAddress {
            network: network.to_owned(),
            range,
            address: *address,
        });
        Self {
            id: thing.id.to_string(),
            public: public.as_str().and_then(|address| address.parse().ok()),
            nat: true,
            private: private.into_iter().collect(),
            system_disk_gib: None,
            disks_gib,
            name: thing.name,
            user_data: thing.user_data.unwrap_or_default(),
        }
    }
}

/// What a host does with a machine. It reports failures itself: the API of a cloud does not know them.
pub type MachineTask<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// Runs the machines of one simulated cloud.
pub trait MachineHost: Send + Sync {
    /// The range of the machines' public addresses.
    fn addresses(&self) -> Ipv4Net;
    /// Starts a machine.
    fn start<'a>(&'a self, machine: &'a SimulatedMachine) -> MachineTask<'a>;
    /// Stops the machine with this id, and deletes its disk.
    fn stop<'a>(&'a self, id: &'a str) -> MachineTask<'a>;
}

/// The next change that makes the host's machines those of the cloud.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum MachineChange {
    Start(SimulatedMachine),
    Stop(String),
}

/// Deleted servers come first: they need memory that new ones may lack.
pub(crate) fn next_change(
    wanted: Vec<SimulatedMachine>,
    running: &BTreeSet<String>,
) -> Option<MachineChange> {
    let gone = |id: &&String| !wanted.iter().any(|machine| machine.id == **id);
    if let Some(id) = running.iter().find(gone) {
        return Some(MachineChange::Stop(id.clone()));
    }
    let new = wanted
        .into_iter()
        .find(|machine| !running.contains(&machine.id));
    new.map(MachineChange::Start)
}
