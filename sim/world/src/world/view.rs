//! The true state of the world, for all read-only code: statistics, facts, obstacles, fault targets and invariants.

use super::databases::WorldDatabases;
use super::dns_records::DnsRecords;
use super::listeners::Listeners;
use super::load_balancers::SimLoadBalancers;
use super::name_servers::SimNameServers;
use super::nodes::SimNodes;
use super::outages::ProviderOutages;
use super::populations::Populations;
use super::shared::SharedState;
use crate::cloud::SimCloud;
use crate::etcd::SimEtcd;
use crate::ids::EndpointId;
use crate::kube::{KubeNodeSpec, SimKube};
use crate::net::EndpointLocation;
use crate::storage::SimStorage;
use crate::traffic::SimTraffic;
use quorate_manifest::manifest::{Manifest, NodePool, Role, Taint};
use quorate_model::resource::{ResourceId, ResourceSpec};
use quorate_model::scheduling::{NodeSite, pool_node};
use quorate_model::topology::static_host;

/// A read-only view of the models. It includes neither the orchestrator nor the measurements.
#[derive(Clone, Copy)]
pub(super) struct WorldView<'a> {
    pub(super) shared: &'a SharedState,
    pub(super) manifest: &'a Manifest,
    pub(super) cloud: &'a SimCloud,
    pub(super) nodes: &'a SimNodes,
    pub(super) etcd: Option<&'a SimEtcd>,
    pub(super) kube: &'a SimKube,
    pub(super) traffic: &'a SimTraffic,
    pub(super) storage: &'a SimStorage,
    pub(super) databases: &'a WorldDatabases,
    pub(super) listeners: &'a Listeners,
    pub(super) populations: &'a Populations,
    pub(super) load_balancers: &'a SimLoadBalancers,
    pub(super) dns_records: &'a DnsRecords,
    pub(super) name_servers: &'a SimNameServers,
    pub(super) outages: &'a ProviderOutages,
}

impl WorldView<'_> {
    /// Whether an outage of its provider cuts a machine off.
    pub(super) fn is_in_outage(&self, endpoint: EndpointId) -> bool {
        let machine = self.shared.machine(endpoint);
        machine.is_some_and(|machine| self.outages.cuts_off(&machine.place))
    }

    /// The location of a machine, and whether it is behind NAT.
    pub(super) fn location_of(&self, machine: &ResourceId) -> (EndpointLocation, bool) {
        let record = self
            .cloud
            .machine(machine)
            .unwrap_or_else(|| panic!("{machine} exists"));
        let ResourceSpec::Machine {
            region,
            zone,
            creation,
            ..
        } = &record.resource.spec
        else {
            panic!("{machine} is a machine")
        };
        let place = EndpointLocation {
            provider: record.account.name.clone(),
            kind: record.account.kind,
            region: region.clone(),
            zone: zone.clone(),
        };
        let static_entry = static_host(self.manifest, machine);
        let behind_nat = creation.private || static_entry.is_some_and(|host| host.behind_nat);
        (place, behind_nat)
    }

    /// The properties of a node for the control loops.
    pub(super) fn node_spec(
        &self,
        machine: &ResourceId,
        taints: Vec<Taint>,
        control_plane: bool,
    ) -> KubeNodeSpec {
        let (place, _) = self.location_of(machine);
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
        let declared = pools.find(|pool| pool.name == machine.pool());
        let roles = [Role::ControlPlane, Role::Worker].into_iter();
        let pool = NodePool {
            provider: place.provider.clone(),
            roles: roles.filter(|role| self.has_role(machine, *role)).collect(),
            taints,
            ..declared.cloned().unwrap_or_default()
        };
        KubeNodeSpec {
            node: pool_node(self.manifest, &pool, &site),
            provider: place.provider,
            region: place.region,
            zone: place.zone,
            control_plane,
        }
    }

    pub(super) fn has_role(&self, machine: &ResourceId, role: Role) -> bool {
        matches!(self.machine_spec(machine), Some(ResourceSpec::Machine { roles, .. }) if roles.contains(&role))
    }

    fn machine_spec(&self, machine: &ResourceId) -> Option<ResourceSpec> {
        self.cloud
            .machine(machine)
            .map(|fact| fact.resource.spec.clone())
    }

    /// The number of pods without a node.
    pub(super) fn pending_pods(&self) -> u32 {
        let workloads = &self.manifest.spec.workloads;
        let ids = workloads
            .iter()
            .filter_map(|workload| self.kube.workload(&workload.name));
        ids.map(|id| self.kube.counts(id).pending).sum()
    }
}
