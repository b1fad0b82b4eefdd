//! What providers, machines and the cluster report about themselves.

use super::policies::UnenforcedPolicies;
use super::software::SoftwareReport;
use super::{
    AddonsView, BlockingBudget, CaReport, CertificateAge, CertificateReport, ClusterCa, DataView,
    PodRisks, PodsView, StateSerial,
};
use crate::mesh::MeshKey;
use crate::resource::{Kind, NodeSettings, ResourceId};
use ipnet::Ipv4Net;
use quorate_manifest::manifest::{CniName, Kubernetes};
use quorate_placement::Taint;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A resource at a provider, as its API shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderResource {
    /// The resource id, from the ownership label.
    pub id: ResourceId,
    /// Its kind.
    pub kind: Kind,
    /// The provider's own id.
    #[serde(rename = "external")]
    pub provider_id: String,
    /// The fingerprint of the spec that it was created from, read from its label.
    pub fingerprint: u64,
    /// Its state.
    pub state: MachineState,
    /// Whether it is a stopped machine whose processes cannot resume: it is neither still stopping nor suspended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub powered_off: bool,
    /// Whether it is a machine whose deletion was interrupted, and which its provider does not go on to delete by itself.
    /// Its state is [`MachineState::Error`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub partly_deleted: bool,
    /// Public address, where it has one.
    pub address: Option<Ipv4Addr>,
    /// Address in the provider's private network, where it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private: Option<Ipv4Addr>,
    /// The SSH host key that the machine was created with, as in an OpenSSH public key file. `None` if the provider
    /// cannot install a host key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_key: Option<String>,
    /// Fields of its spec as the provider's API shows them, by name. A difference is drift. Fields
    /// that the API does not show are left out.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fields: BTreeMap<String, String>,
}

impl ProviderResource {
    /// The field of a record set that is `true` while the zone is delegated to its provider. Present only for a zone
    /// that the manifest no longer assigns to this provider.
    pub const DELEGATED: &'static str = "delegated";

    /// The field of a machine with the sizes of its additional disks in GiB, as a JSON array. Only list calls return
    /// it, and without it the disks are unknown. It does not count as drift.
    pub const DISKS: &'static str = "disks_gib";

    /// The field of a network that lists the additional disks in the network's region that belong to no machine.
    pub const KEPT_DISKS: &'static str = "kept_disks";

    /// The field that lists the manifest's tags that are missing from the resource or should be removed from it. It is
    /// absent if there are none.
    pub const OUTDATED_TAGS: &'static str = "outdated_tags";

    /// Returns the CIDR range of a network, if the provider reports it.
    #[must_use]
    pub fn range(&self) -> Option<Ipv4Net> {
        let range: Ipv4Net = self.fields.get("cidr")?.parse().ok()?;
        Some(range.trunc())
    }
}

/// The state of a resource at a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MachineState {
    /// Accepted, and not usable yet.
    Building,
    /// Usable. Resources other than machines are always in this state.
    Running,
    /// Powered off.
    Stopped,
    /// Failed, and will not start.
    Error,
}

/// What is installed and running on a machine.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MachineReport {
    /// Fingerprints of the installed specs, in order of kind.
    pub installed: Vec<(Kind, u64)>,
    /// Whether the machine has the file that marks it as part of this cluster. The file shows that Quorate has started
    /// to prepare the machine, even if nothing is installed yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marked: bool,
    /// Whether the machine has no packet filter yet, because an older release of Quorate set up its mesh interface.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unfiltered: bool,
    /// The public key of its mesh interface, where it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mesh_key: Option<MeshKey>,
    /// The mesh address it was given, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mesh_address: Option<Ipv4Addr>,
    /// The run that last changed the machine. `None` if only an earlier release has changed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub serial: Option<Box<StateSerial>>,
    /// The certificates of its control plane, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificates: Option<CertificateReport>,
    /// Whether a renewal of those certificates is in progress.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_renewing: bool,
    /// The age of its kubelet's serving certificate, if the cluster issues one. A missing one counts as expired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubelet_certificate: Option<CertificateAge>,
    /// The CAs that it trusts, if it is a node.
    #[serde(
        rename = "authorities",
        default,
        skip_serializing_if = "Option::is_none"
    )]
    pub cas: Option<CaReport>,
    /// Its pending maintenance, if the manifest has a maintenance window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub maintenance: Option<MaintenanceReport>,
    /// The manifest's Kubernetes settings that are applied to the machine, if it is a node.
    #[serde(default, skip_serializing_if = "NodeSettings::is_empty")]
    pub settings: NodeSettings,
    /// Its registries, packages, files, sysctls and kernel modules: see [`crate::host_settings`].
    #[serde(default, skip_serializing_if = "NodeSettings::is_empty")]
    pub host_settings: Box<NodeSettings>,
    /// The versions of its agents, and the updates of its operating system that have not taken effect.
    #[serde(default, skip_serializing_if = "SoftwareReport::is_empty")]
    pub software: Box<SoftwareReport>,
    /// Notes for the user about a change, one sentence each; empty after a read.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    pub notes: Box<[String]>,
}

/// The pending operating system maintenance of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MaintenanceReport {
    /// Whether it needs a reboot, because it still uses files that updates have replaced.
    pub reboot: bool,
    /// The number of missing security updates, if the manifest enables them.
    pub updates: u32,
    /// Whether Quorate has started a reboot, and the node is not back in service yet.
    #[serde(rename = "begun")]
    pub reboot_started: bool,
    /// When the maintenance window opens, in seconds since the Unix epoch, or since the start of a simulated world.
    /// `None` if it is open now.
    pub opens_s: Option<u64>,
}

/// The state of etcd and Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ClusterView {
    /// The members of etcd.
    pub members: Vec<MemberView>,
    /// The Kubernetes nodes.
    pub nodes: Vec<NodeView>,
    /// The number of pods that the scheduler cannot place.
    pub pending_pods: u32,
    /// All pods, if the call requests them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pods: Option<Box<PodsView>>,
    /// Fingerprint of the installed replicated storage, if any.
    pub storage: Option<u64>,
    /// The cluster's add-ons.
    #[serde(default, skip_serializing_if = "AddonsView::is_empty")]
    pub addons: Box<AddonsView>,
    /// The cluster's volumes and their replicas.
    #[serde(default, skip_serializing_if = "DataView::is_empty")]
    pub data: Box<DataView>,
    /// What the cluster's pods can lose besides the data of their PersistentVolumes.
    #[serde(default, skip_serializing_if = "PodRisks::is_empty")]
    pub pod_risks: Box<PodRisks>,
    /// The state of CoreDNS. `None` if it is not installed, or if the Kubernetes release does not support a CoreDNS pod
    /// on each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dns: Option<ClusterDns>,
    /// The nodes that do not enforce the cluster's NetworkPolicies, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unenforced_policies: Option<Box<UnenforcedPolicies>>,
    /// The cluster's address ranges and network plugin, if they were read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<ClusterNetwork>,
    /// The cluster's CAs, as reported by the control plane node that was queried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<Box<ClusterCa>>,
    /// The CAs that are about to replace `ca`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_ca: Option<Box<ClusterCa>>,
}

/// CoreDNS, which resolves names inside a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterDns {
    /// The machines with a ready CoreDNS pod, sorted.
    pub machines: Box<[ResourceId]>,
    /// Whether every node gets a CoreDNS pod with kubeadm's current settings, and queries that pod first.
    pub on_each_node: bool,
}

/// The network of a Kubernetes cluster, which cannot change after creation. A field is `None` if it is unknown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ClusterNetwork {
    /// Addresses of pods.
    pub pods: Option<Ipv4Net>,
    /// Addresses of services.
    pub services: Option<Ipv4Net>,
    /// The network plugin.
    pub plugin: Option<CniName>,
}

impl ClusterNetwork {
    /// The network that a manifest describes.
    #[must_use]
    pub fn of(kubernetes: &Kubernetes) -> Self {
        Self {
            pods: Some(kubernetes.pod_cidr),
            services: Some(kubernetes.service_cidr),
            plugin: Some(kubernetes.cni.name),
        }
    }
}

impl ClusterView {
    /// Returns the machines with a working API server: control plane nodes that are healthy etcd voters.
    pub fn api_servers(&self) -> impl Iterator<Item = &ResourceId> {
        let voters = self.members.iter().filter(|it| it.healthy && !it.learner);
        voters.map(|member| &member.machine).filter(|machine| {
            let mut nodes = self.nodes.iter();
            nodes.any(|node| node.control_plane && node.machine == **machine)
        })
    }
}

/// A member of etcd.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberView {
    /// The machine that the member runs on, which is known even if the member has never started.
    pub machine: ResourceId,
    /// Whether the member is a learner, which has no vote.
    pub learner: bool,
    /// Whether the member has started at least once, and so has a name.
    pub started: bool,
    /// Whether the member has been connected for at least 5 s without a break (etcd's health interval).
    pub healthy: bool,
    /// Whether the member is the leader.
    pub leader: bool,
}

/// A Kubernetes node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeView {
    /// Its machine.
    pub machine: ResourceId,
    /// Whether its kubelet is renewing its lease.
    pub ready: bool,
    /// Whether it accepts new pods.
    pub schedulable: bool,
    /// Whether it is unschedulable because Quorate has drained it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub drained: bool,
    /// Whether it runs an API server.
    pub control_plane: bool,
    /// Version of its kubelet, such as `v1.35.2`; empty if unknown.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub version: String,
    /// The number of pods that a drain would evict.
    pub pods: u32,
    /// Its pods' requests as a share of its capacity, in thousandths: CPU or memory, whichever is larger.
    pub load_permille: u32,
    /// The disruption budgets that would block its drain, sorted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub budgets: Vec<BlockingBudget>,
    /// Its taints with the effect NoExecute.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub evicting_taints: Vec<Taint>,
    /// Whether the Node lacks its `providerID` or its instance type label.
    #[serde(default, skip_serializing_if = "MissingIdentity::is_nothing")]
    pub missing: MissingIdentity,
}

/// The fields that identify a Node's machine and are missing from the Node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct MissingIdentity {
    /// The Node has no `providerID`.
    pub provider_id: bool,
    /// The Node has no instance type label.
    pub instance_type: bool,
}

impl MissingIdentity {
    /// Whether nothing is missing.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        *self == Self::default()
    }
}
