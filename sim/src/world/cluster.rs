//! The cluster's adapter: kubeadm and etcd, as the orchestrator uses them.
//!
//! A call goes to a control plane that is reachable and whose member knows a leader. The engine's
//! rules for the etcd version decide which changes of membership etcd refuses.

mod init;
mod maintenance;
mod members;
mod restarts;
mod restore;
mod rules;
mod snapshots;
mod view;

pub(super) use maintenance::SimMaintenance;
pub(super) use restore::{EtcdRestores, RestoreStep};

use super::api_servers::api_answers;
use super::driver::DriverTimer;
use super::shared::ORCHESTRATOR;
use super::{SimWorld, WorldEvent};
use crate::etcd::MemberId;
use crate::kube::DrainOutcome;
use crate::storage::StoragePool;
use quorate_engine::resource::{Kind, ResourceId, ResourceSpec};
use quorate_engine::seam::{ApiError, Call, CallId, CallResult, ErrorClass, Reply, Verb};
use quorate_engine::time::Span;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The orchestrator gives up a connection to an API server after this time.
const CONNECT: Span = Span::from_secs(5);

/// From the addition of a member to its running process: `kubeadm join` with the image on the
/// machine.
const JOIN: Span = Span::from_secs(8);

/// A call to the cluster's adapter under way.
#[derive(Debug, Clone)]
pub(super) struct ClusterCall {
    id: CallId,
    driver_start: u32,
    call: Arc<Call>,
    stage: ClusterCallStage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ClusterCallStage {
    /// The call is sent.
    Arrive,
    /// A machine works on it.
    Finish,
    /// etcd decides.
    Decide,
    /// The process of a new member starts.
    Start(MemberId),
}

/// The calls under way.
#[derive(Debug, Clone, Default)]
pub(super) struct ClusterCalls {
    next: u64,
    open: BTreeMap<u64, ClusterCall>,
    /// Calls that wait for a drain, by endpoint.
    drains: BTreeMap<u16, u64>,
}

/// Whether a call needs ssh to its machine, and no API server.
fn is_on_machine(call: &Call) -> bool {
    let target = &call.target;
    let is_part =
        target.is_certificates() || target.is_system() || target.authority_step().is_some();
    is_part && call.verb != Verb::Read
}

impl SimWorld {
    /// Takes a call to the cluster's adapter.
    pub(super) fn cluster_call(&mut self, id: CallId, call: &Arc<Call>) {
        let number = self.cluster_calls.next;
        self.cluster_calls.next += 1;
        let job = ClusterCall {
            id,
            driver_start: self.driver.starts(),
            call: Arc::clone(call),
            stage: ClusterCallStage::Arrive,
        };
        self.cluster_calls.open.insert(number, job);
        let travel = self.one_way_delay(call).unwrap_or(CONNECT);
        self.schedule_call(number, travel);
    }

    fn schedule_call(&mut self, number: u64, delay: Span) {
        self.shared
            .after(delay, WorldEvent::Control(DriverTimer::Work(number)));
    }

    /// The one-way delay to the machine that serves the call.
    fn one_way_delay(&mut self, call: &Call) -> Option<Span> {
        let endpoint = match call.verb {
            Verb::Init => self.shared.find(&call.target.machine()),
            _ if is_on_machine(call) => self.shared.find(&call.target.machine()),
            _ => self.reachable_control_plane(None),
        }?;
        let now = self.shared.now();
        self.shared.net.packet_delay(now, ORCHESTRATOR, endpoint)
    }

    /// A reachable control plane whose member knows a leader, other than `not`.
    fn reachable_control_plane(&self, not: Option<u16>) -> Option<u16> {
        let etcd = self.etcd.as_ref();
        let able = |endpoint: &u16| {
            Some(*endpoint) != not && api_answers(etcd, &self.shared, ORCHESTRATOR, *endpoint)
        };
        self.shared.api_servers().find(able)
    }

    /// Continues a call with its next stage.
    pub(super) fn continue_call(&mut self, number: u64) {
        let Some(job) = self.cluster_calls.open.get(&number).cloned() else {
            return;
        };
        match job.stage {
            ClusterCallStage::Arrive => self.begin_call(number, &job.call),
            ClusterCallStage::Finish => self.finish_call(number, &job.call),
            ClusterCallStage::Start(member) => self.start_added_member(number, member),
            ClusterCallStage::Decide => {}
        }
    }

    /// Nobody waits for the calls under way any more, and their machines stop working on them.
    fn forget_calls(&mut self) {
        self.cluster_calls.open.clear();
        self.cluster_calls.drains.clear();
    }

    /// Answers a call, if the orchestrator that made it still runs.
    fn reply(&mut self, number: u64, outcome: CallResult) {
        let Some(job) = self.cluster_calls.open.remove(&number) else {
            return;
        };
        if job.driver_start == self.driver.starts() {
            self.on_answer(job.id, outcome);
        }
    }

    fn refuse(&mut self, number: u64, class: ErrorClass, why: &str) {
        self.reply(number, Err(ApiError::new(class, why)));
    }

    fn enter_stage(&mut self, number: u64, stage: ClusterCallStage, delay: Span) {
        if let Some(job) = self.cluster_calls.open.get_mut(&number) {
            job.stage = stage;
            self.schedule_call(number, delay);
        }
    }

    fn begin_call(&mut self, number: u64, call: &Arc<Call>) {
        if call.verb == Verb::Init {
            return self.begin_init(number, call);
        }
        if is_on_machine(call) {
            return match call.target.authority_step() {
                Some(step) => self.begin_authority_step(number, call, step),
                None if call.target.is_system() => self.maintain(number, call),
                None => self.begin_renewal(number, call),
            };
        }
        let Some(via) = self.reachable_control_plane(None) else {
            return self.refuse(number, ErrorClass::Retryable, "no API server answers");
        };
        let machine = call.target.machine();
        match call.verb {
            Verb::Read => {
                let mut view = self.cluster_view(via);
                view.pods = call.reads_pods().then(|| Box::new(self.pods_view()));
                self.reply(number, Ok(Reply::Cluster(view)));
            }
            _ if call.kind == Kind::StorageNode => {
                let outcome = self.storage_call(call);
                self.reply(number, outcome);
            }
            Verb::AddLearner => self.add_learner(number, &machine),
            Verb::Promote | Verb::RemoveMember | Verb::MoveLeader => {
                self.change_membership(number, call.verb, &machine);
            }
            Verb::Drain => self.drain(number, &machine),
            Verb::Create | Verb::Update | Verb::Delete => {
                let takes = self.work_time(call);
                self.restart_control_plane(call, takes);
                self.enter_stage(number, ClusterCallStage::Finish, takes);
            }
            Verb::List
            | Verb::Await
            | Verb::Probe
            | Verb::Init
            | Verb::Start
            | Verb::Restart
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach => {
                panic!("{} {} is not for the cluster", call.verb, call.target)
            }
        }
    }

    /// The duration of work in the cluster: lognormal around the usual value.
    fn work_time(&self, call: &Call) -> Span {
        let kind = call.resource.as_ref().map(|resource| resource.spec.kind());
        let median = match (call.verb, kind) {
            (Verb::Init, _) => Span::from_secs(22),
            (Verb::Delete, _) => Span::from_ms(300),
            (_, Some(Kind::StoragePool)) => Span::from_secs(45),
            (_, _) => Span::from_secs(15),
        };
        let mut rng = self.shared.seed.stream_of(call.key.0, "kubeadm");
        rng.lognormal(median, 0.2)
    }

    fn begin_init(&mut self, number: u64, call: &Arc<Call>) {
        let endpoint = self.shared.find(&call.target.machine());
        if !endpoint.is_some_and(|endpoint| self.orchestrator_reaches(endpoint)) {
            return self.refuse(number, ErrorClass::Retryable, "no ssh");
        }
        let takes = self.work_time(call);
        self.enter_stage(number, ClusterCallStage::Finish, takes);
    }

    fn finish_call(&mut self, number: u64, call: &Arc<Call>) {
        let machine = call.target.machine();
        let endpoint = self.shared.find(&machine);
        let cluster_wide = matches!(
            call.resource.as_ref().map(|resource| resource.spec.kind()),
            Some(Kind::StoragePool)
        );
        if call.verb != Verb::Delete
            && !cluster_wide
            && !endpoint.is_some_and(|h| self.shared.runs(h))
        {
            self.cluster_calls.open.remove(&number); // the connection broke: there is no answer
            return;
        }
        match call.verb {
            Verb::Init => self.init(call),
            Verb::Delete => self.remove_node(&machine, call),
            Verb::Update if is_on_machine(call) => {} // its pods have restarted
            Verb::Create | Verb::Update => self.install(call),
            Verb::List
            | Verb::Await
            | Verb::Probe
            | Verb::Read
            | Verb::AddLearner
            | Verb::Promote
            | Verb::MoveLeader
            | Verb::RemoveMember
            | Verb::Drain
            | Verb::Start
            | Verb::Restart
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach => panic!("{} has no end of this kind", call.verb),
        }
        self.reply(number, Ok(Reply::Done));
    }

    fn serve_api(&mut self, machine: &ResourceId, endpoint: u16) {
        self.shared.set_api_from(endpoint, Some(self.shared.now()));
        let node = self.node_spec(machine, Vec::new(), true);
        self.with_kube(|kube, env| kube.add_node(env, endpoint, &node));
        self.refresh_load_balancers();
        self.paths_changed();
    }

    fn install(&mut self, call: &Call) {
        let resource = call.resource.as_ref().expect("what is made has a spec");
        let machine = call.target.machine();
        match &resource.spec {
            ResourceSpec::StoragePool {
                engine,
                replicas,
                spread,
                ..
            } => {
                let pool = StoragePool {
                    engine: *engine,
                    replicas: *replicas,
                    spread: *spread,
                    fingerprint: resource.spec.fingerprint(),
                };
                self.set_up_storage(|storage| storage.install(pool));
                self.kube.set_volume_class(self.volume_class());
            }
            ResourceSpec::ControlPlane { version, .. } => {
                let endpoint = self.shared.find(&machine).expect("it runs");
                let before = self.version_on(&machine);
                if before != *version {
                    self.check_upgrade(endpoint, &before, version);
                    self.issue_certificates(endpoint); // an upgrade renews them
                }
                self.cloud.mark_installed(&machine, Arc::clone(resource));
                self.serve_api(&machine, endpoint);
            }
            ResourceSpec::EtcdMember { .. } => {
                self.cloud.mark_installed(&machine, Arc::clone(resource));
            }
            ResourceSpec::Network { .. }
            | ResourceSpec::Firewall { .. }
            | ResourceSpec::Machine { .. }
            | ResourceSpec::Host { .. }
            | ResourceSpec::Peer { .. }
            | ResourceSpec::Links { .. }
            | ResourceSpec::Worker { .. }
            | ResourceSpec::LoadBalancer { .. }
            | ResourceSpec::ApiProxy { .. }
            | ResourceSpec::FailoverAgent { .. }
            | ResourceSpec::Standby { .. }
            | ResourceSpec::RecordSet { .. } => panic!("{} is not for the cluster", resource.id),
        }
    }

    /// Removes a node and its API server from the cluster.
    fn remove_node(&mut self, machine: &ResourceId, call: &Call) {
        let endpoints: Vec<u16> = self.endpoints_of(machine);
        for endpoint in endpoints {
            self.with_kube(|kube, env| kube.remove_node(env, endpoint));
            self.shared.set_api_from(endpoint, None);
        }
        self.cloud.unmark_installed(machine, &call.target);
        self.paths_changed();
    }

    /// All endpoints that a machine with this id has ever had.
    pub(super) fn endpoints_of(&self, machine: &ResourceId) -> Vec<u16> {
        let is = |(_, known): &(usize, &Option<super::shared::SimMachine>)| {
            known.as_ref().is_some_and(|known| known.id == *machine)
        };
        self.shared
            .machines
            .iter()
            .enumerate()
            .filter(is)
            .map(|(n, _)| n as u16)
            .collect()
    }

    fn drain(&mut self, number: u64, machine: &ResourceId) {
        let Some(endpoint) = self.shared.find(machine) else {
            return self.reply(number, Ok(Reply::Done));
        };
        if let Some(job) = self.cluster_calls.open.get_mut(&number) {
            job.stage = ClusterCallStage::Decide;
        }
        self.cluster_calls.drains.insert(endpoint, number);
        self.with_kube(|kube, env| kube.drain(env, endpoint));
    }

    /// Nodes whose drain the orchestrator has asked for.
    pub(super) fn drained_nodes(&self) -> impl Iterator<Item = u16> {
        self.cluster_calls.drains.keys().copied()
    }

    /// Whether the pods of a node are led away for the orchestrator.
    pub(super) fn is_draining(&self, endpoint: u16) -> bool {
        self.cluster_calls.drains.contains_key(&endpoint)
    }

    pub(super) fn drained(&mut self, endpoint: u16, outcome: DrainOutcome) {
        let Some(number) = self.cluster_calls.drains.remove(&endpoint) else {
            return;
        };
        match outcome {
            DrainOutcome::Done => self.reply(number, Ok(Reply::Done)),
            DrainOutcome::Stuck => {
                let why = self.why_drain_waits(endpoint);
                let why = why.as_deref().unwrap_or("the drain was given up");
                self.refuse(number, ErrorClass::Busy, why);
            }
        }
    }
}
