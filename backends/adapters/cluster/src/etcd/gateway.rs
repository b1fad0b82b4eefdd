//! A client of etcd's JSON gateway, which has the gRPC requests as `POST` with JSON. Numbers of 64
//! bits are text. The paths are those of etcd 3.4 and newer
//! (<https://etcd.io/docs/v3.6/dev-guide/api_grpc_gateway/>).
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

/// The limit for a change. etcd's own is 7 s (`ReqTimeout` in `server/config`).
const CHANGE_TIMEOUT: Duration = Duration::from_secs(12);

/// The longest answer that is read. The longest of all, the metrics, have less than a megabyte.
const MAX_ANSWER_BYTES: usize = 16 << 20;

/// The gateway of one member, reached through a tunnel.
#[derive(Debug, Clone)]
pub(crate) struct EtcdGateway {
    client: reqwest::Client,
    /// The member's address, which its certificate has.
    to: SocketAddrV4,
    pub(super) via: ResourceId,
    /// Kept open as long as this value.
    _tunnel: Arc<SshTunnel>,
}

impl EtcdGateway {
    pub(crate) fn new(
        tunnel: Arc<SshTunnel>,
        to: SocketAddrV4,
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
            to,
            via: via.clone(),
            _tunnel: tunnel,
        })
    }

    /// All members. etcd 3.5 and newer confirm the list with a quorum; older ones ignore that
    /// option.
    pub(crate) async fn members(&self, limit: Duration) -> Result<Vec<ListedMember>, EtcdError> {
        let wish = json!({"linearizable": true});
        let answer: MemberList = self.post("cluster/member/list", &wish, limit).await?;
        Ok(answer.members)
    }

    pub(crate) async fn status(&self, limit: Duration) -> Result<MemberStatus, EtcdError> {
        self.post("maintenance/status", &json!({}), limit).await
    }

    pub(crate) async fn promote(&self, member: u64) -> Result<(), EtcdError> {
        self.change("cluster/member/promote", json!({"ID": member.to_string()}))
            .await
    }

    pub(crate) async fn remove(&self, member: u64) -> Result<(), EtcdError> {
        self.change("cluster/member/remove", json!({"ID": member.to_string()}))
            .await
    }

    /// Transfers leadership. Only the leader accepts this.
    pub(crate) async fn transfer(&self, to: u64) -> Result<(), EtcdError> {
        let body = json!({"targetID": to.to_string()});
        self.change("maintenance/transfer-leadership", body).await
    }

    async fn change(&self, path: &str, body: Value) -> Result<(), EtcdError> {
        self.post::<Value>(path, &body, CHANGE_TIMEOUT)
            .await
            .map(drop)
    }

    /// Reads a path that answers with plain text.
    pub(crate) async fn text(&self, path: &str, limit: Duration) -> Result<String, EtcdError> {
        let url = format!("https://{}/{path}", self.to);
        let begun = Instant::now();
        let answer = self.client.get(url).timeout(limit).send().await;
        let answer = answer.map_err(|error| self.transport_error(&error));
        self.log(path, begun, answer.as_ref().err());
        let bytes = self.read(answer?).await?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    /// Reads an answer up to a limit.
    async fn read(&self, mut answer: reqwest::Response) -> Result<Vec<u8>, EtcdError> {
        let mut bytes = Vec::new();
        loop {
            let chunk = answer.chunk().await;
            let chunk = chunk.map_err(|error| self.transport_error(&error))?;
            let Some(chunk) = chunk else {
                return Ok(bytes);
            };
            if bytes.len() + chunk.len() > MAX_ANSWER_BYTES {
                let text = format!("{}: its response is too long", self.to);
                return Err(EtcdError::NoAnswer(text));
            }
            bytes.extend_from_slice(&chunk);
        }
    }

    /// Logs a request and its answer.
    fn log(&self, request: &str, begun: Instant, error: Option<&EtcdError>) {
        let answer = error.map_or("ok".to_owned(), ToString::to_string);
        let ms = begun.elapsed().as_millis() as u64;
        tracing::debug!(member = %self.to, via = %self.via, request, answer, ms, "etcd");
    }

    async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &Value,
        limit: Duration,
    ) -> Result<T, EtcdError> {
        let answer = self.open(path, body, Some(limit)).await?;
        let bytes = self.read(answer).await?;
        let text = String::from_utf8_lossy(&bytes);
        tracing::trace!(member = %self.to, request = path, %text, "etcd's response");
        serde_json::from_slice(&bytes)
            .map_err(|error| EtcdError::NoAnswer(format!("{}: {error}", self.to)))
    }

    /// Sends a request and returns the response, if that is a success. Its body is still unread.
    pub(super) async fn open(
        &self,
        path: &str,
        body: &Value,
        limit: Option<Duration>,
    ) -> Result<reqwest::Response, EtcdError> {
        let begun = Instant::now();
        let answer = self.send(path, body, limit).await;
        self.log(path, begun, answer.as_ref().err());
        answer
    }

    async fn send(
        &self,
        path: &str,
        body: &Value,
        limit: Option<Duration>,
    ) -> Result<reqwest::Response, EtcdError> {
        let url = format!("https://{}/v3/{path}", self.to);
        let mut request = self.client.post(url).json(body);
        if let Some(limit) = limit {
            request = request.timeout(limit);
        }
        let answer = request
            .send()
            .await
            .map_err(|error| self.transport_error(&error))?;
        let http = answer.status();
        if http.is_success() {
            return Ok(answer);
        }
        let text = self.read(answer).await?;
        let refusal: Option<GatewayError> = serde_json::from_slice(&text).ok();
        let refusal = refusal.unwrap_or(GatewayError {
            code: 2,
            message: String::new(),
            error: format!("{}: HTTP {http}", self.to),
        });
        let messages = [refusal.message, refusal.error];
        let message = messages.into_iter().find(|text| !text.is_empty());
        Err(EtcdError::Refused {
            code: refusal.code,
            message: message.unwrap_or_else(|| format!("{}: HTTP {http}", self.to)),
        })
    }

    pub(super) fn transport_error(&self, error: &reqwest::Error) -> EtcdError {
        let why = root_cause(error);
        let text = format!("{} through {}: {why}", self.to, self.via);
        if error.is_connect() {
            EtcdError::NotSent(text)
        } else {
            EtcdError::NoAnswer(text)
        }
    }
}
