//! What leads traffic to the nodes, and what the cluster has as a whole: API proxies, load
//! balancers, storage, cluster DNS.

use super::PlanBuilder;
use crate::call::Verb;
use crate::manifest::Role;
use crate::plan::draft::StepRef;
use crate::plan::{WaitCondition, expected_duration};
use crate::resource::{Kind, ResourceId, ResourceSpec};
use std::collections::BTreeSet;
use std::sync::Arc;

impl PlanBuilder<'_> {
    /// Installs and updates the API proxy of every node. Returns the updates: machines are removed
    /// only after them, when no proxy leads to them any more. A proxy may already name API servers
    /// that do not run yet, because it finds out itself which of them answer.
    pub(super) fn api_proxies(&mut self) -> Vec<StepRef> {
        let topology = Arc::clone(&self.desired.topology);
        let mut updates = Vec::new();
        for node in &topology.nodes {
            let id = node.id.child("api-proxy");
            if self.desired.get(&id).is_none() {
                continue;
            }
            let step = self.install(&id, None);
            updates.extend(step.filter(|step| self.draft.get(*step).verb == Verb::Update));
        }
        updates
    }

    /// Installs and updates load balancers. Returns the updates, as [`Self::api_proxies`] does. An
    /// update waits until its new backends have joined or failed: a lost backend must not delay the
    /// others.
    pub(super) fn load_balancers(&mut self) -> Vec<StepRef> {
        let topology = Arc::clone(&self.desired.topology);
        let mut updates = Vec::new();
        for node in topology.with_role(Role::LoadBalancer) {
            let id = node.id.child("balancer");
            let Some(step) = self.install(&id, None) else {
                continue;
            };
            if self.draft.get(step).verb == Verb::Update {
                for backend in self.backends(&id) {
                    for part in ["control-plane", "worker"] {
                        self.after_attempt(step, &backend.child(part));
                    }
                }
                updates.push(step);
            }
        }
        updates
    }

    fn backends(&self, balancer: &ResourceId) -> BTreeSet<ResourceId> {
        let ResourceSpec::LoadBalancer { forwards } = &self.desired(balancer).spec else {
            panic!("{balancer} is a load balancer")
        };
        let backends = forwards.iter().flat_map(|forward| &forward.backends);
        backends.map(|backend| backend.machine.clone()).collect()
    }

    /// Lets a step wait for the end of the creation of a resource, whether it succeeds or fails.
    pub(super) fn after_attempt(&mut self, later: StepRef, id: &ResourceId) {
        if let Some(creation) = self.draft.creating_step(id) {
            self.draft.after_end(later, creation);
        }
    }

    /// Installs and updates the replicated storage, after new workers have joined or failed, and waits until it
    /// can make a volume.
    pub(super) fn storage(&mut self, init: Option<StepRef>) {
        let id = self.desired.topology.id("storage");
        let Some(resource) = self.desired.get(&id).filter(|_| self.cluster_usable(init)) else {
            return;
        };
        let change = match self.cluster().and_then(|cluster| cluster.storage) {
            Some(storage) if storage == resource.spec.fingerprint() => None,
            Some(_) => Some((Verb::Update, "differs from the manifest")),
            None => Some((Verb::Create, "absent")),
        };
        let install = change.map(|(verb, why)| self.draft.step(verb, resource, why));
        let mut joins = self.draft.joins();
        joins.retain(|join| self.draft.get(*join).kind == Kind::Worker);
        let unusable = self
            .cluster()
            .and_then(|cluster| cluster.data.unusable.as_ref());
        if let Some(install) = install {
            if let Some(init) = init {
                self.draft.after(install, init);
            }
            let topology = Arc::clone(&self.desired.topology);
            for node in topology.with_role(Role::Worker) {
                self.after_attempt(install, &node.id.child("worker"));
            }
        } else if joins.is_empty() {
            if let Some(cause) = unusable {
                self.draft
                    .hold(&id, format!("it cannot make a volume: {cause}"));
            }
            return;
        }
        let (target, why) = ((&id, Kind::StoragePool, ""), "until it can make a volume");
        let wait = self.draft.step_without_spec(Verb::Read, target, why);
        let usual = expected_duration(Verb::Await, Kind::StoragePool);
        self.draft
            .wait_for_data(wait, WaitCondition::StorageUsable, usual);
        for earlier in install.map_or(joins, |install| vec![install]) {
            self.draft.after(wait, earlier);
        }
    }

    /// Gives each node a pod of CoreDNS, if something has changed that. Changes of control planes do the
    /// same, so a plan with any leaves it to them, and the next observation shows the result.
    pub(super) fn cluster_dns(&mut self) {
        let dns = self.cluster().and_then(|cluster| cluster.dns.as_ref());
        if dns.is_none_or(|dns| dns.on_each_node)
            || !self.has_quorum()
            || self.version_refusal.is_some()
            || self.draft.changes_kind(Kind::ControlPlane)
        {
            return;
        }
        let id = self.desired.topology.id("cluster-dns");
        let target = (&id, Kind::ClusterDns, "");
        let why = "not every node has a pod of CoreDNS that it asks first";
        self.draft.step_without_spec(Verb::Update, target, why);
    }
}
