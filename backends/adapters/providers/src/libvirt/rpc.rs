//! A connection to libvirt for any number of concurrent calls. Replies are matched to calls by serial number.
//!
//! One task writes whole messages and another one reads them, so a cancelled call never leaves half
//! a message on the wire. Knows neither the procedures nor the transport.

use super::message::{
    HEADER_BYTES, KEEPALIVE, LibvirtError, MessageStatus, MessageType, PING, PONG, REMOTE,
    RpcMessage,
};
use super::transport::{LibvirtConnectError, LibvirtTransport};
use super::xdr::XdrError;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::process::ChildStderr;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

/// The largest piece of a stream that all versions accept (`VIR_NET_MESSAGE_LEGACY_PAYLOAD_MAX`).
const CHUNK_BYTES: usize = 262_120;

/// How long to wait for the error output of a program that has exited.
const STDERR_TIMEOUT: Duration = Duration::from_millis(200);

/// Why a call has no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum RpcError {
    /// libvirt reports an error.
    #[error("{}", .0.message)]
    Remote(LibvirtError),
    /// There is no connection: the call was not sent.
    #[error("{0}")]
    Unsent(String),
    /// No session could be opened, for a known reason: the call was not sent.
    #[error(transparent)]
    Connect(#[from] LibvirtConnectError),
    /// The connection closed after the call was sent and before its reply arrived.
    #[error("the connection to libvirt ended before the response: {0}")]
    Lost(String),
    /// The reply is malformed.
    #[error(transparent)]
    Malformed(#[from] XdrError),
}

/// Why no further message can be read.
#[derive(Debug, thiserror::Error)]
enum ReceiveError {
    #[error("libvirt closed the connection")]
    Closed,
    #[error(transparent)]
    Io(io::Error),
    #[error("the server does not speak libvirt's protocol")]
    OtherProtocol,
    #[error(transparent)]
    Malformed(#[from] XdrError),
}

impl From<io::Error> for ReceiveError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::UnexpectedEof => Self::Closed,
            _ => Self::Io(error),
        }
    }
}

pub(super) struct RpcConnection {
    outgoing: UnboundedSender<Vec<u8>>,
    shared: Arc<RpcConnectionState>,
    next_serial: AtomicU32,
    tasks: [JoinHandle<()>; 2],
    /// Kills the ssh process, if there is one, when dropped.
    _process: super::transport::TransportProcess,
}

#[derive(Default)]
struct RpcConnectionState {
    calls: Mutex<RpcCalls>,
    /// Whether a call was dropped before its reply arrived.
    abandoned: AtomicBool,
}

#[derive(Default)]
struct RpcCalls {
    waiting: BTreeMap<u32, UnboundedSender<RpcMessage>>,
    close_reason: Option<String>,
}

impl RpcConnectionState {
    fn calls(&self) -> std::sync::MutexGuard<'_, RpcCalls> {
        // Ignore lock poisoning, because a panic cannot leave the map inconsistent.
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn close(&self, why: String) {
        let mut calls = self.calls();
        calls.close_reason.get_or_insert(why);
        calls.waiting.clear();
    }
}

impl Drop for RpcConnection {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// A call in progress. If it is dropped before its reply, the connection counts as unreliable.
struct RpcCall<'a> {
    connection: &'a RpcConnection,
    serial: u32,
    procedure: i32,
    replies: UnboundedReceiver<RpcMessage>,
    is_finished: bool,
}

impl Drop for RpcCall<'_> {
    fn drop(&mut self) {
        self.connection.shared.calls().waiting.remove(&self.serial);
        if !self.is_finished {
            self.connection
                .shared
                .abandoned
                .store(true, Ordering::Relaxed);
        }
    }
}

impl RpcCall<'_> {
    async fn reply(&mut self) -> Result<Vec<u8>, RpcError> {
        let Some(message) = self.replies.recv().await else {
            self.is_finished = true;
            let calls = self.connection.shared.calls();
            let why = calls.close_reason.clone().unwrap_or_default();
            return Err(RpcError::Lost(why));
        };
        self.is_finished = true;
        match message.status {
            MessageStatus::Error => Err(RpcError::Remote(LibvirtError::decode(&message.payload)?)),
            MessageStatus::Ok | MessageStatus::Continue => Ok(message.payload),
        }
    }

    fn send_stream(&self, status: MessageStatus, payload: &[u8]) {
        let message = RpcMessage {
            program: REMOTE,
            procedure: self.procedure,
            kind: MessageType::Stream,
            serial: self.serial,
            status,
            payload: payload.to_vec(),
        };
        // If the writer has exited, the next reply reports why.
        let _gone = self.connection.outgoing.send(message.encode());
    }
}

impl RpcConnection {
    pub(super) fn new(transport: LibvirtTransport) -> Self {
        let shared = Arc::new(RpcConnectionState::default());
        let (outgoing, queue) = unbounded_channel();
        let stderr = transport.stderr;
        let reader = read(
            transport.input,
            stderr,
            Arc::clone(&shared),
            outgoing.clone(),
        );
        let writer = write(transport.output, Arc::clone(&shared), queue);
        Self {
            outgoing,
            shared,
            next_serial: AtomicU32::new(1),
            tasks: [tokio::spawn(reader), tokio::spawn(writer)],
            _process: transport.process,
        }
    }

    /// Returns whether the next call needs a new connection, because this one closed or a call on it was cancelled.
    pub(super) fn must_reconnect(&self) -> bool {
        self.shared.abandoned.load(Ordering::Relaxed) || self.shared.calls().close_reason.is_some()
    }

    fn start_call(&self, procedure: i32, payload: Vec<u8>) -> Result<RpcCall<'_>, RpcError> {
        let serial = self.next_serial.fetch_add(1, Ordering::Relaxed);
        let (sender, replies) = unbounded_channel();
        {
            let mut calls = self.shared.calls();
            if let Some(why) = &calls.close_reason {
                return Err(RpcError::Unsent(why.clone()));
            }
            calls.waiting.insert(serial, sender);
        }
        let message = RpcMessage {
            program: REMOTE,
            procedure,
            kind: MessageType::Call,
            serial,
            status: MessageStatus::Ok,
            payload,
        };
        let mut call = RpcCall {
            connection: self,
            serial,
            procedure,
            replies,
            is_finished: false,
        };
        if self.outgoing.send(message.encode()).is_err() {
            call.is_finished = true;
            let why = "the connection to libvirt has ended".to_owned();
            return Err(RpcError::Unsent(why));
        }
        Ok(call)
    }

    pub(super) async fn call(&self, procedure: i32, payload: Vec<u8>) -> Result<Vec<u8>, RpcError> {
        self.start_call(procedure, payload)?.reply().await
    }

    /// Calls a procedure that accepts a stream, and sends `data` on it.
    pub(super) async fn upload(
        &self,
        procedure: i32,
        payload: Vec<u8>,
        data: &[u8],
    ) -> Result<(), RpcError> {
        let mut call = self.start_call(procedure, payload)?;
        call.reply().await?;
        call.is_finished = false;
        for piece in data.chunks(CHUNK_BYTES) {
            call.send_stream(MessageStatus::Continue, piece);
        }
        call.send_stream(MessageStatus::Ok, &[]);
        call.reply().await.map(drop)
    }
}

async fn write(
    mut output: Box<dyn AsyncWrite + Send + Unpin>,
    shared: Arc<RpcConnectionState>,
    mut queue: UnboundedReceiver<Vec<u8>>,
) {
    while let Some(bytes) = queue.recv().await {
        let mut result = output.write_all(&bytes).await;
        if result.is_ok() {
            result = output.flush().await;
        }
        if let Err(error) = result {
            // The peer closed the connection. The reader task knows the reason, so wait for it to report first.
            sleep(2 * STDERR_TIMEOUT).await;
            return shared.close(error.to_string());
        }
    }
}

async fn read(
    mut input: Box<dyn AsyncRead + Send + Unpin>,
    stderr: Option<ChildStderr>,
    shared: Arc<RpcConnectionState>,
    outgoing: UnboundedSender<Vec<u8>>,
) {
    loop {
        let message = match receive(&mut input).await {
            Ok(Some(message)) => message,
            Ok(None) => continue,
            Err(why) => return shared.close(explain(why, stderr).await),
        };
        match (message.program, message.kind) {
            (KEEPALIVE, MessageType::Event) if message.procedure == PING => {
                let pong = RpcMessage {
                    procedure: PONG,
                    ..message
                };
                // If the writer has exited, it has already reported why.
                let _gone = outgoing.send(pong.encode());
            }
            (REMOTE, MessageType::Reply | MessageType::Stream) => {
                let calls = shared.calls();
                if let Some(call) = calls.waiting.get(&message.serial) {
                    // The caller may have been dropped meanwhile.
                    let _dropped = call.send(message);
                }
            }
            // This client subscribes to no events.
            (
                _,
                MessageType::Call | MessageType::Reply | MessageType::Event | MessageType::Stream,
            ) => {}
        }
    }
}

/// Returns why the connection closed, with the last line of the process's error output. Does not wait for a process
/// that keeps its output open.
async fn explain(why: ReceiveError, stderr: Option<ChildStderr>) -> String {
    let Some(mut stderr) = stderr else {
        return why.to_string();
    };
    let mut output = [0; 4096];
    let read = async {
        let mut len = 0;
        while let Ok(count @ 1..) = stderr.read(&mut output[len..]).await {
            len += count;
        }
        len
    };
    let len = timeout(STDERR_TIMEOUT, read).await.unwrap_or_default();
    let output = String::from_utf8_lossy(&output[..len]);
    match output.lines().map(str::trim).rfind(|line| !line.is_empty()) {
        Some(line) => format!("{why}: {line}"),
        None => why.to_string(),
    }
}

/// Reads the next message. Returns `None` for a type that this client does not use.
async fn receive(
    input: &mut (dyn AsyncRead + Send + Unpin),
) -> Result<Option<RpcMessage>, ReceiveError> {
    let mut prefix = [0; 4];
    input.read_exact(&mut prefix).await?;
    let Some(length) = RpcMessage::length(prefix) else {
        return Err(ReceiveError::OtherProtocol);
    };
    let mut rest = vec![0; length - 4];
    assert!(rest.len() >= HEADER_BYTES - 4, "a message has a header");
    input.read_exact(&mut rest).await?;
    Ok(RpcMessage::decode(&rest)?)
}
