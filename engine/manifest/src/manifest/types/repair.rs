//! How careful Quorate is with broken machines, and with the data on machines.

use crate::units::Percent;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Limits for the repair of machines that run and do not answer. Spot machines do not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Repair {
    /// So many machines are restarted or replaced at a time; 0: none. Machines with data are replaced
    /// one after the other.
    pub max_concurrent: u32,
    /// If more machines than this are silent, and also more than `maxUnhealthyShare`, that is an outage:
    /// none of them is restarted or replaced.
    pub max_unhealthy: u32,
    /// The same as a share of the cluster's machines, or of those at one provider.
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
    /// Whether so many silent machines of so many are an outage.
    #[must_use]
    pub fn is_outage(&self, silent: usize, machines: usize) -> bool {
        let (silent, machines) = (silent as u64, machines as u64);
        silent > self.max_unhealthy.into()
            && silent * 1_000_000 > machines * self.max_unhealthy_share.0
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Exceptions to the guard for copies of data. Each names a machine (`workers/2`), a claim
/// (`shop/data-db-0`, or `shop/cache-*` for all that begin so), a PersistentVolume or a pool of Ceph.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct VolumeConsent {
    /// Quorate may destroy the last copy of these data. A machine that is named goes without waiting
    /// for its copies to move.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub may_lose: Vec<String>,
    /// A drain or reboot may stop the writes to these data for a while.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub may_interrupt: Vec<String>,
}

impl VolumeConsent {
    /// Whether it names nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.may_lose.is_empty() && self.may_interrupt.is_empty()
    }
}
