//! Clients of a scenario.

use super::retries::ClientRetries;
use quorate_manifest::manifest::Place;
use quorate_manifest::time::Span;
use quorate_manifest::units::{Duration, Percent, Rate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A group of clients that behave alike.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Clients {
    /// The name of the client group.
    pub name: String,
    /// The load balancer listener that the clients use, as `balancer/role`.
    pub through: String,
    /// The workload that the clients call, if several are behind the listener. Defaults to the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
    /// The region that the clients are near, such as `{ type: aws, region: us-east-1 }`. They have the same
    /// round-trip times to load balancers as a machine there. Network faults that affect the whole region
    /// or its whole provider also affect the clients, but a provider outage does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub near: Option<Place>,
    /// The rate of new requests, which arrive at random times.
    pub rate: Rate,
    /// The type of request for clients of the Kubernetes API: `read` or `write`.
    #[serde(default)]
    pub asks: ClientRequest,
    /// The percentage of clients with each operating system. Defaults to Linux only.
    #[serde(default)]
    pub systems: BTreeMap<OperatingSystem, Percent>,
    /// Whether the clients try IPv6 first, and IPv4 after 250 ms (RFC 8305). Every entry point has
    /// addresses of both families. If false, the clients use only IPv4.
    #[serde(default)]
    pub happy_eyeballs: bool,
    /// Whether the clients' resolvers cache DNS responses for the record's TTL (some cache them longer). If
    /// false, each request queries the name servers.
    #[serde(default = "default_true", skip_serializing_if = "is_true")]
    pub caches: bool,
    /// Whether all simulated resolvers respect the record's TTL. By default, about 9% of them cache a response for ten
    /// minutes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub strict_ttl: bool,
    /// Whether each simulated connection begins with a TLS handshake, which takes one round trip.
    #[serde(default = "default_true", skip_serializing_if = "is_true")]
    pub tls: bool,
    /// The timeout of a connection attempt to one address. Defaults to the operating system's timeout.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connect_timeout: Option<Duration>,
    /// The timeout of a whole request. With `retries`, it applies to each attempt.
    #[serde(default = "default_timeout")]
    pub timeout: Duration,
    /// How the clients retry failed requests. Each attempt adds load to the cluster, but measures count the
    /// request once. By default, clients do not retry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<ClientRetries>,
    /// The time that a request takes in addition to the network and etcd, for cryptography and for waiting
    /// for a busy CPU.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub work: Duration,
    /// The round-trip time from the clients to each load balancer. Defaults to 20 ms. Cannot be combined
    /// with `near`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtt: Option<Duration>,
}

impl Clients {
    /// The round-trip time to each load balancer, for clients without `near`.
    #[must_use]
    pub fn round_trip(&self) -> Span {
        self.rtt.map_or(Span::from_ms(20), |rtt| rtt.0)
    }
}

pub(super) fn default_true() -> bool {
    true
}

pub(super) fn is_true(value: &bool) -> bool {
    *value
}

pub(super) fn is_false(value: &bool) -> bool {
    !*value
}

fn is_zero(value: &Duration) -> bool {
    *value == Duration::default()
}

fn default_timeout() -> Duration {
    Duration(Span::from_secs(10))
}

/// The requests of API clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Asks")]
pub enum ClientRequest {
    /// A workload responds, or an API server responds once an etcd quorum has confirmed that its data is
    /// current.
    #[default]
    Read,
    /// The API server responds once an etcd quorum has written the data to disk.
    Write,
}

/// Operating systems differ in how they connect.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum OperatingSystem {
    /// Linux 6.5 and later.
    Linux,
    /// Linux before 6.5.
    LinuxOld,
    /// Windows 11.
    Windows,
    /// macOS.
    Macos,
    /// iOS.
    Ios,
    /// Android.
    Android,
}
