//! Background tasks that continue between calls. They are canceled when the adapter is dropped.

use quorate_model::call::{ApiError, ErrorClass};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Tasks by name.
#[derive(Default)]
pub(crate) struct BackgroundTasks(Mutex<BTreeMap<String, JoinSet<Result<(), ApiError>>>>);

impl BackgroundTasks {
    /// Starts a task, unless one with this name exists.
    pub(crate) fn start(
        &self,
        name: &str,
        task: impl Future<Output = Result<(), ApiError>> + Send + 'static,
    ) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let tasks = all.entry(name.to_owned()).or_default();
        if tasks.is_empty() {
            tasks.spawn(task);
        }
    }

    /// Whether a task is running, or has a result that has not been read yet.
    pub(crate) fn has(&self, name: &str) -> bool {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(name).is_some_and(|tasks| !tasks.is_empty())
    }

    /// Stops a task, and discards its result.
    pub(crate) fn cancel(&self, name: &str) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.remove(name);
    }

    /// Waits for a task until the deadline, and returns whether it has finished.
    pub(crate) async fn finishes_by(
        &self,
        name: &str,
        deadline: Instant,
    ) -> Result<bool, ApiError> {
        while self.is_running(name)? {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(true)
    }

    /// Whether a task is still running. If it has failed, returns its error once.
    pub(crate) fn is_running(&self, name: &str) -> Result<bool, ApiError> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let tasks = all.entry(name.to_owned()).or_default();
        match tasks.try_join_next() {
            None => Ok(!tasks.is_empty()),
            Some(Ok(result)) => result.map(|()| false),
            Some(Err(error)) => Err(ApiError::new(ErrorClass::Invalid, error.to_string())),
        }
    }
}
