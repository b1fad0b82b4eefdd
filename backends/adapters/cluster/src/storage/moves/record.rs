//! The record of a move: a ConfigMap that exists from before the first change until the pods are Ready.

use crate::storage::binding;
use crate::storage::requests::ApiRequests;
use crate::storage::volumes::directory;
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolume};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::ResourceExt as _;
use quorate_model::call::{
    ApiError, ErrorClass, MoveProgress, VolumeGroupView, VolumePlacement, VolumeUsage,
};
use quorate_model::resource::ResourceId;
use quorate_node::{MoveState, VolumeBinding, node_name};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-system/configmaps";
/// The label of a record. Its value is the phase of the move.
const LABEL: &str = "quorate.dev/volume-move";
const KEY: &str = "move.json";
const MOVED_SUFFIX: &str = ".moved-";

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::storage) struct MoveRecord {
    /// The start time of the move, in milliseconds. It makes the names of the new directories unique.
    pub(super) id: u64,
    pub(super) state: MoveState,
    pub(super) source: MoveEnd,
    pub(super) target: MoveEnd,
    /// The PersistentVolumes as they are on the source, sorted by name.
    pub(super) volumes: Vec<PersistentVolume>,
    pub(super) claims: BTreeSet<String>,
    pub(super) capacity: u64,
    pub(super) usage: Option<VolumeUsage>,
    /// The controllers of the pods that have used the claims.
    pub(super) controllers: Vec<OwnerReference>,
    /// For a move back to the source: the move that it undoes.
    pub(super) undoes: Option<Box<MoveRecord>>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MoveEnd {
    pub(super) machine: ResourceId,
    pub(super) node_uid: Option<String>,
    pub(super) mesh_address: Ipv4Addr,
}

impl MoveRecord {
    /// # Errors
    /// Also fails if a record cannot be parsed, because the record may be the only trace of a volume.
    pub(in crate::storage) async fn list(requests: &ApiRequests) -> Result<Vec<Self>, ApiError> {
        let parse = |map: &ConfigMap| {
            let text = map.data.as_ref().and_then(|data| data.get(KEY));
            let record = text.and_then(|text| serde_json::from_str::<Self>(text).ok());
            record.filter(|it| !it.volumes.is_empty()).ok_or_else(|| {
                let message = format!(
                    "the ConfigMap kube-system/{} is not a valid record of a volume move; finish the move with the \
                     release of Quorate that began it",
                    map.name_any()
                );
                ApiError::new(ErrorClass::Invalid, message)
            })
        };
        requests
            .list(CONFIG_MAPS, LABEL)
            .await?
            .iter()
            .map(parse)
            .collect()
    }

    pub(super) async fn store(&self, requests: &ApiRequests) -> Result<(), ApiError> {
        let map = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": self.name(), "namespace": "kube-system", "labels": {LABEL: self.state.phase}},
            "data": {KEY: json!(self).to_string()},
        });
        requests.apply(CONFIG_MAPS, &map).await
    }

    pub(in crate::storage) async fn delete(&self, requests: &ApiRequests) -> Result<(), ApiError> {
        requests.delete(CONFIG_MAPS, &self.name()).await
    }

    /// A move back uses the name of the move that it undoes, so one write replaces that record.
    pub(in crate::storage) fn name(&self) -> String {
        format!(
            "quorate-volume-move-{}",
            self.undoes.as_ref().map_or(self.id, |it| it.id)
        )
    }

    pub(in crate::storage) fn has_volume(&self, name: &str) -> bool {
        self.volumes.iter().any(|it| it.name_any() == name)
    }

    /// Returns the PersistentVolumes as they are defined under this binding.
    pub(super) fn volumes_for(&self, binding: VolumeBinding) -> Vec<PersistentVolume> {
        let node = node_name(&self.target.machine);
        let bind = |volume: &PersistentVolume| match binding {
            VolumeBinding::Source => volume.clone(),
            VolumeBinding::Fenced => binding::fenced(volume),
            VolumeBinding::Target => binding::relocated(
                volume,
                &node,
                &target_path(directory(volume).unwrap_or_default(), self.id),
            ),
        };
        self.volumes.iter().map(bind).collect()
    }

    pub(super) fn view(&self) -> VolumeGroupView {
        VolumeGroupView {
            machine: self.source.machine.clone(),
            volumes: self.volumes.iter().map(|it| it.name_any()).collect(),
            claims: self.claims.clone(),
            capacity: self.capacity,
            usage: self.usage,
            interrupts: false,
            placement: Ok(VolumePlacement::default()),
            moving: Some(MoveProgress {
                target: self.target.machine.clone(),
                phase: self.state.phase,
            }),
        }
    }
}

/// Returns the directory on the target. It is always new, so a copy cannot overwrite anything.
fn target_path(source: &str, id: u64) -> String {
    let source = source.trim_end_matches('/');
    let earlier_move = source
        .rsplit_once(MOVED_SUFFIX)
        .filter(|(_, id)| id.parse::<u64>().is_ok());
    format!(
        "{}{MOVED_SUFFIX}{id}",
        earlier_move.map_or(source, |(original, _)| original)
    )
}

/// Returns the directories of the volumes, one per line.
pub(super) fn paths<'a>(volumes: impl IntoIterator<Item = &'a PersistentVolume>) -> String {
    Vec::from_iter(volumes.into_iter().filter_map(directory)).join("\n")
}
