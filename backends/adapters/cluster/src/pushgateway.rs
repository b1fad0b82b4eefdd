//! Sends metrics to a Prometheus Pushgateway.

use crate::root_cause::root_cause;
use reqwest::{StatusCode, Url};
use std::time::Duration;

const PUSH_TIMEOUT: Duration = Duration::from_secs(30);

/// Why metrics were not stored. The message never contains the URL, which may include a password.
#[derive(Debug, thiserror::Error)]
pub enum PushError {
    /// The URL is malformed.
    #[error("the address must be a URL such as http://pushgateway:9091")]
    Url,
    /// There was no response.
    #[error("{}", root_cause(.0))]
    Unreachable(reqwest::Error),
    /// The response was not a success.
    #[error("the server returned {0}")]
    Refused(StatusCode),
}

/// Replaces all metrics of a group, so that those of deleted workloads disappear. If the URL names no group, uses the
/// group of the job `quorate`.
///
/// # Errors
/// The metrics were not stored.
pub async fn push_metrics(url: &str, text: &str) -> Result<(), PushError> {
    let _ = rustls::crypto::ring::default_provider().install_default();
    let url = Url::parse(url)
        .ok()
        .filter(|it| matches!(it.scheme(), "http" | "https"));
    let mut url = url.ok_or(PushError::Url)?;
    if !url.path().contains("/metrics/job") {
        let prefix = url
            .path()
            .trim_end_matches('/')
            .trim_end_matches("/metrics");
        url.set_path(&format!("{prefix}/metrics/job/quorate"));
    }
    // A redirect to a login page would look like a success.
    let mut client = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none());
    if url.scheme() == "http" {
        // A container image may have no root certificates to load.
        client = client.tls_certs_only([]);
    }
    let unreachable = |error: reqwest::Error| PushError::Unreachable(error.without_url());
    let request = client
        .build()
        .map_err(unreachable)?
        .put(url)
        .timeout(PUSH_TIMEOUT);
    let request = request
        .header("content-type", "text/plain; version=0.0.4")
        .body(text.to_owned());
    match request.send().await.map_err(unreachable)?.status() {
        status if status.is_success() => Ok(()),
        status => Err(PushError::Refused(status)),
    }
}
