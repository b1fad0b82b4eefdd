//! The volumes in a pod's spec that tie the pod to a location.

use super::{PodSpec, RawPodSpec};
use crate::metadata::Object;
use crate::volume::NfsSource;
use serde::Deserialize;
use serde::de::IgnoredAny;

/// The contents of these directories belong to the node, and every node has its own.
const SYSTEM_PATHS: &str = "/dev /etc /lib /opt/cni /proc /run /sys /usr /var/lib/containerd \
    /var/lib/docker /var/lib/kubelet /var/log /var/run";

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct PodVolume {
    name: String,
    persistent_volume_claim: Option<ClaimSource>,
    ephemeral: Option<EphemeralSource>,
    #[serde(
        alias = "awsElasticBlockStore",
        alias = "azureDisk",
        alias = "cinder",
        alias = "fc",
        alias = "gcePersistentDisk",
        alias = "iscsi",
        alias = "portworxVolume",
        alias = "rbd",
        alias = "vsphereVolume"
    )]
    disk: Option<IgnoredAny>,
    #[serde(alias = "azureFile", alias = "cephfs", alias = "glusterfs")]
    nfs: Option<NfsSource>,
    git_repo: Option<IgnoredAny>,
    host_path: Option<HostPath>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct HostPath {
    path: String,
    r#type: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ClaimSource {
    claim_name: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct EphemeralSource {
    volume_claim_template: Object<ClaimClass>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct ClaimClass {
    storage_class_name: Option<String>,
}

impl HostPath {
    fn can_have_data(&self) -> bool {
        let is_below = |directory: &str| {
            let rest = self.path.strip_prefix(directory);
            rest.is_some_and(|it| it.is_empty() || it.starts_with('/'))
        };
        self.path != "/"
            && !matches!(self.r#type.as_str(), "Socket" | "CharDevice")
            && !SYSTEM_PATHS.split(' ').any(is_below)
    }
}

impl RawPodSpec {
    pub(super) fn host_paths(&self) -> Vec<String> {
        let writable = self.volumes.iter().filter_map(|volume| {
            let source = volume.host_path.as_ref().filter(|it| it.can_have_data())?;
            let containers = self.init_containers.iter().chain(&self.containers);
            let mounts = containers.flat_map(|it| it.mounts_of(&volume.name));
            let is_read_only = mounts.max() == Some(false);
            (!is_read_only).then(|| source.path.clone())
        });
        writable.collect()
    }
}

impl PodVolume {
    pub(super) fn is_host_path(&self) -> bool {
        self.host_path.is_some()
    }

    pub(super) fn has_in_tree_driver(&self) -> bool {
        self.disk.or(self.git_repo).is_some() || self.nfs.is_some()
    }

    pub(super) fn apply_to(self, spec: &mut PodSpec) {
        if let Some(claim) = self.persistent_volume_claim {
            spec.claims.push(claim.claim_name);
        } else if let Some(ephemeral) = self.ephemeral {
            let class = ephemeral.volume_claim_template.spec.storage_class_name;
            spec.ephemeral_classes.push(class);
        } else if self.disk.is_some() {
            spec.inline_disk = Some(self.name);
        } else if let Some(source) = self.nfs {
            spec.nfs_servers
                .extend(source.server.map(|it| (self.name.clone(), it)));
            spec.shared_volumes.push(self.name);
        }
    }
}
