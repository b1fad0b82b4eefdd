//! Ports that clients still use are closed last: the API servers' port once their first load balancer works, and the
//! ports of a removed node pool once its machines are gone.
//!
//! A firewall can therefore get two updates in one plan. The first has all other changes, which new machines may need.

use super::PlanBuilder;
use crate::plan::draft::{Milestone, StepRef};
use crate::plan::interim_access::{open_role_ports, with_api_port};
use quorate_manifest::manifest::Role;
use quorate_model::call::{ProviderResource, Verb};
use quorate_model::drift::RULES;
use quorate_model::graph::API_PORT;
use quorate_model::resource::{FirewallRules, Kind, OpenPort, Resource, ResourceId, ResourceSpec};
use std::sync::Arc;

/// Why a firewall does not get its desired spec at once.
pub(super) struct PortsInUse {
    /// Whether clients reach the API servers without a load balancer.
    api: bool,
    /// Machines that serve clients until they are deleted.
    old_machines: Vec<ResourceId>,
}

impl PlanBuilder<'_> {
    /// The spec that an existing provider firewall must have until its clients have moved.
    pub(super) fn interim_firewall(
        &mut self,
        desired: &Arc<Resource>,
        listed: &ProviderResource,
    ) -> Arc<Resource> {
        if listed.kind != Kind::Firewall || listed.fingerprint == desired.spec.fingerprint() {
            return Arc::clone(desired);
        }
        let mut open_ports = observed_ports(listed, Role::ControlPlane).into_iter();
        let is_open = open_ports.any(|it| it.port == API_PORT);
        let api_spec = self.with_open_api(desired, listed.fingerprint, is_open);
        let api = api_spec.is_some();
        let mut spec = api_spec.unwrap_or_else(|| desired.spec.clone());
        let mut old_machines = Vec::new();
        let machines = self.machines_to_delete();
        for (role, kind) in [
            (Role::ControlPlane, Kind::ControlPlane),
            (Role::LoadBalancer, Kind::LoadBalancer),
        ] {
            let ports = observed_ports(listed, role);
            for (provider, machine) in &machines {
                if *provider == desired.provider
                    && !ports.is_empty()
                    && self.observed.installed(machine, kind).is_some()
                    && !covers(&desired.spec, role, machine.pool())
                {
                    open_role_ports(&mut spec, role, machine.pool(), &ports);
                    old_machines.push(machine.clone());
                }
            }
        }
        self.interim(desired, spec, PortsInUse { api, old_machines })
    }

    /// Installs or updates the peer of a machine, which includes its host firewall.
    pub(super) fn install_peer(&mut self, machine: &ResourceId, after: Option<StepRef>) {
        let id = machine.child("peer");
        let (desired, fingerprint) = self.with_fingerprint(&id);
        let is_server = self
            .observed
            .installed(machine, Kind::ControlPlane)
            .is_some();
        let installed = self.installed(self.condition(machine), machine, Kind::Peer);
        // A machine reports only its firewall's fingerprint, so the API port also counts as open if another firewall
        // has it open.
        let is_open = self.ports_in_use.values().any(|it| it.api);
        let api_spec = installed
            .filter(|it| is_server && *it != fingerprint)
            .and_then(|it| self.with_open_api(desired, it, is_open));
        let Some(spec) = api_spec else {
            self.install(&id, after);
            return;
        };
        let (api, old_machines) = (true, Vec::new());
        let interim = self.interim(desired, spec, PortsInUse { api, old_machines });
        self.install_as((&interim, interim.spec.fingerprint()), after);
    }

    /// The spec that keeps the port of the API servers open, if it is open now and the manifest closes it.
    fn with_open_api(
        &self,
        desired: &Resource,
        fingerprint: u64,
        is_open: bool,
    ) -> Option<ResourceSpec> {
        let manifest = &self.desired.topology.manifest;
        let spec = with_api_port(manifest, &desired.provider, &desired.spec);
        let is_open = is_open || spec.fingerprint() == fingerprint;
        (is_open && spec != desired.spec).then_some(spec)
    }

    /// Returns the resource with a temporary `spec`, and records that its desired spec must be applied later.
    fn interim(
        &mut self,
        desired: &Resource,
        spec: ResourceSpec,
        ports: PortsInUse,
    ) -> Arc<Resource> {
        if spec != desired.spec {
            self.ports_in_use.insert(desired.id.clone(), ports);
        }
        Arc::new(Resource {
            spec,
            ..desired.clone()
        })
    }

    /// Gives the firewalls in `ports_in_use` their desired specs, after the steps that move their clients.
    pub(super) fn close_ports(&mut self) {
        for (id, ports) in std::mem::take(&mut self.ports_in_use) {
            if self.draft.blocked.iter().any(|it| it.resource == id) {
                continue;
            }
            let mut deps = match self.steps_that_free(&ports) {
                Ok(steps) => steps,
                Err(why) => {
                    self.draft.block(&id, why);
                    continue;
                }
            };
            deps.extend(self.draft.creating_step(&id));
            let why = if ports.api {
                format!(
                    "closes port {API_PORT} of the control plane nodes; replace kubeconfigs that \
                     use it with `quorate kubeconfig`"
                )
            } else {
                "closes the ports of the removed machines".to_owned()
            };
            let close = self.draft.step(Verb::Update, self.desired(&id), &why);
            for step in deps {
                self.draft.after(close, step);
            }
        }
    }

    /// The steps after which no client needs the ports, or why this plan does not get that far.
    fn steps_that_free(&self, ports: &PortsInUse) -> Result<Vec<StepRef>, String> {
        let mut steps = Vec::new();
        for machine in &ports.old_machines {
            let gone = self.draft.step_reaching(&Milestone::Gone(machine.clone()));
            steps.push(gone.ok_or_else(|| format!("keeps ports open until {machine} is removed"))?);
        }
        let resources = self.desired.resources();
        for part in resources.filter(|it| ports.api && self.leads_to_api(&it.spec)) {
            let ids = [part.id.clone(), part.id.machine()];
            if self.is_blocked(&ids[1])
                || self
                    .draft
                    .blocked
                    .iter()
                    .any(|it| ids.contains(&it.resource))
            {
                return Err(format!(
                    "keeps port {API_PORT} open until {} is ready",
                    part.id
                ));
            }
            steps.extend(self.draft.creating_step(&part.id));
        }
        Ok(steps)
    }

    /// Whether clients of the API's load balancer need a resource. API servers need certificates for its hostname.
    fn leads_to_api(&self, spec: &ResourceSpec) -> bool {
        match spec {
            ResourceSpec::LoadBalancer { forwards } => forwards.iter().any(|it| it.api),
            ResourceSpec::RecordSet { machines, .. } => (machines.iter())
                .filter_map(|it| self.desired.get(&it.child("balancer")))
                .any(|it| self.leads_to_api(&it.spec)),
            other => other.kind() == Kind::ControlPlane,
        }
    }
}

fn observed_ports(firewall: &ProviderResource, role: Role) -> Vec<OpenPort> {
    let rules = firewall
        .fields
        .get(RULES)
        .and_then(|it| FirewallRules::from_text(it));
    rules.unwrap_or_default().ports_of(role)
}

/// Whether a firewall's rules for a role apply to this pool.
fn covers(firewall: &ResourceSpec, role: Role, pool: &str) -> bool {
    matches!(firewall, ResourceSpec::Firewall { roles, .. }
        if roles.iter().any(|it| it.role == role && it.pools.iter().any(|name| name == pool)))
}
