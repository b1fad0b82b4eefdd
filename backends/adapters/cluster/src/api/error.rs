//! Translates errors and timeouts of the Kubernetes API into the engine's error classes.

use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass};
use std::time::Duration;

/// Waits up to `limit` for a response from the Kubernetes API.
///
/// # Errors
/// See [`api_error`]. After the timeout: `Unknown` if the request `mutates`, else `Retryable`.
pub(crate) async fn with_timeout<T>(
    limit: Duration,
    mutates: bool,
    request: impl Future<Output = kube::Result<T>>,
) -> Result<T, ApiError> {
    match tokio::time::timeout(limit, request).await {
        Ok(response) => response.map_err(|error| api_error(&error, mutates)),
        Err(_) => {
            let class = if mutates {
                ErrorClass::Unknown
            } else {
                ErrorClass::Retryable
            };
            let message = format!(
                "the API server did not respond within {} s",
                limit.as_secs()
            );
            Err(ApiError::new(class, message))
        }
    }
}

/// Turns `NotFound` into `None`.
pub(crate) fn unless_missing<T>(response: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match response {
        Err(error) if error.class == ErrorClass::NotFound => Ok(None),
        response => response.map(Some),
    }
}

/// Translates an error. Without a response, the outcome of a request that `mutates` is unknown.
pub(crate) fn api_error(error: &kube::Error, mutates: bool) -> ApiError {
    let kube::Error::Api(status) = error else {
        return transport_error(error, mutates);
    };
    let class = match (status.code, status.reason.as_str()) {
        (401 | 403, _) => ErrorClass::Auth,
        (404, _) => ErrorClass::NotFound,
        (409, "AlreadyExists") => ErrorClass::Exists,
        (409, _) => ErrorClass::Busy,
        (400 | 405 | 406 | 413 | 415 | 422, _) => ErrorClass::Invalid,
        (_, _) => ErrorClass::Retryable,
    };
    let details = status.details.as_ref();
    let wait_s = details.map_or(0, |details| details.retry_after_seconds);
    let message = format!(
        "the API server returned {}: {}",
        status.code, status.message
    );
    ApiError {
        retry_after: (wait_s > 0).then(|| Span::from_secs(u64::from(wait_s))),
        ..ApiError::new(class, message)
    }
}

/// Translates an error that has no readable response.
fn transport_error(error: &kube::Error, mutates: bool) -> ApiError {
    let mut why: &dyn std::error::Error = error;
    let mut refused = false;
    while let Some(source) = why.source() {
        why = source;
        let io = why.downcast_ref::<std::io::Error>();
        refused |= io.is_some_and(|io| {
            let kind = io.kind();
            kind == std::io::ErrorKind::ConnectionRefused || kind == std::io::ErrorKind::NotFound
        });
    }
    let class = if mutates && !refused {
        ErrorClass::Unknown
    } else {
        ErrorClass::Retryable
    };
    ApiError::new(class, format!("the API server does not respond: {why}"))
}
