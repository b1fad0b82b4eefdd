//! Addresses of machines, and which of them a call needs.
//!
//! A spec names machines, and their addresses are known only once the machines exist. Calls carry
//! public addresses; private ones are for the mesh.

use crate::plan::Step;
use quorate_model::call::{AdapterId, ProviderResource};
use quorate_model::mesh::MachineAddresses;
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The known addresses of machines.
#[derive(Debug, Clone, Default)]
pub(super) struct AddressBook(pub(super) BTreeMap<ResourceId, MachineAddresses>);

impl AddressBook {
    /// Keeps the addresses of a machine that a provider has shown.
    pub(super) fn learn(&mut self, resource: &ProviderResource) {
        let addresses = MachineAddresses {
            public: resource.address,
            private: resource.private,
        };
        if resource.kind == Kind::Machine && addresses != MachineAddresses::default() {
            self.0.insert(resource.id.clone(), addresses);
        }
    }

    /// The known addresses of a machine.
    pub(super) fn of(&self, machine: &ResourceId) -> MachineAddresses {
        self.0.get(machine).copied().unwrap_or_default()
    }

    pub(super) fn forget(&mut self, machine: &ResourceId) {
        self.0.remove(machine);
    }

    /// The public addresses of all machines: any control plane may answer for the cluster.
    pub(super) fn all(&self) -> Vec<(ResourceId, Ipv4Addr)> {
        let known = self.0.iter();
        known
            .filter_map(|(id, known)| Some((id.clone(), known.public?)))
            .collect()
    }

    /// The public addresses that a step's call needs: of the machines that its spec refers to, and
    /// of the machine on which it runs. Unknown ones are left out.
    pub(super) fn for_step(&self, step: &Step) -> Vec<(ResourceId, Ipv4Addr)> {
        let mut out: BTreeMap<&ResourceId, Ipv4Addr> = BTreeMap::new();
        let mut add = |machine: &ResourceId| {
            if let Some((id, known)) = self.0.get_key_value(machine)
                && let Some(address) = known.public
            {
                out.insert(id, address);
            }
        };
        match &step.adapter {
            AdapterId::Machines | AdapterId::Cluster => add(&step.resource.machine()),
            AdapterId::Provider(_) => {}
        }
        match step.desired.as_ref().map(|desired| &desired.spec) {
            Some(ResourceSpec::RecordSet { machines, .. }) => machines.iter().for_each(add),
            Some(ResourceSpec::LoadBalancer { forwards, .. }) => {
                let backends = forwards.iter().flat_map(|f| &f.backends);
                backends.map(|backend| &backend.machine).for_each(add);
            }
            Some(
                ResourceSpec::Network { .. }
                | ResourceSpec::Firewall { .. }
                | ResourceSpec::Machine { .. }
                | ResourceSpec::Host { .. }
                | ResourceSpec::HostSettings { .. }
                | ResourceSpec::Peer { .. }
                | ResourceSpec::Links { .. }
                | ResourceSpec::EtcdMember { .. }
                | ResourceSpec::ControlPlane { .. }
                | ResourceSpec::Worker { .. }
                | ResourceSpec::ApiProxy { .. }
                | ResourceSpec::FailoverAgent { .. }
                | ResourceSpec::Standby { .. }
                | ResourceSpec::Addon(_)
                | ResourceSpec::StoragePool { .. },
            )
            | None => {}
        }
        out.into_iter()
            .map(|(id, address)| (id.clone(), address))
            .collect()
    }
}
