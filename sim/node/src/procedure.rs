//! Runs the procedures of `quorate-node` as a state machine: a response goes in, and the next request comes out.
//!
//! A future cannot be cloned, but a procedure depends only on its responses, so a clone replays them.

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

/// How many times a user tries a step of a restore, and how long they wait between attempts.
const ATTEMPTS: u32 = 4;
const ATTEMPT_PAUSE: Span = Span::from_secs(30);

/// The task for which procedures are run.
#[derive(Debug)]
pub enum Work {
    /// A call of the engine.
    Call(Arc<Call>),
    /// Stopping the API server on a machine whose etcd member was removed.
    StopApiServer(ResourceId),
    /// The etcd restore with this id. Each step has the mesh address of its machine.
    Restore(String, Vec<(RestoreStep, Ipv4Addr)>),
}

/// A procedure's request to the world: see [`ClusterDriver`].
#[derive(Debug, Clone)]
pub enum Request {
    /// A step on a node.
    Node {
        /// The node's machine.
        machine: ResourceId,
        /// The step.
        step: NodeStep,
        /// Whether the procedure needs exclusive access to the node.
        locks: bool,
    },
    /// A step of the orchestrator.
    Step(ClusterStep),
    /// The members of etcd.
    Members,
    /// Another control plane node that is serving.
    OtherControlPlane,
    /// The newest CAs.
    NewestCas,
    /// Whether the node has been Ready since the boot with this ID.
    IsReadySince(String),
}

/// The response to a `Request`. The variants are in the same order.
#[derive(Debug, Clone)]
pub enum Response {
    /// The response of a node.
    Node(NodeResponse),
    /// The step is done.
    Done,
    /// The members.
    Members(Vec<MemberView>),
    /// The machine of the control plane node.
    Machine(ResourceId),
    /// The files of the CAs.
    Files(Vec<(&'static str, String)>),
    /// Whether the node is Ready.
    IsReady(bool),
}

/// The next action of a procedure after a response.
#[derive(Debug)]
pub enum ProcedureProgress {
    /// The procedure makes another request.
    Requests(Request),
    /// The procedure finishes with this result.
    Finishes(CallResult),
}

/// A running procedure.
pub struct SimProcedure {
    manifest: Arc<Manifest>,
    work: Arc<Work>,
    started_at: Time,
    /// The responses so far, with their dates.
    responses: Vec<(Time, NodeResult<Response>)>,
    /// `None` before the start, and in a clone. The mutex exists only so that threads can share a world to clone it.
    running: Mutex<Option<Running>>,
}

struct Running {
    future: Pending<'static, Reply>,
    channel: Channel,
}

impl Clone for SimProcedure {
    fn clone(&self) -> Self {
        Self {
            manifest: Arc::clone(&self.manifest),
            work: Arc::clone(&self.work),
            started_at: self.started_at,
            responses: self.responses.clone(),
            running: Mutex::default(),
        }
    }
}

impl fmt::Debug for SimProcedure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} after {} answers", self.work, self.responses.len())
    }
}

impl SimProcedure {
    /// Starts the procedure on this date.
    #[must_use]
    pub fn start(manifest: Arc<Manifest>, work: Work, date: Time) -> (Self, ProcedureProgress) {
        let mut procedure = Self {
            manifest,
            work: Arc::new(work),
            started_at: date,
            responses: Vec::new(),
            running: Mutex::default(),
        };
        let (running, progress) = procedure.replay();
        procedure.running = Mutex::new(Some(running));
        (procedure, progress)
    }

    /// Passes in the response to the last request.
    pub fn respond(&mut self, date: Time, response: NodeResult<Response>) -> ProcedureProgress {
        let running = self
            .running
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner);
        let mut running = running.take().unwrap_or_else(|| self.replay().0);
        self.responses.push((date, response.clone()));
        let progress = running.respond(date, response);
        self.running = Mutex::new(Some(running));
        progress
    }

    /// Starts the procedure from its beginning, and passes it all recorded responses.
    fn replay(&self) -> (Running, ProcedureProgress) {
        let channel = Channel::default();
        channel.lock().date = self.started_at;
        let cluster = SimCluster {
            channel: channel.clone(),
            manifest: Arc::clone(&self.manifest),
        };
        let work = Arc::clone(&self.work);
        let future = Box::pin(async move { cluster.execute(&work).await });
        let mut running = Running { future, channel };
        let mut progress = running.poll();
        for (date, response) in &self.responses {
            progress = running.respond(*date, response.clone());
        }
        (running, progress)
    }
}

impl Running {
    fn respond(&mut self, date: Time, response: NodeResult<Response>) -> ProcedureProgress {
        let mut exchange = self.channel.lock();
        (exchange.date, exchange.response) = (date, Some(response));
        drop(exchange);
        self.poll()
    }

    fn poll(&mut self) -> ProcedureProgress {
        let mut context = Context::from_waker(Waker::noop());
        match self.future.as_mut().poll(&mut context) {
            Poll::Ready(result) => ProcedureProgress::Finishes(result),
            Poll::Pending => {
                let request = self.channel.lock().request.take();
                ProcedureProgress::Requests(
                    request.expect("a procedure waits for nothing but its driver"),
                )
            }
        }
    }
}

/// The slots through which a procedure and the world exchange requests and responses.
#[derive(Default)]
struct Exchange {
    request: Option<Request>,
    response: Option<NodeResult<Response>>,
    /// The date of the last response.
    date: Time,
}

#[derive(Clone, Default)]
struct Channel(Arc<Mutex<Exchange>>);

impl Channel {
    fn lock(&self) -> MutexGuard<'_, Exchange> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a request, and waits for its response. `extract` takes the value out of the response.
    fn request<T>(&self, request: Request, extract: fn(Response) -> Option<T>) -> Pending<'_, T>
    where
        T: 'static,
    {
        Box::pin(async move {
            self.lock().request = Some(request);
            let poll = |_: &mut Context<'_>| {
                self.lock()
                    .response
                    .take()
                    .map_or(Poll::Pending, Poll::Ready)
            };
            let response = std::future::poll_fn(poll).await?;
            Ok(extract(response).expect("a response fits its request"))
        })
    }
}

struct SimCluster {
    channel: Channel,
    manifest: Arc<Manifest>,
}

impl SimCluster {
    async fn execute(&self, work: &Work) -> CallResult {
        match work {
            Work::Call(call) => return quorate_node::handle_call(self, &self.manifest, call).await,
            Work::StopApiServer(machine) => {
                let stop = quorate_node::stop_api_server(self.node(machine, SHORT_TIMEOUT)?);
                // Ignore an error, because the machine of a removed member is often down.
                drop(Box::pin(stop).await);
            }
            Work::Restore(id, steps) => {
                for (step, address) in steps {
                    self.restore(id, step, *address).await?;
                }
            }
        }
        Ok(Reply::Done)
    }

    /// Runs one step of a restore. After an interruption, the user reruns the command, which continues with the same
    /// step.
    async fn restore(&self, id: &str, step: &RestoreStep, address: Ipv4Addr) -> NodeResult {
        let mut attempts = 1;
        loop {
            let node = self.node(&step.machine, step.timeout())?;
            match Box::pin(step.execute(node, id, address)).await {
                Err(error) if error.class != ErrorClass::Invalid && attempts < ATTEMPTS => {
                    attempts += 1;
                    self.step(ClusterStep::Pause(ATTEMPT_PAUSE)).await?;
                }
                done => return done,
            }
        }
    }
}

/// A closure that extracts the value from a response of one kind.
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
            channel: &self.channel,
            machine: machine.clone(),
            locks: false,
            timeout,
            started_at: self.now(),
        };
        NodeSession::new(driver, &self.manifest, machine)
    }

    fn now(&self) -> Time {
        self.channel.lock().date
    }

    fn step(&self, step: ClusterStep) -> Pending<'_> {
        self.channel.request(Request::Step(step), |_| Some(()))
    }

    fn members(&self) -> Pending<'_, Vec<MemberView>> {
        self.channel.request(Request::Members, value_of!(Members))
    }

    fn other_control_plane(&self) -> Pending<'_, ServingControlPlane> {
        Box::pin(async {
            let machine = self
                .channel
                .request(Request::OtherControlPlane, value_of!(Machine));
            Ok(ServingControlPlane {
                machine: machine.await?,
                ca_cert_hash: "sha256:0".to_owned(),
            })
        })
    }

    fn newest_cas(&self) -> Pending<'_, Vec<(&'static str, String)>> {
        self.channel.request(Request::NewestCas, value_of!(Files))
    }

    /// The simulated storage takes the locations of nodes from the manifest.
    fn with_storage_labels<'a>(&'a self, metadata: &'a NodeMetadata) -> Pending<'a, NodeMetadata> {
        Box::pin(std::future::ready(Ok(metadata.clone())))
    }

    fn is_ready_since<'a>(&'a self, boot_id: &'a str) -> Pending<'a, bool> {
        let request = Request::IsReadySince(boot_id.to_owned());
        self.channel.request(request, value_of!(IsReady))
    }

    fn validate_certificate(&self, issued: IssuedCertificate) -> NodeResult<IssuedCertificate> {
        Ok(issued)
    }
}

struct SimNodeDriver<'a> {
    channel: &'a Channel,
    machine: ResourceId,
    locks: bool,
    started_at: Time,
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
            if self.channel.lock().date.since(self.started_at) > self.timeout {
                let (machine, seconds) = (&self.machine, self.timeout.as_secs());
                let why = format!("{machine}: {title}: timed out after {seconds} s");
                return Err(ApiError::new(ErrorClass::Busy, why));
            }
            let request = Request::Node {
                machine: self.machine.clone(),
                step: step.clone(),
                locks: self.locks,
            };
            let mut response = self.channel.request(request, value_of!(Node)).await?;
            response.at = self.channel.lock().date;
            Ok(response)
        })
    }
}
