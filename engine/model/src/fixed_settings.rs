//! Settings that cannot be changed after a cluster is created.
//!
//! Compares a manifest with the running cluster's manifest, or with what the cluster itself reports. `kubeadm` rereads
//! its settings at each upgrade, so a change would have no effect at first and cause damage later.

mod networks;
mod renames;

pub use networks::switched_networks;

use crate::call::ClusterNetwork;
use crate::graph::pod_subnet;
use crate::mesh::MeshPeer;
use crate::observation::Observation;
use ipnet::Ipv4Net;
use quorate_manifest::manifest::{CniName, Manifest, StorageEngine};
use renames::{renamed_cluster, renamed_dns_providers, renamed_pools};
use std::fmt;

/// A setting that a manifest changes although the running cluster must keep it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FixedSetting {
    /// Its path in the manifest.
    pub field: &'static str,
    /// Its value in the running cluster.
    pub running: String,
    /// Its value in the manifest.
    pub desired: String,
    /// The remedy, if there is a better one than creating a second cluster.
    remedy: Option<String>,
}

impl FixedSetting {
    /// Returns the remedy to show to the user.
    #[must_use]
    pub fn fix(&self) -> String {
        let Self {
            running, desired, ..
        } = self;
        self.remedy.clone().unwrap_or_else(|| {
            format!(
                "set it back to {running}; for {desired}, create a second cluster with another name and \
                 move the workloads there"
            )
        })
    }
}

/// Formats as `spec.mesh.cidr is 10.88.0.0/16 in the running cluster and cannot be changed to 10.99.0.0/16`.
impl fmt::Display for FixedSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            field,
            running,
            desired,
            ..
        } = self;
        write!(
            f,
            "{field} is {running} in the running cluster and cannot be changed to {desired}"
        )
    }
}

/// Returns the fixed settings in which the `desired` manifest differs from the `running` cluster's manifest.
#[must_use]
pub fn changed_fixed_settings(running: &Manifest, desired: &Manifest) -> Vec<FixedSetting> {
    let network = running.spec.kubernetes.as_ref().map(ClusterNetwork::of);
    let mut settings = changed_network(network.as_ref(), desired);
    settings.extend(renamed_cluster(&running.metadata.name, desired));
    let storage = running.spec.storage.as_ref();
    settings.extend(changed_storage(
        storage.map(|storage| storage.engine),
        desired,
    ));
    if !mesh_keeps_addresses(running, desired) {
        let range = running.spec.mesh.cidr.trunc().to_string();
        settings.push(changed_mesh(range, desired));
    }
    settings
}

/// Like [`changed_fixed_settings`], for a cluster whose manifest is unknown, such as an adopted one. The network is
/// read from the cluster's objects, and the mesh addresses from its machines.
#[must_use]
pub fn changed_observed_settings(observed: &Observation, desired: &Manifest) -> Vec<FixedSetting> {
    let network = observed.cluster().and_then(|view| view.network.as_ref());
    let mut settings = changed_network(network, desired);
    let engine = observed.cluster().and_then(|view| view.data.engine);
    settings.extend(changed_storage(engine, desired));
    settings.extend(networks::switched_observed_networks(observed, desired));
    let mut machines = observed.history.prepared.iter();
    let cluster = machines.find_map(|id| id.as_str().split('/').next());
    match cluster.and_then(|running| renamed_cluster(running, desired)) {
        Some(renamed) => settings.push(renamed),
        None => {
            settings.extend(renamed_pools(observed, desired));
            settings.extend(renamed_dns_providers(observed, desired));
        }
    }
    let mut peers = observed.history.peers.values();
    if let Some(peer) = peers.find(|peer| !keeps_address(peer, desired)) {
        let range = format!("a range with {}", peer.address);
        settings.push(changed_mesh(range, desired));
    }
    settings
}

fn changed_network(running: Option<&ClusterNetwork>, desired: &Manifest) -> Vec<FixedSetting> {
    let Some((running, desired)) = running.zip(desired.spec.kubernetes.as_ref()) else {
        return Vec::new();
    };
    let range = |range: Ipv4Net| range.trunc().to_string();
    let settings = [
        (
            "spec.kubernetes.podCidr",
            running.pods.map(range),
            range(desired.pod_cidr),
        ),
        (
            "spec.kubernetes.serviceCidr",
            running.services.map(range),
            range(desired.service_cidr),
        ),
        (
            "spec.kubernetes.cni.name",
            running.plugin.map(|name| name.to_string()),
            desired.cni.name.to_string(),
        ),
    ];
    let comparable = settings
        .into_iter()
        .filter_map(|(field, running, desired)| {
            Some(FixedSetting {
                field,
                running: running?,
                desired,
                remedy: None,
            })
        });
    comparable
        .filter(|setting| setting.running != setting.desired)
        .collect()
}

/// The storage engine cannot change: nothing moves volumes between engines, and both would claim the default
/// StorageClass.
fn changed_storage(running: Option<StorageEngine>, desired: &Manifest) -> Option<FixedSetting> {
    let name = |engine| match engine {
        StorageEngine::Longhorn => "longhorn".to_owned(),
        StorageEngine::RookCeph => "rook-ceph".to_owned(),
    };
    let (running, desired) = (running?, desired.spec.storage.as_ref()?.engine);
    (running != desired).then(|| FixedSetting {
        field: "spec.storage.engine",
        running: name(running),
        desired: name(desired),
        remedy: None,
    })
}

fn changed_mesh(running: String, desired: &Manifest) -> FixedSetting {
    FixedSetting {
        field: "spec.mesh.cidr",
        running,
        desired: desired.spec.mesh.cidr.trunc().to_string(),
        remedy: None,
    }
}

/// Whether a machine and its pods can keep their addresses.
fn keeps_address(peer: &MeshPeer, desired: &Manifest) -> bool {
    let mesh = desired.spec.mesh.cidr;
    let pod_ranges = peer.pods.zip(desired.spec.kubernetes.as_ref());
    let keeps_pod_subnet = pod_ranges.is_none_or(|(pods, kubernetes)| {
        let range = kubernetes.pod_cidr;
        !range.contains(&pods) || pod_subnet(mesh, range, peer.address) == pods
    });
    mesh.contains(&peer.address) && keeps_pod_subnet
}

/// Whether the new mesh range contains the old one, so that every node can keep its address. With the `bridge` plugin
/// it must also start at the same address, because pod addresses are numbered from there.
fn mesh_keeps_addresses(running: &Manifest, desired: &Manifest) -> bool {
    let (old, new) = (running.spec.mesh.cidr, desired.spec.mesh.cidr);
    let kubernetes = running.spec.kubernetes.as_ref();
    let uses_bridge = kubernetes.is_some_and(|kubernetes| kubernetes.cni.name == CniName::Bridge);
    new.contains(&old) && (!uses_bridge || new.network() == old.network())
}
