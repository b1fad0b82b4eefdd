//! Runs the procedures of `quorate-node` as a state machine: an answer goes in, and the next request comes out.
//!
//! A future cannot be cloned. But a procedure depends only on its answers, so a clone plays them again.

use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, MemberView, Reply};
use quorate_model::resource::{NodeMetadata, ResourceId};
use quorate_node::{
    ClusterDriver, ClusterStep, IssuedCertificate, NodeDriver, NodeResponse, NodeResult,
    NodeSession, NodeStep, Pending, RestoreStep, SHORT_TIMEOUT, ServingControlPlane,
};
use std::fmt;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

/// How often a person tries a step of a restore, and how long they wait in between.
const ATTEMPTS: u32 = 4;
const ATTEMPT_PAUSE: Span = Span::from_secs(30);

/// What the procedures are run for.
#[derive(Debug)]
pub enum Work {
    /// A call of the engine.
    Call(Arc<Call>),
    /// The end of the API server on a machine whose member of etcd was removed.
    StopApiServer(ResourceId),
    /// The restoration with this id. Each step has the mesh address of its machine.
    Restore(String, Vec<(RestoreStep, Ipv4Addr)>),
}

/// What they ask of the world: see [`ClusterDriver`].
#[derive(Debug, Clone)]
pub enum Request {
    /// A step on a node.
    Node {
        /// Its machine.
        machine: ResourceId,
        /// The step.
        step: NodeStep,
        /// Whether the procedure needs the node for itself.
        locks: bool,
    },
    /// A step of the orchestrator.
    Step(ClusterStep),
    /// The members of etcd.
    Members,
    /// Another control plane that serves.
    OtherControlPlane,
    /// The newest authorities.
    NewestAuthorities,
    /// Whether the node is ready since the boot with this id.
    IsReadySince(String),
}

/// The answer to each of these, in the same order.
#[derive(Debug, Clone)]
pub enum Response {
    /// That of a node.
    Node(NodeResponse),
    /// The step is done.
    Done,
    /// The members.
    Members(Vec<MemberView>),
    /// The machine of the control plane.
    Machine(ResourceId),
    /// The files of the authorities.
    Files(Vec<(&'static str, String)>),
    /// Whether it is.
    Holds(bool),
}

/// What comes after an answer.
#[derive(Debug)]
pub enum ProcedureProgress {
    /// Another request.
    Asks(Request),
    /// The end.
    Ends(CallResult),
}

/// Procedures under way.
pub struct SimProcedure {
    manifest: Arc<Manifest>,
    work: Arc<Work>,
    begun: Time,
    /// The answers so far, with their dates.
    answers: Vec<(Time, NodeResult<Response>)>,
    /// None before the beginning, and in a clone. The lock only lets threads share a world that they clone.
    running: Mutex<Option<Running>>,
}

struct Running {
    future: Pending<'static, Reply>,
    line: Line,
}

impl Clone for SimProcedure {
    fn clone(&self) -> Self {
        Self {
            manifest: Arc::clone(&self.manifest),
            work: Arc::clone(&self.work),
            begun: self.begun,
            answers: self.answers.clone(),
            running: Mutex::default(),
        }
    }
}

impl fmt::Debug for SimProcedure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} after {} answers", self.work, self.answers.len())
    }
}

impl SimProcedure {
    /// Begins on this date.
    #[must_use]
    pub fn begin(manifest: Arc<Manifest>, work: Work, date: Time) -> (Self, ProcedureProgress) {
        let mut procedure = Self {
            manifest,
            work: Arc::new(work),
            begun: date,
            answers: Vec::new(),
            running: Mutex::default(),
        };
        let (running, progress) = procedure.replay();
        procedure.running = Mutex::new(Some(running));
        (procedure, progress)
    }

    /// Takes the answer to its last request.
    pub fn answer(&mut self, date: Time, answer: NodeResult<Response>) -> ProcedureProgress {
        let running = self
            .running
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner);
        let mut running = running.take().unwrap_or_else(|| self.replay().0);
        self.answers.push((date, answer.clone()));
        let progress = running.answer(date, answer);
        self.running = Mutex::new(Some(running));
        progress
    }

    fn replay(&self) -> (Running, ProcedureProgress) {
        let line = Line::default();
        line.lock().date = self.begun;
        let cluster = SimCluster {
            line: line.clone(),
            manifest: Arc::clone(&self.manifest),
        };
        let work = Arc::clone(&self.work);
        let future = Box::pin(async move { cluster.carry_out(&work).await });
        let mut running = Running { future, line };
        let mut progress = running.poll();
        for (date, answer) in &self.answers {
            progress = running.answer(*date, answer.clone());
        }
        (running, progress)
    }
}

impl Running {
    fn answer(&mut self, date: Time, answer: NodeResult<Response>) -> ProcedureProgress {
        let mut exchange = self.line.lock();
        (exchange.date, exchange.answer) = (date, Some(answer));
        drop(exchange);
        self.poll()
    }

    fn poll(&mut self) -> ProcedureProgress {
        let mut context = Context::from_waker(Waker::noop());
        match self.future.as_mut().poll(&mut context) {
            Poll::Ready(result) => ProcedureProgress::Ends(result),
            Poll::Pending => {
                let request = self.line.lock().request.take();
                ProcedureProgress::Asks(
                    request.expect("a procedure waits for nothing but its driver"),
                )
            }
        }
    }
}

/// What passes between a procedure and the world.
#[derive(Default)]
struct Exchange {
    request: Option<Request>,
    answer: Option<NodeResult<Response>>,
    /// That of the last answer.
    date: Time,
}

#[derive(Clone, Default)]
struct Line(Arc<Mutex<Exchange>>);

impl Line {
    fn lock(&self) -> MutexGuard<'_, Exchange> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `read` takes the value out of the response.
    fn ask<T>(&self, request: Request, read: fn(Response) -> Option<T>) -> Pending<'_, T>
    where
        T: 'static,
    {
        Box::pin(async move {
            self.lock().request = Some(request);
            let poll =
                |_: &mut Context<'_>| self.lock().answer.take().map_or(Poll::Pending, Poll::Ready);
            let response = std::future::poll_fn(poll).await?;
            Ok(read(response).expect("a response fits its request"))
        })
    }
}

struct SimCluster {
    line: Line,
    manifest: Arc<Manifest>,
}

impl SimCluster {
    async fn carry_out(&self, work: &Work) -> CallResult {
        match work {
            Work::Call(call) => return quorate_node::answer_call(self, &self.manifest, call).await,
            Work::StopApiServer(machine) => {
                let stop = quorate_node::stop_api_server(self.node(machine, SHORT_TIMEOUT)?);
                // The machine is often dead.
                drop(Box::pin(stop).await);
            }
            Work::Restore(id, steps) => {
                for (step, mesh) in steps {
                    self.restore(id, step, *mesh).await?;
                }
            }
        }
        Ok(Reply::Done)
    }

    /// After an interruption a person runs the command again, which continues with the same step.
    async fn restore(&self, id: &str, step: &RestoreStep, mesh: Ipv4Addr) -> NodeResult {
        let mut attempts = 1;
        loop {
            let node = self.node(&step.machine, step.timeout())?;
            match Box::pin(step.take(node, id, mesh)).await {
                Err(error) if error.class != ErrorClass::Invalid && attempts < ATTEMPTS => {
                    attempts += 1;
                    self.step(ClusterStep::Pause(ATTEMPT_PAUSE)).await?;
                }
                done => return done,
            }
        }
    }
}

/// The function that takes the value out of a response of one kind.
macro_rules! value_of {
    ($kind:ident) => {
        |response| match response {
            Response::$kind(value) => Some(value),
            _ => None,
        }
    };
}

impl ClusterDriver for SimCluster {
    fn node(&self, machine: &ResourceId, timeout: Span) -> NodeResult<NodeSession<'_>> {
        let driver = SimNodeDriver {
            line: &self.line,
            machine: machine.clone(),
            locks: false,
            timeout,
            begun: self.now(),
        };
        NodeSession::new(driver, &self.manifest, machine)
    }

    fn now(&self) -> Time {
        self.line.lock().date
    }

    fn step(&self, step: ClusterStep) -> Pending<'_> {
        self.line.ask(Request::Step(step), |_| Some(()))
    }

    fn members(&self) -> Pending<'_, Vec<MemberView>> {
        self.line.ask(Request::Members, value_of!(Members))
    }

    fn other_control_plane(&self) -> Pending<'_, ServingControlPlane> {
        Box::pin(async {
            let machine = self
                .line
                .ask(Request::OtherControlPlane, value_of!(Machine));
            Ok(ServingControlPlane {
                machine: machine.await?,
                ca_cert_hash: "sha256:0".to_owned(),
            })
        })
    }

    fn newest_cas(&self) -> Pending<'_, Vec<(&'static str, String)>> {
        self.line.ask(Request::NewestAuthorities, value_of!(Files))
    }

    /// The simulated storage takes the places of nodes from the manifest.
    fn storage_place<'a>(&'a self, metadata: &'a NodeMetadata) -> Pending<'a, NodeMetadata> {
        Box::pin(std::future::ready(Ok(metadata.clone())))
    }

    fn is_ready_since<'a>(&'a self, boot_id: &'a str) -> Pending<'a, bool> {
        let request = Request::IsReadySince(boot_id.to_owned());
        self.line.ask(request, value_of!(Holds))
    }

    fn checked(&self, issued: IssuedCertificate) -> NodeResult<IssuedCertificate> {
        Ok(issued)
    }
}

struct SimNodeDriver<'a> {
    line: &'a Line,
    machine: ResourceId,
    locks: bool,
    begun: Time,
    timeout: Span,
}

impl NodeDriver for SimNodeDriver<'_> {
    fn step<'a>(
        &'a mut self,
        title: &'static str,
        step: &'a NodeStep,
    ) -> Pending<'a, NodeResponse> {
        self.locks |= matches!(step, NodeStep::Read { lock: Some(_), .. });
        Box::pin(async move {
            if self.line.lock().date.since(self.begun) > self.timeout {
                let (machine, seconds) = (&self.machine, self.timeout.as_secs());
                let why = format!("{machine}: {title}: timed out after {seconds} s");
                return Err(ApiError::new(ErrorClass::Busy, why));
            }
            let request = Request::Node {
                machine: self.machine.clone(),
                step: step.clone(),
                locks: self.locks,
            };
            let mut answer = self.line.ask(request, value_of!(Node)).await?;
            answer.at = self.line.lock().date;
            Ok(answer)
        })
    }
}
