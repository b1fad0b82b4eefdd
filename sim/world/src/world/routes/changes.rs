//! Effects of one model on the others: machines start and stop, components are installed,
//! leaders change.

use crate::cloud::CloudEffect;
use crate::ids::EndpointId;
use crate::storage::DiskLoss;
use crate::timeline::TimelineTrack;
use crate::world::SimWorld;
use crate::world::events::WorldEvent;
use crate::world::shared::processes::RETRY_DELAY;
use crate::world::shared::{MachineRunState, label};
use quorate_failover::{DegradationSettings, FailoverSettings};
use quorate_model::resource::{Kind, Resource, ResourceId, ResourceSpec};
use quorate_node_model::SimNode;
use std::net::Ipv4Addr;
use std::sync::Arc;

impl SimWorld {
    pub(in crate::world) fn on_change(&mut self, change: CloudEffect) {
        match change {
            CloudEffect::MachineUp { machine, address } => self.machine_up(&machine, address),
            CloudEffect::MachineDown { machine, hard } => self.machine_down(&machine, hard),
            CloudEffect::MachineGone { machine, deleted } => {
                self.machine_down(&machine, true);
                let cause = if deleted {
                    DiskLoss::Ordered
                } else {
                    DiskLoss::Fault
                };
                self.lose_disk(&machine, cause);
            }
            CloudEffect::MachinePaused { machine } => self.set_paused(&machine, true),
            CloudEffect::MachineResumed { machine } => self.set_paused(&machine, false),
            CloudEffect::Reclaimed { machine, notice } => {
                let text = format!(
                    "{} will be reclaimed by its provider in {notice}",
                    label(&machine)
                );
                self.shared.note(TimelineTrack::Cloud, text);
            }
            CloudEffect::Installed {
                machine, resource, ..
            } => self.on_installed(&machine, &resource),
            CloudEffect::Uninstalled { machine, kind, .. } => self.on_uninstalled(&machine, kind),
            CloudEffect::Records {
                resource,
                addresses,
            } => self.write_record(&resource, &addresses),
            CloudEffect::RecordsGone { id } => {
                if let Some(record) = self.dns_records.remove(&id) {
                    self.with_traffic(|traffic, env| traffic.set_record(env, record, &[]));
                }
            }
        }
    }

    fn machine_up(&mut self, machine: &ResourceId, address: Ipv4Addr) {
        let existing = self.shared.find(machine);
        let endpoint_to_reuse =
            existing.filter(|_| self.monitor.address_of(machine) == Some(address));
        let endpoint = match endpoint_to_reuse {
            Some(endpoint) => endpoint,
            None => self.new_machine(machine),
        };
        self.monitor.note_machine_up(machine, address);
        self.shared.set_power(endpoint, MachineRunState::Running);
        let state = self.shared.machine_mut(endpoint);
        state.processes.reset();
        state.boot += 1;
        let boot = state.boot;
        self.shared.net.set_forwarding(endpoint, true);
        self.configure_failover(endpoint);
        self.with_kube(|kube, env| kube.machine_started(env, endpoint));
        let delay = self.shared.start_delay(endpoint, boot);
        self.shared.after(delay, WorldEvent::Boot(endpoint, boot));
        self.paths_changed();
    }

    pub(in crate::world) fn new_machine(&mut self, machine: &ResourceId) -> EndpointId {
        let world = self.view();
        let (place, nat) = world.location_of(machine);
        let sides = self
            .net_faults
            .sides_of_new_machine(&world, machine, &place);
        self.shared.add_machine(machine, place, nat, &sides)
    }

    /// Starts the kubelet and its static pods once the container runtime is running.
    pub(in crate::world) fn on_boot(&mut self, endpoint: EndpointId, boot: u32) {
        let machine = self.shared.powered_machine(endpoint);
        if machine.is_none_or(|machine| machine.boot != boot) {
            return;
        }
        if !self.shared.runs(endpoint) {
            let retry = WorldEvent::Boot(endpoint, boot);
            return self.shared.after(RETRY_DELAY, retry);
        }
        self.with_node(endpoint, SimNode::start_after_boot);
        self.paths_changed();
    }

    fn machine_down(&mut self, machine: &ResourceId, hard: bool) {
        let Some(endpoint) = self.shared.find(machine) else {
            return;
        };
        if !self.shared.is_alive(endpoint) {
            return;
        }
        let is_draining = self.cluster.is_draining(endpoint);
        self.observer().on_machine_lost(endpoint, is_draining);
        let member = self
            .shared
            .machine(endpoint)
            .and_then(|machine| machine.member);
        if let Some(member) = member {
            self.with_etcd(|etcd, env| {
                if hard {
                    etcd.crash(env, member)
                } else {
                    etcd.stop(env, member)
                }
            });
        }
        self.shared.set_power(endpoint, MachineRunState::Off);
        let state = self.shared.machine_mut(endpoint);
        state.boot += 1;
        state.has_etcd_pod = false;
        self.shared.set_api_serves_at(endpoint, None);
        self.break_steps(endpoint, SimNode::power_off);
        self.shared.net.set_forwarding(endpoint, false);
        self.configure_failover(endpoint);
        self.with_traffic(|traffic, env| traffic.machine_lost(env, endpoint));
    }

    fn set_paused(&mut self, machine: &ResourceId, is_paused: bool) {
        let Some(endpoint) = self.shared.find(machine) else {
            return;
        };
        let power = match (self.shared.is_alive(endpoint), is_paused) {
            (false, _) => MachineRunState::Off,
            (true, true) => MachineRunState::Paused,
            (true, false) => MachineRunState::Running,
        };
        self.shared.set_power(endpoint, power);
        let runs = self.shared.runs(endpoint);
        self.shared.net.set_forwarding(endpoint, runs);
        if let Some(member) = self
            .shared
            .machine(endpoint)
            .and_then(|machine| machine.member)
        {
            self.with_etcd(|etcd, env| {
                if is_paused {
                    etcd.pause(env, member)
                } else {
                    etcd.resume(env, member)
                }
            });
        }
        self.paths_changed();
    }

    fn on_installed(&mut self, machine: &ResourceId, resource: &Arc<Resource>) {
        let Some(endpoint) = self.shared.find(machine) else {
            return;
        };
        match &resource.spec {
            ResourceSpec::LoadBalancer { .. } => self.configure_load_balancer(endpoint, resource),
            ResourceSpec::Host { kubernetes, .. } => {
                self.nodes.prepare(&self.shared, endpoint);
                if !kubernetes.is_empty() {
                    self.with_node(endpoint, |node, _| node.install(kubernetes));
                }
            }
            ResourceSpec::ApiProxy { servers, .. } => {
                self.with_node(endpoint, |node, _| node.set_proxy(servers));
                self.shared.machine_mut(endpoint).proxy = Some(Arc::clone(resource));
            }
            ResourceSpec::FailoverAgent {
                address,
                witnesses,
                relay_nodes,
                duties,
            } => {
                self.shared.machine_mut(endpoint).duties = duties.clone();
                self.shared.machine_mut(endpoint).failover = Some(FailoverSettings {
                    address: *address,
                    witnesses: witnesses.clone(),
                    relay_nodes: relay_nodes.clone(),
                    degradation: DegradationSettings {
                        providers: duties.providers.clone(),
                        avoids_degraded: duties.avoids_degraded,
                        drain_seconds: duties.drain_seconds,
                        avoided: duties.avoided.clone(),
                    },
                });
                self.configure_failover(endpoint);
            }
            ResourceSpec::Peer { .. } | ResourceSpec::Links { .. } => {
                self.mesh_changed(machine, endpoint)
            }
            ResourceSpec::Worker { .. }
            | ResourceSpec::HostSettings { .. }
            | ResourceSpec::Network { .. }
            | ResourceSpec::Firewall { .. }
            | ResourceSpec::Machine { .. }
            | ResourceSpec::EtcdMember { .. }
            | ResourceSpec::ControlPlane { .. }
            | ResourceSpec::RecordSet { .. }
            | ResourceSpec::Standby { .. }
            | ResourceSpec::Addon(_)
            | ResourceSpec::StoragePool { .. } => {}
        }
    }

    fn on_uninstalled(&mut self, machine: &ResourceId, kind: Kind) {
        let Some(endpoint) = self.shared.find(machine) else {
            return;
        };
        match kind {
            Kind::Worker => self.with_kube(|kube, env| kube.remove_node(env, endpoint)),
            Kind::ApiProxy => self.shared.machine_mut(endpoint).proxy = None,
            Kind::FailoverAgent => {
                self.shared.machine_mut(endpoint).failover = None;
                self.shared.machine_mut(endpoint).duties = Default::default();
                self.configure_failover(endpoint);
            }
            Kind::LoadBalancer => {
                self.load_balancers.remove(endpoint);
                self.traffic.remove_load_balancer(endpoint);
            }
            Kind::Peer | Kind::Links => self.mesh_changed(machine, endpoint),
            Kind::Host => {
                self.with_node(endpoint, SimNode::stop_kubernetes);
                self.nodes.remove(&mut self.shared, endpoint);
                self.lose_disk(machine, DiskLoss::Ordered);
            }
            Kind::Network
            | Kind::Firewall
            | Kind::Machine
            | Kind::EtcdMember
            | Kind::ControlPlane
            | Kind::RecordSet
            | Kind::Addon
            | Kind::StoragePool
            | Kind::ClusterDns
            | Kind::Standby
            | Kind::StorageNode => {}
        }
    }

    fn mesh_changed(&mut self, machine: &ResourceId, endpoint: EndpointId) {
        let (key, peers) = self.cloud.mesh(machine);
        self.shared.set_mesh(machine, endpoint, key, peers);
        self.configure_failover(endpoint);
        if self.shared.net.endpoint(endpoint).is_private() {
            self.paths_changed();
        }
    }
}
