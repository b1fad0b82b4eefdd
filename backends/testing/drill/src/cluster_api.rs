//! Requests to the API of a real cluster, through its load balancers (the entry points).
//!
//! All objects of a drill are in one namespace, which is created when the drill starts and deleted when it finishes.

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

/// Writes are spread round-robin over at least this many objects, so that few of them conflict.
const OBJECTS_MIN: u64 = 16;

/// The number of writes per object. An API server reads and writes the whole object each time, so it must stay small.
const WRITES_PER_OBJECT: u64 = 64;

/// The timeout of the drill's own requests, which are not measured.
const OWN_REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Why one of the drill's own requests failed. The first field of each variant is the method and the path.
#[derive(Debug, thiserror::Error)]
pub enum ClusterApiError {
    /// The connection failed at this stage.
    #[error("{0}: {stage}", stage = .1.name())]
    Connection(String, RequestError),
    /// No entry point responded in time.
    #[error("{0}: no response within {OWN_REQUEST_TIMEOUT:?}")]
    Timeout(String),
    /// The API server responded with this status and message.
    #[error("{0}: {1} {2}")]
    Refused(String, u16, String),
}

/// A cluster's Kubernetes API, for the drill's clients and for its own requests.
pub struct ClusterApi {
    admin: AdminCredentials,
    /// The addresses of all API servers.
    entry_points: Vec<SocketAddr>,
    /// Distinguishes this drill's writes from those of other drills.
    drill_id: String,
    object_count: u64,
    /// The number of writes so far.
    write_count: AtomicU64,
    /// The sequence numbers of the acknowledged writes.
    acknowledged: Mutex<BTreeSet<u64>>,
    /// The error responses, with the times at which they arrived.
    refusals: Mutex<Vec<(Instant, String)>>,
    /// The index of the entry point to try first. It advances after each failed request.
    first_entry: AtomicUsize,
}

impl ClusterApi {
    /// Creates a client. `drill_id` must consist of letters and digits. `expected_writes` determines how many objects
    /// the writes are spread over.
    #[must_use]
    pub fn new(
        admin: AdminCredentials,
        entry_points: Vec<SocketAddr>,
        drill_id: String,
        expected_writes: u64,
    ) -> Self {
        Self {
            admin,
            entry_points,
            drill_id,
            object_count: expected_writes.div_ceil(WRITES_PER_OBJECT).max(OBJECTS_MIN),
            write_count: AtomicU64::new(0),
            acknowledged: Mutex::default(),
            refusals: Mutex::default(),
            first_entry: AtomicUsize::new(0),
        }
    }

    pub(crate) async fn request(
        &self,
        request: &KubeApiRequest<'_>,
    ) -> Result<(u16, Vec<u8>), ClusterApiError> {
        let mut entry_points = self.entry_points.clone();
        let first = self.first_entry.load(Ordering::Relaxed) % entry_points.len().max(1);
        entry_points.rotate_left(first);
        let attempt = self
            .admin
            .send(&entry_points, Duration::from_secs(1), request);
        let result = tokio::time::timeout(OWN_REQUEST_TIMEOUT, attempt).await;
        if !matches!(result, Ok(Ok((0..=499, _)))) {
            // This entry point may accept connections without responding, so the next request starts with another entry
            // point.
            self.first_entry.fetch_add(1, Ordering::Relaxed);
        }
        match result {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(cause)) => Err(ClusterApiError::Connection(request.title(), cause)),
            Err(_) => Err(ClusterApiError::Timeout(request.title())),
        }
    }

    async fn post(&self, path: &str, body: String) -> Result<(), ClusterApiError> {
        let request = KubeApiRequest {
            method: "POST",
            path,
            body: Some(("application/json", body)),
        };
        match self.request(&request).await? {
            (200..=299 | 409, _) => Ok(()),
            (status, body) => Err(refusal_error(&request, status, &body)),
        }
    }

    /// Creates the namespace, and the objects that requests read and change.
    ///
    /// # Errors
    /// A request to the API fails.
    pub async fn prepare(&self) -> Result<(), ClusterApiError> {
        let body = format!(r#"{{"metadata":{{"name":"{NAMESPACE}"}}}}"#);
        self.post("/api/v1/namespaces", body).await?;
        for object in 0..self.object_count {
            let name = self.object_name(object);
            self.post(
                &config_maps_path(),
                format!(r#"{{"metadata":{{"name":"{name}"}}}}"#),
            )
            .await?;
        }
        Ok(())
    }

    /// Deletes the namespace, if it exists.
    ///
    /// # Errors
    /// The request to the API fails.
    pub async fn clean(&self) -> Result<(), ClusterApiError> {
        let path = format!("/api/v1/namespaces/{NAMESPACE}");
        let request = KubeApiRequest {
            method: "DELETE",
            path: &path,
            body: None,
        };
        match self.request(&request).await? {
            (200..=299 | 404 | 409, _) => Ok(()),
            (status, body) => Err(refusal_error(&request, status, &body)),
        }
    }

    /// Counts the acknowledged writes that are missing. Returns `None` if writes cannot be read, or none was
    /// acknowledged.
    pub async fn lost_writes(&self) -> Option<u64> {
        let acknowledged = self.acknowledged.lock();
        let acknowledged = acknowledged.unwrap_or_else(PoisonError::into_inner).clone();
        if acknowledged.is_empty() {
            return None;
        }
        let stored = self.read_writes().await?;
        Some(acknowledged.difference(&stored).count() as u64)
    }

    /// Returns the sequence numbers of the writes that the cluster has stored.
    async fn read_writes(&self) -> Option<BTreeSet<u64>> {
        let request = KubeApiRequest {
            method: "GET",
            path: &config_maps_path(),
            body: None,
        };
        // Requests may still fail after a fault.
        for _ in 0..10 {
            if let Ok((200, body)) = self.request(&request).await {
                return write_numbers(&self.drill_id, &body);
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        None
    }

    fn object_name(&self, index: u64) -> String {
        format!("w-{}-{index}", self.drill_id)
    }

    /// Returns the path of the object that the request with this number uses.
    fn object_path(&self, number: u64) -> String {
        format!(
            "{}/{}",
            config_maps_path(),
            self.object_name(number % self.object_count)
        )
    }

    async fn write(&self, clients: &DrillPopulation, addresses: &[SocketAddr]) -> SendResult {
        let number = self.write_count.fetch_add(1, Ordering::Relaxed);
        let request = KubeApiRequest {
            method: "PATCH",
            path: &self.object_path(number),
            body: Some((
                "application/merge-patch+json",
                format!(r#"{{"data":{{"{number}":""}}}}"#),
            )),
        };
        let (status, body) = self
            .admin
            .send(addresses, clients.connect_timeout, &request)
            .await?;
        self.check_status(clients, status, &body)?;
        let acknowledged = self.acknowledged.lock();
        acknowledged
            .unwrap_or_else(PoisonError::into_inner)
            .insert(number);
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

/// Returns the path of the ConfigMaps that clients read and change.
fn config_maps_path() -> String {
    format!("/api/v1/namespaces/{NAMESPACE}/configmaps")
}

/// Returns the sequence numbers of this drill's writes in a list of ConfigMaps.
fn write_numbers(key: &str, list: &[u8]) -> Option<BTreeSet<u64>> {
    let value: serde_json::Value = serde_json::from_slice(list).ok()?;
    let prefix = format!("w-{key}-");
    let is_ours = |object: &&serde_json::Value| {
        let name = object["metadata"]["name"].as_str();
        name.is_some_and(|name| name.starts_with(&prefix))
    };
    let objects = value["items"].as_array()?.iter().filter(is_ours);
    let keys = objects
        .filter_map(|object| object["data"].as_object())
        .flat_map(|data| data.keys());
    Some(keys.filter_map(|key| key.parse().ok()).collect())
}

type SendResult = Result<(), RequestError>;

fn refusal_error(request: &KubeApiRequest<'_>, status: u16, body: &[u8]) -> ClusterApiError {
    ClusterApiError::Refused(request.title(), status, message(body))
}

/// Returns the message in an API server's response.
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
        addresses: &[SocketAddr],
    ) -> SendResult {
        match clients.kind {
            DrillRequestKind::Write => self.write(clients, addresses).await,
            DrillRequestKind::Read => {
                let api_request = KubeApiRequest {
                    method: "GET",
                    path: &self.object_path(number),
                    body: None,
                };
                let (status, body) = self
                    .admin
                    .send(addresses, clients.connect_timeout, &api_request)
                    .await?;
                self.check_status(clients, status, &body)
            }
            DrillRequestKind::Ingress => {
                let stream = connect(addresses, clients.connect_timeout).await?;
                let request = "GET / HTTP/1.0\r\nHost: quorate-drill\r\n\r\n";
                match exchange(stream, request).await {
                    // A TLS server responds to plain HTTP with 400, which shows that it works.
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
    fn write_numbers_ignores_other_drills_and_objects() {
        let list = br#"{"items": [
            {"metadata": {"name": "w-a1-0"}, "data": {"0": "", "64": ""}},
            {"metadata": {"name": "w-a1-1"}},
            {"metadata": {"name": "w-a12-0"}, "data": {"7": ""}},
            {"metadata": {"name": "kube-root-ca.crt"}, "data": {"ca.crt": "x", "9": ""}}
        ]}"#;
        assert_eq!(write_numbers("a1", list), Some(BTreeSet::from([0, 64])));
        assert_eq!(write_numbers("a1", br#"{"kind": "Status"}"#), None);
    }
}
