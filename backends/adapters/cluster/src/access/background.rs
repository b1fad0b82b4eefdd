//! Work that continues between calls. It is canceled when the adapter is dropped.

use quorate_model::call::{ApiError, ErrorClass};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use tokio::task::JoinSet;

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

    /// Whether a task is still running. If it has failed, returns its error once.
    pub(crate) fn is_running(&self, name: &str) -> Result<bool, ApiError> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let tasks = all.entry(name.to_owned()).or_default();
        match tasks.try_join_next() {
            None => Ok(!tasks.is_empty()),
            Some(Ok(ended)) => ended.map(|()| false),
            Some(Err(error)) => Err(ApiError::new(ErrorClass::Invalid, error.to_string())),
        }
    }
}
