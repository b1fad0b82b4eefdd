//! Effects of one model on the others: machines start and stop, components are installed,
//! leaders change.

use super::processes::TRY_AGAIN;
use super::{SimWorld, WorldEvent};
use crate::cloud::CloudEffect;
use crate::kube::NodeSpec;
use crate::net::EndpointPlace;
use crate::outcome::TimelineTrack;
use crate::storage::DiskLoss;
use quorate_engine::manifest;
use quorate_engine::manifest::{NodePool, Role};
use quorate_engine::resource::{Kind, Resource, ResourceId, ResourceSpec};
use quorate_engine::scheduling::{NodeSite, pool_node};
use quorate_engine::topology::static_host;
use quorate_failover::AgentSettings;
use std::net::Ipv4Addr;
use std::sync::Arc;

impl SimWorld {
    pub(super) fn on_change(&mut self, change: CloudEffect) {
        match change {
            CloudEffect::MachineUp { machine, address } => self.machine_up(&machine, address),
            CloudEffect::MachineDown { machine, hard } => self.machine_down(&machine, hard),
            CloudEffect::MachineGone { machine, deleted } => {
                self.machine_down(&machine, true);
                let cause = match deleted {
                    true => DiskLoss::Ordered,
                    false => DiskLoss::Fault,
                };
                self.lose_disk(&machine, cause);
            }
            CloudEffect::MachinePaused { machine } => self.pause(&machine, true),
            CloudEffect::MachineResumed { machine } => self.pause(&machine, false),
            CloudEffect::Reclaimed { machine, notice } => {
                let text = format!(
                    "{} is taken back in {notice}",
                    super::shared::label(&machine)
                );
                self.shared.note(TimelineTrack::Cloud, text);
            }
            CloudEffect::Installed {
                machine, resource, ..
            } => self.installed(&machine, &resource),
            CloudEffect::Uninstalled { machine, kind, .. } => self.uninstalled(&machine, kind),
            CloudEffect::Records {
                resource,
                addresses,
            } => self.records(&resource, &addresses),
            CloudEffect::RecordsGone { id } => {
                if let Some(record) = self.records.remove(&id) {
                    self.with_traffic(|traffic, env| traffic.set_record(env, record, &[]));
                }
            }
        }
    }

    fn machine_up(&mut self, machine: &ResourceId, address: Ipv4Addr) {
        let known = self.shared.find(machine);
        let same = known.filter(|_| self.monitor.address_of(machine) == Some(address));
        let endpoint = match same {
            Some(endpoint) => endpoint,
            None => self.new_machine(machine),
        };
        self.monitor.note_machine_up(machine, address);
        let state = self.shared.machine_mut(endpoint);
        state.alive = true;
        state.paused = false;
        state.processes.forget();
        state.boot += 1;
        let boot = state.boot;
        self.shared.net.set_forwarding(endpoint, true);
        self.configure_failover(endpoint);
        self.with_kube(|kube, env| kube.machine_started(env, endpoint));
        let start = self.start_delay(endpoint, boot);
        self.shared.after(start, WorldEvent::Boot(endpoint, boot));
        self.paths_changed();
    }

    pub(super) fn new_machine(&mut self, machine: &ResourceId) -> u16 {
        let (place, nat) = self.place_of(machine);
        let sides = self.sides_of_new_machine(machine, &place);
        self.shared.add_machine(machine, place, nat, &sides)
    }

    /// The place of a machine, and whether it is behind NAT.
    fn place_of(&self, machine: &ResourceId) -> (EndpointPlace, bool) {
        let fact = self
            .cloud
            .machine(machine)
            .unwrap_or_else(|| panic!("{machine} exists"));
        let ResourceSpec::Machine { region, zone, .. } = &fact.resource.spec else {
            panic!("{machine} is a machine")
        };
        let place = EndpointPlace {
            provider: fact.account.name.clone(),
            kind: fact.account.kind,
            region: region.clone(),
            zone: zone.clone(),
        };
        let own = static_host(&self.manifest, machine);
        let nat = own.is_some_and(|host| host.behind_nat);
        (place, nat)
    }

    /// The container runtime runs: static pods start.
    pub(super) fn on_boot(&mut self, endpoint: u16, boot: u32) {
        let Some(state) = self.shared.machine(endpoint) else {
            return;
        };
        if state.boot != boot || !state.alive {
            return;
        }
        if state.paused {
            let again = WorldEvent::Boot(endpoint, boot);
            return self.shared.after(TRY_AGAIN, again);
        }
        let (member, serves) = (state.member, state.api_from.is_some());
        if let Some(member) = member {
            self.with_etcd(|etcd, env| etcd.start(env, member));
        }
        if serves {
            let start = self.api_start_time(endpoint);
            let at = self.shared.now() + start;
            self.shared.set_api_from(endpoint, Some(at));
            self.shared.after(start, WorldEvent::ApiUp(endpoint, boot));
        }
        self.paths_changed();
    }

    fn machine_down(&mut self, machine: &ResourceId, hard: bool) {
        let Some(endpoint) = self.shared.find(machine) else {
            return;
        };
        if !self
            .shared
            .machine(endpoint)
            .is_some_and(|machine| machine.alive)
        {
            return;
        }
        self.machine_is_lost(endpoint);
        let member = self
            .shared
            .machine(endpoint)
            .and_then(|machine| machine.member);
        if let Some(member) = member {
            self.with_etcd(|etcd, env| match hard {
                true => etcd.crash(env, member),
                false => etcd.stop(env, member),
            });
        }
        let state = self.shared.machine_mut(endpoint);
        state.alive = false;
        state.boot += 1;
        self.shared.net.set_forwarding(endpoint, false);
        self.configure_failover(endpoint);
        self.with_traffic(|traffic, env| traffic.machine_lost(env, endpoint));
    }

    fn pause(&mut self, machine: &ResourceId, on: bool) {
        let Some(endpoint) = self.shared.find(machine) else {
            return;
        };
        self.shared.machine_mut(endpoint).paused = on;
        let runs = self.shared.runs(endpoint);
        self.shared.net.set_forwarding(endpoint, runs);
        if let Some(member) = self
            .shared
            .machine(endpoint)
            .and_then(|machine| machine.member)
        {
            self.with_etcd(|etcd, env| match on {
                true => etcd.pause(env, member),
                false => etcd.resume(env, member),
            });
        }
        self.paths_changed();
    }

    fn installed(&mut self, machine: &ResourceId, resource: &Arc<Resource>) {
        let Some(endpoint) = self.shared.find(machine) else {
            return;
        };
        match &resource.spec {
            ResourceSpec::LoadBalancer { .. } => self.configure_load_balancer(endpoint, resource),
            ResourceSpec::ApiProxy { .. } => {
                self.shared.machine_mut(endpoint).proxy = Some(Arc::clone(resource));
            }
            ResourceSpec::FailoverAgent {
                address,
                witnesses,
                hubs,
                duties,
            } => {
                self.shared.machine_mut(endpoint).duties = duties.clone();
                self.shared.machine_mut(endpoint).failover = Some(AgentSettings {
                    address: *address,
                    witnesses: witnesses.clone(),
                    hubs: hubs.clone(),
                });
                self.configure_failover(endpoint);
            }
            ResourceSpec::Worker { place, .. } => {
                let status = self.kube.status(endpoint);
                let control_plane = status.is_some_and(|node| node.control_plane);
                let node = self.node_spec(machine, place.taints.clone(), control_plane);
                if !self.has_role(machine, Role::ControlPlane) {
                    self.note_worker(machine);
                }
                // Nodes are known by name: the pods of a predecessor do not outlast its successor's join.
                for old in self
                    .endpoints_of(machine)
                    .into_iter()
                    .filter(|it| *it != endpoint)
                {
                    self.with_kube(|kube, env| kube.remove_node(env, old));
                }
                self.with_kube(|kube, env| kube.add_node(env, endpoint, &node));
                self.add_storage_node(machine, endpoint, &node);
                if self
                    .shared
                    .machine(endpoint)
                    .is_some_and(|it| it.authorities.is_none())
                {
                    self.join_authorities(endpoint);
                }
                self.refresh_load_balancers();
            }
            ResourceSpec::Peer { .. } | ResourceSpec::Links { .. } => {
                self.mesh_changed(machine, endpoint)
            }
            ResourceSpec::Host { .. }
            | ResourceSpec::Network { .. }
            | ResourceSpec::Firewall { .. }
            | ResourceSpec::Machine { .. }
            | ResourceSpec::EtcdMember { .. }
            | ResourceSpec::ControlPlane { .. }
            | ResourceSpec::RecordSet { .. }
            | ResourceSpec::Standby { .. }
            | ResourceSpec::StoragePool { .. } => {}
        }
    }

    /// The properties of a node for the control loops.
    pub(super) fn node_spec(
        &self,
        machine: &ResourceId,
        taints: Vec<manifest::Taint>,
        control_plane: bool,
    ) -> NodeSpec {
        let (place, _) = self.place_of(machine);
        let machine_type = match self.machine_spec(machine) {
            Some(ResourceSpec::Machine { machine_type, .. }) => Some(machine_type),
            _ => None,
        };
        let site = NodeSite {
            machine: machine.as_str(),
            region: &place.region,
            zone: &place.zone,
            machine_type: machine_type.as_deref(),
        };
        let mut pools = self.manifest.spec.node_pools.iter();
        // A machine keeps its roles and its provider until it is replaced, whatever its pool says.
        let known = pools.find(|pool| pool.name == machine.pool());
        let roles = [Role::ControlPlane, Role::Worker].into_iter();
        let pool = NodePool {
            provider: place.provider.clone(),
            roles: roles.filter(|role| self.has_role(machine, *role)).collect(),
            taints,
            ..known.cloned().unwrap_or_default()
        };
        NodeSpec {
            node: pool_node(&self.manifest, &pool, &site),
            provider: place.provider,
            region: place.region,
            zone: place.zone,
            control_plane,
        }
    }

    fn machine_spec(&self, machine: &ResourceId) -> Option<ResourceSpec> {
        self.cloud
            .machine(machine)
            .map(|fact| fact.resource.spec.clone())
    }

    fn has_role(&self, machine: &ResourceId, role: Role) -> bool {
        matches!(self.machine_spec(machine), Some(ResourceSpec::Machine { roles, .. }) if roles.contains(&role))
    }

    fn uninstalled(&mut self, machine: &ResourceId, kind: Kind) {
        let Some(endpoint) = self.shared.find(machine) else {
            return;
        };
        match kind {
            Kind::Worker => {
                self.shared.machine_mut(endpoint).authorities = None;
                self.with_kube(|kube, env| kube.remove_node(env, endpoint));
            }
            Kind::ApiProxy => self.shared.machine_mut(endpoint).proxy = None,
            Kind::FailoverAgent => {
                self.shared.machine_mut(endpoint).failover = None;
                self.shared.machine_mut(endpoint).duties = Default::default();
                self.configure_failover(endpoint);
            }
            Kind::LoadBalancer => self.remove_load_balancer(endpoint),
            Kind::Peer | Kind::Links => self.mesh_changed(machine, endpoint),
            Kind::Host => {
                self.shared.machine_mut(endpoint).authorities = None;
                self.lose_disk(machine, DiskLoss::Ordered);
            }
            Kind::Network
            | Kind::Firewall
            | Kind::Machine
            | Kind::EtcdMember
            | Kind::ControlPlane
            | Kind::RecordSet
            | Kind::StoragePool
            | Kind::ClusterDns
            | Kind::Standby
            | Kind::StorageNode => {}
        }
    }

    /// The number of a load balancer's role; a new role gets the next one.
    pub(super) fn role_number(&mut self, name: &str) -> u16 {
        let known = self.roles.iter().position(|role| role == name);
        let number = known.unwrap_or_else(|| {
            self.roles.push(name.to_owned());
            self.role_workloads.push(None);
            self.roles.len() - 1
        });
        number as u16
    }
}
