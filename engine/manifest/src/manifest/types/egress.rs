//! How machines reach package sources and registries.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// How machines reach package sources and registries. A change applies to existing machines, too.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Egress {
    /// An HTTP proxy for packages and container images, such as `http://proxy.example.com:3128`. Pods and
    /// Kubernetes' own components do not use it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    /// Hostnames, domains such as `.example.com`, and addresses that bypass the proxy.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub no_proxy: Vec<String>,
    /// DNS resolvers for all machines, for networks that do not provide any. CoreDNS also forwards
    /// queries to them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<String>")]
    pub resolvers: Vec<Ipv4Addr>,
}

impl Egress {
    /// Whether machines keep the settings of their image and their network.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
