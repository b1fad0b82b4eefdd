//! A connection to libvirt for any number of calls at once. Replies are matched to calls by their
//! serial number.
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

/// How long to wait for the error output of a program that ended.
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
    /// The connection ended after the call and before its reply.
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
    out: UnboundedSender<Vec<u8>>,
    shared: Arc<RpcConnectionState>,
    serial: AtomicU32,
    tasks: [JoinHandle<()>; 2],
    /// Ends the ssh process, if there is one.
    _link: super::transport::TransportProcess,
}

#[derive(Default)]
struct RpcConnectionState {
    calls: Mutex<RpcCalls>,
    abandoned: AtomicBool,
}

#[derive(Default)]
struct RpcCalls {
    waiting: BTreeMap<u32, UnboundedSender<RpcMessage>>,
    /// Why the connection ended.
    ended: Option<String>,
}

impl RpcConnectionState {
    fn calls(&self) -> std::sync::MutexGuard<'_, RpcCalls> {
        // The map is valid after any panic.
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn end(&self, why: String) {
        let mut calls = self.calls();
        calls.ended.get_or_insert(why);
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
    answers: UnboundedReceiver<RpcMessage>,
    over: bool,
}

impl Drop for RpcCall<'_> {
    fn drop(&mut self) {
        self.connection.shared.calls().waiting.remove(&self.serial);
        if !self.over {
            self.connection
                .shared
                .abandoned
                .store(true, Ordering::Relaxed);
        }
    }
}

impl RpcCall<'_> {
    async fn answer(&mut self) -> Result<Vec<u8>, RpcError> {
        let Some(message) = self.answers.recv().await else {
            self.over = true;
            let calls = self.connection.shared.calls();
            let why = calls.ended.clone().unwrap_or_default();
            return Err(RpcError::Lost(why));
        };
        self.over = true;
        match message.status {
            MessageStatus::Error => Err(RpcError::Remote(LibvirtError::decode(&message.payload)?)),
            MessageStatus::Ok | MessageStatus::Continue => Ok(message.payload),
        }
    }

    fn stream(&self, status: MessageStatus, payload: &[u8]) {
        let message = RpcMessage {
            program: REMOTE,
            procedure: self.procedure,
            kind: MessageType::Stream,
            serial: self.serial,
            status,
            payload: payload.to_vec(),
        };
        // If the writer has ended, the next reply reports why.
        let _gone = self.connection.out.send(message.encode());
    }
}

impl RpcConnection {
    pub(super) fn new(link: LibvirtTransport) -> Self {
        let shared = Arc::new(RpcConnectionState::default());
        let (out, queue) = unbounded_channel();
        let stderr = link.stderr;
        let reader = read(link.input, stderr, Arc::clone(&shared), out.clone());
        let writer = write(link.output, Arc::clone(&shared), queue);
        Self {
            out,
            shared,
            serial: AtomicU32::new(1),
            tasks: [tokio::spawn(reader), tokio::spawn(writer)],
            _link: link.process,
        }
    }

    /// The connection ended, or a call on it was cancelled: the next call needs a new one.
    pub(super) fn must_reconnect(&self) -> bool {
        self.shared.abandoned.load(Ordering::Relaxed) || self.shared.calls().ended.is_some()
    }

    fn ask(&self, procedure: i32, payload: Vec<u8>) -> Result<RpcCall<'_>, RpcError> {
        let serial = self.serial.fetch_add(1, Ordering::Relaxed);
        let (send, answers) = unbounded_channel();
        {
            let mut calls = self.shared.calls();
            if let Some(why) = &calls.ended {
                return Err(RpcError::Unsent(why.clone()));
            }
            calls.waiting.insert(serial, send);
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
            answers,
            over: false,
        };
        if self.out.send(message.encode()).is_err() {
            call.over = true;
            let why = "the connection to libvirt has ended".to_owned();
            return Err(RpcError::Unsent(why));
        }
        Ok(call)
    }

    pub(super) async fn call(&self, procedure: i32, payload: Vec<u8>) -> Result<Vec<u8>, RpcError> {
        self.ask(procedure, payload)?.answer().await
    }

    /// Calls a procedure that accepts a stream, and sends `data` on it.
    pub(super) async fn upload(
        &self,
        procedure: i32,
        payload: Vec<u8>,
        data: &[u8],
    ) -> Result<(), RpcError> {
        let mut call = self.ask(procedure, payload)?;
        call.answer().await?;
        call.over = false;
        for piece in data.chunks(CHUNK_BYTES) {
            call.stream(MessageStatus::Continue, piece);
        }
        call.stream(MessageStatus::Ok, &[]);
        call.answer().await.map(drop)
    }
}

async fn write(
    mut output: Box<dyn AsyncWrite + Send + Unpin>,
    shared: Arc<RpcConnectionState>,
    mut queue: UnboundedReceiver<Vec<u8>>,
) {
    while let Some(bytes) = queue.recv().await {
        let mut sent = output.write_all(&bytes).await;
        if sent.is_ok() {
            sent = output.flush().await;
        }
        if let Err(error) = sent {
            // The other end closed the connection. The reader knows the reason, so it reports
            // first.
            sleep(2 * STDERR_TIMEOUT).await;
            return shared.end(error.to_string());
        }
    }
}

async fn read(
    mut input: Box<dyn AsyncRead + Send + Unpin>,
    stderr: Option<ChildStderr>,
    shared: Arc<RpcConnectionState>,
    out: UnboundedSender<Vec<u8>>,
) {
    loop {
        let message = match receive(&mut input).await {
            Ok(Some(message)) => message,
            Ok(None) => continue,
            Err(why) => return shared.end(explain(why, stderr).await),
        };
        match (message.program, message.kind) {
            (KEEPALIVE, MessageType::Event) if message.procedure == PING => {
                let pong = RpcMessage {
                    procedure: PONG,
                    ..message
                };
                // If the writer has ended, it has reported why.
                let _gone = out.send(pong.encode());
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

/// The reason for a closed connection, with the last line of the process's error output. Does not
/// wait for a process that keeps its output open.
async fn explain(why: ReceiveError, stderr: Option<ChildStderr>) -> String {
    let Some(mut stderr) = stderr else {
        return why.to_string();
    };
    let mut output = [0; 4096];
    let read = async {
        let mut held = 0;
        while let Ok(more @ 1..) = stderr.read(&mut output[held..]).await {
            held += more;
        }
        held
    };
    let held = timeout(STDERR_TIMEOUT, read).await.unwrap_or_default();
    let output = String::from_utf8_lossy(&output[..held]);
    match output.lines().map(str::trim).rfind(|line| !line.is_empty()) {
        Some(line) => format!("{why}: {line}"),
        None => why.to_string(),
    }
}

/// The next message; `None` for a type that this client does not use.
async fn receive(
    input: &mut (dyn AsyncRead + Send + Unpin),
) -> Result<Option<RpcMessage>, ReceiveError> {
    let mut first = [0; 4];
    input.read_exact(&mut first).await?;
    let Some(length) = RpcMessage::length(first) else {
        return Err(ReceiveError::OtherProtocol);
    };
    let mut rest = vec![0; length - 4];
    assert!(rest.len() >= HEADER_BYTES - 4, "a message has a header");
    input.read_exact(&mut rest).await?;
    Ok(RpcMessage::decode(&rest)?)
}
