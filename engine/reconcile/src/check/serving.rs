//! Checks that the cluster serves in every intermediate state of a plan: proxies point to an API server, listeners to a
//! backend and DNS records to a load balancer, drained pods have a worker node, and Quorate can log in.
//!
//! Only what works before the plan has to keep working. A step can rely on another step only if it depends on that
//! step's success.
//!
//! An old API server is stopped together with its etcd member, because it would otherwise keep its connections open and
//! let their requests hang.

use super::PlanCheck;
use crate::plan::Step;
use quorate_model::call::{NodeView, Verb};
use quorate_model::drift::ports_to_close;
use quorate_model::resource::{ForwardedPort, Kind, ProxyBackend, ResourceId, ResourceSpec};

impl PlanCheck<'_> {
    pub(super) fn serving(&mut self, at: usize, step: &Step) {
        let spec = step.desired.as_ref().map(|desired| &desired.spec);
        let impact = match (step.verb, spec) {
            (Verb::Create | Verb::Update, Some(ResourceSpec::ApiProxy { servers, .. })) => {
                self.proxy_impact(at, servers)
            }
            (Verb::Update, Some(ResourceSpec::LoadBalancer { forwards })) => forwards
                .iter()
                .find_map(|forward| self.listener_impact(at, forward)),
            (Verb::Update, Some(ResourceSpec::RecordSet { machines, .. })) => {
                self.dns_record_impact(at, machines)
            }
            (Verb::Update, Some(spec @ ResourceSpec::Firewall { .. })) => {
                self.login_impact(step, spec)
            }
            (Verb::RemoveMember, _) => self.last_api_server_impact(at, &step.resource.machine()),
            (Verb::Drain, _) if step.kind == Kind::Worker => self.drain_impact(at, step),
            _ => None,
        };
        if let Some(impact) = impact {
            self.report(at, format!("{} {impact}", step.title()));
        }
    }

    fn proxy_impact(&self, at: usize, servers: &[ProxyBackend]) -> Option<String> {
        let mut machines = servers.iter().map(|server| &server.machine);
        let works = |machine: &ResourceId| {
            self.api_servers_at(at).any(|server| server == machine)
                || self.depends_on_creation(at, &machine.child("control-plane"))
        };
        let has_api = self.api_servers_at(0).next().is_some();
        (has_api && !machines.any(works)).then(|| "points to no working API server".to_owned())
    }

    /// Checks the removal of the last existing API server: a new API server must exist by then, and the API proxy of
    /// every node must already point to it.
    fn last_api_server_impact(&self, at: usize, machine: &ResourceId) -> Option<String> {
        if !self.api_servers_at(at).eq([machine]) {
            return None;
        }
        let steps = || self.plan.steps.iter().enumerate();
        let dependencies_of_step = self.dependencies(at);
        let creates_server =
            |step: &Step| (step.verb, step.kind) == (Verb::Create, Kind::ControlPlane);
        if !steps()
            .any(|(other, step)| creates_server(step) && dependencies_of_step.contains(&other))
        {
            return Some("takes the last API server away".to_owned());
        }
        let updates_proxy = |step: &Step| (step.verb, step.kind) == (Verb::Update, Kind::ApiProxy);
        let late_proxy = steps()
            .find(|(other, step)| updates_proxy(step) && !dependencies_of_step.contains(other));
        let late_proxy = late_proxy.map(|(_, step)| step.resource.machine());
        let mut nodes = self.ready_nodes.values().filter(|node| !node.control_plane);
        let unreachable =
            nodes.find(|node| self.is_running(node) && !self.observed.responds(&node.machine));
        let node = late_proxy.or_else(|| Some(unreachable?.machine.clone()))?;
        Some(format!(
            "may leave the proxy of {node} without an API server"
        ))
    }

    fn listener_impact(&self, at: usize, forward: &ForwardedPort) -> Option<String> {
        let cluster = self.observed.cluster()?;
        let role = if forward.api {
            "control-plane"
        } else {
            "worker"
        };
        let machines = || forward.backends.iter().map(|backend| &backend.machine);
        let works = |machine: &ResourceId| {
            let mut members = cluster.members.iter();
            self.ready_nodes.contains_key(machine)
                || members.any(|member| member.healthy && member.machine == *machine)
        };
        let join_step = |machine| self.create_step(&ResourceId::child(machine, role));
        let is_new = |machine: &ResourceId| cluster.nodes.iter().all(|it| it.machine != *machine);
        let is_broken = !machines().any(works)
            && machines().any(is_new)
            && !machines()
                .filter_map(join_step)
                .any(|join| self.depends_on(at, join));
        is_broken.then(|| format!("leaves {} without a backend that works", forward.listener))
    }

    fn dns_record_impact(&self, at: usize, machines: &[ResourceId]) -> Option<String> {
        let installed = |machine| {
            self.observed
                .installed(machine, Kind::LoadBalancer)
                .is_some()
        };
        let balancers = || {
            machines
                .iter()
                .filter_map(|it| self.create_step(&it.child("balancer")))
        };
        let is_broken = !machines.iter().any(installed)
            && balancers().next().is_some()
            && !balancers().any(|balancer| self.depends_on(at, balancer));
        is_broken.then(|| "may leave the DNS record without a load balancer that works".to_owned())
    }

    /// Checks that a firewall closes no port while no machine at its provider responds. That port may be the only one
    /// on which the machines accept SSH.
    fn login_impact(&self, step: &Step, spec: &ResourceSpec) -> Option<String> {
        let mut listed = self.observed.listed();
        let (provider, firewall) = listed.find(|(_, it)| it.id == step.resource)?;
        let port = ports_to_close(spec, firewall).into_iter().next()?;
        let impact =
            format!("closes {port}, and no machine at {provider} responds on another port");
        self.observed
            .is_all_unreachable_at(provider)
            .then_some(impact)
    }

    /// Checks that the pods of a drained node have another worker node: one that stays in service, or one that an
    /// earlier step joins or uncordons.
    fn drain_impact(&self, at: usize, step: &Step) -> Option<String> {
        let machine = step.resource.machine();
        self.ready_nodes
            .get(&machine)
            .filter(|node| node.pods > 0)?;
        let is_worker = |node: &&&NodeView| {
            !node.control_plane
                || self
                    .observed
                    .installed(&node.machine, Kind::Worker)
                    .is_some()
        };
        let others = self.ready_nodes.values().filter(is_worker);
        let others = others.filter(|it| it.machine != machine && self.accepts_pods(it));
        let mut uncordons = Vec::new();
        for other in others {
            let id = other.machine.child("worker");
            let steps = self.by_resource.get(&id).map_or(&[][..], Vec::as_slice);
            let find = |verb| steps.iter().find(|it| self.plan.steps[**it].verb == verb);
            match (find(Verb::Drain), find(Verb::Update)) {
                (Some(drain), Some(uncordon)) if *drain < at => uncordons.push(*uncordon),
                (Some(_), None) => {}
                (None, _) | (Some(_), Some(_)) => return None,
            }
        }
        let is_join =
            |(_, step): &(usize, &Step)| (step.verb, step.kind) == (Verb::Create, Kind::Worker);
        let joins = self.plan.steps.iter().enumerate().filter(is_join);
        let capacity_steps: Vec<_> = joins.map(|(join, _)| join).chain(uncordons).collect();
        // The drain for a permanent removal only waits until the other workers' updates have finished, and need not
        // depend on their success.
        let is_upgrade = self.by_resource[&step.resource]
            .iter()
            .any(|it| self.plan.steps[*it].verb == Verb::Update);
        let dependencies_of_step = self.dependencies(at);
        let has_capacity = capacity_steps.iter().any(|index| {
            dependencies_of_step.contains(index)
                || (!is_upgrade && self.plan.steps[*index].verb == Verb::Update)
        });
        (!has_capacity && !capacity_steps.is_empty())
            .then(|| "may leave its pods without a worker".to_owned())
    }

    /// The control plane nodes that serve the API now, and whose etcd member is not removed by a step before `at`.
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

    fn is_running(&self, node: &NodeView) -> bool {
        !self.observed.is_off(&node.machine)
    }

    fn accepts_pods(&self, node: &NodeView) -> bool {
        self.is_running(node) && (node.schedulable || node.drained)
    }

    pub(super) fn create_step(&self, id: &ResourceId) -> Option<usize> {
        let mut steps = self.by_resource.get(id)?.iter().copied();
        steps.find(|step| self.plan.steps[*step].verb == Verb::Create)
    }

    fn depends_on_creation(&self, at: usize, id: &ResourceId) -> bool {
        self.create_step(id)
            .is_some_and(|it| self.depends_on(at, it))
    }
}
