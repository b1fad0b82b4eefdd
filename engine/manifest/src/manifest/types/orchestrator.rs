//! Where `quorate run` runs, and what is done only while it does.

use super::{Cluster, Dns, ProviderKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How long `quorate run` lets a machine be silent before it replaces it, by default, in seconds.
pub const DEFAULT_PATIENCE_S: u64 = 600;

/// Where `quorate run` runs; for simulation and planning. Quorate does not start it there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OrchestratorPlaces {
    /// Its place, and those of processes that stand by. It works while one of them is left.
    pub at: Vec<OrchestratorPlace>,
    /// The provider that keeps the bucket with its state. Without that bucket it changes nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bucket: Option<String>,
}

/// The place of one process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OrchestratorPlace {
    /// The provider's name.
    pub provider: String,
    /// Its region. Without it, the process counts as lost with any region of the provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Its zone. Without it, the process counts as lost with any zone of the region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

/// Machines on which Quorate installs itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Standbys {
    /// The first machine of each of these pools gets one.
    pub pools: Vec<String>,
    /// A folder with their credentials. It is copied to these machines, as their home and working directory.
    /// Its file `environment` sets variables, as `NAME=value`.
    pub home: String,
}

impl Cluster {
    /// Whether only `quorate run` checks the addresses of this name. Quorate's own name servers do that
    /// themselves, and so does a provider that is asked to.
    #[must_use]
    pub fn is_checked_by_orchestrator(&self, dns: &Dns) -> bool {
        let mut providers = self.providers.iter();
        let is_builtin =
            providers.any(|it| it.name == dns.provider && it.kind == ProviderKind::Builtin);
        dns.health_check.is_some_and(|check| !check.by_provider)
            && self.checks_addresses(&dns.provider)
            && !is_builtin
    }

    /// The provider that keeps the bucket with etcd's backups, if the manifest says.
    #[must_use]
    pub fn backup_provider(&self) -> Option<&str> {
        let backup = self.kubernetes.as_ref()?.etcd.backup.as_ref()?;
        backup.provider.as_deref()
    }
}
