//! The node models of all prepared machines, and the cluster objects that they share.
//!
//! `quorate-node-model` defines a node's behaviour. This file gives each node its timers and its env. Facts that other
//! models query often are cached in the node's `SimMachine`.

use super::api_servers::{api_responds_locally, proxy_reaches_api};
use super::events::{ModelEffect, WorldEvent};
use super::interruptions::Interruptions;
use super::shared::cas::NodeCas;
use super::shared::maintenance::SimMaintenance;
use super::shared::processes::RETRY_DELAY;
use super::shared::{ProcessState, SharedState};
use crate::etcd::{MemberId, SimEtcd};
use crate::fault::FaultProcess;
use crate::ids::EndpointId;
use crate::kube::SimKube;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{CertificateAge, MachineReport};
use quorate_model::random::SeededRng;
use quorate_model::resource::Kind;
use quorate_node::{ApiRoute, Component, node_name};
use quorate_node_model::{ClusterObjects, NodeEffect, NodeEnv, NodeMembership, SimNode};
use std::collections::BTreeMap;
use std::sync::Arc;

/// All nodes. They are copy-on-write, so clones of a world share the nodes that they have not changed.
#[derive(Debug, Clone, Default)]
pub(super) struct SimNodes {
    nodes: BTreeMap<EndpointId, PlacedNode>,
    objects: Arc<ClusterObjects>,
    pub(super) interruptions: Interruptions,
}

#[derive(Debug, Clone)]
struct PlacedNode {
    node: Arc<SimNode>,
    rng: SeededRng,
    /// The node's earliest timer.
    wakes_at: Option<Time>,
}

/// The models that nodes query.
pub(super) struct NodeModels<'a> {
    pub(super) shared: &'a mut SharedState,
    pub(super) etcd: Option<&'a SimEtcd>,
    pub(super) kube: &'a SimKube,
}

impl SimNodes {
    pub(super) fn get(&self, endpoint: EndpointId) -> Option<&SimNode> {
        Some(&self.nodes.get(&endpoint)?.node)
    }

    pub(super) fn are_idle(&self) -> bool {
        self.nodes.values().all(|placed| !placed.node.is_busy())
    }

    /// Creates a machine's node, unless it already has one.
    pub(super) fn prepare(&mut self, shared: &SharedState, endpoint: EndpointId) {
        let machine = &shared.machine(endpoint).expect("it is prepared").id;
        self.nodes.entry(endpoint).or_insert_with(|| PlacedNode {
            node: Arc::new(SimNode::new(node_name(machine))),
            rng: shared.seed.stream_of(u64::from(endpoint), "node"),
            wakes_at: None,
        });
    }

    /// Removes a node whose files are gone.
    pub(super) fn remove(&mut self, shared: &mut SharedState, endpoint: EndpointId) {
        self.nodes.remove(&endpoint);
        let machine = shared.machine_mut(endpoint);
        (machine.cas, machine.maintenance) = Default::default();
    }

    /// Discards the previous cluster's objects, because a new cluster starts without them.
    pub(super) fn forget_objects(&mut self) {
        self.objects = Arc::default();
    }

    /// Runs `action` on a node, and then all work that is due on it. Returns `None` if the machine has no node.
    pub(super) fn with<T>(
        &mut self,
        models: NodeModels<'_>,
        endpoint: EndpointId,
        action: impl FnOnce(&mut SimNode, &mut dyn NodeEnv) -> T,
    ) -> Option<T> {
        let placed = self.nodes.get_mut(&endpoint)?;
        let (node, now) = (Arc::make_mut(&mut placed.node), models.shared.now());
        let changes_before = node.changes();
        let env = &mut WorldNodeEnv {
            models,
            endpoint,
            objects: &mut self.objects,
            rng: &mut placed.rng,
        };
        let result = action(node, env);
        let runs = env.models.shared.runs(endpoint);
        while runs && node.due().is_some_and(|at| at <= now) {
            let is_detached = node.next_change(now).map(|it| it.is_detached);
            if let Some(reboots) = is_detached.and_then(|it| self.interruptions.before_change(it)) {
                let interrupted = ModelEffect::Interrupted { endpoint, reboots };
                env.models.shared.outbox.push_back(interrupted);
                break;
            }
            if let Some((call, response)) = node.advance(env) {
                let finished = ModelEffect::StepFinished(call, Box::new(response));
                env.models.shared.outbox.push_back(finished);
            }
        }
        let shared = &mut *env.models.shared;
        placed.wakes_at = placed.wakes_at.filter(|at| *at > now);
        // Work that is due on a paused machine has to wait.
        let due = node
            .due()
            .map(|at| if at > now { at } else { now + RETRY_DELAY });
        if let Some(at) = due.filter(|at| placed.wakes_at.is_none_or(|known| *at < known)) {
            placed.wakes_at = Some(at);
            shared.queue.at(at, WorldEvent::Node(endpoint));
        }
        if node.changes() != changes_before {
            cache_facts(shared, endpoint, node);
        }
        Some(result)
    }

    /// Adds a probe's findings about a node to the report of its machine.
    pub(super) fn complete_report(
        &self,
        shared: &SharedState,
        endpoint: EndpointId,
        report: &mut MachineReport,
    ) {
        let Some(node) = self.get(endpoint) else {
            return;
        };
        let node_kinds = [Kind::EtcdMember, Kind::ControlPlane, Kind::Worker];
        report
            .installed
            .retain(|(kind, _)| !node_kinds.contains(kind));
        report.installed.extend(node.fingerprints());
        report.installed.sort_by_key(|(kind, _)| *kind);
        report.settings = node.settings();
        report.kubelet_certificate = node.serving_certificate_age(shared.date());
        report.maintenance = shared.maintenance_report(endpoint);
        let has = |kind: Kind| report.installed.iter().any(|it| it.0 == kind);
        if has(Kind::EtcdMember) || has(Kind::Worker) {
            report.cas = shared.ca_report(endpoint);
        }
        if has(Kind::EtcdMember) {
            report.certificates = shared.certificates(endpoint);
        }
        if let Some(certificates) = &mut report.certificates {
            if node.is_exchanging_certificate() {
                certificates.age = CertificateAge::Expired;
            } else if node.is_renewing() {
                // Processes still use the old certificates.
                certificates.age = certificates.age.max(CertificateAge::Due);
            }
        }
    }
}

/// Caches a node's maintenance state and CAs, which follow from its files, in its `SimMachine`.
fn cache_facts(shared: &mut SharedState, endpoint: EndpointId, node: &SimNode) {
    let machine = shared.machine_mut(endpoint);
    machine.maintenance = SimMaintenance::of(node);
    let current = node.trust().as_ref().and_then(NodeCas::of);
    let previous = std::mem::replace(&mut machine.cas, current);
    if previous.is_some() && current.is_some() && previous != current {
        shared.outbox.push_back(ModelEffect::TrustChanged(endpoint));
    }
}

struct WorldNodeEnv<'a> {
    models: NodeModels<'a>,
    endpoint: EndpointId,
    objects: &'a mut Arc<ClusterObjects>,
    rng: &'a mut SeededRng,
}

impl WorldNodeEnv<'_> {
    fn member(&self) -> Option<(&SimEtcd, MemberId)> {
        let member = self.models.shared.member_at(self.endpoint);
        self.models.etcd.zip(member)
    }
}

impl NodeEnv for WorldNodeEnv<'_> {
    fn now(&self) -> Time {
        self.models.shared.now()
    }

    fn date(&self) -> Time {
        self.models.shared.date()
    }

    fn duration(&mut self, median: Span) -> Span {
        let time = self.rng.lognormal(median, 0.2);
        time + self.models.shared.slow_cpu_delay(self.endpoint, time)
    }

    fn objects(&self) -> &ClusterObjects {
        self.objects
    }

    fn objects_mut(&mut self) -> &mut ClusterObjects {
        Arc::make_mut(self.objects)
    }

    fn kubelet_runs(&self) -> bool {
        let shared = &self.models.shared;
        shared.process_state(self.endpoint, FaultProcess::Kubelet) == ProcessState::Running
    }

    fn etcd_runs(&self) -> bool {
        let member = self.member();
        member.is_some_and(|(etcd, member)| etcd.status(member).running)
    }

    fn is_ready(&self, component: Component) -> bool {
        match component {
            Component::Etcd => (self.member()).is_some_and(|(etcd, it)| etcd.status(it).healthy),
            Component::ApiServer => self.reaches_api(ApiRoute::Local),
            Component::ControllerManager | Component::Scheduler => true,
        }
    }

    /// Never refuses a setting, because validation has already rejected those that are known to be bad.
    fn refuses(&self, _: &str) -> bool {
        false
    }

    fn reaches_api(&self, route: ApiRoute) -> bool {
        let (etcd, shared, at) = (self.models.etcd, &*self.models.shared, self.endpoint);
        match route {
            ApiRoute::Local => api_responds_locally(etcd, shared, at),
            ApiRoute::Proxy => proxy_reaches_api(etcd, shared, at),
            ApiRoute::Kubelet => {
                shared.has_valid_certificate(at, FaultProcess::Kubelet)
                    && proxy_reaches_api(etcd, shared, at)
            }
        }
    }

    fn membership(&self) -> NodeMembership {
        match self.member().map(|(etcd, member)| (etcd.config(), member)) {
            Some((config, member)) if config.voters.contains(member) => NodeMembership::Voter,
            Some((config, member)) if config.learners.contains(member) => NodeMembership::Learner,
            Some(_) | None => NodeMembership::Outside,
        }
    }

    fn are_members_healthy(&self) -> bool {
        self.models.etcd.is_some_and(|etcd| {
            let mut voters = etcd.config().voters;
            voters.all(|member| etcd.status(member).healthy)
        })
    }

    fn node_is_ready(&self) -> Option<bool> {
        self.models.kube.readiness(self.endpoint)
    }

    /// A CA is named after its creation date.
    fn new_ca_name(&self) -> String {
        self.date().0.to_string()
    }

    fn emit(&mut self, effect: NodeEffect) {
        let effect = ModelEffect::Node(self.endpoint, effect);
        self.models.shared.outbox.push_back(effect);
    }
}
