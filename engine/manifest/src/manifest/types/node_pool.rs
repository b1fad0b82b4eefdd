//! Node pools: groups of equal nodes, and what these nodes do and can hold.

use super::StaticHost;
use crate::units::{Bytes, Cpu};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::num::NonZeroU32;

/// A group of equal nodes.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodePool {
    /// A DNS label of at most 20 characters.
    pub name: String,
    /// The name with which the pool was created, if it was renamed. Its machines and nodes keep that one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_name: Option<String>,
    /// As `spec.protect`, for the machines of this pool. It counts before that of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protect: Option<bool>,
    /// With `false`, no detour of the failover agents leads through these machines. A hub can read what it passes on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detour_hub: Option<bool>,
    /// The provider's name.
    pub provider: String,
    /// The provider's region; required except for static hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The zone in the region; by default nodes are spread over its zones in turn.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// In place of `zone`: nodes take turns in these zones, and a new machine is made in the next one if
    /// its own is sold out. Plans and reports do not know the zone of such a node.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<String>,
    /// The provider's machine type; required except for static hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine_type: Option<String>,
    /// Further types, in their order, for a new machine if `machineType` is sold out. Plans, reports and
    /// simulations count with `machineType`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub machine_types: Vec<String>,
    /// The provider's image; required except for static hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// How many nodes; or `autoscale`; or `hosts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u32>,
    /// Between how many nodes the pool may grow and shrink.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub autoscale: Option<Autoscale>,
    /// Machines that exist already (providers of type `static`).
    #[serde(default)]
    pub hosts: Vec<StaticHost>,
    /// What the nodes do. Without Kubernetes they do nothing but be part of the mesh.
    #[serde(default)]
    pub roles: Vec<Role>,
    /// Kubernetes labels.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Kubernetes annotations.
    #[serde(default)]
    pub annotations: BTreeMap<String, String>,
    /// Kubernetes taints.
    #[serde(default)]
    pub taints: Vec<Taint>,
    /// Machines that the provider may take back at any time.
    #[serde(default)]
    pub spot: bool,
    /// Additional disks of new machines, at AWS, Azure, Google Cloud and OpenStack. Longhorn gets the first
    /// one; the others stay empty.
    #[serde(default)]
    pub disks: Vec<Disk>,
    /// What a node can hold, where the machine type is not known to Quorate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<Resources>,
    /// What else a node offers to pods, as its device plugin reports it: `nvidia.com/gpu: 1`. Quorate
    /// counts with it, and installs nothing.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extended_resources: BTreeMap<String, u64>,
}

impl NodePool {
    /// The smallest and the largest number of nodes it may have.
    #[must_use]
    pub fn node_range(&self) -> (u64, u64) {
        match (self.count, self.autoscale) {
            (Some(count), _) => (count.into(), count.into()),
            (None, Some(bounds)) => (bounds.min.into(), bounds.max.into()),
            (None, None) => (self.hosts.len() as u64, self.hosts.len() as u64),
        }
    }

    /// Whether its nodes run pods that tolerate no taint.
    #[must_use]
    pub fn takes_pods(&self) -> bool {
        let admits = |taint: &Taint| taint.effect == TaintEffect::PreferNoSchedule;
        self.roles.contains(&Role::Worker) && self.taints.iter().all(admits)
    }

    /// The hosts that exist already, each with its number in the pool.
    pub fn numbered_hosts(&self) -> impl Iterator<Item = (u32, &StaticHost)> {
        let placed = (1..).zip(&self.hosts);
        placed.map(|(place, host)| (host.number.map_or(place, NonZeroU32::get), host))
    }
}

/// Bounds of a pool that grows with demand.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Autoscale {
    /// At least so many nodes; also the size at the start.
    pub min: u32,
    /// At most so many nodes.
    pub max: u32,
}

/// What a node does.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// API server, controllers, scheduler and an etcd member.
    ControlPlane,
    /// Runs workloads.
    Worker,
    /// Entry point.
    LoadBalancer,
}

/// The word that manifests use.
impl std::fmt::Display for Role {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serialize(f)
    }
}

/// A Kubernetes taint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Taint {
    /// Its key.
    pub key: String,
    /// Its value.
    #[serde(default)]
    pub value: String,
    /// What it does to pods without a toleration.
    pub effect: TaintEffect,
}

/// What a taint does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TaintEffect {
    /// Nothing new is put there.
    NoSchedule,
    /// Only if there is no other place.
    PreferNoSchedule,
    /// What is there must go.
    NoExecute,
}

/// An additional disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Disk {
    /// Its size.
    pub size: Bytes,
}

/// CPU and memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Resources {
    /// Cores.
    pub cpu: Cpu,
    /// Memory.
    pub memory: Bytes,
}
