//! The definition of health checks. `serve` runs them.

use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{IpAddr, SocketAddr};

/// The label of a record set that sets [`HealthCheck::rank_port`]. It is not a field, because earlier releases ignore
/// labels but reject a file with an unknown field.
pub const RANK_PORT_LABEL: &str = "quorate.dev/rank-port";

/// The health check of an address. Choose a request that only a working backend can serve: a load
/// balancer accepts connections even without backends.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(rename = "Check")]
pub struct HealthCheck {
    /// The protocol.
    pub protocol: CheckProtocol,
    /// The port.
    pub port: u16,
    /// With `http` and `https`: the path to fetch; `/` by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// With `http` and `https`: the hostname of the request; by default the address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// With `http` and `https`: the status codes of a healthy address; 200 to 399 by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub status: Vec<u16>,
    /// With `https`: certificate authorities in PEM, one of which must have signed the server's
    /// certificate; by default every certificate is accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
    /// Time from the start of one check to the start of the next.
    #[serde(default = "interval")]
    pub interval: Duration,
    /// The timeout of one check.
    #[serde(default = "timeout")]
    pub timeout: Duration,
    /// The number of consecutive failures until an address is unhealthy, and of consecutive
    /// successes until it is healthy again.
    #[serde(default = "threshold")]
    pub threshold: u8,
    /// The port at which the address publishes its rank. In a file, it is the label [`RANK_PORT_LABEL`].
    #[serde(skip)]
    pub rank_port: Option<u16>,
}

/// The protocol of a check.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "Protocol")]
pub enum CheckProtocol {
    /// The address accepts a connection and keeps it open: HAProxy closes it immediately when no
    /// backend is left.
    Tcp,
    /// A GET request over HTTP/1.1.
    Http,
    /// A GET request over HTTP/1.1 with TLS.
    Https,
}

fn interval() -> Duration {
    Duration(Span::from_secs(10))
}

fn timeout() -> Duration {
    Duration(Span::from_secs(2))
}

fn threshold() -> u8 {
    3
}

impl HealthCheck {
    /// A check with the default timing.
    #[must_use]
    pub fn new(protocol: CheckProtocol, port: u16) -> Self {
        Self {
            protocol,
            port,
            path: None,
            host: None,
            status: Vec::new(),
            ca: None,
            interval: interval(),
            timeout: timeout(),
            threshold: threshold(),
            rank_port: None,
        }
    }

    /// How long a name server's check result stays valid: three checks may be late, and one may be running.
    #[must_use]
    pub fn vote_lifetime(&self) -> Span {
        self.interval.0.times(3) + self.timeout.0
    }

    /// Whether this HTTP status counts as healthy.
    #[must_use]
    pub fn accepts_status(&self, status: u16) -> bool {
        if self.status.is_empty() {
            return (200..400).contains(&status);
        }
        self.status.contains(&status)
    }

    /// Returns the first error in the check, and its fix.
    #[must_use]
    pub fn first_finding(&self) -> Option<(&'static str, &'static str)> {
        let is_tcp = self.protocol == CheckProtocol::Tcp;
        let has_http_fields = self.path.is_some() || self.host.is_some() || !self.status.is_empty();
        let path = self.path.as_deref().unwrap_or("/");
        let is_invalid = |status: &u16| !(100..600).contains(status);
        if self.port == 0 {
            return Some(("port 0 cannot be checked", "use the load balancer's port"));
        }
        if self.interval.0 == Span::ZERO || self.timeout.0 == Span::ZERO {
            return Some((
                "the interval or the timeout is 0",
                "use an interval and a timeout above 0",
            ));
        }
        if self.threshold == 0 {
            return Some(("the threshold is 0", "use 1 or more"));
        }
        if is_tcp && has_http_fields {
            let fix = "remove `path`, `host` and `status`, or use `http` or `https`";
            return Some(("a tcp check has no path, host or status", fix));
        }
        if self.ca.is_some() && self.protocol != CheckProtocol::Https {
            return Some(("only https checks have a certificate", "use `https`"));
        }
        let visible = |c: char| c.is_ascii_graphic();
        if !path.starts_with('/') || !path.chars().all(visible) {
            return Some(("the path is invalid", "write it like `/readyz`"));
        }
        if self.status.iter().any(is_invalid) {
            return Some(("a status is out of range", "write numbers from 100 to 599"));
        }
        None
    }
}

/// An address and its check.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CheckTarget {
    /// The address.
    pub address: IpAddr,
    /// The check.
    pub check: HealthCheck,
}

/// Formats the name by which other name server instances know the target: the request without its timing.
impl fmt::Display for CheckTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = SocketAddr::new(self.address, self.check.port);
        let path = self.check.path.as_deref().unwrap_or("/");
        match self.check.protocol {
            CheckProtocol::Tcp => write!(f, "tcp://{at}")?,
            CheckProtocol::Http => write!(f, "http://{at}{path}")?,
            CheckProtocol::Https => write!(f, "https://{at}{path}")?,
        }
        match &self.check.host {
            Some(host) => write!(f, " as {host}"),
            None => Ok(()),
        }
    }
}
