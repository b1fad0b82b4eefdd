//! Which endpoints may receive credentials, and how they are reached.

use quorate_adapter_contract::PreflightProblem;
use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder, Url};
use std::net::Ipv4Addr;

/// Returns whether the URL's host is `localhost` or a loopback address.
#[must_use]
pub fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    let address = host.parse::<Ipv4Addr>();
    host == "localhost" || host == "[::1]" || address.is_ok_and(|it| it.is_loopback())
}

/// Parses an endpoint URL. Plain HTTP is allowed only for loopback.
///
/// # Errors
/// The text is not an HTTPS URL or a loopback HTTP URL.
pub fn check_endpoint(endpoint: &str) -> Result<Url, PreflightProblem> {
    let url = Url::parse(endpoint).ok().filter(|url| url.host().is_some());
    let invalid = |why: &str| PreflightProblem {
        what: format!("the endpoint `{endpoint}` {why}"),
        fix: "use a URL like `https://host/path`; `http` is allowed only for localhost".to_owned(),
    };
    let url = url.ok_or_else(|| invalid("is not a URL"))?;
    match url.scheme() {
        "https" => Ok(url),
        "http" if is_loopback(&url) => Ok(url),
        "http" => Err(invalid("would send the token unencrypted over a network")),
        _ => Err(invalid("is neither https nor http")),
    }
}

/// Prepares a client that sends credentials to this endpoint. It uses the proxy of the environment, unless the
/// endpoint is on this machine.
pub fn client_builder(endpoint: &Url) -> ClientBuilder {
    // This fails only if the process already has a TLS provider, which is fine.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let builder = Client::builder()
        .user_agent(concat!("quorate/", env!("CARGO_PKG_VERSION")))
        // A redirect would send the token, or keys in the body, to another server.
        .redirect(Policy::none());
    if is_loopback(endpoint) {
        // A proxy would get the token unencrypted, and cannot reach this machine's loopback.
        builder.no_proxy()
    } else {
        builder
    }
}
