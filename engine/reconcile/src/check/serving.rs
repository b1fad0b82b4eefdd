//! Every state along a plan serves: proxies lead to an API server, ports of load balancers to a backend, names to a
//! load balancer, drained pods have a worker, and Quorate can log in.
//!
//! Only what works before the plan has to go on working. A step can count on another one only if it requires its
//! success.
//!
//! An old API server is stopped together with its etcd member, because it would otherwise keep its connections open and
//! let their requests hang.

use super::PlanCheck;
use crate::plan::Step;
use quorate_model::call::{NodeView, Verb};
use quorate_model::drift::closed_ports;
use quorate_model::resource::{ForwardedPort, Kind, ProxyBackend, ResourceId, ResourceSpec};

impl PlanCheck<'_> {
    /// The rules for one step.
    pub(super) fn serving(&mut self, at: usize, step: &Step) {
        let spec = step.desired.as_ref().map(|desired| &desired.spec);
        let harm = match (step.verb, spec) {
            (Verb::Create | Verb::Update, Some(ResourceSpec::ApiProxy { servers, .. })) => {
                self.proxy(at, servers)
            }
            (Verb::Update, Some(ResourceSpec::LoadBalancer { forwards })) => {
                forwards.iter().find_map(|forward| self.port(at, forward))
            }
            (Verb::Update, Some(ResourceSpec::RecordSet { machines, .. })) => {
                self.name(at, machines)
            }
            (Verb::Update, Some(spec @ ResourceSpec::Firewall { .. })) => self.login(step, spec),
            (Verb::RemoveMember, _) => self.last_api_server(at, &step.resource.machine()),
            (Verb::Drain, _) if step.kind == Kind::Worker => self.room(at, step),
            _ => None,
        };
        if let Some(harm) = harm {
            self.report(at, format!("{} {harm}", step.title()));
        }
    }

    fn proxy(&self, at: usize, servers: &[ProxyBackend]) -> Option<String> {
        let mut machines = servers.iter().map(|server| &server.machine);
        let works = |machine: &ResourceId| {
            self.api_servers_at(at).any(|server| server == machine)
                || self.requires_creation(at, &machine.child("control-plane"))
        };
        let has_api = self.api_servers_at(0).next().is_some();
        (has_api && !machines.any(works)).then(|| "points to no working API server".to_owned())
    }

    /// After the last of today's API servers, nodes depend on the lists that this plan gives them.
    fn last_api_server(&self, at: usize, machine: &ResourceId) -> Option<String> {
        if !self.api_servers_at(at).eq([machine]) {
            return None;
        }
        let steps = || self.plan.steps.iter().enumerate();
        let required = self.required_by(at);
        let is_server = |step: &Step| (step.verb, step.kind) == (Verb::Create, Kind::ControlPlane);
        if !steps().any(|(other, step)| is_server(step) && required.contains(&other)) {
            return Some("takes the last API server away".to_owned());
        }
        let is_list = |step: &Step| (step.verb, step.kind) == (Verb::Update, Kind::ApiProxy);
        let late = steps().find(|(other, step)| is_list(step) && !required.contains(other));
        let late = late.map(|(_, step)| step.resource.machine());
        let mut nodes = self.nodes.values().filter(|node| !node.control_plane);
        let unreachable =
            nodes.find(|node| self.works(node) && !self.observed.answers(&node.machine));
        let node = late.or_else(|| Some(unreachable?.machine.clone()))?;
        Some(format!(
            "may leave the proxy of {node} without an API server"
        ))
    }

    fn port(&self, at: usize, forward: &ForwardedPort) -> Option<String> {
        let cluster = self.observed.cluster()?;
        let part = if forward.api {
            "control-plane"
        } else {
            "worker"
        };
        let machines = || forward.backends.iter().map(|backend| &backend.machine);
        let works = |machine: &ResourceId| {
            let mut members = cluster.members.iter();
            self.nodes.contains_key(machine)
                || members.any(|member| member.healthy && member.machine == *machine)
        };
        let joins = |machine| self.creation(&ResourceId::child(machine, part));
        let is_new = |machine: &ResourceId| cluster.nodes.iter().all(|it| it.machine != *machine);
        let is_idle = !machines().any(works)
            && machines().any(is_new)
            && !machines()
                .filter_map(joins)
                .any(|join| self.requires(at, join));
        is_idle.then(|| format!("leaves {} without a backend that works", forward.role))
    }

    fn name(&self, at: usize, machines: &[ResourceId]) -> Option<String> {
        let installed = |machine| {
            self.observed
                .installed(machine, Kind::LoadBalancer)
                .is_some()
        };
        let balancers = || {
            machines
                .iter()
                .filter_map(|it| self.creation(&it.child("balancer")))
        };
        let is_dead = !machines.iter().any(installed)
            && balancers().next().is_some()
            && !balancers().any(|balancer| self.requires(at, balancer));
        is_dead.then(|| "may leave the DNS record without a load balancer that works".to_owned())
    }

    /// While no machine answers, each open port may be the only one at which they would.
    fn login(&self, step: &Step, spec: &ResourceSpec) -> Option<String> {
        let mut listed = self.observed.listed();
        let (provider, firewall) = listed.find(|(_, it)| it.id == step.resource)?;
        let port = closed_ports(spec, firewall).into_iter().next()?;
        let harm = format!("closes {port}, and no machine at {provider} responds on another port");
        self.observed.is_silent_at(provider).then_some(harm)
    }

    fn room(&self, at: usize, step: &Step) -> Option<String> {
        let machine = step.resource.machine();
        self.nodes.get(&machine).filter(|node| node.pods > 0)?;
        let is_worker = |node: &&&NodeView| {
            !node.control_plane
                || self
                    .observed
                    .installed(&node.machine, Kind::Worker)
                    .is_some()
        };
        let others = self.nodes.values().filter(is_worker);
        let others = others.filter(|it| it.machine != machine && self.takes_pods(it));
        let mut drained = Vec::new();
        for other in others {
            let id = other.machine.child("worker");
            let steps = self.by_resource.get(&id).map_or(&[][..], Vec::as_slice);
            let find = |verb| steps.iter().find(|it| self.plan.steps[**it].verb == verb);
            match (find(Verb::Drain), find(Verb::Update)) {
                (Some(drain), Some(back)) if *drain < at => drained.push(*back),
                (Some(_), None) => {}
                (None, _) | (Some(_), Some(_)) => return None,
            }
        }
        let is_join =
            |(_, step): &(usize, &Step)| (step.verb, step.kind) == (Verb::Create, Kind::Worker);
        let joins = self.plan.steps.iter().enumerate().filter(is_join);
        let places: Vec<_> = joins.map(|(join, _)| join).chain(drained).collect();
        // A worker that leaves for good waits for the others in any case, and is not held by their failure.
        let is_upgrade = self.by_resource[&step.resource]
            .iter()
            .any(|it| self.plan.steps[*it].verb == Verb::Update);
        let required = self.required_by(at);
        let has_room = places.iter().any(|place| {
            required.contains(place)
                || (!is_upgrade && self.plan.steps[*place].verb == Verb::Update)
        });
        (!has_room && !places.is_empty()).then(|| "may leave its pods without a worker".to_owned())
    }

    /// The control planes that serve now, and that no step before this one takes out of etcd.
    fn api_servers_at(&self, at: usize) -> impl Iterator<Item = &ResourceId> {
        let cluster = self.observed.cluster().into_iter();
        cluster
            .flat_map(|view| view.api_servers())
            .filter(move |machine| {
                let steps = self
                    .by_resource
                    .get(&machine.child("etcd"))
                    .into_iter()
                    .flatten();
                let mut before = steps.filter(|step| **step < at);
                !before.any(|step| self.plan.steps[*step].verb == Verb::RemoveMember)
                    && !self.observed.is_off(machine)
            })
    }

    fn works(&self, node: &NodeView) -> bool {
        !self.observed.is_off(&node.machine)
    }

    fn takes_pods(&self, node: &NodeView) -> bool {
        self.works(node) && (node.schedulable || node.drained)
    }

    pub(super) fn creation(&self, id: &ResourceId) -> Option<usize> {
        let mut steps = self.by_resource.get(id)?.iter().copied();
        steps.find(|step| self.plan.steps[*step].verb == Verb::Create)
    }

    fn requires_creation(&self, at: usize, id: &ResourceId) -> bool {
        self.creation(id).is_some_and(|it| self.requires(at, it))
    }
}
