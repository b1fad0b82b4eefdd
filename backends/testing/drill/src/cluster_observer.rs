//! Observes a real cluster: etcd members through SSH tunnels, and nodes through the Kubernetes API.

use crate::cluster_api::ClusterApi;
use crate::http::{KubeApiRequest, TlsError, tls_config};
use crate::observer::{ClusterObserver, ObservedMember};
use quorate_hosts::{JobRunner, MachineAdapter, MachineJob, SshRunner, SshTunnel};
use quorate_manifest::manifest::Workload;
use quorate_model::call::ApiError;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;

/// The timeout of a request to an etcd member.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(400);

/// The maximum size of a member's status, in bytes. A real status has a few hundred bytes.
const STATUS_MAX: usize = 64 << 10;

/// The tunnel is reopened after this many requests without a response. A busy machine can miss a single request, and
/// opening a tunnel takes longer than an election.
const MISSES_MAX: u32 = 3;

/// The timeout for opening a tunnel. Its member is not observed in the meantime.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Why an etcd member cannot be queried.
#[derive(Debug, thiserror::Error)]
pub enum MemberError {
    /// The member's machine is unreachable.
    #[error(transparent)]
    Ssh(#[from] ApiError),
    /// This machine is missing the client certificate files.
    #[error("{0}: it has no etcd certificates")]
    NoCertificates(ResourceId),
    /// The certificate files are invalid.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The HTTP client cannot be created.
    #[error(transparent)]
    Client(#[from] reqwest::Error),
    /// The member on this machine does not respond.
    #[error("{0}: its etcd member does not respond")]
    NoResponse(ResourceId),
    /// The member's status has no version.
    #[error("no version")]
    NoVersion,
}

/// Observes a cluster over SSH and through the Kubernetes API.
pub struct SshObserver<R = SshRunner> {
    hosts: Arc<MachineAdapter<R>>,
    api: Arc<ClusterApi>,
    connections: BTreeMap<ResourceId, Mutex<Option<MemberConnection>>>,
}

/// A tunnel to an etcd member, and a client that uses it.
struct MemberConnection {
    _tunnel: SshTunnel,
    client: reqwest::Client,
    /// The number of requests since the last response.
    missed: u32,
}

impl<R: JobRunner + 'static> SshObserver<R> {
    /// Observes the members on these machines.
    #[must_use]
    pub fn new(
        hosts: Arc<MachineAdapter<R>>,
        api: Arc<ClusterApi>,
        members: &[ResourceId],
    ) -> Self {
        let connection = |id: &ResourceId| (id.clone(), Mutex::new(None));
        Self {
            hosts,
            api,
            connections: members.iter().map(connection).collect(),
        }
    }

    async fn connect(&self, machine: &ResourceId) -> Result<MemberConnection, MemberError> {
        let etcd_address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, 2379);
        let tunnel = self.hosts.tunnel(machine, &[], etcd_address).await?;
        let script = "cd /etc/kubernetes/pki/etcd\nfor file in ca.crt healthcheck-client.crt \
             healthcheck-client.key; do cat \"$file\"; echo; echo --; done";
        let job = MachineJob {
            title: "read a client certificate of etcd",
            parts: vec![script],
            arguments: Vec::new(),
            input: None,
            limit: Duration::from_secs(10),
            mutates: false,
        };
        let output = self.hosts.run(machine, &[], job).await?;
        let parts: Vec<&str> = output.stdout.split("\n--\n").collect();
        let [ca, certificate, key, ..] = parts[..] else {
            return Err(MemberError::NoCertificates(machine.clone()));
        };
        let config = tls_config(ca.as_bytes(), certificate.as_bytes(), key.as_bytes())?;
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(config)
            .unix_socket(tunnel.socket())
            .timeout(RESPONSE_TIMEOUT)
            .build()?;
        Ok(MemberConnection {
            _tunnel: tunnel,
            client,
            missed: 0,
        })
    }

    /// Returns the etcd version of the member on a machine.
    ///
    /// # Errors
    /// The member cannot be queried.
    pub async fn version(&self, machine: &ResourceId) -> Result<String, MemberError> {
        let connection = self.connect(machine).await?;
        let mut missed = 0;
        let response = loop {
            match status(&connection.client).await {
                None if missed < MISSES_MAX => missed += 1,
                text => break text,
            }
        };
        let response = response.ok_or_else(|| MemberError::NoResponse(machine.clone()))?;
        response["version"]
            .as_str()
            .map(str::to_owned)
            .ok_or(MemberError::NoVersion)
    }
}

async fn status(client: &reqwest::Client) -> Option<serde_json::Value> {
    let request = client.post("https://127.0.0.1:2379/v3/maintenance/status");
    let response = request.body("{}").send().await.ok()?;
    read_status(response).await
}

async fn read_status(response: reqwest::Response) -> Option<serde_json::Value> {
    let mut response = response.error_for_status().ok()?;
    let mut body = Vec::new();
    while let Some(part) = response.chunk().await.ok()? {
        body.extend(part);
        if body.len() > STATUS_MAX {
            return None;
        }
    }
    serde_json::from_slice(&body).ok()
}

/// Parses a number from etcd's gRPC gateway, which writes 64-bit numbers as strings.
fn parse_u64(value: &serde_json::Value) -> u64 {
    let text = value.as_str().and_then(|text| text.parse().ok());
    text.or_else(|| value.as_u64()).unwrap_or(0)
}

impl<R: JobRunner + 'static> ClusterObserver for SshObserver<R> {
    async fn member(&self, machine: &ResourceId) -> Option<ObservedMember> {
        let mut connection = self.connections.get(machine)?.lock().await;
        if connection.is_none() {
            *connection = tokio::time::timeout(CONNECT_TIMEOUT, self.connect(machine))
                .await
                .ok()?
                .ok();
        }
        let active = connection.as_mut()?;
        let Some(response) = status(&active.client).await else {
            // Either the member or the tunnel is down.
            active.missed += 1;
            if active.missed == MISSES_MAX {
                *connection = None;
            }
            return None;
        };
        active.missed = 0;
        Some(ObservedMember {
            id: parse_u64(&response["header"]["member_id"]),
            leader: parse_u64(&response["leader"]),
            term: parse_u64(&response["header"]["raft_term"]).max(parse_u64(&response["raftTerm"])),
        })
    }

    async fn missing_pods(&self, workload: &Workload) -> Option<u32> {
        crate::workloads::missing_pods(&self.api, workload).await
    }

    async fn nodes(&self) -> Option<BTreeMap<String, bool>> {
        let request = KubeApiRequest {
            method: "GET",
            path: "/api/v1/nodes",
            body: None,
        };
        let (200, body) = self.api.request(&request).await.ok()? else {
            return None;
        };
        let value: serde_json::Value = serde_json::from_slice(&body).ok()?;
        let node = |node: &serde_json::Value| {
            let conditions = node["status"]["conditions"].as_array()?;
            let ready = conditions.iter().find(|it| it["type"] == "Ready")?;
            let name = node["metadata"]["name"].as_str()?.to_owned();
            Some((name, ready["status"] == "True"))
        };
        Some(value["items"].as_array()?.iter().filter_map(node).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    /// Reads a status that a server has padded with this many spaces.
    async fn padded_status(spaces: usize) -> Option<serde_json::Value> {
        drop(rustls::crypto::ring::default_provider().install_default());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0, "a request");
            let response = format!("HTTP/1.1 200 OK\r\n\r\n{{}}{}", " ".repeat(spaces));
            // The client may have stopped reading.
            drop(stream.write_all(response.as_bytes()).await);
        });
        let client = reqwest::Client::builder().no_proxy().build().unwrap();
        read_status(client.get(url).send().await.unwrap()).await
    }

    #[tokio::test]
    async fn status_is_read_up_to_its_limit() {
        assert!(padded_status(STATUS_MAX - 2).await.is_some());
        assert_eq!(padded_status(STATUS_MAX).await, None);
    }
}
