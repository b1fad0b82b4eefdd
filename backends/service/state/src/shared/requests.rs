//! Requests of a shared state to its object store. All but downloads have a short time limit, so that a
//! lost request can be repeated before the lease ends.

use quorate_bucket::{ObjectError, ObjectStore};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The limit for one request, besides what its bytes need at 100 kB/s.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(2_500);
/// The pause before a request is repeated.
pub(super) const RETRY: Duration = Duration::from_millis(300);
/// How often a request is sent that no lease limits.
pub(super) const TRIES: u32 = 8;
/// The key of the object with which conditional writes are tested.
const PROBE: &str = "probe";

/// The object store. Every request is one try, except for `read`, `download`, `announce` and `creates_once`.
#[derive(Clone)]
pub(super) struct BucketRequests(Arc<dyn ObjectStore>);

async fn limited<T>(
    bytes: usize,
    request: impl Future<Output = Result<T, ObjectError>>,
) -> Result<T, ObjectError> {
    let limit = REQUEST_TIMEOUT + Duration::from_secs(bytes as u64 / 100_000);
    let response = timeout(limit, request).await;
    response.unwrap_or_else(|_| Err(ObjectError::Unanswered("the request timed out".to_owned())))
}

impl BucketRequests {
    pub(super) fn new(objects: Arc<dyn ObjectStore>) -> Self {
        Self(objects)
    }

    pub(super) async fn create(&self, key: &str, object: &[u8]) -> Result<bool, ObjectError> {
        limited(object.len(), self.0.create(key, object)).await
    }

    pub(super) async fn put(&self, key: &str, object: &[u8]) -> Result<(), ObjectError> {
        limited(object.len(), self.0.put(key, object)).await
    }

    /// `bytes` is a guess of the object's size.
    pub(super) async fn get(
        &self,
        key: &str,
        bytes: usize,
    ) -> Result<Option<Vec<u8>>, ObjectError> {
        limited(bytes, self.0.get(key)).await
    }

    pub(super) async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError> {
        limited(0, self.0.list(prefix)).await
    }

    pub(super) async fn delete(&self, key: &str) -> Result<(), ObjectError> {
        limited(0, self.0.delete(key)).await
    }

    /// Reads a small object, with repetitions.
    pub(super) async fn read(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError> {
        repeated(|| self.get(key, 0)).await
    }

    /// Reads an object of any size, with repetitions. The object store ends a download that stalls.
    pub(super) async fn download(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError> {
        repeated(|| self.0.get(key)).await
    }

    /// Stores an object of which only the key matters.
    pub(super) async fn announce(&self, key: &str) -> Result<(), ObjectError> {
        repeated(|| self.put(key, b"yes")).await
    }

    /// Whether the store refuses to create an object that exists. Some accept the request and ignore its
    /// condition.
    pub(super) async fn creates_once(&self) -> Result<bool, ObjectError> {
        let create = || repeated(|| self.create(PROBE, b"created once"));
        Ok(!create().await? || !create().await?)
    }
}

async fn repeated<T, F>(request: impl Fn() -> F) -> Result<T, ObjectError>
where
    F: Future<Output = Result<T, ObjectError>>,
{
    for _ in 1..TRIES {
        match request().await {
            Err(ObjectError::Unanswered(_)) => sleep(RETRY).await,
            response => return response,
        }
    }
    request().await
}
