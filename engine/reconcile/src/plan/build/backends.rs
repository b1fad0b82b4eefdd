//! The backend lists of API proxies and load balancers. An old backend stays in a list until its replacement works.
//!
//! So a proxy can get two lists in one plan: first a list with old and new backends, and after the joins a list without
//! the old ones. A list may include backends that are not running yet, because a proxy checks their health.

use super::PlanBuilder;
use crate::plan::draft::StepRef;
use quorate_manifest::manifest::Role;
use quorate_model::call::Verb;
use quorate_model::resource::{
    ForwardedPort, Kind, ProxyBackend, Resource, ResourceId, ResourceSpec,
};
use std::sync::Arc;

/// The steps that route traffic away from old machines.
#[derive(Default)]
pub(super) struct Rerouting {
    /// The updates of backend lists. No machine is removed before they have finished.
    pub(super) updates: Vec<StepRef>,
    /// The lists that are installed once the new backends work.
    final_lists: Vec<FinalList>,
    /// The backend lists for old load balancers that this plan replaces along with all backends of a listener.
    old_balancer_lists: Vec<Arc<Resource>>,
}

/// A backend list without the old backends, and the steps that its installation waits for.
struct FinalList {
    resource: Arc<Resource>,
    /// The step that installs the first list, unless the machine already has it.
    first_step: Option<StepRef>,
    /// The joins of worker nodes that must succeed first.
    joins: Vec<StepRef>,
    /// Whether the list drops API servers, in which case all new control plane nodes must join first.
    drops_api_servers: bool,
}

/// The old backends of a list.
#[derive(Default)]
struct OldBackends {
    /// Backends that stay throughout this plan.
    kept: Vec<ProxyBackend>,
    /// Backends that are dropped after their replacements have joined.
    replaced: Vec<ProxyBackend>,
}

impl OldBackends {
    /// The first list and the final list, each sorted by machine.
    fn lists(&self, desired: &[ProxyBackend]) -> [Vec<ProxyBackend>; 2] {
        let last = [desired, &self.kept].concat();
        [[&last[..], &self.replaced].concat(), last].map(|mut list| {
            list.sort_by(|a, b| a.machine.cmp(&b.machine));
            list
        })
    }
}

impl PlanBuilder<'_> {
    /// Installs and updates the API proxy of every node, including nodes that are being removed: a drain needs their
    /// kubelet to reach the API.
    pub(super) fn plan_api_proxies(&mut self, rerouting: &mut Rerouting) {
        let nodes = self.desired.topology.nodes.iter();
        let ids = nodes.map(|node| node.id.child("api-proxy"));
        let mut proxies: Vec<_> = ids
            .filter_map(|id| self.desired.get(&id).cloned())
            .collect();
        let Some(ResourceSpec::ApiProxy {
            name,
            port,
            servers,
        }) = proxies.first().map(|proxy| proxy.spec.clone())
        else {
            return;
        };
        let [first, last] = self.old_api_servers().lists(&servers).map(|servers| {
            let name = name.clone();
            ResourceSpec::ApiProxy {
                name,
                port,
                servers,
            }
        });
        proxies.extend(self.undesired_proxies(&first));
        let (fingerprint, is_uncertain) = (first.fingerprint(), self.may_miss_an_api_server());
        for proxy in proxies {
            let machine = proxy.id.machine();
            let installed = self.observed.installed(&machine, Kind::ApiProxy);
            if is_uncertain && installed.is_some_and(|installed| installed != fingerprint) {
                let why =
                    "will be updated once the cluster is reachable and reports its API servers";
                self.draft.block(&proxy.id, why);
                continue;
            }
            let step = self.install_as((&with_spec(&proxy, &first), fingerprint), None);
            rerouting.updates.extend(self.if_update(step));
            if first != last && !self.is_blocked(&machine) {
                rerouting.final_lists.push(FinalList {
                    resource: with_spec(&proxy, &last),
                    first_step: step,
                    joins: Vec::new(),
                    drops_api_servers: true,
                });
            }
        }
    }

    /// Installs and updates load balancers. An update waits until its new backends have either joined or failed, so
    /// that a lost backend does not block the others.
    pub(super) fn plan_load_balancers(&mut self, rerouting: &mut Rerouting) {
        let topology = Arc::clone(&self.desired.topology);
        for node in topology.with_role(Role::LoadBalancer) {
            if !self.is_blocked(&node.id) {
                self.plan_load_balancer(self.desired(&node.id.child("balancer")), rerouting);
            }
        }
    }

    fn plan_load_balancer(&mut self, desired: &Arc<Resource>, rerouting: &mut Rerouting) {
        let ResourceSpec::LoadBalancer { forwards } = &desired.spec else {
            panic!("{} is a load balancer", desired.id)
        };
        let (mut first, mut last) = (forwards.clone(), forwards.clone());
        let (mut joins, mut drops_api_servers) = (Vec::new(), false);
        for (at, forward) in forwards.iter().enumerate() {
            let old = if forward.api {
                self.old_api_servers()
            } else {
                self.old_workers(forward, &mut joins)
            };
            drops_api_servers |= forward.api && !old.replaced.is_empty();
            [first[at].backends, last[at].backends] = old.lists(&forward.backends);
        }
        let with_ports = |forwards: &[ForwardedPort]| {
            let forwards = forwards.to_vec();
            with_spec(desired, &ResourceSpec::LoadBalancer { forwards })
        };
        let resource = with_ports(&first);
        let fingerprint = resource.spec.fingerprint();
        let machine = desired.id.machine();
        let installed = self.observed.installed(&machine, Kind::LoadBalancer);
        let mut required = Vec::new();
        if installed.is_some_and(|installed| installed != fingerprint) {
            for forward in first.iter().filter(|it| self.has_only_new_backends(it)) {
                let joins = self.joins_of(forward);
                if joins.is_empty() {
                    let why = format!(
                        "will be updated once a backend of {} is healthy",
                        forward.listener
                    );
                    return self.draft.block(&desired.id, why);
                }
                required.extend(joins);
            }
        }
        let step = self.install_as((&resource, fingerprint), None);
        if let Some(update) = self.if_update(step) {
            let attempts: Vec<_> = forwards.iter().flat_map(|it| self.joins_of(it)).collect();
            for join in attempts {
                self.draft.after_end(update, join);
            }
            for join in required {
                self.draft.after(update, join);
            }
            rerouting.updates.push(update);
        }
        let is_all_new = |forward: &ForwardedPort| self.has_only_new_backends(forward);
        if forwards.iter().any(is_all_new) && !first.iter().any(is_all_new) {
            let lists = self.lists_of_predecessors(&machine, &resource.spec);
            rerouting.old_balancer_lists.extend(lists);
        }
        if first != last {
            rerouting.final_lists.push(FinalList {
                resource: with_ports(&last),
                first_step: step,
                joins,
                drops_api_servers,
            });
        }
    }

    /// Returns a new load balancer's backend list as a resource for each load balancer in its pool that it replaces.
    fn lists_of_predecessors(&self, new: &ResourceId, spec: &ResourceSpec) -> Vec<Arc<Resource>> {
        let replaced = self.successors.iter().filter(|(old, successor)| {
            *successor == new
                && old.pool() == new.pool()
                && self.observed.installed(old, Kind::LoadBalancer).is_some()
        });
        let list = |old: &ResourceId| Resource {
            id: old.child("balancer"),
            provider: String::new(),
            spec: spec.clone(),
        };
        replaced.map(|(old, _)| Arc::new(list(old))).collect()
    }

    /// Gives the new backends to load balancers that are being removed. Those load balancers stay until DNS caches have
    /// expired, and so outlive their old backends.
    pub(super) fn update_old_balancers(&mut self, rerouting: &mut Rerouting) {
        if rerouting.old_balancer_lists.is_empty() {
            return;
        }
        let removable = self.removable_machines();
        for list in std::mem::take(&mut rerouting.old_balancer_lists) {
            if removable.contains(&list.id.machine()) {
                let step = self.install_as((&list, list.spec.fingerprint()), None);
                rerouting.updates.extend(step);
            }
        }
    }

    /// Drops old backends from the lists after their replacements have joined. `control_planes` are the steps by which
    /// new control plane nodes join.
    pub(super) fn drop_old_backends(
        &mut self,
        rerouting: &mut Rerouting,
        control_planes: &[StepRef],
    ) {
        for list in std::mem::take(&mut rerouting.final_lists) {
            let why = "the new backends are healthy, so the old ones are removed";
            let step = self.draft.step(Verb::Update, &list.resource, why);
            let api_servers = control_planes.iter().filter(|_| list.drops_api_servers);
            for earlier in list.first_step.iter().chain(&list.joins).chain(api_servers) {
                self.draft.after(step, *earlier);
            }
            rerouting.updates.push(step);
        }
    }

    /// The control plane nodes that are no longer desired, but are still etcd members.
    fn old_api_servers(&self) -> OldBackends {
        let mut old = OldBackends::default();
        if self.cluster().is_none() {
            let is_server =
                |id: &&ResourceId| self.observed.installed(id, Kind::ControlPlane).is_some();
            let servers = self.undesired_peers().filter(is_server);
            old.kept = servers.filter_map(|id| self.backend(id)).collect();
            return old;
        }
        let mut desired = self.desired.topology.with_role(Role::ControlPlane);
        let has_successors = desired.any(|node| !self.serves_api(&node.id));
        for member in self.surplus_members() {
            let backend = self.backend(&member.machine);
            if !self.has_quorum() || self.needed_members.contains_key(&member.machine) {
                old.kept.extend(backend);
            } else if has_successors {
                old.replaced.extend(backend);
            }
        }
        old
    }

    /// The old worker nodes that are kept for their data, and those whose replacements are backends of this listener.
    /// Adds the join steps of those replacements to `joins`.
    fn old_workers(&self, forward: &ForwardedPort, joins: &mut Vec<StepRef>) -> OldBackends {
        let mut old = OldBackends::default();
        let staying = self
            .data
            .kept_machines()
            .filter(|it| self.may_serve(it, forward));
        old.kept.extend(staying.filter_map(|it| self.backend(it)));
        for (machine, successor) in &self.successors {
            if old.kept.iter().any(|it| it.machine == *machine) {
                continue;
            }
            let backends = &forward.backends;
            let is_backend = backends.binary_search_by(|it| it.machine.cmp(successor));
            let is_healthy = self.cluster().is_none() || self.index.is_healthy(machine);
            if is_backend.is_err() || !is_healthy {
                continue;
            }
            match self.create_step(&successor.child("worker")) {
                None => old.kept.extend(self.backend(machine)),
                Some(join) => {
                    old.replaced.extend(self.backend(machine));
                    joins.push(join);
                }
            }
        }
        old
    }

    /// Whether an old worker may be a backend of a listener. If its pool has no desired node, that is unknown. The
    /// worker is then included, and the load balancer's health check decides whether it gets traffic.
    fn may_serve(&self, machine: &ResourceId, forward: &ForwardedPort) -> bool {
        let is_in_pool = |other: &ResourceId| other.pool() == machine.pool();
        let mut nodes = self.desired.topology.nodes.iter();
        self.index.is_healthy(machine)
            && (forward.backends.iter().any(|it| is_in_pool(&it.machine))
                || !nodes.any(|it| is_in_pool(&it.id)))
    }

    /// Whether a listener would have no working backend, because its backends are new.
    fn has_only_new_backends(&self, forward: &ForwardedPort) -> bool {
        let machines = || forward.backends.iter().map(|backend| &backend.machine);
        self.cluster().is_some()
            && machines().any(|machine| self.index.node(machine).is_none())
            && !machines().any(|machine| self.index.is_healthy(machine))
    }

    /// The steps by which the backends of a listener join.
    fn joins_of(&self, forward: &ForwardedPort) -> Vec<StepRef> {
        let role = if forward.api {
            "control-plane"
        } else {
            "worker"
        };
        let backends = forward.backends.iter();
        let joins = backends.filter_map(|backend| self.create_step(&backend.machine.child(role)));
        joins.collect()
    }

    /// The proxies of reachable nodes that are no longer desired.
    fn undesired_proxies(&self, spec: &ResourceSpec) -> Vec<Arc<Resource>> {
        let nodes = self.undesired_peers().filter(|machine| {
            self.observed.installed(machine, Kind::ApiProxy).is_some()
                && !self.renumbered.contains(machine)
        });
        let proxy = |machine: &ResourceId| Resource {
            id: machine.child("api-proxy"),
            provider: String::new(),
            spec: spec.clone(),
        };
        nodes.map(proxy).map(Arc::new).collect()
    }

    /// Whether an undesired machine may run an API server unnoticed, because neither it nor the cluster responds.
    fn may_miss_an_api_server(&self) -> bool {
        let is_unknown = |id: &ResourceId| !self.observed.responds(id) && !self.observed.is_off(id);
        self.observed.history.initialised
            && self.cluster().is_none()
            && self.undesired_peers().any(is_unknown)
    }

    fn undesired_peers(&self) -> impl Iterator<Item = &ResourceId> {
        let peers = self.observed.history.peers.keys();
        peers.filter(|machine| self.desired.get(machine).is_none())
    }

    fn backend(&self, machine: &ResourceId) -> Option<ProxyBackend> {
        let peer = self.observed.history.peers.get(machine)?;
        Some(ProxyBackend {
            machine: machine.clone(),
            address: peer.address,
        })
    }

    fn if_update(&self, step: Option<StepRef>) -> Option<StepRef> {
        step.filter(|step| self.draft.get(*step).verb == Verb::Update)
    }
}

fn with_spec(resource: &Arc<Resource>, spec: &ResourceSpec) -> Arc<Resource> {
    if resource.spec == *spec {
        return Arc::clone(resource);
    }
    Arc::new(Resource {
        id: resource.id.clone(),
        provider: resource.provider.clone(),
        spec: spec.clone(),
    })
}
