//! The agent as a process: a TUN interface, UDP sockets, the configuration socket, signals.
//!
//! Workers forward packets (`worker`); this thread handles configuration, timers and shutdown. One worker reads,
//! encrypts and sends a packet, so there are no queues between threads. WireGuard itself is in [`crate::device`].

mod control;
mod interface;
mod sockets;
mod worker;

use crate::device::{ClockReading, Device};
use sockets::SocketSet;
use std::io;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::{Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::oneshot;

/// The directory in which `wg` finds the sockets of userspace implementations.
pub const SOCKET_DIR: &str = "/var/run/wireguard";
/// The default MTU, as in `wg-quick`: 1,500 bytes minus WireGuard's overhead of 80 bytes over IPv6.
pub const DEFAULT_MTU: u16 = 1420;

/// Caps the default worker count. One worker serves a peer at a time, so more workers help only with more peers.
const WORKERS_MAX: usize = 8;

/// The settings of an agent.
#[derive(Debug, Clone)]
pub struct AgentSettings {
    /// Name of the interface, 15 bytes at most.
    pub interface: String,
    /// The MTU of the interface, in bytes.
    pub mtu: u16,
    /// The number of threads that forward packets. The default is one for every two cores and at most 8, because the
    /// programs that send and receive also need cores.
    pub workers: Option<NonZeroUsize>,
    /// Directory of the configuration socket.
    pub socket_dir: PathBuf,
}

impl AgentSettings {
    /// Default settings for an interface.
    #[must_use]
    pub fn new(interface: impl Into<String>) -> Self {
        Self {
            interface: interface.into(),
            mtu: DEFAULT_MTU,
            workers: None,
            socket_dir: PathBuf::from(SOCKET_DIR),
        }
    }
}

/// Why an agent cannot start or continue.
#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    /// Linux does not accept the interface name.
    #[error(
        "`{0}` is not a valid interface name: use 1 to 15 bytes, without white space, `/`, `:` \
         and `%`"
    )]
    Name(String),
    /// The interface cannot be created.
    #[error(
        "cannot create the interface {name}: {source} (this requires root or CAP_NET_ADMIN, \
         /dev/net/tun, and a name that is not in use)"
    )]
    Interface {
        /// The name of the interface.
        name: String,
        /// The system's error.
        source: io::Error,
    },
    /// The interface was removed by another program.
    #[error("the interface {0} was removed while the agent ran")]
    Removed(String),
    /// No UDP port is available.
    #[error("cannot listen on a UDP port: {0}")]
    Listen(#[source] io::Error),
    /// Another agent responds on the configuration socket.
    #[error("{0} is in use: another WireGuard process has an interface with this name")]
    Running(PathBuf),
    /// The configuration socket cannot be created.
    #[error("cannot create the configuration socket {path}: {source}")]
    Socket {
        /// The path of the socket.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// Another system error.
    #[error("{what}: {source}")]
    System {
        /// What was attempted.
        what: &'static str,
        /// The system's error.
        source: io::Error,
    },
}

impl AgentError {
    fn system(what: &'static str) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::System { what, source }
    }
}

/// The state that workers and the controlling thread share.
struct AgentState {
    device: RwLock<Device>,
    sockets: RwLock<Arc<SocketSet>>,
    started: Instant,
}

impl AgentState {
    fn device(&self) -> RwLockReadGuard<'_, Device> {
        self.device.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn device_mut(&self) -> RwLockWriteGuard<'_, Device> {
        self.device.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn sockets(&self) -> Arc<SocketSet> {
        let sockets = self.sockets.read();
        sockets.unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn now(&self) -> ClockReading {
        let wall = SystemTime::now().duration_since(UNIX_EPOCH);
        ClockReading {
            steady: self.started.elapsed(),
            wall: wall.unwrap_or_default(),
        }
    }
}

/// Runs an agent until SIGTERM or SIGINT, and then removes its interface. Keys and peers are
/// configured over the configuration socket, as with any WireGuard; the caller sets addresses and
/// routes.
///
/// # Errors
/// If the interface, a port or the configuration socket is not available, or another program
/// removes the interface.
///
/// # Panics
/// If a worker panics, which is a bug.
pub fn run(settings: &AgentSettings) -> Result<(), AgentError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(AgentError::system("cannot start the controlling thread"))?;
    runtime.block_on(start(settings))
}

async fn start(settings: &AgentSettings) -> Result<(), AgentError> {
    interface::check_name(&settings.interface)?;
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    let default_workers = cores.div_ceil(2).min(WORKERS_MAX);
    let workers = settings.workers.map_or(default_workers, NonZeroUsize::get);
    // Handle signals first, so that everything that is created from here on is removed on shutdown.
    let signals = control::StopSignals::new()?;
    let listener = control::ConfigSocket::bind(settings)?;
    let queues = interface::open(settings, workers)?;
    let sockets = SocketSet::bind(0, 0, workers).map_err(AgentError::Listen)?;
    let mut seed = [0; 4];
    getrandom::fill(&mut seed).expect("the operating system provides random numbers");
    let mut device = Device::new(u32::from_le_bytes(seed));
    device.set_listen_port(sockets.port());
    let shared = Arc::new(AgentState {
        device: RwLock::new(device),
        sockets: RwLock::new(Arc::new(sockets)),
        started: Instant::now(),
    });
    let mut pool = WorkerPool::default();
    for (index, queue) in queues.into_iter().enumerate() {
        pool.spawn(index, queue, &shared)?;
    }
    let reason = control::serve(&shared, &mut pool, &listener, signals).await;
    let failure = pool.stop();
    match (reason, failure) {
        (control::StopReason::Signal, _) => Ok(()),
        (control::StopReason::Worker, Some(Err(source))) if interface::is_removed(&source) => {
            Err(AgentError::Removed(settings.interface.clone()))
        }
        (control::StopReason::Worker, Some(Err(source))) => Err(AgentError::System {
            what: "cannot continue to forward packets",
            source,
        }),
        (control::StopReason::Worker, _) => {
            unreachable!("a worker ends by itself only with an error")
        }
    }
}

struct WorkerHandle {
    thread: std::thread::JoinHandle<io::Result<()>>,
    wake: io::PipeWriter,
}

/// The workers' threads, and the pipes that wake them.
#[derive(Default)]
struct WorkerPool {
    workers: Vec<WorkerHandle>,
    exits: Vec<oneshot::Receiver<()>>,
}

impl WorkerPool {
    fn spawn(
        &mut self,
        index: usize,
        queue: interface::TunQueue,
        shared: &Arc<AgentState>,
    ) -> Result<(), AgentError> {
        let system_error = AgentError::system;
        let (wake, writer) = io::pipe().map_err(system_error("cannot create a pipe"))?;
        let (exit_sender, exit_receiver) = oneshot::channel();
        let shared = shared.clone();
        let thread = std::thread::Builder::new()
            .name(format!("mesh-{index}"))
            .spawn(move || {
                let result = worker::PacketWorker::new(index, queue, wake, &shared).run();
                // The sender is also dropped in a panic, so the controlling thread is always notified.
                drop(exit_sender);
                result
            })
            .map_err(system_error("cannot start a worker thread"))?;
        self.workers.push(WorkerHandle {
            thread,
            wake: writer,
        });
        self.exits.push(exit_receiver);
        Ok(())
    }

    /// Makes every worker use the current sockets.
    fn notify(&mut self) {
        use io::Write;
        for worker in &mut self.workers {
            // A worker that has exited cannot read the pipe; `any_exited` reports that.
            let _gone = worker.wake.write_all(&[1]);
        }
    }

    /// Waits until any worker has exited.
    async fn any_exited(&mut self) {
        std::future::poll_fn(|cx| {
            use std::future::Future;
            let mut exit = self.exits.iter_mut();
            if exit.any(|exit| std::pin::Pin::new(exit).poll(cx).is_ready()) {
                std::task::Poll::Ready(())
            } else {
                std::task::Poll::Pending
            }
        })
        .await;
    }

    /// Stops all workers; returns the first error.
    fn stop(self) -> Option<io::Result<()>> {
        let mut failure = None;
        for WorkerHandle {
            thread,
            wake: writer,
        } in self.workers
        {
            drop(writer);
            match thread.join() {
                Ok(Ok(())) => {}
                Ok(failed) => failure = failure.or(Some(failed)),
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
        failure
    }
}
