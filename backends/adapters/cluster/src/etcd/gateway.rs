//! A client of etcd's JSON gateway, which exposes the gRPC requests as `POST` with JSON. 64-bit numbers are strings.
//! The paths are those of etcd 3.4 and newer (<https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/>).
//!
//! Talks to one member and does not know the cluster.

mod error;
mod messages;

pub(crate) use error::EtcdError;
#[cfg(test)]
pub(crate) use messages::ResponseHeader;
pub(crate) use messages::{ListedMember, MemberStatus};

use crate::access::ClusterCredentials;
use crate::root_cause::root_cause;
use messages::{GatewayError, MemberList};
use quorate_hosts::SshTunnel;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The timeout of a change. etcd's own timeout is 7 s (`ReqTimeout` in `server/config`).
const CHANGE_TIMEOUT: Duration = Duration::from_secs(12);

/// The size limit of a response. The largest response, the metrics, is under a megabyte.
const MAX_RESPONSE_BYTES: usize = 16 << 20;

/// The gateway of one member, reached through a tunnel.
#[derive(Debug, Clone)]
pub(crate) struct EtcdGateway {
    client: reqwest::Client,
    /// The member's address, which is listed in its certificate.
    addr: SocketAddrV4,
    pub(super) via: ResourceId,
    /// Keeps the tunnel open for the lifetime of the gateway.
    _tunnel: Arc<SshTunnel>,
}

impl EtcdGateway {
    pub(crate) fn new(
        tunnel: Arc<SshTunnel>,
        addr: SocketAddrV4,
        via: &ResourceId,
        credentials: &ClusterCredentials,
    ) -> Result<Self, ApiError> {
        // The parser's own message could contain a key.
        let unreadable = |_| {
            let message = format!("{via}: cannot read its client certificate for etcd");
            ApiError::new(ErrorClass::Invalid, message)
        };
        let ca = credentials.etcd_ca.pem();
        let ca = reqwest::Certificate::from_pem_bundle(ca.as_bytes()).map_err(unreadable)?;
        let identity = credentials.etcd_identity.as_bytes();
        let identity = reqwest::Identity::from_pem(identity).map_err(unreadable)?;
        let client = reqwest::Client::builder()
            .unix_socket(tunnel.socket())
            .no_proxy()
            .tls_certs_only(ca)
            .identity(identity)
            .http1_only()
            .connect_timeout(Duration::from_secs(5))
            .build()
            .map_err(unreadable)?;
        Ok(Self {
            client,
            addr,
            via: via.clone(),
            _tunnel: tunnel,
        })
    }

    /// Lists all members. The read is linearizable since etcd 3.5; older versions ignore that option.
    pub(crate) async fn members(&self, timeout: Duration) -> Result<Vec<ListedMember>, EtcdError> {
        let request = json!({"linearizable": true});
        let response: MemberList = self.post("cluster/member/list", &request, timeout).await?;
        Ok(response.members)
    }

    pub(crate) async fn status(&self, timeout: Duration) -> Result<MemberStatus, EtcdError> {
        self.post("maintenance/status", &json!({}), timeout).await
    }

    pub(crate) async fn promote(&self, member: u64) -> Result<(), EtcdError> {
        self.change("cluster/member/promote", json!({"ID": member.to_string()}))
            .await
    }

    pub(crate) async fn remove(&self, member: u64) -> Result<(), EtcdError> {
        self.change("cluster/member/remove", json!({"ID": member.to_string()}))
            .await
    }

    /// Transfers leadership to the member `to`. Only the leader accepts this request.
    pub(crate) async fn transfer(&self, to: u64) -> Result<(), EtcdError> {
        let body = json!({"targetID": to.to_string()});
        self.change("maintenance/transfer-leadership", body).await
    }

    async fn change(&self, path: &str, body: Value) -> Result<(), EtcdError> {
        self.post::<Value>(path, &body, CHANGE_TIMEOUT)
            .await
            .map(drop)
    }

    /// Sends a GET request to a plain-text endpoint, such as `metrics`.
    pub(crate) async fn text(&self, path: &str, timeout: Duration) -> Result<String, EtcdError> {
        let url = format!("https://{}/{path}", self.addr);
        let started = Instant::now();
        let response = self.client.get(url).timeout(timeout).send().await;
        let response = response.map_err(|error| self.transport_error(&error));
        self.log(path, started, response.as_ref().err());
        let bytes = self.read(response?).await?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Reads a response body of up to `MAX_RESPONSE_BYTES`.
    async fn read(&self, mut response: reqwest::Response) -> Result<Vec<u8>, EtcdError> {
        let mut bytes = Vec::new();
        loop {
            let chunk = response.chunk().await;
            let chunk = chunk.map_err(|error| self.transport_error(&error))?;
            let Some(chunk) = chunk else {
                return Ok(bytes);
            };
            if bytes.len() + chunk.len() > MAX_RESPONSE_BYTES {
                let text = format!("{}: its response is too long", self.addr);
                return Err(EtcdError::NoResponse(text));
            }
            bytes.extend_from_slice(&chunk);
        }
    }

    /// Logs a request and its outcome.
    fn log(&self, request: &str, started: Instant, error: Option<&EtcdError>) {
        let answer = error.map_or("ok".to_owned(), ToString::to_string);
        let ms = started.elapsed().as_millis() as u64;
        tracing::debug!(member = %self.addr, via = %self.via, request, answer, ms, "etcd");
    }

    async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &Value,
        timeout: Duration,
    ) -> Result<T, EtcdError> {
        let response = self.open(path, body, Some(timeout)).await?;
        let bytes = self.read(response).await?;
        let text = String::from_utf8_lossy(&bytes);
        tracing::trace!(member = %self.addr, request = path, %text, "etcd's response");
        serde_json::from_slice(&bytes)
            .map_err(|error| EtcdError::NoResponse(format!("{}: {error}", self.addr)))
    }

    /// Sends a request and returns the response if it is successful. The body is not read yet.
    pub(super) async fn open(
        &self,
        path: &str,
        body: &Value,
        timeout: Option<Duration>,
    ) -> Result<reqwest::Response, EtcdError> {
        let started = Instant::now();
        let response = self.send(path, body, timeout).await;
        self.log(path, started, response.as_ref().err());
        response
    }

    async fn send(
        &self,
        path: &str,
        body: &Value,
        timeout: Option<Duration>,
    ) -> Result<reqwest::Response, EtcdError> {
        let url = format!("https://{}/v3/{path}", self.addr);
        let mut request = self.client.post(url).json(body);
        if let Some(timeout) = timeout {
            request = request.timeout(timeout);
        }
        let response = request
            .send()
            .await
            .map_err(|error| self.transport_error(&error))?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let text = self.read(response).await?;
        let refusal: Option<GatewayError> = serde_json::from_slice(&text).ok();
        let refusal = refusal.unwrap_or(GatewayError {
            code: 2,
            message: String::new(),
            error: format!("{}: HTTP {status}", self.addr),
        });
        let messages = [refusal.message, refusal.error];
        let message = messages.into_iter().find(|text| !text.is_empty());
        Err(EtcdError::Refused {
            code: refusal.code,
            message: message.unwrap_or_else(|| format!("{}: HTTP {status}", self.addr)),
        })
    }

    pub(super) fn transport_error(&self, error: &reqwest::Error) -> EtcdError {
        let why = root_cause(error);
        let text = format!("{} through {}: {why}", self.addr, self.via);
        if error.is_connect() {
            EtcdError::NotSent(text)
        } else {
            EtcdError::NoResponse(text)
        }
    }
}
