//! An HTTP server for tests. As the test decides, it responds, closes the connection, hangs, or stops in the middle of
//! a response. It records all requests.

use reqwest::Url;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, mpsc};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// A request as the server received it.
#[derive(Debug, Clone)]
pub struct ReceivedRequest {
    /// The HTTP method, such as `GET`.
    pub method: String,
    /// The path and the query, as the client encoded them.
    pub target: String,
    /// The path of the URL, without the query.
    pub path: String,
    /// The decoded query parameters.
    pub query: BTreeMap<String, String>,
    /// The headers, with names in lowercase.
    pub headers: BTreeMap<String, String>,
    /// The body as JSON, or `Null` if it is not JSON.
    pub body: Value,
    /// The body as text.
    pub text: String,
    /// The raw body.
    pub bytes: Vec<u8>,
}

/// What the server does with a request.
pub enum FakeReaction {
    /// Responds with this status, these headers and this body.
    Respond(u16, Vec<(&'static str, String)>, String),
    /// Responds with this status and a binary body.
    Binary(u16, Vec<u8>),
    /// Closes the connection without a response.
    Cut,
    /// Never responds.
    Hang,
    /// Closes the connection in the middle of a response.
    Truncate,
}

impl FakeReaction {
    /// Responds with a JSON body and no extra headers.
    pub fn json(status: u16, body: &Value) -> Self {
        Self::text(status, body.to_string())
    }

    /// Responds with a text and no extra headers.
    pub fn text(status: u16, body: impl Into<String>) -> Self {
        Self::Respond(status, Vec::new(), body.into())
    }
}

type FakeServerLog = Arc<Mutex<Vec<ReceivedRequest>>>;
type FakeServerHandler = dyn Fn(&ReceivedRequest) -> FakeReaction + Send + Sync;

/// The server, which runs until it is dropped.
pub struct FakeHttpServer {
    /// The loopback address on which the server listens.
    pub address: SocketAddr,
    log: FakeServerLog,
    task: JoinHandle<()>,
}

impl Drop for FakeHttpServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl FakeHttpServer {
    /// Starts a server on a free port. `handler` decides what happens to each request.
    pub async fn start(
        handler: impl Fn(&ReceivedRequest) -> FakeReaction + Send + Sync + 'static,
    ) -> Self {
        Self::start_at(([127, 0, 0, 1], 0).into(), handler).await
    }

    /// Starts a server in its own thread, where it runs until the process exits. The caller needs no runtime, and
    /// may block.
    pub fn start_in_background(
        handler: impl Fn(&ReceivedRequest) -> FakeReaction + Send + Sync + 'static,
    ) -> &'static Self {
        let (sender, started) = mpsc::channel::<&'static Self>();
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_io()
                .build()
                .unwrap();
            let server = runtime.block_on(Self::start(handler));
            sender.send(Box::leak(Box::new(server))).unwrap();
            runtime.block_on(std::future::pending::<()>());
        });
        started.recv().unwrap()
    }

    /// Starts a server at a given address.
    pub async fn start_at(
        address: SocketAddr,
        handler: impl Fn(&ReceivedRequest) -> FakeReaction + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind(address).await.unwrap();
        let address = listener.local_addr().unwrap();
        let (log, handler) = (FakeServerLog::default(), Arc::new(handler));
        let shared_log = Arc::clone(&log);
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (shared_log, handler) = (Arc::clone(&shared_log), Arc::clone(&handler));
                tokio::spawn(async move { serve(stream, &shared_log, &*handler).await });
            }
        });
        Self { address, log, task }
    }

    /// The URL without a path.
    pub fn origin(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The base URL for clients, which ends with `/v1`.
    pub fn url(&self) -> String {
        format!("http://{}/v1", self.address)
    }

    /// All requests so far, in order.
    pub fn requests(&self) -> Vec<ReceivedRequest> {
        self.log.lock().unwrap().clone()
    }
}

/// Serves one request per connection.
async fn serve(mut stream: TcpStream, log: &FakeServerLog, handler: &FakeServerHandler) {
    let Some(request) = read(&mut stream).await else {
        return;
    };
    log.lock().unwrap().push(request.clone());
    let (status, headers, body) = match handler(&request) {
        FakeReaction::Respond(status, headers, body) => (status, headers, body.into_bytes()),
        FakeReaction::Binary(status, body) => (status, Vec::new(), body),
        FakeReaction::Cut => return,
        FakeReaction::Hang => {
            // Wait until the client closes the connection.
            let _ = stream.read(&mut [0; 1]).await;
            return;
        }
        FakeReaction::Truncate => {
            let partial_response = b"HTTP/1.1 200 OK\r\ncontent-length: 400\r\n\r\n{\"servers\": [";
            let _ = stream.write_all(partial_response).await;
            return;
        }
    };
    let mut text = format!("HTTP/1.1 {status} x\r\nconnection: close\r\n");
    for (name, value) in headers {
        text.push_str(&format!("{name}: {value}\r\n"));
    }
    text.push_str(&format!("content-length: {}\r\n\r\n", body.len()));
    let _ = stream.write_all(&[text.into_bytes(), body].concat()).await;
}

async fn read(stream: &mut TcpStream) -> Option<ReceivedRequest> {
    let mut bytes = Vec::new();
    let head_length = loop {
        if let Some(end) = bytes.windows(4).position(|window| window == b"\r\n\r\n") {
            break end;
        }
        if stream.read_buf(&mut bytes).await.ok()? == 0 {
            return None;
        }
    };
    let text = String::from_utf8(bytes[..head_length].to_vec()).ok()?;
    let mut lines = text.split("\r\n");
    let mut request_line = lines.next()?.split(' ');
    let (method, target) = (request_line.next()?.to_owned(), request_line.next()?);
    let header = |line: &str| {
        let (name, value) = line.split_once(": ")?;
        Some((name.to_ascii_lowercase(), value.to_owned()))
    };
    let headers: BTreeMap<_, _> = lines.filter_map(header).collect();
    let length = headers.get("content-length");
    let length: usize = length.map_or(0, |length| length.parse().unwrap());
    while bytes.len() < head_length + 4 + length {
        if stream.read_buf(&mut bytes).await.ok()? == 0 {
            return None;
        }
    }
    let url = Url::parse(&format!("http://x{target}")).ok()?;
    let pairs = url.query_pairs();
    Some(ReceivedRequest {
        method,
        target: target.to_owned(),
        path: url.path().to_owned(),
        query: pairs
            .map(|(name, value)| (name.into(), value.into()))
            .collect(),
        headers,
        body: serde_json::from_slice(&bytes[head_length + 4..]).unwrap_or(Value::Null),
        text: String::from_utf8_lossy(&bytes[head_length + 4..]).into_owned(),
        bytes: bytes[head_length + 4..].to_vec(),
    })
}

/// Forwards a request that was sent to [`FakeHttpServer::url`] to a fake cloud, as if the client had sent it there.
/// Blocks the thread until the response arrives.
pub fn forward(request: &ReceivedRequest, to: SocketAddr) -> FakeReaction {
    let target = request.target.strip_prefix("/v1");
    let mut request = request.clone();
    request.target = target.expect("the server's URL ends with /v1").to_owned();
    request.headers.insert("host".to_owned(), to.to_string());
    forward_unchanged(&request, to)
}

/// Like [`forward`], but keeps the path and the `host` header. Signatures stay valid, and the URLs in the response
/// point to the proxy. Of the response's headers, it returns only OpenStack's token.
pub fn forward_unchanged(request: &ReceivedRequest, to: SocketAddr) -> FakeReaction {
    let mut text = format!("{} {} HTTP/1.1\r\n", request.method, request.target);
    for (name, value) in &request.headers {
        text.push_str(&format!("{name}: {value}\r\n"));
    }
    text.push_str(&format!("connection: close\r\n\r\n{}", request.text));
    let (status, head, body) = exchange(&text, to);
    let token = head
        .lines()
        .find_map(|line| line.strip_prefix("x-subject-token: "));
    let header = token.map(|token| ("x-subject-token", token.to_owned()));
    FakeReaction::Respond(status, header.into_iter().collect(), body)
}

/// Sends a raw request, and returns the status, head and body of the response. Blocks the thread until then.
pub fn exchange(request: &str, to: SocketAddr) -> (u16, String, String) {
    let mut stream = std::net::TcpStream::connect(to).unwrap();
    // A timeout is needed: when a test ends, its runtime stops the server and then waits for this thread.
    let timeout = std::time::Duration::from_secs(30);
    stream.set_read_timeout(Some(timeout)).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    (status, head.to_owned(), body.to_owned())
}
