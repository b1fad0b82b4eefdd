//! The driver of procedures in the simulated world: it takes their steps to nodes, and answers what they ask of the
//! cluster.
//!
//! Must not know any procedure.

use super::{CONNECT, ClusterEnv, SimCluster, schedule_call};
use crate::ids::EndpointId;
use crate::world::shared::{ORCHESTRATOR, label};
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass};
use quorate_model::resource::{Kind, ResourceId};
use quorate_node::{ClusterStep, NodeResponse, NodeResult, NodeStep};
use quorate_node_model::{ProcedureProgress, Request, Response, SimProcedure, Work};
use std::sync::Arc;

/// A step or a request on a machine, beside two round trips: a shell, and often kubectl.
const STEP: Span = Span::from_ms(80);

/// Until ssh notices that its connection is broken.
const BROKEN: Span = Span::from_secs(15);

/// Between two attempts at a node that another procedure has.
const TURN: Span = Span::from_secs(1);

/// Procedures under way, for a call or a restore.
#[derive(Debug, Clone)]
pub(super) struct RunningWork {
    procedure: SimProcedure,
    state: WorkState,
    /// The node that it has for itself.
    turn: Option<EndpointId>,
}

#[derive(Debug, Clone)]
enum WorkState {
    /// This answer is on its way.
    Answered(NodeResult<Response>),
    /// It waits for its turn.
    Blocked(Request),
    /// A node carries out a step, which may change its files.
    OnNode(EndpointId, bool),
    /// It waits for etcd or for a drain.
    InCluster,
}

impl SimCluster {
    pub(super) fn begin_work(&mut self, env: &mut impl ClusterEnv, number: u64, work: Work) {
        let manifest = Arc::clone(env.driver().manifest_of_plan());
        let (procedure, progress) = SimProcedure::begin(manifest, work, env.shared().date());
        let work = RunningWork {
            procedure,
            state: WorkState::InCluster,
            turn: None,
        };
        self.calls.work.insert(number, work);
        self.take_progress(env, number, progress);
    }

    /// Whether anybody still waits for it. The work of a killed orchestrator ends with its current step.
    fn is_awaited(&self, env: &impl ClusterEnv, number: u64) -> bool {
        let driver = env.driver();
        self.calls.open.get(&number).is_none_or(|job| {
            job.driver_start == driver.starts() && driver.open_call(job.id).is_some()
        })
    }

    /// Its timer is due.
    pub(super) fn continue_work(&mut self, env: &mut impl ClusterEnv, number: u64) {
        if !self.is_awaited(env, number) {
            self.calls.work.remove(&number);
            self.calls.open.remove(&number);
            return;
        }
        let work = self.calls.work.get_mut(&number).expect("it is under way");
        match std::mem::replace(&mut work.state, WorkState::InCluster) {
            WorkState::Answered(answer) => {
                let progress = work.procedure.answer(env.shared().date(), answer);
                self.take_progress(env, number, progress);
            }
            WorkState::Blocked(request) => self.take_request(env, number, request),
            other => unreachable!("{other:?} has no timer"),
        }
    }

    fn take_progress(
        &mut self,
        env: &mut impl ClusterEnv,
        number: u64,
        progress: ProcedureProgress,
    ) {
        match progress {
            ProcedureProgress::Asks(request) => self.take_request(env, number, request),
            ProcedureProgress::Ends(outcome) => {
                self.calls.work.remove(&number);
                if self.calls.open.contains_key(&number) {
                    self.reply(env, number, outcome)
                } else {
                    self.restore_steps_ended(env, outcome)
                }
            }
        }
    }

    fn set_state(&mut self, number: u64, state: WorkState) {
        if let Some(work) = self.calls.work.get_mut(&number) {
            work.state = state;
        }
    }

    fn respond(
        &mut self,
        env: &mut impl ClusterEnv,
        number: u64,
        delay: Span,
        answer: NodeResult<Response>,
    ) {
        self.set_state(number, WorkState::Answered(answer));
        schedule_call(env, number, delay);
    }

    /// etcd or a drain has answered work that waits for it.
    pub(super) fn cluster_answered(
        &mut self,
        env: &mut impl ClusterEnv,
        number: u64,
        outcome: CallResult,
    ) {
        let work = self.calls.work.get(&number);
        if work.is_some_and(|it| matches!(it.state, WorkState::InCluster)) {
            self.respond(env, number, STEP, outcome.map(|_| Response::Done));
        }
    }

    fn take_request(&mut self, env: &mut impl ClusterEnv, number: u64, request: Request) {
        if let Request::Node { machine, locks, .. } = &request {
            let endpoint = env.shared().find(machine);
            let turn = endpoint.filter(|_| *locks);
            let mut others = self.calls.work.iter().filter(|it| *it.0 != number);
            let holds = |(other, work): (&u64, &RunningWork)| {
                work.turn == turn && self.is_awaited(env, *other)
            };
            let work = &self.calls.work[&number];
            if turn.is_some() && work.turn != turn && others.any(holds) {
                self.set_state(number, WorkState::Blocked(request));
                return schedule_call(env, number, TURN);
            }
            self.calls
                .work
                .entry(number)
                .and_modify(|it| it.turn = turn);
            return self.send_step(env, number, endpoint, request);
        }
        self.calls
            .work
            .entry(number)
            .and_modify(|it| it.turn = None);
        if let Request::Step(ClusterStep::Pause(span)) = request {
            return self.respond(env, number, span, Ok(Response::Done));
        }
        let call = Arc::clone(&self.calls.open[&number].call);
        let answer = match request {
            Request::Step(ClusterStep::PinCas(_) | ClusterStep::ForgetCredentials) => {
                Ok(Response::Done)
            }
            Request::NewestAuthorities => newest_cas(env, &call),
            request => match self.ask_cluster(env, number, &call, request) {
                Some(answer) => answer,
                None => return,
            },
        };
        let delay = if answer.is_ok() { STEP } else { CONNECT };
        self.respond(env, number, delay, answer);
    }

    fn send_step(
        &mut self,
        env: &mut impl ClusterEnv,
        number: u64,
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
            let answer = Response::Node(NodeResponse::default());
            return self.respond(env, number, span, Ok(answer));
        }
        let reached = endpoint.filter(|at| env.shared().orchestrator_reaches(*at));
        let Some(endpoint) = reached.filter(|at| env.world().nodes.get(*at).is_some()) else {
            return self.respond(env, number, CONNECT, Err(no_ssh(&machine)));
        };
        let writes = matches!(step, NodeStep::Change(_));
        self.set_state(number, WorkState::OnNode(endpoint, writes));
        env.begin_step(endpoint, number, locks, step);
    }

    /// A node has answered a step, or has lost its power.
    pub(in crate::world) fn step_ended(
        &mut self,
        env: &mut impl ClusterEnv,
        number: u64,
        answer: NodeResult<NodeResponse>,
    ) {
        let state = self.calls.work.get(&number).map(|it| &it.state);
        let Some(&WorkState::OnNode(endpoint, writes)) = state else {
            return;
        };
        let job = self.calls.open.get(&number).filter(|_| writes);
        if let Some(resource) = job.and_then(|job| job.call.resource.as_ref()) {
            env.note_if_installed(endpoint, resource);
        }
        if !env.shared().orchestrator_reaches(endpoint) {
            let why = format!("the connection to {} broke", env.shared().label(endpoint));
            let broken = ApiError::new(ErrorClass::Unknown, why);
            return self.respond(env, number, BROKEN, Err(broken));
        }
        let delay = STEP + env.shared().net.base_rtt(ORCHESTRATOR, endpoint).times(2);
        self.respond(env, number, delay, answer.map(Response::Node));
    }

    /// A request that needs the API. None: the answer comes later.
    fn ask_cluster(
        &mut self,
        env: &mut impl ClusterEnv,
        number: u64,
        call: &Call,
        request: Request,
    ) -> Option<NodeResult<Response>> {
        let machine = call.target.machine();
        let own = env.shared().find(&machine);
        let avoids = matches!(request, Request::OtherControlPlane);
        let via = env.world().reachable_control_plane(own.filter(|_| avoids));
        let node = own.and_then(|at| Some((at, env.world().kube.readiness(at)?)));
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
                Ok(Response::Holds(node.is_none_or(|(at, ready)| {
                    let found = env.world().nodes.get(at).filter(|it| it.has_boot(&boot));
                    ready && found.is_some_and(|it| it.has_reported(env.shared().now()))
                })))
            }
            (Request::Step(ClusterStep::RemoveVoteless), _) => {
                self.remove_voteless(env, number, &machine);
                return None;
            }
            (Request::Step(ClusterStep::Drain), _) => {
                self.drain(env, number, &machine, None);
                return None;
            }
            (Request::Step(ClusterStep::ApproveKubelet(_)), Some(via)) => {
                approve_kubelet(env, own, via)
            }
            (Request::Step(step), _) => match (step, node) {
                (ClusterStep::AwaitTakesPods, Some((_, false)) | None) => {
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

/// Any controller manager may be the leader that signs. That of another node is the harder case in a CA rotation.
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

/// Every control plane has to answer.
fn newest_cas(env: &impl ClusterEnv, call: &Call) -> NodeResult<Response> {
    let (world, mut found) = (env.world(), Vec::new());
    let machines = call.addresses.iter().map(|(machine, _)| machine);
    for machine in machines.filter(|it| world.has_role(it, Role::ControlPlane)) {
        let endpoint = world.shared.find(machine);
        let endpoint = endpoint.filter(|at| world.shared.orchestrator_reaches(*at));
        let endpoint = endpoint.ok_or_else(|| no_ssh(machine))?;
        let known = world.shared.machine(endpoint).and_then(|it| it.authorities);
        let files = world.nodes.get(endpoint).and_then(|it| it.newest_cas());
        let Some((known, files)) = known.zip(files) else {
            let why = format!("{} is not a control plane node", label(machine));
            return Err(ApiError::new(ErrorClass::Busy, why));
        };
        found.push((known.newest(), files));
    }
    let newest = found.into_iter().max_by_key(|(date, _)| *date);
    let why = "no address of any control plane node is known yet";
    let newest = newest.ok_or_else(|| ApiError::new(ErrorClass::Retryable, why))?;
    Ok(Response::Files(newest.1))
}
