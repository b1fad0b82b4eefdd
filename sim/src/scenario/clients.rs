//! Clients of a scenario.

use super::retries::ClientRetries;
use quorate_engine::manifest::Place;
use quorate_engine::time::Span;
use quorate_engine::units::{Duration, Percent, Rate};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A population of clients.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Clients {
    /// Its name.
    pub name: String,
    /// The role of the load balancer that they use: `balancer/role`.
    pub through: String,
    /// The workload that they ask for, if several are behind this role; by default the last of them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
    /// The region that they are near: `{ type: aws, region: us-east-1 }`. Their round trips to load
    /// balancers are those of a machine there. Faults of the network that hit the whole region or its
    /// whole provider hit them, too; an outage of the provider does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub near: Option<Place>,
    /// New requests; they arrive at random times.
    pub rate: Rate,
    /// For clients of the API: `read` or `write`.
    #[serde(default)]
    pub asks: ClientRequest,
    /// Shares of operating systems; by default Linux only.
    #[serde(default)]
    pub systems: BTreeMap<OperatingSystem, Percent>,
    /// They try IPv6 first, and IPv4 after 250 ms (RFC 8305). Every entry point has addresses of both
    /// families; clients without this use IPv4 only.
    #[serde(default)]
    pub happy_eyeballs: bool,
    /// Their resolvers cache answers for the TTL of the record, and some of them longer. Without caches
    /// each request sends a query to the name servers.
    #[serde(default = "default_true", skip_serializing_if = "is_true")]
    pub caches: bool,
    /// How long a connection attempt to one address may take; by default that of the operating system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connect_timeout: Option<Duration>,
    /// How long a whole request may take; with `retries`, each attempt.
    #[serde(default = "default_timeout")]
    pub timeout: Duration,
    /// They send failed requests again. Each attempt is load for the cluster, and measures count the
    /// user's request once. By default they do not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<ClientRetries>,
    /// Time that a request needs beside the network and etcd: for cryptography, and waiting for a busy
    /// processor.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub work: Duration,
    /// The round trip from the clients to each load balancer; by default 20 ms. Clients with `near`
    /// have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rtt: Option<Duration>,
}

impl Clients {
    /// The round trip to each load balancer, for clients that are near no region.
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
    /// Answered by an API server once a quorum of etcd has confirmed that its data is current, or by
    /// a workload.
    #[default]
    Read,
    /// Answered when a quorum of etcd has it on disk.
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
