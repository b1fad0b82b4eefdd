//! How load balancers divide traffic between the old cluster and the new one during a migration.
//!
//! The share is not part of any resource's spec, so no plan resets it.

use crate::resource::ResourceId;
use crate::topology::Topology;
use serde::{Deserialize, Serialize};
use std::cmp::{Ordering, Reverse};
use std::collections::BTreeSet;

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

/// The new cluster's share of new connections, with its version. Of two values, the greater one is
/// newer, and a load balancer keeps it regardless of the order in which they arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TrafficShare {
    /// Identifies the command that set the share. A later command has a greater epoch.
    pub epoch: u64,
    /// Counts the changes of that command.
    pub step: u32,
    /// The share, from 0 to 100.
    pub percent: u8,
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

/// Returns the machines that have a listener with `oldCluster`, in order.
#[must_use]
pub fn shifting_balancers(topology: &Topology) -> Vec<ResourceId> {
    let balancers = topology.manifest.spec.load_balancers.iter();
    let machines: BTreeSet<_> = balancers
        .filter(|it| it.roles.iter().any(|role| role.old_cluster.is_some()))
        .flat_map(|it| topology.load_balancer_nodes(it))
        .map(|node| node.id.clone())
        .collect();
    machines.into_iter().collect()
}
