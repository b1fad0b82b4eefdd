//! The HTTP client for health checks and for polling other name servers.

use reqwest::{Client, ClientBuilder};

/// Prepares a client that uses no proxy, because a result must show what this machine can reach.
pub(super) fn direct_client() -> ClientBuilder {
    // If another part of this process has already installed a TLS provider, keep it.
    let _ = rustls::crypto::ring::default_provider().install_default();
    Client::builder().no_proxy()
}
