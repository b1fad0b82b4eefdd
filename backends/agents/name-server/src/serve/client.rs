//! The HTTP client for health checks and for polling other name servers.

use reqwest::{Client, ClientBuilder};

/// Prepares a client that uses no proxy, because a result must show what this machine can reach.
pub(super) fn direct_client() -> ClientBuilder {
    // Another part of this process may have chosen a TLS provider already: that one stays.
    let _ = rustls::crypto::ring::default_provider().install_default();
    Client::builder().no_proxy()
}
