//! Replaces the PersistentVolume of a claim. A ConfigMap stores the new definition while the volume does not exist.

use super::{VolumeBackupClient, invalid};
use crate::storage::requests::ApiRequests;
use crate::storage::{binding, volumes};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolume};
use kube::ResourceExt as _;
use quorate_hosts::JobRunner;
use quorate_model::call::ApiError;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-system/configmaps";
const LABEL: &str = "quorate.dev/volume-restore";
/// The timeout for binding a volume: long enough for the controller manager to start and win its leader election after
/// a restore of etcd.
const BINDING_TIMEOUT: Duration = Duration::from_secs(300);

/// The claims whose PersistentVolume is being replaced.
pub(in crate::storage) async fn restoring(
    requests: &ApiRequests,
) -> Result<BTreeSet<String>, ApiError> {
    let records: Vec<ConfigMap> = requests.list(CONFIG_MAPS, LABEL).await?;
    let claims = records
        .iter()
        .map(|it| Ok(volumes::reserved_for(&new_volume(it)?)));
    claims.filter_map(Result::transpose).collect()
}

fn new_volume(record: &ConfigMap) -> Result<PersistentVolume, ApiError> {
    let text = record.data.as_ref().and_then(|it| it.get("volume"));
    let volume = text.and_then(|it| serde_json::from_str(it).ok());
    volume.ok_or_else(|| {
        invalid(format!(
            "the ConfigMap kube-system/{} is invalid",
            record.name_any()
        ))
    })
}

impl<R: JobRunner> VolumeBackupClient<'_, R> {
    pub(super) async fn rebind(
        &self,
        old: &PersistentVolume,
        new: &PersistentVolume,
    ) -> Result<(), ApiError> {
        let name = format!("quorate-restore-{}", old.name_any());
        let record = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "labels": {LABEL: "binding"}},
            "data": {"volume": json!(new).to_string(), "replaces": old.uid()},
        });
        self.request(async |it| it.apply(CONFIG_MAPS, &record).await)
            .await?;
        self.replace(new).await?;
        self.request(async |it| it.delete(CONFIG_MAPS, &name).await)
            .await
    }

    /// Recreates the volumes that an interrupted command has deleted.
    pub(super) async fn finish_rebinding(&self) -> Result<(), ApiError> {
        let records: Vec<ConfigMap> = self
            .request(async |it| it.list(CONFIG_MAPS, LABEL).await)
            .await?;
        for record in records {
            let new = new_volume(&record)?;
            let (name, data) = (record.name_any(), record.data.unwrap_or_default());
            let objects = self.objects().await?;
            let mut claims = objects.claims.iter().flat_map(|it| &it.spec);
            let is_claimed = claims.any(|it| it.volume_name == new.metadata.name);
            // Keep a working volume, which may have newer data than the record's directory.
            let current = objects
                .volumes
                .iter()
                .find(|it| it.metadata.name == new.metadata.name);
            let is_deleted = current.is_none_or(|it| {
                it.metadata.deletion_timestamp.is_some()
                    && it.metadata.uid.as_ref() == data.get("replaces")
            });
            if is_claimed && is_deleted {
                self.replace(&new).await?;
            }
            self.request(async |it| it.delete(CONFIG_MAPS, &name).await)
                .await?;
        }
        Ok(())
    }

    async fn replace(&self, new: &PersistentVolume) -> Result<(), ApiError> {
        let deadline = Instant::now() + BINDING_TIMEOUT;
        while !self
            .request(async |it| binding::replace(it, new).await)
            .await?
        {
            if Instant::now() > deadline {
                return Err(invalid(format!(
                    "the PersistentVolume {} does not become Bound; check kube-controller-manager, and repeat the command",
                    new.name_any()
                )));
            }
            sleep(Duration::from_millis(500)).await;
        }
        Ok(())
    }
}
