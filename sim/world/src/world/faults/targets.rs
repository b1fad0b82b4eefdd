//! Selects the machines that a fault affects. The rules for picking are the same in every world: see `fault::target`.

use crate::fault::{FaultProcess, FaultTarget, TargetCandidate};
use crate::ids::EndpointId;
use crate::net::EndpointLocation;
use crate::world::shared::label;
use crate::world::view::WorldView;
use quorate_manifest::manifest::Role;
use quorate_model::random::SeededRng;
use quorate_model::resource::{ResourceId, ResourceSpec};
use std::collections::{BTreeMap, BTreeSet};

impl WorldView<'_> {
    /// Picks machines that match the target and have the process, in order of id.
    pub(super) fn pick_machines(
        &self,
        target: &FaultTarget,
        process: Option<FaultProcess>,
        rng: &mut SeededRng,
    ) -> Vec<ResourceId> {
        let runs =
            |machine: &ResourceId| process.is_none_or(|process| self.has_process(machine, process));
        self.pick_machines_where(target, runs, rng)
    }

    /// Picks from the machines that match the target and fulfil a condition.
    pub(super) fn pick_machines_where(
        &self,
        target: &FaultTarget,
        condition: impl Fn(&ResourceId) -> bool,
        rng: &mut SeededRng,
    ) -> Vec<ResourceId> {
        let all = self.shared.by_machine.iter();
        let containers = self.containers_at(target);
        let is_targeted = |endpoint: EndpointId| match target.workload {
            Some(_) => containers.iter().any(|it| it.machine == endpoint),
            None => self.matches_target(target, endpoint),
        };
        let matching = all
            .filter(|(_, endpoint)| is_targeted(**endpoint))
            .filter(|(machine, _)| condition(machine))
            .map(|(machine, _)| machine.clone())
            .collect();
        let leader = self.etcd.and_then(crate::etcd::SimEtcd::leader);
        let leader = match &target.workload {
            Some(name) => self.primary_of(name).map(|primary| primary.machine),
            None => leader.map(|leader| self.shared.machine_of(leader)),
        };
        let is_leader =
            |machine: &ResourceId| leader.is_some() && self.shared.find(machine) == leader;
        target.pick.pick(matching, is_leader, rng)
    }

    pub(super) fn matches_target(&self, target: &FaultTarget, endpoint: EndpointId) -> bool {
        let Some(machine) = self.shared.powered_machine(endpoint) else {
            return false;
        };
        self.is_described_by(target, &machine.id, &machine.place)
    }

    /// Whether a machine matches every field of a target.
    pub(super) fn is_described_by(
        &self,
        target: &FaultTarget,
        machine: &ResourceId,
        place: &EndpointLocation,
    ) -> bool {
        let pool = machine.pool();
        let mut pools = self.manifest.spec.node_pools.iter();
        let no_labels = BTreeMap::new();
        target.matches(&TargetCandidate {
            provider: &place.provider,
            region: &place.region,
            zone: &place.zone,
            pool,
            name: &label(machine),
            roles: self.roles_of(machine),
            labels: pools
                .find(|p| p.name == pool)
                .map_or(&no_labels, |p| &p.labels),
        })
    }

    fn roles_of(&self, machine: &ResourceId) -> &[Role] {
        match self.cloud.machine(machine).map(|fact| &fact.resource.spec) {
            Some(ResourceSpec::Machine { roles, .. }) => roles,
            _ => &[],
        }
    }

    fn has_process(&self, machine: &ResourceId, process: FaultProcess) -> bool {
        let roles = self.roles_of(machine);
        roles.iter().any(|role| process.runs_on(*role))
    }

    /// The endpoint names of these machines.
    pub(super) fn endpoint_names(&self, machines: &[ResourceId]) -> BTreeSet<String> {
        let endpoints = machines
            .iter()
            .filter_map(|machine| self.shared.find(machine));
        endpoints
            .map(|endpoint| self.shared.net.endpoint(endpoint).name.clone())
            .collect()
    }

    pub(super) fn endpoint_of(&self, machine: &ResourceId) -> EndpointId {
        self.shared.find(machine).expect("who is picked exists")
    }
}
