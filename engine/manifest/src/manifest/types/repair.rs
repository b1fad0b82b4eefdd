//! Limits for the repair of broken machines, and exceptions to the data guard.

use crate::units::Percent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Limits for the repair of machines that are running but unreachable. Spot machines are not
/// counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Repair {
    /// The maximum number of machines that are restarted or replaced at a time. 0 turns these
    /// repairs off. Machines with data are replaced one at a time.
    pub max_concurrent: u32,
    /// If the number of unreachable machines exceeds both this value and `maxUnhealthyShare`,
    /// Quorate assumes an outage and does not restart or replace any of them.
    pub max_unhealthy: u32,
    /// The outage threshold as a percentage of the machines in the cluster, or of the machines at
    /// one provider. See `maxUnhealthy`.
    pub max_unhealthy_share: Percent,
}

impl Default for Repair {
    fn default() -> Self {
        Self {
            max_concurrent: 2,
            max_unhealthy: 2,
            max_unhealthy_share: Percent(200_000),
        }
    }
}

impl Repair {
    /// Whether `unreachable` machines out of a total of `machines` count as an outage.
    #[must_use]
    pub fn is_outage(&self, unreachable: usize, machines: usize) -> bool {
        let (unreachable, machines) = (unreachable as u64, machines as u64);
        unreachable > self.max_unhealthy.into()
            && unreachable * 1_000_000 > machines * self.max_unhealthy_share.0
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Exceptions to the data guard. Each entry names a machine (`workers/2`), a PersistentVolumeClaim
/// (`shop/data-db-0`, or `shop/cache-*` to match a prefix), a PersistentVolume or a Ceph pool.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct VolumeConsent {
    /// The data whose last replica Quorate may destroy. A machine in this list is removed without
    /// waiting for its replicas to move.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub may_lose: Vec<String>,
    /// The data whose writes may be interrupted temporarily by a drain or a reboot. The move of a local volume
    /// needs an entry if it stops all pods of a workload.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub may_interrupt: Vec<String>,
}

impl VolumeConsent {
    /// Whether both lists are empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.may_lose.is_empty() && self.may_interrupt.is_empty()
    }
}
