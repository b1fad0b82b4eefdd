//! The part of a machine's spec that applies only when the machine is created.

use super::OpenPort;
use quorate_manifest::manifest::AttachedGpus;
use serde::{Deserialize, Serialize};

const GIB: u64 = 1 << 30;

/// The options for creating a machine. Only changes to `gpus`, `private` and `secure_boot` replace existing machines.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CreationOptions {
    /// Alternative machine types, in order of preference, for when the spec's type is sold out.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub further_types: Vec<String>,
    /// The zones in which the machine may be created; empty if the spec determines the zone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<String>,
    /// The sizes of additional disks, in GiB.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub disks_gib: Vec<u64>,
    /// Whether the first boot mounts the first additional disk for Longhorn.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub longhorn: bool,
    /// The only port that the first boot leaves open, if the provider has no firewall.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ssh: Option<OpenPort>,
    /// The GPUs to attach.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gpus: Option<AttachedGpus>,
    /// Whether the machine has no public address.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub private: bool,
    /// Whether the machine uses Secure Boot.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub secure_boot: bool,
}

impl CreationOptions {
    /// Returns the options that are part of the machine's fingerprint.
    pub(super) fn fingerprinted(&self) -> Self {
        Self {
            gpus: self.gpus.clone(),
            private: self.private,
            secure_boot: self.secure_boot,
            ..Self::default()
        }
    }

    /// Whether no option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The size of the disk for Longhorn, in bytes.
    #[must_use]
    pub fn longhorn_bytes(&self) -> Option<u64> {
        let first = self.disks_gib.first().filter(|_| self.longhorn);
        first.map(|gib| gib.saturating_mul(GIB))
    }
}
