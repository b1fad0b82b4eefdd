//! The types of a `Cluster` manifest, from which both its decoder and its JSON Schema are derived.
//!
//! Editors show the doc comments of the fields. Parts of a manifest refer to each other by name.

mod addon;
mod budget;
mod builtin;
mod control_plane;
mod data_set;
mod distance;
mod egress;
mod etcd;
mod failover;
mod firewall;
mod host_settings;
mod kubernetes;
mod load_balancer;
mod maintenance;
mod migration;
mod need;
mod network;
mod node_pool;
mod node_timers;
mod orchestrator;
mod provider;
mod repair;
mod service_routing;
mod spread;
mod ssh;
mod toleration;
mod volume_backups;
mod workload;
mod workload_object;
mod workload_source;

pub use addon::*;
pub use budget::*;
pub use builtin::*;
pub use control_plane::*;
pub use data_set::*;
pub use distance::*;
pub use egress::*;
pub use etcd::*;
pub use failover::*;
pub use firewall::*;
pub use host_settings::*;
pub use kubernetes::*;
pub use load_balancer::*;
pub use maintenance::*;
pub use migration::*;
pub use need::*;
pub use network::*;
pub use node_pool::*;
pub use node_timers::*;
pub use orchestrator::*;
pub use provider::*;
pub use repair::*;
pub use service_routing::*;
pub use spread::*;
pub use ssh::*;
pub use toleration::*;
pub use volume_backups::*;
pub use workload::*;
pub use workload_object::*;
pub use workload_source::*;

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
    /// The identity of the cluster.
    pub metadata: Metadata,
    /// The desired state of the cluster.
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

/// The identity of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Metadata {
    /// The name of the cluster, a DNS label of at most 28 characters. It is the prefix of every
    /// machine name.
    pub name: String,
    /// The original name of the cluster, if it was renamed. Its machines and its state keep the
    /// original name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_name: Option<String>,
}

/// The desired state of the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Cluster {
    /// If `true`, no machine or DNS record is deleted until a person confirms the plan. Repairs and
    /// autoscaling need no confirmation. The setting is stored in the state, so removing the field
    /// does not turn it off; only `false` does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protect: Option<bool>,
    /// The confirmation code that Quorate prints for a plan with deletions. It approves only that
    /// plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirm: Option<String>,
    /// If `true`, `quorate run` makes no changes and no repairs. Snapshots, health checks and
    /// metrics continue.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// The settings of Kubernetes, its network plugin and etcd. If omitted, Quorate only provisions
    /// machines and connects them with a mesh.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes: Option<Kubernetes>,
    /// The providers of machines and DNS records.
    pub providers: Vec<Provider>,
    /// Groups of nodes with the same configuration.
    pub node_pools: Vec<NodePool>,
    /// The settings for SSH access to machines.
    #[serde(default)]
    pub ssh: Ssh,
    /// The ports that are reachable from outside the mesh, and the allowed source addresses. If
    /// omitted, existing hosts (`static`) block only the ports that the cluster itself opens. If
    /// set, even to `{}`, they also block all other ports, as other machines do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub firewall: Option<Firewall>,
    /// The proxy and DNS resolvers that machines use to reach package sources and registries.
    #[serde(default, skip_serializing_if = "Egress::is_default")]
    pub egress: Egress,
    /// The WireGuard network that connects all nodes.
    #[serde(default)]
    pub mesh: Mesh,
    /// If set, even to `{}`, traffic moves away from failed nodes and network paths within seconds.
    /// If omitted, Kubernetes takes about a minute to detect a failed node, and never detects a
    /// failed path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failover: Option<Failover>,
    /// With `PreferSameProvider`, load balancers and Services send traffic to nodes and pods at the
    /// caller's provider, unless that would overload them. If omitted, traffic is distributed
    /// evenly across all providers. API listeners, and listeners with `stickySessions` or
    /// `oldCluster`, prefer no provider. A provider can have eight zones, and eight nodes in zones
    /// whose names another provider also uses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub traffic_distribution: Option<ClusterTrafficDistribution>,
    /// The load balancers for the API servers and the worker nodes.
    #[serde(default)]
    pub load_balancers: Vec<LoadBalancer>,
    /// The DNS records that point to the load balancers.
    #[serde(default)]
    pub dns: Vec<Dns>,
    /// How data and traffic move from an existing cluster to this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub migration: Option<Migration>,
    /// Replicated storage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage: Option<Storage>,
    /// The data that Quorate may destroy or make temporarily unavailable. By default, all data is
    /// protected.
    #[serde(default, skip_serializing_if = "VolumeConsent::is_empty")]
    pub volumes: VolumeConsent,
    /// Scheduled backups of local volumes to an S3-compatible bucket. If omitted, the data of a local
    /// volume is lost with its machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume_backups: Option<VolumeBackups>,
    /// Limits for automatic repair: how many machines are repaired at a time, and how many
    /// unreachable machines count as an outage.
    #[serde(default, skip_serializing_if = "Repair::is_default")]
    pub repair: Repair,
    /// Reboots and security updates of machines. If omitted, Quorate never reboots a machine for
    /// maintenance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<Maintenance>,
    /// The location of `quorate run`, for simulation and planning. If omitted, no failure affects
    /// it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orchestrator: Option<OrchestratorPlaces>,
    /// Machines of the cluster that do the work of `quorate run` while no other command holds the
    /// state lock. The state must be stored in a bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standbys: Option<Standbys>,
    /// Kubernetes objects and Helm charts to install, in this order. Quorate waits until each is
    /// ready. An add-on that you remove from this list stays in the cluster.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addons: Vec<Addon>,
    /// The workloads that will run in the cluster, for simulation and planning.
    #[serde(default)]
    pub workloads: Vec<Workload>,
    /// Files and directories that contain your Deployments, StatefulSets, DaemonSets and Jobs,
    /// relative to the manifest. A `workloads` entry with the same name as an object adds
    /// information to it, such as `traffic` and `needs`. A directory is read recursively, except
    /// for hidden files. The files can total at most 64 MiB.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub workloads_from: Vec<WorkloadSource>,
    /// The pod templates of the DaemonSets in `workloadsFrom`. Only Quorate sets this field, in the
    /// manifest that it writes when it shrinks a failed run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<BTreeMap<String, serde_json::Value>>")]
    pub daemon_sets: Vec<Arc<PodTemplate>>,
    /// What Quorate does not understand in `workloadsFrom`. Only Quorate sets this field, in the
    /// manifest that it writes when it shrinks a failed run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<BTreeMap<String, serde_json::Value>>")]
    pub unknown: Vec<UnknownInput>,
    /// What has to be true of the fields and kinds in `workloadsFrom` that are not evaluated. Only
    /// Quorate sets this field, in the manifest that it writes when it shrinks a failed run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub assumptions: Vec<String>,
    /// The failures that the cluster must survive, and its recovery and availability objectives.
    #[serde(default)]
    pub resilience: Resilience,
    /// Measured round-trip times between locations. They override the built-in catalog. The
    /// `--data` flag adds the rows of a file to this list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub distances: Vec<Distance>,
}

impl Cluster {
    /// Whether a failed address can be removed automatically from this DNS provider's answers. A name server that takes
    /// dynamic updates (RFC 2136) only serves the records that it was given.
    #[must_use]
    pub fn checks_addresses(&self, provider: &str) -> bool {
        let mut providers = self.providers.iter();
        let found = providers.find(|it| it.name == provider);
        found.is_none_or(|found| found.kind != ProviderKind::Rfc2136)
    }

    /// Whether a built-in add-on is turned on.
    #[must_use]
    pub fn has_builtin(&self, builtin: Builtin) -> bool {
        let kubernetes = self.kubernetes.as_ref();
        kubernetes.is_some_and(|it| it.builtin(builtin).is_some())
    }

    /// The built-in add-ons that are turned on, in the order of installation.
    pub fn builtins(&self) -> impl Iterator<Item = Builtin> {
        Builtin::ALL.into_iter().filter(|it| self.has_builtin(*it))
    }

    /// The namespaces that are always exempt from pod security: those of Kubernetes, the network
    /// plugin and the storage.
    #[must_use]
    pub fn own_namespaces(&self) -> Vec<&'static str> {
        let plugin = self.kubernetes.as_ref().and_then(|it| match it.cni.name {
            CniName::Flannel => Some("kube-flannel"),
            CniName::Calico | CniName::Cilium | CniName::Bridge => None,
        });
        let storage = self.storage.as_ref().map(|storage| match storage.engine {
            StorageEngine::Longhorn => "longhorn-system",
            StorageEngine::RookCeph => "rook-ceph",
        });
        let all = [Some("kube-system"), plugin, storage];
        all.into_iter().flatten().collect()
    }
}
