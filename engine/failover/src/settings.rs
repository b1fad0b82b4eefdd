//! The settings that describe the cluster to an agent.

use crate::ballot::ProviderMachines;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// The settings of one agent. All addresses are mesh addresses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailoverSettings {
    /// The address of the agent's own machine.
    pub address: Ipv4Addr,
    /// A majority of these machines decides that another one is lost or degraded.
    pub witnesses: Vec<Ipv4Addr>,
    /// The machines that may serve as relay nodes.
    #[serde(rename = "hubs")]
    pub relay_nodes: Vec<Ipv4Addr>,
    /// The settings for degraded machines. They are stored under `duties`, with the agent's other optional tasks.
    #[serde(default, rename = "duties")]
    pub degradation: DegradationSettings,
}

/// The settings for degraded machines.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DegradationSettings {
    /// The machines of each provider. Witnesses measure the paths to these machines.
    pub providers: ProviderMachines,
    /// Whether the agents act on their measurements.
    pub avoids_degraded: bool,
    /// How long clients may still connect to the load balancers of an avoided provider.
    pub drain_seconds: Option<u64>,
    /// The machines that the manifest avoids.
    pub avoided: Vec<Ipv4Addr>,
}

impl FailoverSettings {
    /// The provider of a machine.
    #[must_use]
    pub fn provider_of(&self, machine: Ipv4Addr) -> Option<&str> {
        let mut providers = self.degradation.providers.iter();
        let (name, _) = providers.find(|(_, machines)| machines.contains(&machine))?;
        Some(name)
    }

    /// The machines of a provider.
    #[must_use]
    pub fn machines_at(&self, provider: &str) -> &[Ipv4Addr] {
        let machines = self.degradation.providers.get(provider);
        machines.map_or(&[], Vec::as_slice)
    }

    /// Whether this agent is a witness that measures the quality of its paths.
    #[must_use]
    pub fn measures(&self) -> bool {
        self.witnesses.contains(&self.address) && !self.degradation.providers.is_empty()
    }

    /// Returns how many witnesses must agree. A single witness never decides.
    pub(crate) fn majority(&self) -> usize {
        (self.witnesses.len() / 2).max(1) + 1
    }
}
