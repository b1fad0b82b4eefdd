//! The entry path into the cluster: DNS records, load balancers, and API reads and writes. The results of their models
//! are passed to the traffic model.

use crate::ids::EndpointId;
use crate::traffic::RequestId;
use crate::world::SimWorld;
use crate::world::dns_records::record_settings;
use crate::world::load_balancers::ForwardChange;
use quorate_model::resource::{Resource, ResourceId};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

impl SimWorld {
    /// Responds to a request that has been waiting at its machine.
    pub(in crate::world) fn respond(&mut self, request: RequestId, ok: bool) {
        self.with_traffic(|traffic, env| traffic.served(env, request, ok));
    }

    pub(super) fn configure_load_balancer(
        &mut self,
        endpoint: EndpointId,
        resource: &Arc<Resource>,
    ) {
        let changes =
            self.load_balancers
                .configure(&self.shared, &mut self.listeners, endpoint, resource);
        self.change_forwards(changes);
    }

    /// Gives all load balancers the endpoints of their new backends after a node has joined.
    pub(super) fn refresh_load_balancers(&mut self) {
        let changes = self.load_balancers.refresh(&self.shared, &self.listeners);
        self.change_forwards(changes);
    }

    fn change_forwards(&mut self, changes: Vec<ForwardChange>) {
        let machines: BTreeSet<_> = changes.iter().map(|it| it.endpoint).collect();
        self.with_traffic(|traffic, env| {
            for change in changes {
                if let Some(settings) = change.settings {
                    traffic.set_forward(env, change.endpoint, change.listener, settings);
                }
                traffic.set_backends(env, change.endpoint, change.listener, &change.backends);
            }
        });
        for machine in machines {
            self.steer_load_balancer(machine);
        }
    }

    /// Sets the machines that the agent on `machine` keeps traffic off. `provider` is set if a whole provider is
    /// avoided.
    pub(in crate::world) fn set_avoidance(
        &mut self,
        machine: EndpointId,
        avoided: BTreeSet<EndpointId>,
        provider: Option<String>,
    ) {
        self.load_balancers.set_avoided(machine, avoided, provider);
        self.steer_load_balancer(machine);
    }

    fn steer_load_balancer(&mut self, machine: EndpointId) {
        for (name, steering) in self.load_balancers.steering(&self.shared, machine) {
            let listener = self.listeners.find(name).expect("it was configured");
            self.traffic.steer(machine, listener, &steering);
        }
    }

    /// Applies a record set that the orchestrator has written.
    pub(super) fn write_record(
        &mut self,
        resource: &Resource,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) {
        let endpoints = addresses
            .iter()
            .filter_map(|(machine, _)| self.shared.find(machine));
        let endpoints: Vec<EndpointId> = endpoints.collect();
        let name = &resource.provider;
        let provider = self.name_servers.number(name);
        let provider =
            provider.unwrap_or_else(|| panic!("{name} keeps records and is no DNS provider"));
        let settings = record_settings(&self.manifest, &mut self.listeners, resource, provider);
        let existing = self.dns_records.id_of(&resource.id);
        let record = self.with_traffic(|traffic, env| match existing {
            Some(record) => {
                traffic.configure_record(env, record, settings);
                traffic.set_record(env, record, &endpoints);
                record
            }
            None => traffic.add_record(env, settings, &endpoints),
        });
        if self.dns_records.set(&self.manifest, resource, record) {
            self.replace_old_records();
        }
    }

    /// Replaces record sets that the manifest no longer has with their successors.
    pub(super) fn replace_old_records(&mut self) {
        self.traffic
            .share_names(self.dns_records.by_name(&self.manifest));
        for (old, new) in self.dns_records.successions(&self.manifest) {
            self.with_traffic(|traffic, env| traffic.replace_record(env, old, new));
        }
    }

    /// Applies all active faults of a DNS provider to the traffic model.
    pub(in crate::world) fn update_name_servers(&mut self, provider: u16) {
        let state = self.name_servers.state(provider);
        self.traffic.set_name_servers_frozen(provider, state.frozen);
        if let Some(counts) = state.some_down {
            self.traffic.set_name_servers_down(provider, counts);
        }
        self.with_traffic(|traffic, env| {
            traffic.set_dns_planes(env, provider, state.control, state.data);
        });
    }
}
