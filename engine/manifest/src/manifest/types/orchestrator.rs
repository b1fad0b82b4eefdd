//! Where `quorate run` runs, and which tasks depend on it.

use super::{Cluster, Dns, ProviderKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The default time in seconds for which a machine may be unreachable before `quorate run` replaces it.
pub const DEFAULT_REPAIR_TIMEOUT_S: u64 = 600;

/// The location of `quorate run`, for simulation and planning. Quorate does not start the process
/// there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OrchestratorPlaces {
    /// The locations of the active orchestrator and its standbys. Orchestration continues as long
    /// as one of them is running.
    pub at: Vec<OrchestratorPlace>,
    /// The provider that hosts the state bucket. The orchestrator makes no changes while the bucket
    /// is unavailable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bucket: Option<String>,
}

/// The location of one orchestrator process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct OrchestratorPlace {
    /// The provider's name.
    pub provider: String,
    /// The region of the process. If omitted, the process is assumed to fail when any region of the
    /// provider fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The zone of the process. If omitted, the process is assumed to fail when any zone of the
    /// region fails.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

/// Machines on which Quorate installs itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Standbys {
    /// The pools that run standbys. A standby is installed on the first machine of each pool.
    pub pools: Vec<String>,
    /// A directory with the credentials for the standbys. It is copied to their machines and used
    /// as their home and working directory. A file named `environment` in it sets environment
    /// variables, as `NAME=value`.
    pub home: String,
}

impl Cluster {
    /// Whether only `quorate run` health-checks the addresses of this DNS record. Quorate's own name servers do their
    /// own checks, and so does a provider with `byProvider`.
    #[must_use]
    pub fn is_checked_by_orchestrator(&self, dns: &Dns) -> bool {
        let mut providers = self.providers.iter();
        let is_builtin =
            providers.any(|it| it.name == dns.provider && it.kind == ProviderKind::Builtin);
        dns.health_check.is_some_and(|check| !check.by_provider)
            && self.checks_addresses(&dns.provider)
            && !is_builtin
    }

    /// The provider that hosts the bucket with the etcd backups, if the manifest names it.
    #[must_use]
    pub fn backup_provider(&self) -> Option<&str> {
        let backup = self.kubernetes.as_ref()?.etcd.backup.as_ref()?;
        backup.provider.as_deref()
    }
}
