//! Existing hosts, and SSH access to all machines.

use super::Credentials;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::num::NonZeroU32;

/// An existing host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StaticHost {
    /// The IPv4 address or hostname for SSH connections.
    pub address: String,
    /// The permanent number of the host in its pool. Defaults to its position in the list, so you
    /// must set it when you remove an earlier host from the list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<NonZeroU32>,
    /// The SSH user.
    #[serde(default = "default_ssh_user")]
    pub ssh_user: String,
    /// The SSH port.
    #[serde(default = "default_ssh_port")]
    pub ssh_port: u16,
    /// If `true`, the host can open outbound connections but cannot accept inbound ones.
    #[serde(default)]
    pub behind_nat: bool,
    /// A reference to the private SSH key for this host. Defaults to the credentials of the
    /// provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// The SSH host key, as in `/etc/ssh/ssh_host_ed25519_key.pub`. Defaults to the key in your
    /// `known_hosts`, or else to the key that the host presents on first use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_key: Option<String>,
}

fn default_ssh_user() -> String {
    "root".to_owned()
}

fn default_ssh_port() -> u16 {
    22
}

/// The settings for SSH access to machines.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Ssh {
    /// The SSH user on machines that Quorate creates. A user other than root needs passwordless
    /// sudo.
    pub user: String,
    /// The SSH port on machines that Quorate creates.
    pub port: u16,
    /// A reference to the private SSH key. Defaults to the SSH agent or your SSH configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
    /// The public keys that may log in to every machine, as lines of `authorized_keys`. A key that
    /// you remove from the list is removed from the machines; keys that were added in other ways
    /// are kept. If omitted, Quorate does not change the keys of a machine after creating it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub authorized_keys: Option<Vec<String>>,
}

impl Default for Ssh {
    fn default() -> Self {
        Self {
            user: default_ssh_user(),
            port: default_ssh_port(),
            credentials: None,
            authorized_keys: None,
        }
    }
}
