//! The types of a `Cluster` manifest: the one source of its decoding and of its JSON Schema.
//!
//! Field docs are what an editor shows. References between parts are by name.

mod control_plane;
mod data_set;
mod distance;
mod egress;
mod etcd;
mod failover;
mod firewall;
mod kubernetes;
mod load_balancer;
mod maintenance;
mod need;
mod network;
mod node_pool;
mod node_timers;
mod orchestrator;
mod provider;
mod repair;
mod ssh;
mod toleration;
mod workload;
mod workload_object;

pub use control_plane::*;
pub use data_set::*;
pub use distance::*;
pub use egress::*;
pub use etcd::*;
pub use failover::*;
pub use firewall::*;
pub use kubernetes::*;
pub use load_balancer::*;
pub use maintenance::*;
pub use need::*;
pub use network::*;
pub use node_pool::*;
pub use node_timers::*;
pub use orchestrator::*;
pub use provider::*;
pub use repair::*;
pub use ssh::*;
pub use toleration::*;
pub use workload::*;
pub use workload_object::*;

use quorate_placement::PodTemplate;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A Quorate manifest: one Kubernetes cluster across several providers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Manifest {
    /// Always `quorate.dev/v1`.
    pub api_version: ApiVersion,
    /// Always `Cluster`.
    pub kind: ManifestKind,
    /// What the cluster is called.
    pub metadata: Metadata,
    /// What it consists of.
    pub spec: Cluster,
}

/// The version of the manifest format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ApiVersion {
    /// The only version so far.
    #[serde(rename = "quorate.dev/v1")]
    V1,
}

/// The kind of the document.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Kind")]
pub enum ManifestKind {
    /// A cluster.
    Cluster,
}

/// What the cluster is called.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Metadata {
    /// A DNS label of at most 28 characters: it begins the name of every machine.
    pub name: String,
    /// The name with which the cluster was created, if it was renamed. Its machines and its state keep that one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_name: Option<String>,
}

/// The cluster itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Cluster {
    /// `true`: no machine or DNS name is removed until a person confirms the plan; repairs and autoscaling
    /// need no confirmation. The state remembers it: only `false` lifts it, and leaving it out does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protect: Option<bool>,
    /// Confirms one plan with removals, by the code that Quorate prints for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirm: Option<String>,
    /// `quorate run` changes and repairs nothing. Snapshots, health checks and metrics go on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// Kubernetes, its network plugin and its etcd. Without it: machines joined by a mesh, and
    /// nothing on them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes: Option<Kubernetes>,
    /// Where machines and DNS records come from.
    pub providers: Vec<Provider>,
    /// Groups of equal nodes.
    pub node_pools: Vec<NodePool>,
    /// How machines are logged into.
    #[serde(default)]
    pub ssh: Ssh,
    /// What may be reached from outside of the mesh, and from where. Without it, your own servers
    /// (`static`) close only what the cluster itself opens there; with it, also `{}`, they close
    /// everything else like all machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub firewall: Option<Firewall>,
    /// How machines reach package sources and registries: a proxy, name servers.
    #[serde(default, skip_serializing_if = "Egress::is_default")]
    pub egress: Egress,
    /// The WireGuard network that joins all nodes.
    #[serde(default)]
    pub mesh: Mesh,
    /// With it, also `{}`, traffic leaves lost nodes and broken paths within seconds. Without it, Kubernetes
    /// needs about a minute for a node, and never notices a path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failover: Option<Failover>,
    /// Entry points in front of the API servers and of the workers.
    #[serde(default)]
    pub load_balancers: Vec<LoadBalancer>,
    /// Names under which the load balancers are found.
    #[serde(default)]
    pub dns: Vec<Dns>,
    /// Replicated storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage: Option<Storage>,
    /// Data that Quorate may destroy or interrupt. Without it: none.
    #[serde(default, skip_serializing_if = "VolumeConsent::is_empty")]
    pub volumes: VolumeConsent,
    /// How many broken machines are repaired at a time, and how many are an outage.
    #[serde(default, skip_serializing_if = "Repair::is_default")]
    pub repair: Repair,
    /// Reboots and security updates of machines. Without it, Quorate never reboots one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Maintenance>,
    /// Where `quorate run` runs, for simulation and planning. Without it: at a place that no failure hits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orchestrator: Option<OrchestratorPlaces>,
    /// Machines of the cluster that do the work of `quorate run` while no other command has the state. The state
    /// has to be in a bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standbys: Option<Standbys>,
    /// What will run here, for simulation and planning.
    #[serde(default)]
    pub workloads: Vec<Workload>,
    /// Files and folders with your own Deployments, StatefulSets, DaemonSets and Jobs, relative to the
    /// manifest. An entry of `workloads` with the name of one of them adds what it does not say, such as
    /// `traffic` and `needs`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub workloads_from: Vec<String>,
    /// The pods of the DaemonSets in `workloadsFrom`. Only Quorate writes this, into the manifests of
    /// shrunk failures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<BTreeMap<String, serde_json::Value>>")]
    pub daemon_sets: Vec<Arc<PodTemplate>>,
    /// What the cluster must survive, and how well.
    #[serde(default)]
    pub resilience: Resilience,
    /// Measured round trips between places, which count before those of the catalogue. `--data` of
    /// the commands puts a file's rows here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub distances: Vec<Distance>,
}

impl Cluster {
    /// Whether a dead address leaves the answers for names at this provider by itself. A name server
    /// that takes updates (RFC 2136) says what it was told.
    #[must_use]
    pub fn checks_addresses(&self, provider: &str) -> bool {
        let mut providers = self.providers.iter();
        let keeper = providers.find(|known| known.name == provider);
        keeper.is_none_or(|keeper| keeper.kind != ProviderKind::Rfc2136)
    }

    /// The names of providers that this version can only plan and simulate.
    pub fn providers_without_adapter(&self) -> impl Iterator<Item = &str> {
        let without = |provider: &&Provider| !ProviderKind::WITH_ADAPTER.contains(&provider.kind);
        let providers = self.providers.iter().filter(without);
        providers.map(|provider| provider.name.as_str())
    }
}
