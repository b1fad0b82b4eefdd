//! Keeps a client for each endpoint, so that requests share its connections and its rate limit.

use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::{ApiError, ErrorClass};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// The clients of a vendor that has an endpoint for each service or region.
pub struct ClientCache<T>(Mutex<BTreeMap<String, Arc<T>>>);

impl<T> Default for ClientCache<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T> ClientCache<T> {
    /// Returns the client with this name, and opens it on first use.
    ///
    /// # Errors
    /// The class `Invalid`, if `open` fails.
    pub fn get(
        &self,
        name: String,
        open: impl FnOnce() -> Result<T, PreflightProblem>,
    ) -> Result<Arc<T>, ApiError> {
        let mut clients = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(cached) = clients.get(&name) {
            return Ok(Arc::clone(cached));
        }
        let client = open().map_err(|problem| ApiError::new(ErrorClass::Invalid, problem.what))?;
        Ok(Arc::clone(clients.entry(name).or_insert(Arc::new(client))))
    }
}
