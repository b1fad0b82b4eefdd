//! Addresses of machines, and which of them a call needs.
//!
//! A spec refers to machines by name, and their addresses are known only once they exist. Calls carry public addresses.
//! A call that logs in to a private machine carries its private address, and the adapter finds a route to it.

use crate::plan::Step;
use quorate_model::call::{AdapterId, MachineState, ProviderResource};
use quorate_model::mesh::MachineAddresses;
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The known addresses of machines. Only a private machine has a private address without a public one.
#[derive(Debug, Clone, Default)]
pub(super) struct AddressBook(pub(super) BTreeMap<ResourceId, MachineAddresses>);

impl AddressBook {
    /// Stores the addresses of a machine that a provider has reported.
    pub(super) fn learn(&mut self, resource: &ProviderResource) {
        let addresses = MachineAddresses {
            public: resource.address,
            private: resource.private,
        };
        if resource.kind != Kind::Machine || addresses == MachineAddresses::default() {
            return;
        }
        // A public machine may have no public address while it is not running.
        let previous = self.get(&resource.id);
        let keeps_private = addresses.public.is_some()
            || resource.state == MachineState::Running
            || (previous.public.is_none() && previous.private.is_some());
        let private = addresses.private.filter(|_| keeps_private);
        let addresses = MachineAddresses {
            private,
            ..addresses
        };
        self.0.insert(resource.id.clone(), addresses);
    }

    pub(super) fn get(&self, machine: &ResourceId) -> MachineAddresses {
        self.0.get(machine).copied().unwrap_or_default()
    }

    pub(super) fn forget(&mut self, machine: &ResourceId) {
        self.0.remove(machine);
    }

    /// The SSH addresses of all machines. A call to the cluster gets them all, because it may use any control plane
    /// node.
    pub(super) fn all(&self) -> Vec<(ResourceId, Ipv4Addr)> {
        let known = self.0.iter();
        known
            .filter_map(|(id, known)| Some((id.clone(), known.public.or(known.private)?)))
            .collect()
    }

    /// The addresses that a step's call needs: the public addresses of the machines that its spec refers to, and the
    /// SSH address of the machine on which it runs. Unknown addresses are omitted.
    pub(super) fn for_step(&self, step: &Step) -> Vec<(ResourceId, Ipv4Addr)> {
        let mut out: BTreeMap<&ResourceId, Ipv4Addr> = BTreeMap::new();
        match &step.adapter {
            AdapterId::Machines | AdapterId::Cluster => {
                if let Some((id, known)) = self.0.get_key_value(&step.resource.machine()) {
                    out.extend(known.public.or(known.private).map(|address| (id, address)));
                }
            }
            AdapterId::Provider(_) => {}
        }
        let add = |machine: &ResourceId| {
            if let Some((id, known)) = self.0.get_key_value(machine)
                && let Some(address) = known.public
            {
                out.insert(id, address);
            }
        };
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

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(name: &str, state: MachineState, address: Option<Ipv4Addr>) -> ProviderResource {
        ProviderResource {
            id: ResourceId::new(format!("shop/{name}/1")),
            kind: Kind::Machine,
            provider_id: name.to_owned(),
            fingerprint: 1,
            state,
            powered_off: false,
            partly_deleted: false,
            address,
            private: Some(Ipv4Addr::new(10, 0, 0, 2)),
            host_key: None,
            fields: BTreeMap::new(),
        }
    }

    #[test]
    fn only_private_machines_are_called_at_their_private_address() {
        let mut book = AddressBook::default();
        book.learn(&listed(
            "lb",
            MachineState::Running,
            Some(Ipv4Addr::new(192, 0, 2, 1)),
        ));
        book.learn(&listed("w", MachineState::Running, None));
        let all = |book: &AddressBook| -> Vec<_> {
            let all = book.all().into_iter();
            all.map(|(id, address)| format!("{id} {address}")).collect()
        };
        assert_eq!(all(&book), ["shop/lb/1 192.0.2.1", "shop/w/1 10.0.0.2"]);
        book.learn(&listed("lb", MachineState::Stopped, None));
        book.learn(&listed("w", MachineState::Building, None));
        assert_eq!(all(&book), ["shop/w/1 10.0.0.2"]);
    }
}
