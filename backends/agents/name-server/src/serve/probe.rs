//! Checks one address once.

use super::client::direct_client;
use crate::check::{CheckProtocol, CheckTarget};
use crate::net::NetworkStack;
use reqwest::redirect::Policy;
use reqwest::{Certificate, Client, Url};
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::time::timeout;

/// How long a connection must stay open: HAProxy closes it earlier if no backend is left.
const MIN_OPEN_TIME: Duration = Duration::from_millis(300);

/// Why an address is not healthy.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// No HTTP client can be built from the check's certificates, host or path. All probes share this error.
    #[error(transparent)]
    Client(Arc<dyn Error + Send + Sync>),
    /// No result arrived within the timeout.
    #[error("the check timed out")]
    Timeout,
    /// The TCP connection failed.
    #[error(transparent)]
    Connection(#[from] io::Error),
    /// The peer accepted the connection and closed it.
    #[error("the connection was closed immediately")]
    Closed,
    /// The HTTP request failed. Only the debug format of reqwest's error includes its causes.
    #[error("{0:?}")]
    Request(reqwest::Error),
    /// The check does not accept this HTTP status.
    #[error("status {0}")]
    Status(u16),
}

/// A prepared health check.
pub struct HealthProber<N> {
    net: N,
    target: CheckTarget,
    client: Result<Option<(Client, Url)>, Arc<dyn Error + Send + Sync>>,
}

impl<N: NetworkStack> HealthProber<N> {
    /// Prepares the check of one address, without sending anything.
    pub fn new(net: N, target: &CheckTarget) -> Self {
        let client = match target.check.protocol {
            CheckProtocol::Tcp => Ok(None),
            CheckProtocol::Http | CheckProtocol::Https => {
                build_client(target).map(Some).map_err(Arc::from)
            }
        };
        Self {
            net,
            target: target.clone(),
            client,
        }
    }

    /// Checks the address, within the check's timeout.
    ///
    /// # Errors
    /// Why the address is not healthy.
    pub async fn check(&self) -> Result<(), ProbeError> {
        let time_limit = Duration::from_nanos(self.target.check.timeout.0.0);
        let result = async {
            match &self.client {
                Ok(None) => self.connect(time_limit).await,
                Ok(Some((client, url))) => self.get(client, url).await,
                Err(problem) => Err(ProbeError::Client(Arc::clone(problem))),
            }
        };
        let result = timeout(time_limit, result).await;
        result.unwrap_or(Err(ProbeError::Timeout))
    }

    async fn connect(&self, time_limit: Duration) -> Result<(), ProbeError> {
        let at = SocketAddr::new(self.target.address, self.target.check.port);
        let mut stream = self.net.connect(at).await?;
        match timeout(MIN_OPEN_TIME.min(time_limit / 2), stream.read(&mut [0; 1])).await {
            // The server waits for a request, or has sent a greeting.
            Err(_) | Ok(Ok(1..)) => Ok(()),
            Ok(Ok(0)) => Err(ProbeError::Closed),
            Ok(Err(error)) => Err(error.into()),
        }
    }

    async fn get(&self, client: &Client, url: &Url) -> Result<(), ProbeError> {
        let response = client.get(url.clone()).send().await;
        let response = response.map_err(|error| ProbeError::Request(error.without_url()))?;
        let status = response.status().as_u16();
        if self.target.check.accepts_status(status) {
            Ok(())
        } else {
            Err(ProbeError::Status(status))
        }
    }
}

fn build_client(target: &CheckTarget) -> Result<(Client, Url), Box<dyn Error + Send + Sync>> {
    let check = &target.check;
    let at = SocketAddr::new(target.address, check.port);
    let mut builder = direct_client()
        .http1_only()
        .redirect(Policy::none())
        .user_agent(concat!("quorate-dns/", env!("CARGO_PKG_VERSION")))
        // Each check opens a new connection, as a client would.
        .pool_max_idle_per_host(0);
    builder = match &check.ca {
        None => builder.tls_danger_accept_invalid_certs(true),
        Some(pem) => builder.tls_certs_only(Certificate::from_pem_bundle(pem.as_bytes())?),
    };
    let scheme = match check.protocol {
        CheckProtocol::Https => "https",
        CheckProtocol::Http | CheckProtocol::Tcp => "http",
    };
    let url_host = match &check.host {
        None => at.to_string(),
        Some(host) => {
            builder = builder.resolve(host, at);
            format!("{host}:{}", check.port)
        }
    };
    let path = check.path.as_deref().unwrap_or("/");
    let url = Url::parse(&format!("{scheme}://{url_host}{path}"))?;
    Ok((builder.build()?, url))
}
