//! The simulated cluster adapter: node procedures, etcd and drains, as the orchestrator uses them.
//!
//! A call goes to a control plane that is reachable and whose member knows a leader. The engine's rules for the etcd
//! version decide which membership changes etcd refuses.

mod env;
mod init;
mod members;
mod procedures;
mod restore;
mod rules;
mod snapshots;
mod storage_pods;
mod view;

pub(super) use env::ClusterEnv;
pub(super) use init::create_cluster;
pub(super) use members::{add_learner, promote_learner};
pub use restore::EtcdRestore;

use super::api_servers::api_responds;
use super::events::{DriverTimer, ModelEffect, WorldEvent};
use super::shared::ORCHESTRATOR;
use super::view::WorldView;
use crate::ids::EndpointId;
use crate::kube::DrainOutcome;
use crate::storage::StoragePool;
use procedures::RunningWork;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallId, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use quorate_model::scheduling::drained_for;
use quorate_node::needs_procedures;
use quorate_node_model::Work;
use quorate_placement::Taint;
use restore::EtcdRestores;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The orchestrator's timeout for connecting to an API server.
const CONNECT_TIMEOUT: Span = Span::from_secs(5);

/// A call to the cluster adapter that is in progress.
#[derive(Debug, Clone)]
struct ClusterCall {
    id: CallId,
    /// The orchestrator's start count when it made the call. After a restart, the response is dropped.
    driver_start: u32,
    call: Arc<Call>,
    stage: ClusterCallStage,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ClusterCallStage {
    /// The call is on its way to the cluster.
    Arrive,
    /// The cluster is working on the call.
    Finish,
}

/// The calls in progress, by work ID: a sequence number that this adapter gives to each call and each etcd restore.
#[derive(Debug, Clone, Default)]
struct ClusterCalls {
    next_id: u64,
    open: BTreeMap<u64, ClusterCall>,
    /// The work IDs of the calls that wait for a drain, by node.
    drains: BTreeMap<EndpointId, u64>,
    /// The running procedures of calls and of a restore.
    work: BTreeMap<u64, RunningWork>,
}

impl ClusterCalls {
    fn next_work_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id - 1
    }
}

/// The adapter's calls in progress, and the snapshots that it has taken.
#[derive(Debug, Clone, Default)]
pub(super) struct SimCluster {
    calls: ClusterCalls,
    restores: EtcdRestores,
}

impl SimCluster {
    /// Accepts a call to the cluster adapter.
    pub(super) fn call(&mut self, env: &mut impl ClusterEnv, id: CallId, call: &Arc<Call>) {
        let work_id = self.calls.next_work_id();
        let job = ClusterCall {
            id,
            driver_start: env.driver().starts(),
            call: Arc::clone(call),
            stage: ClusterCallStage::Arrive,
        };
        self.calls.open.insert(work_id, job);
        if needs_procedures(call) {
            if call.verb == Verb::AddLearner {
                env.observer().check_join(&call.target.machine());
            }
            return self.begin_work(env, work_id, Work::Call(Arc::clone(call)));
        }
        let travel = one_way_delay(env).unwrap_or(CONNECT_TIMEOUT);
        schedule_call(env, work_id, travel);
    }

    /// Continues a call with its next stage.
    pub(super) fn continue_call(&mut self, env: &mut impl ClusterEnv, work_id: u64) {
        if self.calls.work.contains_key(&work_id) {
            return self.continue_work(env, work_id);
        }
        let Some(job) = self.calls.open.get(&work_id).cloned() else {
            return;
        };
        match job.stage {
            ClusterCallStage::Arrive => self.begin_call(env, work_id, &job.call),
            ClusterCallStage::Finish => self.finish_call(env, work_id, &job.call),
        }
    }

    /// Drops the calls in progress and their procedures, because nobody waits for them any more.
    fn forget_calls(&mut self) {
        self.calls.open.clear();
        self.calls.drains.clear();
        self.calls.work.clear();
    }

    /// Sends a result to the call's running procedure, or else to its orchestrator, if that has not restarted since.
    fn reply(&mut self, env: &mut impl ClusterEnv, work_id: u64, outcome: CallResult) {
        if self.calls.work.contains_key(&work_id) {
            return self.on_cluster_response(env, work_id, outcome);
        }
        let Some(job) = self.calls.open.remove(&work_id) else {
            return;
        };
        if job.driver_start == env.driver().starts() {
            // The orchestrator gets the response before the models learn of the call's effects.
            let response = ModelEffect::Response {
                call: job.id,
                outcome: Box::new(outcome),
            };
            env.shared_mut().outbox.push_front(response);
        }
    }

    fn refuse(&mut self, env: &mut impl ClusterEnv, work_id: u64, class: ErrorClass, why: &str) {
        self.reply(env, work_id, Err(ApiError::new(class, why)));
    }

    fn begin_call(&mut self, env: &mut impl ClusterEnv, work_id: u64, call: &Arc<Call>) {
        let Some(via) = env.world().reachable_control_plane(None) else {
            return self.refuse(
                env,
                work_id,
                ErrorClass::Retryable,
                "no API server responds",
            );
        };
        let machine = call.target.machine();
        match call.verb {
            Verb::Read => {
                let mut view = env.world().cluster_view(via);
                view.pods = call
                    .reads_pods()
                    .then(|| Box::new(env.world().pods_view(&view.data)));
                self.reply(env, work_id, Ok(Reply::Cluster(view)));
            }
            _ if call.kind == Kind::StorageNode => {
                let outcome = env.call_storage(call);
                self.reply(env, work_id, outcome);
            }
            Verb::Promote | Verb::RemoveMember | Verb::MoveLeader => {
                self.change_membership(env, work_id, call.verb, &machine);
            }
            Verb::Drain => self.drain(env, work_id, &machine, drained_for(call)),
            Verb::Create | Verb::Update | Verb::Delete => {
                let job = self.calls.open.get_mut(&work_id).expect("it has arrived");
                job.stage = ClusterCallStage::Finish;
                let duration = env.world().work_time(call);
                schedule_call(env, work_id, duration);
            }
            Verb::List
            | Verb::Await
            | Verb::Probe
            | Verb::Init
            | Verb::AddLearner
            | Verb::Start
            | Verb::Restart
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach
            | Verb::SwitchOver
            | Verb::Retire => {
                panic!("{} {} is not for the cluster", call.verb, call.target)
            }
        }
    }

    fn finish_call(&mut self, env: &mut impl ClusterEnv, work_id: u64, call: &Call) {
        match (call.verb, &call.resource) {
            (Verb::Delete, _) => remove_node(env, call),
            (_, Some(addon)) if call.kind == Kind::Addon => {
                env.shared_mut().addons.mark_ready(&addon.spec);
            }
            _ => install_storage(env, call),
        }
        self.reply(env, work_id, Ok(Reply::Done));
    }

    fn drain(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        machine: &ResourceId,
        taints: Option<Vec<Taint>>,
    ) {
        let Some(endpoint) = env.shared().find(machine) else {
            return self.reply(env, work_id, Ok(Reply::Done));
        };
        self.calls.drains.insert(endpoint, work_id);
        env.drain(endpoint, taints);
    }

    /// The nodes whose drain the orchestrator has requested.
    pub(super) fn drained_nodes(&self) -> impl Iterator<Item = EndpointId> {
        self.calls.drains.keys().copied()
    }

    /// Whether a node is being drained for the orchestrator.
    pub(super) fn is_draining(&self, endpoint: EndpointId) -> bool {
        self.calls.drains.contains_key(&endpoint)
    }

    pub(super) fn on_drain_ended(
        &mut self,
        env: &mut impl ClusterEnv,
        endpoint: EndpointId,
        outcome: DrainOutcome,
    ) {
        let Some(work_id) = self.calls.drains.remove(&endpoint) else {
            return;
        };
        match outcome {
            DrainOutcome::Done => self.reply(env, work_id, Ok(Reply::Done)),
            DrainOutcome::Stuck => {
                let why = env.world().why_drain_waits(endpoint);
                let why = why.as_deref().unwrap_or("the drain was canceled");
                self.refuse(env, work_id, ErrorClass::Busy, why);
            }
        }
    }
}

fn schedule_call(env: &mut impl ClusterEnv, work_id: u64, delay: Span) {
    env.shared_mut()
        .after(delay, WorldEvent::Control(DriverTimer::Work(work_id)));
}

/// The one-way delay to the control plane that serves a call.
fn one_way_delay(env: &mut impl ClusterEnv) -> Option<Span> {
    let endpoint = env.world().reachable_control_plane(None)?;
    env.shared_mut().orchestrator_delay(endpoint)
}

fn install_storage(env: &mut impl ClusterEnv, call: &Call) {
    let spec = call.resource.as_ref().map(|resource| &resource.spec);
    let Some(
        spec @ ResourceSpec::StoragePool {
            engine,
            replicas,
            spread,
            ..
        },
    ) = spec
    else {
        panic!("{} is not for the cluster", call.target)
    };
    env.install_storage(StoragePool {
        engine: *engine,
        replicas: *replicas,
        spread: *spread,
        fingerprint: spec.fingerprint(),
    });
}

/// Deletes a Node object. Its machine does not notice.
fn remove_node(env: &mut impl ClusterEnv, call: &Call) {
    let machine = call.target.machine();
    for endpoint in env.shared().endpoints_of(&machine) {
        env.remove_node(endpoint);
    }
    env.unmark_installed(&machine, &call.target);
    env.paths_changed();
}

impl WorldView<'_> {
    /// A reachable control plane node, other than `except`, whose etcd member knows a leader.
    fn reachable_control_plane(&self, except: Option<EndpointId>) -> Option<EndpointId> {
        let etcd = self.etcd;
        let is_usable = |endpoint: &EndpointId| {
            Some(*endpoint) != except
                && self.shared.ssh_fault(*endpoint).is_none()
                && api_responds(etcd, self.shared, ORCHESTRATOR, *endpoint)
        };
        self.shared.api_servers().find(is_usable)
    }

    /// The duration of a call's work in the cluster: lognormal around a typical value.
    fn work_time(&self, call: &Call) -> Span {
        let median = match call.verb {
            Verb::Delete => Span::from_ms(300),
            _ if call.kind == Kind::Addon => Span::from_secs(15),
            _ => Span::from_secs(45),
        };
        let mut rng = self.shared.seed.stream_of(call.key.0, "kubeadm");
        rng.lognormal(median, 0.2)
    }
}
