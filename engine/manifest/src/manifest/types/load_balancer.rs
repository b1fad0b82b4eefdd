//! Entry points: load balancers and the DNS records that point to them.

use crate::units::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A load balancer that runs on the nodes of one or more pools.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LoadBalancer {
    /// The name, which must be a DNS label.
    pub name: String,
    /// The pools that run the load balancer. They must have the role `load-balancer`, and can be at
    /// different providers.
    pub pools: Vec<String>,
    /// The listeners, one for each port that the load balancer forwards.
    #[schemars(extend("x-alias" = "listeners"))]
    #[serde(rename = "roles")]
    pub listeners: Vec<LbRole>,
    /// The health check for the backends.
    #[serde(default)]
    pub health_check: BackendCheck,
}

/// A listener, which forwards one port.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct LbRole {
    /// The name of the listener, unique within the load balancer.
    pub name: String,
    /// Whether the listener forwards to the API servers or to workloads.
    pub kind: LbKind,
    /// The port that clients connect to.
    pub port: u16,
    /// The port that the backends listen on. Defaults to `port`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_port: Option<u16>,
    /// The transport protocol. Simulated clients use TCP for every listener.
    #[serde(default)]
    pub protocol: Protocol,
    /// The pools whose nodes are the backends. Defaults to all pools with the role that matches
    /// `kind`.
    #[serde(default)]
    pub target_pools: Vec<String>,
    /// Sends the client's address to the backends with the PROXY protocol.
    #[serde(default)]
    pub proxy_protocol: bool,
    /// Sends all connections of a client to the same backend.
    #[serde(default)]
    pub sticky_sessions: bool,
    /// Allows a Service of type LoadBalancer to use this port. The Service then determines the
    /// backend port, instead of `targetPort`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub service: bool,
    /// The only Service that may use this port, as `namespace/name`. By default, the first Service
    /// that requests the port gets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved_for: Option<String>,
    /// The cluster that you are migrating from. It gets all new connections until you move them with
    /// `quorate traffic shift`, and whenever this cluster has no healthy backend. You can remove the
    /// field only at a share of 100%. Requires a TCP listener of the kind `ingress` without `service`.
    /// All listeners have the same share, so one that gets this field after a shift starts at that share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_cluster: Option<OldCluster>,
}

/// The entry point of a cluster that you are migrating from. A load balancer changes an existing
/// listener only if one of the addresses passes the health check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OldCluster {
    /// The IP addresses or fully qualified DNS names of the old cluster's load balancer or nodes. A
    /// name is resolved again every few seconds, and up to 8 of its IPv4 addresses are used. Do not
    /// use the name that you move to this cluster.
    pub addresses: Vec<String>,
    /// The port that the old cluster listens on. Defaults to the listener's `port`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// Sends the client's address to the old cluster with the PROXY protocol.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub proxy_protocol: bool,
    /// The path of an HTTP health check for the backends of both clusters, such as `/healthz`. Status
    /// codes from 200 to 399 pass. By default, a backend only has to accept connections.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_path: Option<String>,
    /// The `Host` header and the TLS server name of the health check. Set it if an ingress controller
    /// routes by hostname. The header defaults to `localhost`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_host: Option<String>,
    /// Whether the health check uses TLS. The certificate is not verified. Defaults to true if the
    /// listener's port is 443 or 8443.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_tls: Option<bool>,
}

impl LbRole {
    /// Whether the load balancer's failover agent configures this listener.
    #[must_use]
    pub fn needs_agent(&self) -> bool {
        self.service || !self.protocol.is_tcp()
    }
}

/// The kind of backends that a listener forwards to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum LbKind {
    /// The Kubernetes API servers.
    Api,
    /// Workloads.
    Ingress,
}

/// Transport protocols.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// TCP.
    #[default]
    Tcp,
    /// UDP.
    Udp,
}

impl Protocol {
    /// Whether the protocol is TCP.
    #[must_use]
    pub fn is_tcp(&self) -> bool {
        *self == Self::Tcp
    }

    /// The name that manifests and firewalls use.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
        }
    }
}

/// The health check for the backends of a load balancer. The fields follow HAProxy's terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct BackendCheck {
    /// The interval between checks.
    pub interval: Duration,
    /// How long a check may take.
    pub timeout: Duration,
    /// The number of failed checks after which a backend is marked down.
    pub fall: u8,
    /// The number of successful checks after which a backend is marked up again.
    pub rise: u8,
    /// The timeout for connecting to a backend.
    pub connect_timeout: Duration,
}

impl Default for BackendCheck {
    fn default() -> Self {
        let ms = |n| Duration(crate::time::Span::from_ms(n));
        Self {
            interval: ms(500),
            timeout: ms(500),
            fall: 2,
            rise: 2,
            connect_timeout: ms(300),
        }
    }
}

/// A DNS record that resolves to the addresses of a load balancer, in varying order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Dns {
    /// The DNS provider that hosts the zone.
    pub provider: String,
    /// The DNS zone. Write it like `example.com`.
    pub zone: String,
    /// Creates the zone if it does not exist. Supported for `cloudflare`, `digitalocean`,
    /// `exoscale`, `hetzner` and `oci`. The zone is kept when the cluster is deleted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub create_zone: bool,
    /// The hostname within the zone. Use `@` for the zone apex.
    pub hostname: String,
    /// The name of the load balancer that the record points to.
    pub load_balancer: String,
    /// Additional hostnames in the zone that resolve to the same addresses.
    #[serde(default)]
    pub alternative_names: Vec<String>,
    /// How long resolvers may cache the record.
    #[serde(default = "default_ttl")]
    pub ttl: Duration,
    /// The health check that removes failed addresses from the record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_check: Option<DnsCheck>,
}

impl Dns {
    /// `hostname` as a fully qualified name, such as `www.example.com`.
    #[must_use]
    pub fn full_name(&self) -> String {
        self.qualify(&self.hostname)
    }

    /// All fully qualified names, starting with that of `hostname`.
    pub fn full_names(&self) -> impl Iterator<Item = String> {
        let names = std::iter::once(&self.hostname).chain(&self.alternative_names);
        names.map(move |name| self.qualify(name))
    }

    /// Qualifies a name. `@` means the zone, as in zone files. A name that ends in the zone is already qualified.
    fn qualify(&self, name: &str) -> String {
        let prefix = name.strip_suffix(self.zone.as_str());
        let is_qualified = prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'));
        match name {
            "@" => self.zone.clone(),
            _ if is_qualified => name.to_owned(),
            _ => format!("{name}.{}", self.zone),
        }
    }
}

fn default_ttl() -> Duration {
    Duration(crate::time::Span::from_secs(60))
}

/// The health check for the addresses of a DNS record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct DnsCheck {
    /// The interval between checks.
    pub interval: Duration,
    /// The number of consecutive failed checks that remove an address from the record, and of
    /// successful checks that restore it.
    pub threshold: u8,
    /// How long a check may take.
    pub timeout: Duration,
    /// Uses the DNS provider's own health checks, which also work while `quorate run` is not
    /// running. The provider charges for each address. Supported for `aws`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub by_provider: bool,
}

impl Default for DnsCheck {
    fn default() -> Self {
        let secs = |n| Duration(crate::time::Span::from_secs(n));
        Self {
            interval: secs(10),
            threshold: 3,
            timeout: secs(2),
            by_provider: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_names_contain_the_zone_once() {
        let dns = serde_json::json!({
            "provider": "names", "zone": "example.com", "loadBalancer": "web", "hostname": "@",
            "alternativeNames": ["example.com", "api.shop", "www.example.com", "anexample.com"],
        });
        let dns: Dns = serde_json::from_value(dns).unwrap();
        assert_eq!(dns.full_name(), "example.com");
        let names: Vec<_> = dns.full_names().skip(1).collect();
        let expected = [
            "example.com",
            "api.shop.example.com",
            "www.example.com",
            "anexample.com.example.com",
        ];
        assert_eq!(names, expected);
    }
}
