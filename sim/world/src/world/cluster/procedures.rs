//! Runs node procedures in the simulated world: sends their steps to nodes, and responds to their cluster requests.
//!
//! This module does not depend on any specific procedure.

use super::{CONNECT_TIMEOUT, ClusterEnv, SimCluster, schedule_call};
use crate::ids::EndpointId;
use crate::world::shared::{ORCHESTRATOR, label};
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass};
use quorate_model::resource::{Kind, ResourceId};
use quorate_node::{ClusterStep, NodeResponse, NodeResult, NodeStep};
use quorate_node_model::{ProcedureProgress, Request, Response, SimProcedure, Work};
use std::sync::Arc;

/// The time of a step or a request on a machine, besides two round trips: it starts a shell, and often kubectl.
const STEP_TIME: Span = Span::from_ms(80);

/// The time until ssh notices that its connection is broken.
const SSH_TIMEOUT: Span = Span::from_secs(15);

/// The interval between attempts to lock a node that another procedure has locked.
const LOCK_RETRY: Span = Span::from_secs(1);

/// The running procedures of a call or a restore.
#[derive(Debug, Clone)]
pub(super) struct RunningWork {
    procedure: SimProcedure,
    state: WorkState,
    /// The node that the procedure has locked.
    lock: Option<EndpointId>,
}

#[derive(Debug, Clone)]
enum WorkState {
    /// This response is on its way to the procedure.
    Responded(NodeResult<Response>),
    /// The request waits for the lock of its node.
    Blocked(Request),
    /// A node executes a step. The flag says whether the step may change the node's files.
    OnNode(EndpointId, bool),
    /// The procedure waits for etcd or for a drain.
    InCluster,
}

impl SimCluster {
    pub(super) fn begin_work(&mut self, env: &mut impl ClusterEnv, work_id: u64, work: Work) {
        let manifest = Arc::clone(env.driver().manifest_of_plan());
        let (procedure, progress) = SimProcedure::start(manifest, work, env.shared().date());
        let work = RunningWork {
            procedure,
            state: WorkState::InCluster,
            lock: None,
        };
        self.calls.work.insert(work_id, work);
        self.handle_progress(env, work_id, progress);
    }

    /// Whether anybody still waits for the work. The work of a killed orchestrator stops after its current step.
    fn is_awaited(&self, env: &impl ClusterEnv, work_id: u64) -> bool {
        let driver = env.driver();
        self.calls.open.get(&work_id).is_none_or(|job| {
            job.driver_start == driver.starts() && driver.open_call(job.id).is_some()
        })
    }

    /// Continues the work when its timer is due.
    pub(super) fn continue_work(&mut self, env: &mut impl ClusterEnv, work_id: u64) {
        if !self.is_awaited(env, work_id) {
            self.calls.work.remove(&work_id);
            self.calls.open.remove(&work_id);
            return;
        }
        let work = self.calls.work.get_mut(&work_id).expect("it is under way");
        match std::mem::replace(&mut work.state, WorkState::InCluster) {
            WorkState::Responded(response) => {
                let progress = work.procedure.respond(env.shared().date(), response);
                self.handle_progress(env, work_id, progress);
            }
            WorkState::Blocked(request) => self.handle_request(env, work_id, request),
            other => unreachable!("{other:?} has no timer"),
        }
    }

    fn handle_progress(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        progress: ProcedureProgress,
    ) {
        match progress {
            ProcedureProgress::Requests(request) => self.handle_request(env, work_id, request),
            ProcedureProgress::Finishes(outcome) => {
                self.calls.work.remove(&work_id);
                if self.calls.open.contains_key(&work_id) {
                    self.reply(env, work_id, outcome)
                } else {
                    self.restore_steps_ended(env, outcome)
                }
            }
        }
    }

    fn set_state(&mut self, work_id: u64, state: WorkState) {
        if let Some(work) = self.calls.work.get_mut(&work_id) {
            work.state = state;
        }
    }

    fn respond(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        delay: Span,
        response: NodeResult<Response>,
    ) {
        self.set_state(work_id, WorkState::Responded(response));
        schedule_call(env, work_id, delay);
    }

    /// Passes the result of an etcd request or a drain to the work that waits for it.
    pub(super) fn on_cluster_response(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        outcome: CallResult,
    ) {
        let work = self.calls.work.get(&work_id);
        if work.is_some_and(|it| matches!(it.state, WorkState::InCluster)) {
            self.respond(env, work_id, STEP_TIME, outcome.map(|_| Response::Done));
        }
    }

    fn handle_request(&mut self, env: &mut impl ClusterEnv, work_id: u64, request: Request) {
        if let Request::Node { machine, locks, .. } = &request {
            let endpoint = env.shared().find(machine);
            let lock = endpoint.filter(|_| *locks);
            let mut others = self.calls.work.iter().filter(|it| *it.0 != work_id);
            let holds_lock = |(other, work): (&u64, &RunningWork)| {
                work.lock == lock && self.is_awaited(env, *other)
            };
            let work = &self.calls.work[&work_id];
            if lock.is_some() && work.lock != lock && others.any(holds_lock) {
                self.set_state(work_id, WorkState::Blocked(request));
                return schedule_call(env, work_id, LOCK_RETRY);
            }
            self.calls
                .work
                .entry(work_id)
                .and_modify(|it| it.lock = lock);
            return self.send_step(env, work_id, endpoint, request);
        }
        self.calls
            .work
            .entry(work_id)
            .and_modify(|it| it.lock = None);
        if let Request::Step(ClusterStep::Pause(span)) = request {
            return self.respond(env, work_id, span, Ok(Response::Done));
        }
        let call = Arc::clone(&self.calls.open[&work_id].call);
        let response = match request {
            Request::Step(ClusterStep::PinCas(_) | ClusterStep::ForgetCredentials) => {
                Ok(Response::Done)
            }
            Request::NewestCas => newest_cas(env, &call),
            request => match self.query_cluster(env, work_id, &call, request) {
                Some(response) => response,
                None => return,
            },
        };
        let delay = if response.is_ok() {
            STEP_TIME
        } else {
            CONNECT_TIMEOUT
        };
        self.respond(env, work_id, delay, response);
    }

    fn send_step(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        endpoint: Option<EndpointId>,
        request: Request,
    ) {
        let Request::Node {
            machine,
            step,
            locks,
        } = request
        else {
            unreachable!("it is a step")
        };
        if let NodeStep::Pause(span) = step {
            let response = Response::Node(NodeResponse::default());
            return self.respond(env, work_id, span, Ok(response));
        }
        let reached = endpoint.filter(|at| env.shared().orchestrator_reaches(*at));
        let Some(endpoint) = reached.filter(|at| env.world().nodes.get(*at).is_some()) else {
            return self.respond(env, work_id, CONNECT_TIMEOUT, Err(no_ssh(&machine)));
        };
        let writes = matches!(step, NodeStep::Change(_));
        self.set_state(work_id, WorkState::OnNode(endpoint, writes));
        env.begin_step(endpoint, work_id, locks, step);
    }

    /// Handles a node's response to a step, or the node's loss of power.
    pub(in crate::world) fn step_ended(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        response: NodeResult<NodeResponse>,
    ) {
        let state = self.calls.work.get(&work_id).map(|it| &it.state);
        let Some(&WorkState::OnNode(endpoint, writes)) = state else {
            return;
        };
        let job = self.calls.open.get(&work_id).filter(|_| writes);
        if let Some(resource) = job.and_then(|job| job.call.resource.as_ref()) {
            env.note_if_installed(endpoint, resource);
        }
        if !env.shared().orchestrator_reaches(endpoint) {
            let why = format!("the connection to {} broke", env.shared().label(endpoint));
            let broken = ApiError::new(ErrorClass::Unknown, why);
            return self.respond(env, work_id, SSH_TIMEOUT, Err(broken));
        }
        let delay = STEP_TIME + env.shared().net.base_rtt(ORCHESTRATOR, endpoint).times(2);
        self.respond(env, work_id, delay, response.map(Response::Node));
    }

    /// Handles a request that needs the API. Returns `None` if the response comes later.
    fn query_cluster(
        &mut self,
        env: &mut impl ClusterEnv,
        work_id: u64,
        call: &Call,
        request: Request,
    ) -> Option<NodeResult<Response>> {
        let machine = call.target.machine();
        let endpoint = env.shared().find(&machine);
        let needs_other = matches!(request, Request::OtherControlPlane);
        let via = env
            .world()
            .reachable_control_plane(endpoint.filter(|_| needs_other));
        let node = endpoint.and_then(|at| Some((at, env.world().kube.readiness(at)?)));
        let busy = |why: &str| Err(ApiError::new(ErrorClass::Busy, why));
        Some(match (request, via) {
            (Request::Step(ClusterStep::DeleteToken(_)), _) => Ok(Response::Done),
            (Request::Step(ClusterStep::SnapshotBeforeJoin), _) => {
                self.snapshot_before_join(env);
                Ok(Response::Done)
            }
            (_, None) => Err(ApiError::new(
                ErrorClass::Retryable,
                "no API server responds",
            )),
            (Request::Members, Some(via)) => Ok(Response::Members(env.world().member_views(via))),
            (Request::OtherControlPlane, Some(via)) => {
                let serving = env.shared().machine(via).expect("it answers");
                Ok(Response::Machine(serving.id.clone()))
            }
            (Request::IsReadySince(boot), _) => {
                Ok(Response::IsReady(node.is_none_or(|(at, ready)| {
                    let found = env.world().nodes.get(at).filter(|it| it.has_boot(&boot));
                    ready && found.is_some_and(|it| it.has_reported(env.shared().now()))
                })))
            }
            (Request::Step(ClusterStep::RemoveNonVoter), _) => {
                self.remove_learner(env, work_id, &machine);
                return None;
            }
            (Request::Step(ClusterStep::Drain), _) => {
                self.drain(env, work_id, &machine, None);
                return None;
            }
            (Request::Step(ClusterStep::ApproveKubelet(_)), Some(via)) => {
                approve_kubelet(env, endpoint, via)
            }
            (Request::Step(step), _) => match (step, node) {
                (ClusterStep::AwaitSchedulable, Some((_, false)) | None) => {
                    busy("the node is not schedulable yet")
                }
                (ClusterStep::Label(_), None) => busy("there is no node yet"),
                (ClusterStep::Label(metadata), Some((at, _))) => {
                    env.label_node(at, metadata.taints, call.kind == Kind::Worker);
                    Ok(Response::Done)
                }
                (ClusterStep::EndDrain, Some((at, _))) => {
                    env.uncordon(at);
                    Ok(Response::Done)
                }
                _ => Ok(Response::Done),
            },
            (other, _) => unreachable!("{other:?} needs no API"),
        })
    }
}

/// Approves a kubelet's serving certificate. Any controller manager may sign it; the model prefers one on another node,
/// because during a CA rotation that node may use a different CA.
fn approve_kubelet(
    env: &mut impl ClusterEnv,
    node: Option<EndpointId>,
    via: EndpointId,
) -> NodeResult<Response> {
    let signer = env.world().reachable_control_plane(node).unwrap_or(via);
    if node.is_some_and(|at| env.approve_kubelet(at, signer)) {
        return Ok(Response::Done);
    }
    let why = "the kubelet has not requested a serving certificate";
    Err(ApiError::new(ErrorClass::NotFound, why))
}

fn no_ssh(machine: &ResourceId) -> ApiError {
    ApiError::new(
        ErrorClass::Retryable,
        format!("no SSH connection to {}", label(machine)),
    )
}

/// Returns the files of the newest CAs. Every control plane node has to respond.
fn newest_cas(env: &impl ClusterEnv, call: &Call) -> NodeResult<Response> {
    let (world, mut candidates) = (env.world(), Vec::new());
    let machines = call.addresses.iter().map(|(machine, _)| machine);
    for machine in machines.filter(|it| world.has_role(it, Role::ControlPlane)) {
        let endpoint = world.shared.find(machine);
        let endpoint = endpoint.filter(|at| world.shared.orchestrator_reaches(*at));
        let endpoint = endpoint.ok_or_else(|| no_ssh(machine))?;
        let cas = world.shared.machine(endpoint).and_then(|it| it.cas);
        let files = world.nodes.get(endpoint).and_then(|it| it.newest_cas());
        let Some((cas, files)) = cas.zip(files) else {
            let why = format!("{} is not a control plane node", label(machine));
            return Err(ApiError::new(ErrorClass::Busy, why));
        };
        candidates.push((cas.newest(), files));
    }
    let newest = candidates.into_iter().max_by_key(|(date, _)| *date);
    let why = "no address of any control plane node is known yet";
    let newest = newest.ok_or_else(|| ApiError::new(ErrorClass::Retryable, why))?;
    Ok(Response::Files(newest.1))
}
