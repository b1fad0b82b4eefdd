//! The controlling thread: configuration requests, timers, signals.
//!
//! Requests are parsed in [`crate::uapi`].

use super::sockets::SocketSet;
use super::{AgentError, AgentSettings, AgentState, WorkerPool};
use crate::datagrams::DatagramBatch;
use crate::uapi::{self, DeviceChange, UapiRequest};
use std::fs::{DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::os::unix::net::UnixStream as Probe;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{mpsc, oneshot};
use tokio::time::MissedTickBehavior;

/// The interval at which boringtun's timers are updated.
const TICK: Duration = Duration::from_millis(250);
/// The size limit of a configuration request, which is enough for ten thousand peers.
const MAX_REQUEST_BYTES: u64 = 4 << 20;

/// Why the agent stops.
pub(super) enum StopReason {
    Signal,
    Worker,
}

pub(super) struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    pub(super) fn new() -> Result<Self, AgentError> {
        let listen = |kind| signal(kind).map_err(AgentError::system("cannot wait for signals"));
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
        })
    }

    async fn any(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// The configuration socket, removed when dropped.
pub(super) struct ConfigSocket {
    socket: UnixListener,
    path: PathBuf,
}

impl ConfigSocket {
    pub(super) fn bind(settings: &AgentSettings) -> Result<Self, AgentError> {
        let path = settings
            .socket_dir
            .join(format!("{}.sock", settings.interface));
        if Probe::connect(&path).is_ok() {
            return Err(AgentError::Running(path));
        }
        let bind = || -> io::Result<UnixListener> {
            let dir = &settings.socket_dir;
            DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
            // The socket is created in a private directory, restricted to the owner, and then moved to its path, where
            // it replaces the socket of an agent that was killed.
            let staging = dir.join(format!(".{}.{}", settings.interface, std::process::id()));
            DirBuilder::new().mode(0o700).create(&staging)?;
            let temporary = staging.join("sock");
            let bound = UnixListener::bind(&temporary).and_then(|socket| {
                std::fs::set_permissions(&temporary, Permissions::from_mode(0o600))?;
                std::fs::rename(&temporary, &path)?;
                Ok(socket)
            });
            if bound.is_err() {
                let _absent = std::fs::remove_file(&temporary);
            }
            std::fs::remove_dir(&staging)?;
            bound
        };
        match bind() {
            Ok(socket) => Ok(Self { socket, path }),
            Err(source) => Err(AgentError::Socket { path, source }),
        }
    }
}

impl Drop for ConfigSocket {
    fn drop(&mut self) {
        // The socket may have been removed already.
        let _absent = std::fs::remove_file(&self.path);
    }
}

/// A request, and the channel for its response.
type PendingRequest = (UapiRequest, oneshot::Sender<String>);

/// Runs until there is a reason to stop.
pub(super) async fn serve(
    shared: &Arc<AgentState>,
    pool: &mut WorkerPool,
    listener: &ConfigSocket,
    mut signals: StopSignals,
) -> StopReason {
    let mut ticks = tokio::time::interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut outgoing = DatagramBatch::default();
    let (request_sender, mut requests) = mpsc::channel::<PendingRequest>(1);
    loop {
        tokio::select! {
            () = signals.any() => return StopReason::Signal,
            () = pool.any_exited() => return StopReason::Worker,
            _ = ticks.tick() => shared.device().tick(&shared.now(), &mut outgoing),
            Ok((stream, _)) = listener.socket.accept() => {
                tokio::spawn(serve_client(stream, request_sender.clone()));
            }
            Some((request, responder)) = requests.recv() => {
                // The client may have disconnected.
                let _gone = responder.send(handle_request(request, shared, pool, &mut outgoing));
            }
        }
        send(shared, &mut outgoing);
    }
}

fn send(shared: &AgentState, outgoing: &mut DatagramBatch) {
    for stale in shared.sockets().for_worker(0).send(outgoing) {
        shared.device().forget_local(stale);
    }
}

/// Serves the requests of one client, until it disconnects or sends a request that is too long.
async fn serve_client(
    stream: UnixStream,
    request_sender: mpsc::Sender<PendingRequest>,
) -> io::Result<()> {
    let (reader, mut writer) = stream.into_split();
    let mut reader = BufReader::new(reader);
    loop {
        let mut request = Vec::new();
        let mut limited = (&mut reader).take(MAX_REQUEST_BYTES);
        loop {
            let read = limited.read_until(b'\n', &mut request).await?;
            if limited.limit() == 0 {
                let refusal = uapi::errno_response(uapi::ERRNO_TOO_LONG);
                return writer.write_all(refusal.as_bytes()).await;
            }
            if request == b"\n" || request.ends_with(b"\n\n") {
                break;
            }
            if read == 0 || !request.ends_with(b"\n") {
                // The client has disconnected.
                return Ok(());
            }
        }
        request.pop();
        let text = String::from_utf8_lossy(&request);
        let reply = match uapi::parse(&text) {
            Err(_invalid) => uapi::errno_response(uapi::ERRNO_INVALID),
            Ok(request) => {
                let (responder, response) = oneshot::channel();
                if request_sender.send((request, responder)).await.is_err() {
                    return Ok(());
                }
                match response.await {
                    Ok(reply) => reply,
                    Err(_) => return Ok(()),
                }
            }
        };
        writer.write_all(reply.as_bytes()).await?;
    }
}

fn handle_request(
    request: UapiRequest,
    shared: &AgentState,
    pool: &mut WorkerPool,
    outgoing: &mut DatagramBatch,
) -> String {
    match request {
        UapiRequest::Get => shared.device().view().to_response(),
        UapiRequest::Set(change) => match rebind(&change, shared) {
            Ok(rebound) => {
                let mut device = shared.device_mut();
                device.configure(&change, &shared.now(), outgoing);
                if let Some(sockets) = rebound {
                    device.set_listen_port(sockets.port());
                    let mut current = shared
                        .sockets
                        .write()
                        .unwrap_or_else(PoisonError::into_inner);
                    *current = Arc::new(sockets);
                    drop(current);
                    drop(device);
                    pool.notify();
                }
                uapi::errno_response(0)
            }
            Err(error) => uapi::errno_response(error.raw_os_error().unwrap_or(uapi::ERRNO_IO)),
        },
    }
}

/// Returns new sockets if the change needs another port. If only the fwmark changes, updates the current sockets.
fn rebind(change: &DeviceChange, shared: &AgentState) -> io::Result<Option<SocketSet>> {
    let device = shared.device();
    let (port, fwmark) = (device.listen_port(), device.fwmark());
    drop(device);
    let new_port = change.listen_port.unwrap_or(port);
    let new_mark = change.fwmark.unwrap_or(fwmark);
    let current = shared.sockets();
    if new_port == port && new_mark == fwmark {
        return Ok(None);
    }
    if new_port == port {
        for worker in 0..current.workers() {
            current.for_worker(worker).set_fwmark(new_mark)?;
        }
        return Ok(None);
    }
    SocketSet::bind(new_port, new_mark, current.workers()).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends `text`, disconnects, and reads the responses. The response to `get` is `shown`, and to a change 0.
    async fn exchange(text: Vec<u8>) -> String {
        let (client, agent) = UnixStream::pair().unwrap();
        let (request_sender, mut requests) = mpsc::channel::<PendingRequest>(1);
        tokio::spawn(serve_client(agent, request_sender));
        tokio::spawn(async move {
            while let Some((request, responder)) = requests.recv().await {
                let reply = match request {
                    UapiRequest::Get => "shown\n\n".to_owned(),
                    UapiRequest::Set(_) => uapi::errno_response(0),
                };
                responder.send(reply).unwrap();
            }
        });
        let (mut reader, mut writer) = client.into_split();
        let writing = tokio::spawn(async move {
            // The server may disconnect before it has read everything.
            let _cut = writer.write_all(&text).await;
        });
        let mut responses = Vec::new();
        // Unread requests cause a reset at the end.
        let _reset = reader.read_to_end(&mut responses).await;
        writing.await.unwrap();
        String::from_utf8(responses).unwrap()
    }

    #[tokio::test]
    async fn serve_client_responds_to_several_requests() {
        let cases = [
            ("get=1\n\n", "shown\n\n"),
            (
                "get=1\n\nset=1\nlisten_port=1\n\nget=1\n\n",
                "shown\n\nerrno=0\n\nshown\n\n",
            ),
            (
                "set=1\nlisten_port=x\n\nget=1\n\n",
                "errno=-22\n\nshown\n\n",
            ),
            ("\n", "errno=-22\n\n"),
            // An incomplete request is not executed.
            ("set=1\nlisten_port=1\n", ""),
            ("get=1", ""),
            ("", ""),
        ];
        for (text, responses) in cases {
            assert_eq!(exchange(text.into()).await, responses, "{text}");
        }
    }

    #[tokio::test]
    async fn serve_client_refuses_a_request_that_is_too_long() {
        let endless = "set=1\n".repeat(MAX_REQUEST_BYTES as usize / 6 + 2);
        assert_eq!(exchange(endless.into()).await, "errno=-7\n\n");
        let one_line = "x".repeat(MAX_REQUEST_BYTES as usize + 9);
        assert_eq!(exchange(one_line.into()).await, "errno=-7\n\n");
        assert_eq!(exchange(vec![0xff, b'\n', b'\n']).await, "errno=-22\n\n");
    }
}
