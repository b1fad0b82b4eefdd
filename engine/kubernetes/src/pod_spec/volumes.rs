//! The volumes in the spec of a pod that tie it to a place.

use super::PodSpec;
use crate::metadata::Object;
use serde::Deserialize;
use serde::de::IgnoredAny;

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

impl PodVolume {
    pub(super) fn put_into(self, spec: &mut PodSpec) {
        if let Some(claim) = self.persistent_volume_claim {
            spec.claims.push(claim.claim_name);
        } else if let Some(ephemeral) = self.ephemeral {
            let class = ephemeral.volume_claim_template.spec.storage_class_name;
            spec.ephemeral_classes.push(class);
        } else if self.disk.is_some() {
            spec.inline_disk = Some(self.name);
        }
    }
}
