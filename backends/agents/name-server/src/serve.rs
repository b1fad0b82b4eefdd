//! The name server as a process: sockets, clock, health checks and the configuration file.
//!
//! The pure modules decide responses and health. A new configuration takes effect between two queries. An invalid one
//! is rejected, and the old one stays active.

mod checks;
mod client;
mod counters;
mod limited;
mod metrics;
mod peers;
mod probe;
mod rank;
mod reload;
mod state;
mod status;
mod tcp;
#[cfg(test)]
mod tests;
mod udp;

pub use counters::QueryCounters;
pub use probe::{HealthProber, ProbeError};
pub use rank::watch_rank;

use crate::config::{self, DnsConfig};
use crate::health::HealthChange;
use crate::net::{KernelNetwork, NetworkStack, StreamListener as _};
use quorate_manifest::diagnostic::Diagnostic;
use serde::Serialize;
use state::DnsServerState;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

/// The settings of a name server.
#[derive(Debug, Clone)]
pub struct DnsServerSettings {
    /// Addresses for UDP and TCP; port 0 is any free port, the same for both.
    pub listen: Vec<SocketAddr>,
    /// The source of the configuration.
    pub source: ZoneSource,
    /// The HTTP address for zones, health and metrics.
    pub status: Option<SocketAddr>,
    /// The number of tasks that serve UDP on each address.
    pub workers: usize,
}

/// The source of the configuration.
#[derive(Debug, Clone)]
pub enum ZoneSource {
    /// A file, which is read again when its content changes or [`DnsServerHandle::reload`] is
    /// called.
    File(PathBuf),
    /// A fixed configuration.
    Given(DnsConfig),
}

/// An event that the server reports.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum DnsServerEvent {
    /// A configuration was loaded.
    Loaded(ZonesLoaded),
    /// A new configuration was rejected; the old one stays active.
    Refused(ConfigRefused),
    /// The health of an address has changed.
    Health(HealthChange),
}

/// A configuration was loaded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "event", rename = "loaded")]
pub struct ZonesLoaded {
    /// The zones' names and serials.
    pub zones: Vec<(String, u32)>,
    /// The number of addresses with health checks.
    pub watched: usize,
}

/// A configuration was refused.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(tag = "event", rename = "refused")]
pub struct ConfigRefused {
    /// The errors in the configuration.
    pub problems: Vec<String>,
}

/// Receives events.
pub type EventHandler = Arc<dyn Fn(&DnsServerEvent) + Send + Sync>;

/// Why the server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum DnsServerError {
    /// An address cannot be used.
    #[error("cannot listen on {0}: {1}")]
    Listen(SocketAddr, io::Error),
    /// The configuration cannot be read.
    #[error("{path} cannot be read: {1}", path = .0.display())]
    Unreadable(PathBuf, io::Error),
    /// The configuration is invalid.
    #[error("the configuration is invalid: {}", .0.join("; "))]
    InvalidConfig(Vec<String>),
    /// The operating system provides no random numbers.
    #[error("the operating system provides no random numbers: {0}")]
    Entropy(getrandom::Error),
}

/// A running name server.
pub struct DnsServerHandle {
    shared: Arc<DnsServerState>,
    tasks: JoinSet<()>,
    addresses: Vec<SocketAddr>,
    status: Option<SocketAddr>,
}

impl DnsServerHandle {
    /// Returns the UDP and TCP listening addresses.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Returns the address of the HTTP status endpoint.
    #[must_use]
    pub fn status(&self) -> Option<SocketAddr> {
        self.status
    }

    /// Reads the configuration file again now.
    pub fn reload(&self) {
        self.shared.reload.notify_one();
    }

    /// Returns the counters since the server started.
    #[must_use]
    pub fn counters(&self) -> &QueryCounters {
        &self.shared.counters
    }

    /// Responds to the pending queries, then stops the server.
    pub async fn stop(mut self) {
        self.shared.stop();
        while self.tasks.join_next().await.is_some() {}
    }
}

/// Starts a name server.
///
/// # Errors
/// The configuration is invalid, or an address is in use.
pub async fn serve(
    settings: DnsServerSettings,
    on_event: EventHandler,
) -> Result<DnsServerHandle, DnsServerError> {
    let (text, file) = match settings.source {
        ZoneSource::Given(file) => (None, file),
        ZoneSource::File(path) => {
            let text = std::fs::read(&path);
            let text = text.map_err(|error| DnsServerError::Unreadable(path.clone(), error))?;
            let (file, _) = config::load(&text)
                .map_err(|all| DnsServerError::InvalidConfig(format_diagnostics(&all)))?;
            (Some((path, text)), file)
        }
    };
    let mut seed = [0; 8];
    getrandom::fill(&mut seed).map_err(DnsServerError::Entropy)?;
    let listen_settings = ListenSettings {
        listen: settings.listen,
        workers: settings.workers,
        seed: u64::from_le_bytes(seed),
    };
    let mut handle = serve_on(KernelNetwork, listen_settings, file, on_event).await?;
    let shared = &handle.shared;
    if let Some(address) = settings.status {
        let listen_error = |error| DnsServerError::Listen(address, error);
        let listener = TcpListener::bind(address).await.map_err(listen_error)?;
        handle.status = Some(listener.local_addr().map_err(listen_error)?);
        let status_task = status::serve_status(listener, Arc::clone(shared));
        handle.tasks.spawn(status_task);
    }
    handle.tasks.spawn(peers::poll_peers(Arc::clone(shared)));
    if let Some((path, text)) = text {
        let reload_task = reload::watch_file(path, text, Arc::clone(shared));
        handle.tasks.spawn(reload_task);
    }
    Ok(handle)
}

/// The settings that apply to every network stack.
#[derive(Debug, Clone)]
pub struct ListenSettings {
    /// Addresses for UDP and TCP; port 0 is any free port, the same for both.
    pub listen: Vec<SocketAddr>,
    /// The number of tasks that serve UDP on each address.
    pub workers: usize,
    /// The seed for all of the server's random numbers.
    pub seed: u64,
}

/// Starts a name server on any network stack, with queries and TCP health checks. Peer polling, the HTTP status and
/// HTTP checks need the kernel's network ([`serve`]).
///
/// # Errors
/// The configuration is invalid, or an address is in use.
pub async fn serve_on<N: NetworkStack>(
    net: N,
    listen_settings: ListenSettings,
    config: DnsConfig,
    on_event: EventHandler,
) -> Result<DnsServerHandle, DnsServerError> {
    let zones = config::build(&config).map_err(|findings| {
        let format_finding = |f: &quorate_manifest::diagnostic::Finding| {
            format!("{}: {}: {}", f.path, f.message, f.fix)
        };
        DnsServerError::InvalidConfig(findings.iter().map(format_finding).collect())
    })?;
    let shared = Arc::new(DnsServerState::new(listen_settings.seed, on_event));
    let mut tasks = JoinSet::new();
    let mut addresses = Vec::new();
    for listen in listen_settings.listen {
        let listen_error = |error| DnsServerError::Listen(listen, error);
        let bound = net.bind(listen, listen_settings.workers.max(1)).await;
        let (listener, sockets) = bound.map_err(listen_error)?;
        addresses.push(listener.local_addr().map_err(listen_error)?);
        for socket in sockets {
            tasks.spawn(udp::serve_queries(socket, Arc::clone(&shared)));
        }
        tasks.spawn(tcp::serve_queries(listener, Arc::clone(&shared)));
    }
    shared.load(config, zones);
    tasks.spawn(checks::watch(net, Arc::clone(&shared)));
    Ok(DnsServerHandle {
        shared,
        tasks,
        addresses,
        status: None,
    })
}

/// Formats diagnostics, one line each.
#[must_use]
pub fn format_diagnostics(all: &[Diagnostic]) -> Vec<String> {
    let line = |d: &Diagnostic| {
        let (span, finding) = (&d.span, &d.finding);
        let (row, column) = (span.line, span.column);
        format!("line {row}:{column}: {}: {}", finding.message, finding.fix)
    };
    all.iter().map(line).collect()
}
