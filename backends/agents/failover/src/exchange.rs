//! Reports between agents: an agent sends its report as JSON to each peer that connects.
//!
//! An agent reads only from connections that it has opened itself. Traffic from pods is masqueraded to the address of
//! their node, so an incoming connection could come from a pod.

use quorate_failover::AgentReport;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;

/// A later response is out of date.
const REPORT_TIMEOUT: Duration = Duration::from_millis(900);
const MAX_REPORT_BYTES: u64 = 1 << 20;

/// The addresses of the pods that were removed from the endpoints, by node.
pub(crate) type RemovedPods = BTreeMap<Ipv4Addr, BTreeSet<Ipv4Addr>>;

/// The report of an agent. Agents of different releases exchange this message, so new fields need a default.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AgentMessage {
    pub(crate) machines: AgentReport,
    #[serde(rename = "withdrawn")]
    pub(crate) removed_pods: RemovedPods,
    #[serde(default)]
    pub(crate) fences: Option<Fences>,
}

/// The addresses of database primaries that pods must not reach during a switchover.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Fences {
    /// The fences that this witness requests.
    #[serde(rename = "wanted")]
    pub(crate) desired: BTreeSet<Ipv4Addr>,
    /// The fences that are in effect on this machine.
    pub(crate) confirmed: BTreeSet<Ipv4Addr>,
}

pub(crate) async fn listen(own_ip: Ipv4Addr, port: u16) -> io::Result<TcpListener> {
    let failed = |error| io::Error::other(format!("cannot listen on {own_ip}:{port}: {error}"));
    TcpListener::bind((own_ip, port)).await.map_err(failed)
}

pub(crate) async fn send(mut stream: TcpStream, report: impl Serialize) {
    let text = serde_json::to_vec(&report).expect("a report is plain data");
    // If this fails, the other agent repeats its request.
    let _ = timeout(REPORT_TIMEOUT, stream.write_all(&text)).await;
}

pub(crate) async fn query<T: DeserializeOwned>(
    agent: Ipv4Addr,
    port: u16,
) -> Option<(Ipv4Addr, T)> {
    let mut text = Vec::new();
    let read = async {
        let socket = TcpSocket::new_v4()?;
        socket.bind_device(Some(crate::system::INTERFACE.as_bytes()))?;
        let stream = socket.connect((agent, port).into()).await?;
        stream.take(MAX_REPORT_BYTES).read_to_end(&mut text).await
    };
    timeout(REPORT_TIMEOUT, read).await.ok()?.ok()?;
    Some((agent, serde_json::from_slice(&text).ok()?))
}
