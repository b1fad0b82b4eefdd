//! Runs jobs over ssh, with the OpenSSH client and one shared connection per machine.
//!
//! Why OpenSSH and not a protocol library such as `russh`: users have configured `ssh` for their
//! own machines already, with `ProxyJump`, agents, hardware keys (FIDO2, PKCS#11, GSSAPI),
//! certificates and `Match exec`. All of that works here as on the command line, and problems can
//! be reproduced there. A shared connection makes a command take 10 ms instead of 200 ms, and costs
//! one process per machine.
//!
//! Knows neither what the scripts do nor where host keys are stored.

mod connection;
mod error;
mod jump_nodes;
mod key_exchange;
mod master;
mod route_history;

use crate::destination::{SshDestination, SshDestinations};
use crate::host_keys::{self, AcceptedKeys, HostKeyStore};
use crate::job::{JobOutput, JobRunner, MachineJob, SshTunnel};
use connection::{JobOutcome, JumpHop, SshConnection};
use master::ConnectError;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use route_history::RouteHistory;
use std::collections::BTreeMap;
use std::net::SocketAddrV4;
use std::process::ExitStatus;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// Time limits of connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SshTimeouts {
    /// The limit for TCP connect, banner and key exchange. Authentication may take the same time again.
    pub connect: Duration,
    /// The interval between keepalives. After three without a reply, the connection counts as dead.
    pub keepalive: Duration,
    /// An unused connection closes after this time, even if this process has exited.
    pub idle: Duration,
    /// A machine rolls back a new packet filter, keys and host settings after this time, unless Quorate has logged in
    /// again. It is long enough for several login attempts.
    pub trial: Duration,
}

impl Default for SshTimeouts {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(10),
            keepalive: Duration::from_secs(10),
            idle: Duration::from_secs(120),
            trial: Duration::from_secs(90),
        }
    }
}

/// The connection to one machine. The slot is locked during a login, so that only one connection is opened.
type ConnectionSlot = Arc<tokio::sync::Mutex<Option<Arc<SshConnection>>>>;

#[derive(Default)]
struct ConnectionSlots(Mutex<BTreeMap<ResourceId, ConnectionSlot>>);

impl ConnectionSlots {
    fn slot(&self, machine: &ResourceId) -> ConnectionSlot {
        let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(slots.entry(machine.clone()).or_default())
    }
}

struct LoginFailure {
    error: ApiError,
    cause: Option<ConnectError>,
}

/// Runs jobs over ssh.
pub struct SshRunner {
    pinned_keys: Arc<dyn HostKeyStore>,
    timeouts: SshTimeouts,
    /// See [`crate::MachineAdapter::with_fast_login`].
    pub(crate) fast_login: bool,
    job_permits: Semaphore,
    connections: ConnectionSlots,
    /// The source of the routes to private machines.
    destinations: Option<Arc<dyn SshDestinations>>,
    /// The connections to jump nodes, which carry the connections to private machines. They run no jobs.
    jump_connections: ConnectionSlots,
    history: RouteHistory,
}

impl SshRunner {
    /// Creates a runner that runs at most `parallel` jobs at a time.
    ///
    /// # Panics
    /// If `parallel` is 0.
    #[must_use]
    pub fn new(pinned_keys: Arc<dyn HostKeyStore>, timeouts: SshTimeouts, parallel: usize) -> Self {
        assert!(parallel > 0, "at least one job can run");
        Self {
            pinned_keys,
            timeouts,
            fast_login: false,
            job_permits: Semaphore::new(parallel),
            connections: ConnectionSlots::default(),
            destinations: None,
            jump_connections: ConnectionSlots::default(),
            history: RouteHistory::default(),
        }
    }

    /// Makes the runner reach private machines over the routes that `destinations` provides.
    #[must_use]
    pub fn with_routes(mut self, destinations: Arc<dyn SshDestinations>) -> Self {
        self.destinations = Some(destinations);
        self
    }

    /// Returns the open connection to a machine, or opens a new one.
    async fn connection(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
    ) -> Result<Arc<SshConnection>, ApiError> {
        let slot = self.connections.slot(machine);
        let mut slot = slot.lock().await;
        if let Some(connection) = slot.as_ref()
            && connection.leads_to(destination)
        {
            return Ok(Arc::clone(connection));
        }
        *slot = None;
        let routes = self.destinations.as_ref().map(|it| it.routes(machine));
        let routes = routes.unwrap_or_default();
        let connection = if routes.is_empty() {
            let login = self.log_in(machine, destination, self.timeouts, None);
            login.await.map_err(|failure| failure.error)?
        } else {
            Box::pin(self.log_in_on_routes(machine, destination, routes)).await?
        };
        *slot = Some(Arc::clone(&connection));
        Ok(connection)
    }

    /// Opens a new connection, and pins the machine's host key if none is pinned yet.
    async fn log_in(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
        timeouts: SshTimeouts,
        hop: Option<JumpHop>,
    ) -> Result<Arc<SshConnection>, LoginFailure> {
        let started = Instant::now();
        let keys = AcceptedKeys::for_machine(&*self.pinned_keys, machine, destination);
        let result =
            SshConnection::open(machine, destination, &keys, timeouts, self.fast_login, hop).await;
        let ms = started.elapsed().as_millis() as u64;
        let result = result.map_err(|cause| LoginFailure {
            error: error::connect_error(machine, destination, &cause, &keys),
            cause: Some(cause),
        });
        let error = result.as_ref().err().map(|it| it.error.detail.as_str());
        tracing::debug!(%machine, %destination, connected = result.is_ok(), ms, error, "ssh login");
        let connection = result?;
        if let Some(key) = connection.new_host_key() {
            self.pinned_keys.put(machine, key).map_err(|why| {
                let message =
                    format!("{machine} ({destination}): its host key cannot be stored: {why}");
                let error = ApiError::new(ErrorClass::Retryable, message);
                LoginFailure { error, cause: None }
            })?;
        }
        Ok(Arc::new(connection))
    }

    /// See [`crate::MachineAdapter::session`].
    pub(crate) async fn session(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
        command: &[String],
        force_terminal: bool,
    ) -> Result<ExitStatus, ApiError> {
        let connection = self.connection(machine, destination).await?;
        let status = connection.attach(command, force_terminal).await;
        status.map_err(|error| {
            let message = format!("{machine} ({destination}): `ssh` does not start: {error}");
            ApiError::new(ErrorClass::Retryable, message)
        })
    }

    /// See [`crate::SshLogin::options`].
    pub(crate) fn pinning_options(&self, machine: &ResourceId) -> Vec<String> {
        let pin = self.pinned_keys.get(machine);
        pin.map_or_else(Vec::new, |pin| host_keys::pinning_options(machine, &pin))
    }

    /// Closes a broken connection.
    async fn drop_connection(&self, machine: &ResourceId, connection: &Arc<SshConnection>) {
        let slot = self.connections.slot(machine);
        let mut slot = slot.lock().await;
        if slot
            .as_ref()
            .is_some_and(|current| Arc::ptr_eq(current, connection))
        {
            *slot = None;
        }
    }
}

impl JobRunner for SshRunner {
    async fn run(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
        job: &MachineJob<'_>,
    ) -> Result<JobOutput, ApiError> {
        let _permit = self
            .job_permits
            .acquire()
            .await
            .expect("slots are never closed");
        let started = Instant::now();
        let mut connection = self.connection(machine, destination).await?;
        let mut outcome = connection.run(destination, job).await;
        if outcome == JobOutcome::NeverStarted {
            // The shared connection was dead, and the job has not started: try a new connection.
            self.drop_connection(machine, &connection).await;
            connection = self.connection(machine, destination).await?;
            outcome = connection.run(destination, job).await;
        }
        if matches!(
            outcome,
            JobOutcome::NeverStarted | JobOutcome::Lost(_) | JobOutcome::Timeout
        ) {
            self.drop_connection(machine, &connection).await;
        }
        let result = error::job_result(machine, destination, job, outcome);
        // Do not log arguments, output or error messages, because they can contain secrets.
        let answer = result
            .as_ref()
            .err()
            .map_or("done".to_owned(), |e| e.class.to_string());
        let ms = started.elapsed().as_millis() as u64;
        tracing::debug!(%machine, %destination, job = job.title, answer, ms, "ssh job");
        result
    }

    async fn disconnect(&self, machine: &ResourceId) {
        let slot = self.connections.slot(machine);
        *slot.lock().await = None;
    }

    async fn tunnel(
        &self,
        machine: &ResourceId,
        destination: &SshDestination,
        to: SocketAddrV4,
    ) -> Result<SshTunnel, ApiError> {
        let refused = |why: String| {
            let message = format!("{machine} ({destination}): cannot open a tunnel to {to}: {why}");
            ApiError::new(ErrorClass::Retryable, message)
        };
        let tunnel = SshTunnel::new().map_err(|error| refused(error.to_string()))?;
        let connection = self.connection(machine, destination).await?;
        if let Err(why) = connection.forward(&tunnel.socket(), to).await {
            // The shared connection may be dead: try a new one.
            self.drop_connection(machine, &connection).await;
            let connection = self.connection(machine, destination).await?;
            let retry = connection.forward(&tunnel.socket(), to).await;
            retry.map_err(|_| refused(why.to_string()))?;
        }
        tracing::debug!(%machine, %destination, %to, "ssh tunnel");
        Ok(tunnel)
    }
}
