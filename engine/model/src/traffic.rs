//! How load balancers divide traffic between the old cluster and the new one during a migration.
//!
//! The share is not part of any resource's spec, so no plan resets it.

use serde::{Deserialize, Serialize};
use std::cmp::{Ordering, Reverse};

/// One of the two clusters of a migration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ClusterSide {
    /// The cluster that `oldCluster` refers to.
    Old,
    /// The cluster of the manifest.
    New,
}

impl ClusterSide {
    /// Returns `old` or `new`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Old => "old",
            Self::New => "new",
        }
    }

    /// Returns the opposite side.
    #[must_use]
    pub fn other(self) -> Self {
        match self {
            Self::Old => Self::New,
            Self::New => Self::Old,
        }
    }
}

/// The new cluster's share of new connections, with its version (`epoch`, `step`). A load balancer keeps the greater of
/// two values, which is the newer one, regardless of the order in which they arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TrafficShare {
    /// Identifies the command that set the share. A later command has a greater epoch.
    pub epoch: u64,
    /// Counts that command's changes of the share. Once the count is above 0, the new cluster is in service: even with
    /// a share of 0%, it gets the connections of a listener that has no healthy backend in the old cluster.
    pub step: u32,
    /// The share, from 0 to 100.
    pub percent: u8,
}

impl TrafficShare {
    /// Returns the first share of a later command. A new cluster that is in service stays in service.
    #[must_use]
    pub fn continued(self, epoch: u64, percent: u8) -> Self {
        Self {
            epoch,
            step: self.step.min(1),
            percent,
        }
    }
}

impl Ord for TrafficShare {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |it: &Self| (it.epoch, it.step, Reverse(it.percent));
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for TrafficShare {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The backends of a listener in one cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SideTraffic {
    /// The number of backends that are healthy.
    pub healthy: u32,
    /// The number of backends whose address is known.
    pub servers: u32,
    /// The number of open connections.
    pub connections: u32,
}

/// The status of a listener with `oldCluster` on one machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListenerTraffic {
    /// The names of the load balancer and the listener, such as `web/https`.
    pub listener: String,
    /// The backends in the old cluster.
    pub old: SideTraffic,
    /// The backends in the new cluster.
    pub new: SideTraffic,
}

impl ListenerTraffic {
    /// Returns the backends in one cluster.
    #[must_use]
    pub fn side(&self, side: ClusterSide) -> SideTraffic {
        match side {
            ClusterSide::Old => self.old,
            ClusterSide::New => self.new,
        }
    }
}

/// The status of one load balancer machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalancerTraffic {
    /// The share that is in effect.
    pub share: TrafficShare,
    /// The listeners with `oldCluster`.
    pub listeners: Vec<ListenerTraffic>,
}
