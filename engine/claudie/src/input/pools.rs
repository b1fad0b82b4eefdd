//! Claudie's node pools: dynamic pools of machines to create, and static pools of existing machines.

use super::or_default;
use super::provider::SecretRef;
use quorate_manifest::manifest::TaintEffect;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Debug, Clone, PartialEq, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct NodePools {
    /// Machines to be made.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<DynamicPool>>")]
    pub(crate) dynamic: Vec<DynamicPool>,
    /// Machines that exist.
    #[serde(default, rename = "static", deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<StaticPool>>")]
    pub(crate) fixed: Vec<StaticPool>,
}

#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct DynamicPool {
    /// At most 14 characters.
    pub(crate) name: String,
    /// Where the machines are made.
    pub(crate) provider_spec: ProviderSpec,
    /// How many; or `autoscaler`.
    pub(crate) count: Option<i32>,
    /// Between how many.
    pub(crate) autoscaler: Option<Autoscaler>,
    /// Machine type.
    pub(crate) server_type: String,
    /// Image.
    pub(crate) image: String,
    /// Of the additional disk, in GB; 0 for none, by default 50.
    pub(crate) storage_disk_size: Option<i32>,
    /// What a machine can hold.
    pub(crate) machine_spec: Option<MachineSpec>,
    /// Kubernetes labels.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    pub(crate) labels: BTreeMap<String, String>,
    /// Kubernetes annotations.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    pub(crate) annotations: BTreeMap<String, String>,
    /// Kubernetes taints.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<ClaudieTaint>>")]
    pub(crate) taints: Vec<ClaudieTaint>,
    /// Machines that may be taken back.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<bool>")]
    pub(crate) spot: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ProviderSpec {
    /// The provider's name.
    pub(crate) name: String,
    /// Region.
    pub(crate) region: String,
    /// Zone; by default the region's zones in turn.
    pub(crate) zone: Option<String>,
    /// For OpenStack: the network with public addresses.
    pub(crate) external_network_name: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Autoscaler {
    /// At least so many.
    #[serde(default)]
    pub(crate) min: i32,
    /// At most so many.
    #[serde(default)]
    pub(crate) max: i32,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct MachineSpec {
    /// Cores.
    pub(crate) cpu_count: Option<i32>,
    /// Memory in GB.
    pub(crate) memory: Option<i32>,
    /// GPUs.
    pub(crate) nvidia_gpu_count: Option<i32>,
    /// The older name for the number of GPUs.
    pub(crate) nvidia_gpu: Option<i32>,
    /// Which GPU.
    pub(crate) nvidia_gpu_type: Option<String>,
}

impl MachineSpec {
    /// The number of requested GPUs: `nvidiaGpuCount`, or the older `nvidiaGpu` if that is missing or 0.
    pub(crate) fn gpus(&self) -> i32 {
        let newer = self.nvidia_gpu_count.filter(|count| *count != 0);
        newer.or(self.nvidia_gpu).unwrap_or(0)
    }
}

#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Taint")]
pub(crate) struct ClaudieTaint {
    /// Key.
    pub(crate) key: String,
    /// Value.
    #[serde(default)]
    pub(crate) value: String,
    /// What it does.
    pub(crate) effect: TaintEffect,
    /// When it was set.
    pub(crate) time_added: Option<Value>,
}

#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StaticPool {
    /// At most 14 characters.
    pub(crate) name: String,
    /// The machines.
    pub(crate) nodes: Vec<StaticNode>,
    /// Where sshd listens.
    pub(crate) ssh_port: Option<i32>,
    /// Kubernetes labels.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    pub(crate) labels: BTreeMap<String, String>,
    /// Kubernetes annotations.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<BTreeMap<String, String>>")]
    pub(crate) annotations: BTreeMap<String, String>,
    /// Kubernetes taints.
    #[serde(default, deserialize_with = "or_default")]
    #[schemars(with = "Option<Vec<ClaudieTaint>>")]
    pub(crate) taints: Vec<ClaudieTaint>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct StaticNode {
    /// Its address.
    pub(crate) endpoint: String,
    /// Who logs in; by default root.
    pub(crate) username: Option<String>,
    /// The Secret with the ssh key.
    pub(crate) secret_ref: SecretRef,
}
