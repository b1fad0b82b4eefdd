//! Which endpoints may receive a token.

use crate::PreflightProblem;
use reqwest::Url;
use std::net::Ipv4Addr;

/// Whether the URL leads to this machine.
pub(super) fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    let address = host.parse::<Ipv4Addr>();
    host == "localhost" || host == "[::1]" || address.is_ok_and(|it| it.is_loopback())
}

/// Allows unencrypted endpoints only on this machine.
pub(super) fn check_endpoint(base: &str) -> Result<Url, PreflightProblem> {
    let url = Url::parse(base).ok().filter(|url| url.host().is_some());
    let wrong = |why: &str| PreflightProblem {
        what: format!("the endpoint `{base}` {why}"),
        fix: "use a URL like `https://host/path`; `http` is allowed only for localhost".to_owned(),
    };
    let url = url.ok_or_else(|| wrong("is not a URL"))?;
    match url.scheme() {
        "https" => Ok(url),
        "http" if is_loopback(&url) => Ok(url),
        "http" => Err(wrong("would send the token unencrypted over a network")),
        _ => Err(wrong("is neither https nor http")),
    }
}
