//! Requests to the API of a real cluster, through its entry points.
//!
//! All objects of a drill are in one namespace, which is created at its start and deleted at its end.

use crate::clients::{DrillPopulation, DrillRequestKind, RequestSender};
use crate::http::{AdminCredentials, KubeApiRequest, connect, exchange};
use quorate_world::traffic::RequestError;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// The namespace of drills.
pub const NAMESPACE: &str = "quorate-drill";

/// Writes go to at least this many objects in turn, so that few of them conflict.
const OBJECTS_MIN: u64 = 16;

/// Writes in one object. An API server reads and writes the whole object each time, so it must stay small.
const WRITES_PER_OBJECT: u64 = 64;

/// The time-out of requests that are not measured.
const OWN_REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a request of the drill itself failed. Each variant begins with the method and the path.
#[derive(Debug, thiserror::Error)]
pub enum ClusterApiError {
    /// The connection failed at this stage.
    #[error("{0}: {stage}", stage = .1.name())]
    Connection(String, RequestError),
    /// No entry point answered in time.
    #[error("{0}: no response within {OWN_REQUEST_TIMEOUT:?}")]
    Timeout(String),
    /// The API server answered with this status and this message.
    #[error("{0}: {1} {2}")]
    Refused(String, u16, String),
}

/// The API of a cluster, for clients and for the drill itself.
pub struct ClusterApi {
    admin: AdminCredentials,
    /// All addresses of API servers.
    entries: Vec<SocketAddr>,
    /// Tells the writes of this drill from those of others.
    key: String,
    objects: u64,
    /// Writes so far.
    writes: AtomicU64,
    /// The numbers of acknowledged writes.
    acknowledged: Mutex<BTreeSet<u64>>,
    /// Refusals with their instants.
    refusals: Mutex<Vec<(Instant, String)>>,
    /// The entry point that answered last.
    first: AtomicUsize,
}

impl ClusterApi {
    /// `key` names the drill: letters and digits. `writes` is about how many writes are expected.
    #[must_use]
    pub fn new(
        admin: AdminCredentials,
        entries: Vec<SocketAddr>,
        key: String,
        writes: u64,
    ) -> Self {
        Self {
            admin,
            entries,
            key,
            objects: writes.div_ceil(WRITES_PER_OBJECT).max(OBJECTS_MIN),
            writes: AtomicU64::new(0),
            acknowledged: Mutex::default(),
            refusals: Mutex::default(),
            first: AtomicUsize::new(0),
        }
    }

    pub(crate) async fn request(
        &self,
        ask: &KubeApiRequest<'_>,
    ) -> Result<(u16, Vec<u8>), ClusterApiError> {
        let mut entries = self.entries.clone();
        let first = self.first.load(Ordering::Relaxed) % entries.len().max(1);
        entries.rotate_left(first);
        let asked = self.admin.send(&entries, Duration::from_secs(1), ask);
        let ended = tokio::time::timeout(OWN_REQUEST_TIMEOUT, asked).await;
        if !matches!(ended, Ok(Ok((0..=499, _)))) {
            // It accepts connections without an answer: try another one first.
            self.first.fetch_add(1, Ordering::Relaxed);
        }
        match ended {
            Ok(Ok(answer)) => Ok(answer),
            Ok(Err(cause)) => Err(ClusterApiError::Connection(ask.title(), cause)),
            Err(_) => Err(ClusterApiError::Timeout(ask.title())),
        }
    }

    async fn post(&self, path: &str, body: String) -> Result<(), ClusterApiError> {
        let ask = KubeApiRequest {
            method: "POST",
            path,
            body: Some(("application/json", body)),
        };
        match self.request(&ask).await? {
            (200..=299 | 409, _) => Ok(()),
            (status, body) => Err(refused(&ask, status, &body)),
        }
    }

    /// Creates the namespace, and the objects that requests read and change.
    ///
    /// # Errors
    /// The answer of the API.
    pub async fn prepare(&self) -> Result<(), ClusterApiError> {
        let body = format!(r#"{{"metadata":{{"name":"{NAMESPACE}"}}}}"#);
        self.post("/api/v1/namespaces", body).await?;
        for object in 0..self.objects {
            let name = self.name(object);
            self.post(&objects(), format!(r#"{{"metadata":{{"name":"{name}"}}}}"#))
                .await?;
        }
        Ok(())
    }

    /// Deletes the namespace, if it exists.
    ///
    /// # Errors
    /// The answer of the API.
    pub async fn clean(&self) -> Result<(), ClusterApiError> {
        let path = format!("/api/v1/namespaces/{NAMESPACE}");
        let ask = KubeApiRequest {
            method: "DELETE",
            path: &path,
            body: None,
        };
        match self.request(&ask).await? {
            (200..=299 | 404 | 409, _) => Ok(()),
            (status, body) => Err(refused(&ask, status, &body)),
        }
    }

    /// Acknowledged writes that are missing; none if they cannot be read, or if no write was acknowledged.
    pub async fn lost_writes(&self) -> Option<u64> {
        let acknowledged = self.acknowledged.lock();
        let acknowledged = acknowledged.unwrap_or_else(PoisonError::into_inner).clone();
        if acknowledged.is_empty() {
            return None;
        }
        let there = self.read_writes().await?;
        Some(acknowledged.difference(&there).count() as u64)
    }

    /// The numbers of all writes in the cluster.
    async fn read_writes(&self) -> Option<BTreeSet<u64>> {
        let ask = KubeApiRequest {
            method: "GET",
            path: &objects(),
            body: None,
        };
        // Requests may still fail after a fault.
        for _ in 0..10 {
            if let Ok((200, body)) = self.request(&ask).await {
                return numbers(&self.key, &body);
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        None
    }

    fn name(&self, object: u64) -> String {
        format!("w-{}-{object}", self.key)
    }

    /// The object of this request.
    fn path(&self, number: u64) -> String {
        format!("{}/{}", objects(), self.name(number % self.objects))
    }

    async fn write(&self, clients: &DrillPopulation, order: &[SocketAddr]) -> SendResult {
        let number = self.writes.fetch_add(1, Ordering::Relaxed);
        let ask = KubeApiRequest {
            method: "PATCH",
            path: &self.path(number),
            body: Some((
                "application/merge-patch+json",
                format!(r#"{{"data":{{"{number}":""}}}}"#),
            )),
        };
        let (status, body) = self.admin.send(order, clients.connect_within, &ask).await?;
        self.check_status(clients, status, &body)?;
        let known = self.acknowledged.lock();
        known.unwrap_or_else(PoisonError::into_inner).insert(number);
        Ok(())
    }

    fn check_status(&self, clients: &DrillPopulation, status: u16, body: &[u8]) -> SendResult {
        let cause = match status {
            200..=299 => return Ok(()),
            503 => RequestError::NoBackend,
            _ => RequestError::Error,
        };
        let text = format!("{}: {status} {}", clients.name, message(body));
        let refusals = self.refusals.lock();
        refusals
            .unwrap_or_else(PoisonError::into_inner)
            .push((Instant::now(), text));
        Err(cause)
    }
}

/// The objects that clients read and change.
fn objects() -> String {
    format!("/api/v1/namespaces/{NAMESPACE}/configmaps")
}

/// The writes of this drill in a list of objects.
fn numbers(key: &str, list: &[u8]) -> Option<BTreeSet<u64>> {
    let value: serde_json::Value = serde_json::from_slice(list).ok()?;
    let ours = format!("w-{key}-");
    let named = |object: &&serde_json::Value| {
        let name = object["metadata"]["name"].as_str();
        name.is_some_and(|name| name.starts_with(&ours))
    };
    let objects = value["items"].as_array()?.iter().filter(named);
    let keys = objects
        .filter_map(|object| object["data"].as_object())
        .flat_map(|data| data.keys());
    Some(keys.filter_map(|key| key.parse().ok()).collect())
}

type SendResult = Result<(), RequestError>;

fn refused(ask: &KubeApiRequest<'_>, status: u16, body: &[u8]) -> ClusterApiError {
    ClusterApiError::Refused(ask.title(), status, message(body))
}

/// The message in an answer of an API server.
fn message(body: &[u8]) -> String {
    let value: Option<serde_json::Value> = serde_json::from_slice(body).ok();
    let why = value.as_ref().and_then(|value| value["message"].as_str());
    why.unwrap_or_default().to_owned()
}

impl RequestSender for ClusterApi {
    async fn send(
        &self,
        clients: &DrillPopulation,
        number: u64,
        order: &[SocketAddr],
    ) -> SendResult {
        match clients.kind {
            DrillRequestKind::Write => self.write(clients, order).await,
            DrillRequestKind::Read => {
                let ask = KubeApiRequest {
                    method: "GET",
                    path: &self.path(number),
                    body: None,
                };
                let (status, body) = self.admin.send(order, clients.connect_within, &ask).await?;
                self.check_status(clients, status, &body)
            }
            DrillRequestKind::Ingress => {
                let stream = connect(order, clients.connect_within).await?;
                let request = "GET / HTTP/1.0\r\nHost: quorate-drill\r\n\r\n";
                match exchange(stream, request).await {
                    // A TLS server answers 400 to plain HTTP: it works.
                    Ok((0..=499, _)) => Ok(()),
                    Ok((503, _)) => Err(RequestError::NoBackend),
                    Ok(_) => Err(RequestError::Error),
                    Err(cause) => Err(cause),
                }
            }
        }
    }

    fn refusals(&self) -> Vec<(Instant, String)> {
        let refusals = self.refusals.lock();
        refusals.unwrap_or_else(PoisonError::into_inner).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_ignores_other_drills_and_objects() {
        let list = br#"{"items": [
            {"metadata": {"name": "w-a1-0"}, "data": {"0": "", "64": ""}},
            {"metadata": {"name": "w-a1-1"}},
            {"metadata": {"name": "w-a12-0"}, "data": {"7": ""}},
            {"metadata": {"name": "kube-root-ca.crt"}, "data": {"ca.crt": "x", "9": ""}}
        ]}"#;
        assert_eq!(numbers("a1", list), Some(BTreeSet::from([0, 64])));
        assert_eq!(numbers("a1", br#"{"kind": "Status"}"#), None);
    }
}
