//! Node pools: groups of identical nodes, with their roles and capacity.

use super::{HostFile, StaticHost, SysctlValue};
use crate::units::{Bytes, Cpu, Money};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::num::NonZeroU32;

/// A group of nodes with the same configuration.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodePool {
    /// The name of the pool, a DNS label of at most 20 characters.
    pub name: String,
    /// The original name of the pool, if it was renamed. Its machines and nodes keep the original
    /// name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous_name: Option<String>,
    /// Overrides `spec.protect` for the machines of this pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protect: Option<bool>,
    /// If `false`, the failover agents never use these machines as relay nodes. A relay node can
    /// read the traffic that it forwards.
    #[serde(rename = "detourHub", default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("x-alias" = "relayNode"))]
    pub relay_node: Option<bool>,
    /// The provider's name.
    pub provider: String,
    /// The provider's region; required except for static hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// The zone within the region. By default, nodes are distributed round-robin across the zones
    /// of the region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The zones across which nodes are distributed round-robin, as an alternative to `zone`. If a
    /// zone is out of capacity, a new machine is created in the next one. Plans and reports treat
    /// the zone of these nodes as unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub zones: Vec<String>,
    /// The provider's machine type; required except for static hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine_type: Option<String>,
    /// Fallback machine types, which are tried in order if `machineType` is out of capacity. Plans,
    /// reports and simulations assume `machineType`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub machine_types: Vec<String>,
    /// The provider's image; required except for static hosts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The number of nodes. Set exactly one of `count`, `autoscale` and `hosts`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub count: Option<u32>,
    /// The minimum and maximum number of nodes for autoscaling. If the first machine of an unknown
    /// type is too small for a pod, or nodes still lack their GPUs after 15 minutes, the pool does
    /// not scale up for that pod again until the manifest changes or Quorate restarts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub autoscale: Option<Autoscale>,
    /// The existing hosts of the pool, for providers of type `static`.
    #[serde(default)]
    pub hosts: Vec<StaticHost>,
    /// The roles of the nodes. Without Kubernetes, machines have no roles and only join the mesh.
    #[serde(default)]
    pub roles: Vec<Role>,
    /// Kubernetes labels. They can include labels that a kubelet cannot set itself, such as
    /// `node-role.kubernetes.io/infra`. You cannot override `quorate.dev/provider` or
    /// `quorate.dev/pool`.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// Kubernetes annotations.
    #[serde(default)]
    pub annotations: BTreeMap<String, String>,
    /// Kubernetes taints.
    #[serde(default)]
    pub taints: Vec<Taint>,
    /// Uses spot machines, which the provider may reclaim at any time.
    #[serde(default)]
    pub spot: bool,
    /// If `false`, the machines have no public address, and reach the internet through the NAT of an
    /// existing subnet. Changing it replaces the machines. Defaults to `true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_address: Option<bool>,
    /// Enables Secure Boot at AWS, Azure and Google Cloud. The image must support it. Changing it
    /// replaces the machines.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub secure_boot: bool,
    /// The size of the boot disk, such as `100Gi`. Changing it replaces the machines. At CloudRift,
    /// DigitalOcean and Hetzner, the machine type determines the size, and this field changes no machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub system_disk: Option<Bytes>,
    /// Additional disks for new machines at AWS, Azure, Exoscale, Google Cloud, Hetzner, OCI, OpenStack and Verda.
    /// Longhorn uses the first disk, and the others stay empty.
    #[serde(default)]
    pub disks: Vec<Disk>,
    /// The GPUs to attach to each machine of an N1 type at Google Cloud. Changing them replaces the
    /// machines. Also declare them in `extendedResources`, so that Quorate counts them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gpus: Option<AttachedGpus>,
    /// Packages of the Linux distribution to install. A package that is removed from the list stays installed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// Files to write on the machines. Removing an entry restores what was at its path before.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<HostFile>,
    /// Kernel parameters, such as `vm.max_map_count: 262144`. Removing an entry restores the
    /// previous value. Unless you set them, nodes get at least 8192 for
    /// `fs.inotify.max_user_instances` and 524288 for `fs.inotify.max_user_watches`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sysctls: BTreeMap<String, SysctlValue>,
    /// Kernel modules to load. A module that is removed from the list stays loaded until the next reboot.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kernel_modules: Vec<String>,
    /// The CPU and memory of each node, if Quorate does not know the machine type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<Resources>,
    /// The monthly price of one machine, such as `45.90 EUR`. Reports and plans use it instead of
    /// the price tables. For `static` and `libvirt` providers, it includes traffic unless
    /// `egress.csv` has a price for that traffic.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monthly_price: Option<Money>,
    /// The extended resources of each node, as its device plugin reports them, such as
    /// `nvidia.com/gpu: 1`. Quorate uses them in its calculations, but does not install the plugin.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extended_resources: BTreeMap<String, u64>,
}

impl NodePool {
    /// The minimum and maximum number of nodes in the pool.
    #[must_use]
    pub fn node_range(&self) -> (u64, u64) {
        match (self.count, self.autoscale) {
            (Some(count), _) => (count.into(), count.into()),
            (None, Some(bounds)) => (bounds.min.into(), bounds.max.into()),
            (None, None) => (self.hosts.len() as u64, self.hosts.len() as u64),
        }
    }

    /// Returns whether Quorate creates the pool's machines without a public address.
    #[must_use]
    pub fn is_private(&self) -> bool {
        self.public_address == Some(false)
    }

    /// Whether the pool's nodes can run pods that have no tolerations.
    #[must_use]
    pub fn takes_pods(&self) -> bool {
        let admits = |taint: &Taint| taint.effect == TaintEffect::PreferNoSchedule;
        self.roles.contains(&Role::Worker) && self.taints.iter().all(admits)
    }

    /// The existing hosts, each with its number in the pool.
    pub fn numbered_hosts(&self) -> impl Iterator<Item = (u32, &StaticHost)> {
        let numbered = (1..).zip(&self.hosts);
        numbered.map(|(position, host)| (host.number.map_or(position, NonZeroU32::get), host))
    }
}

/// The size limits of an autoscaled pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Autoscale {
    /// The minimum number of nodes, which is also the initial size.
    pub min: u32,
    /// The maximum number of nodes.
    pub max: u32,
}

/// The role of a node.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Runs an API server, the controller manager, the scheduler and an etcd member.
    ControlPlane,
    /// Runs workloads.
    Worker,
    /// Runs load balancers.
    LoadBalancer,
}

/// Formats the role as in a manifest.
impl std::fmt::Display for Role {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serialize(f)
    }
}

/// A Kubernetes taint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Taint {
    /// The key of the taint.
    pub key: String,
    /// The value, as a string.
    #[serde(default)]
    pub value: String,
    /// The effect on pods that do not tolerate the taint.
    pub effect: TaintEffect,
}

/// The effect of a taint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum TaintEffect {
    /// New pods are not scheduled on the node.
    NoSchedule,
    /// New pods are scheduled on the node only if no other node fits.
    PreferNoSchedule,
    /// New pods are not scheduled on the node, and running pods are evicted.
    NoExecute,
}

/// An additional disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Disk {
    /// The size, such as `100Gi`.
    pub size: Bytes,
}

/// GPUs that are attached to a machine whose type includes none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct AttachedGpus {
    /// The provider's accelerator type, such as `nvidia-tesla-t4`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The number of GPUs of each machine.
    pub count: NonZeroU32,
}

/// CPU and memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Resources {
    /// The number of CPU cores.
    pub cpu: Cpu,
    /// The amount of memory.
    pub memory: Bytes,
}
