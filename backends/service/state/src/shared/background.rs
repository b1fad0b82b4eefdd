//! The requests of a shared state to its object store. All but downloads have a short timeout, so that a lost request
//! can be retried before the lease expires.

use quorate_bucket::{ObjectError, ObjectStore};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The timeout of one request, in addition to the time that its bytes need at 100 kB/s.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(2_500);
pub(super) const RETRY_DELAY: Duration = Duration::from_millis(300);
/// The number of attempts for a request whose retries are not limited by a lease.
pub(super) const ATTEMPTS_MAX: u32 = 8;
/// The key of the object with which conditional writes are tested.
const PROBE_KEY: &str = "probe";

/// The object store. Only `read`, `download`, `put_marker` and `has_conditional_writes` retry.
#[derive(Clone)]
pub(super) struct BucketRequests(Arc<dyn ObjectStore>);

async fn with_timeout<T>(
    bytes: usize,
    request: impl Future<Output = Result<T, ObjectError>>,
) -> Result<T, ObjectError> {
    let limit = REQUEST_TIMEOUT + Duration::from_secs(bytes as u64 / 100_000);
    let response = timeout(limit, request).await;
    response.unwrap_or_else(|_| Err(ObjectError::Transient("the request timed out".to_owned())))
}

impl BucketRequests {
    pub(super) fn new(objects: Arc<dyn ObjectStore>) -> Self {
        Self(objects)
    }

    pub(super) async fn create(&self, key: &str, object: &[u8]) -> Result<bool, ObjectError> {
        with_timeout(object.len(), self.0.create(key, object)).await
    }

    pub(super) async fn put(&self, key: &str, object: &[u8]) -> Result<(), ObjectError> {
        with_timeout(object.len(), self.0.put(key, object)).await
    }

    pub(super) async fn get(
        &self,
        key: &str,
        expected_bytes: usize,
    ) -> Result<Option<Vec<u8>>, ObjectError> {
        with_timeout(expected_bytes, self.0.get(key)).await
    }

    pub(super) async fn list(&self, prefix: &str) -> Result<Vec<String>, ObjectError> {
        with_timeout(0, self.0.list(prefix)).await
    }

    pub(super) async fn delete(&self, key: &str) -> Result<(), ObjectError> {
        with_timeout(0, self.0.delete(key)).await
    }

    /// Reads a small object, with retries.
    pub(super) async fn read(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError> {
        with_retries(|| self.get(key, 0)).await
    }

    /// Reads an object of any size, with retries. The object store aborts a download that stalls.
    pub(super) async fn download(&self, key: &str) -> Result<Option<Vec<u8>>, ObjectError> {
        with_retries(|| self.0.get(key)).await
    }

    /// Stores a marker object, whose contents do not matter.
    pub(super) async fn put_marker(&self, key: &str) -> Result<(), ObjectError> {
        with_retries(|| self.put(key, b"yes")).await
    }

    /// Whether the store refuses to create an object that exists. Some stores accept the request and ignore its
    /// condition.
    pub(super) async fn has_conditional_writes(&self) -> Result<bool, ObjectError> {
        let create = || with_retries(|| self.create(PROBE_KEY, b"created once"));
        // The first request may create the probe object. The second must then be refused.
        Ok(!create().await? || !create().await?)
    }
}

async fn with_retries<T, F>(request: impl Fn() -> F) -> Result<T, ObjectError>
where
    F: Future<Output = Result<T, ObjectError>>,
{
    for _ in 1..ATTEMPTS_MAX {
        match request().await {
            Err(ObjectError::Transient(_)) => sleep(RETRY_DELAY).await,
            response => return response,
        }
    }
    request().await
}
