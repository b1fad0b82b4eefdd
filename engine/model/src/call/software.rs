//! Whether the software that runs on a machine is current: Quorate's agents, and the operating system.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The software that runs on a machine.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SoftwareReport {
    /// The installed agents.
    pub agents: Vec<AgentVersion>,
    /// Whether the failover agent sends traffic through a relay node. An agent restart would interrupt that traffic.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub uses_relays: bool,
    /// Whether installed updates need a reboot to take effect.
    pub reboot_required: bool,
    /// The systemd units of Quorate's proxies that still use files which an update has replaced.
    pub reload_required: Vec<String>,
}

impl SoftwareReport {
    /// Whether there is nothing to report.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the installed agents whose version differs from the one that this release would install.
    pub fn outdated_agents(&self) -> impl Iterator<Item = AgentKind> {
        let agents = self.agents.iter();
        agents.filter_map(|it| (*it.desired.as_ref()? != it.installed).then_some(it.agent))
    }
}

/// The version of an agent, as the SHA-256 of its binary.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentVersion {
    /// The agent.
    pub agent: AgentKind,
    /// The version on the machine.
    pub installed: String,
    /// The version that this program would install. `None` if this program has no agent binary for the machine's CPU
    /// architecture.
    pub desired: Option<String>,
}

/// An agent on a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AgentKind {
    /// The failover agent.
    Failover,
    /// The userspace WireGuard agent.
    Mesh,
}

impl fmt::Display for AgentKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Failover => "failover agent",
            Self::Mesh => "mesh agent",
        })
    }
}
