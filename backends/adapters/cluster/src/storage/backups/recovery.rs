//! Recovers the volumes of a cluster whose etcd was restored onto new machines.

use super::VolumeBackupClient;
use super::objects::{DATABASE_LABEL, directory_of, full_name, is_ephemeral, is_provisioned};
use super::restore::{ClaimRestore, PodStatuses, RestoredClaim};
use crate::api::is_control_plane;
use crate::storage::binding;
use crate::storage::moves::record::MoveRecord;
use k8s_openapi::api::core::v1::PersistentVolume;
use kube::ResourceExt as _;
use quorate_hosts::{JobRunner, volume_backups};
use quorate_model::call::ApiError;
use serde::{Deserialize, Serialize};

/// The claims in a restored etcd, by where their data comes from.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveredClaims {
    /// Claims that still have to be restored from their backups.
    pub pending: Vec<String>,
    /// Claims of CloudNativePG, which has its own backups.
    pub databases: Vec<String>,
    /// Claims that the nodes do not back up.
    pub others: Vec<String>,
}

/// The outcome of recovering a claim.
#[derive(Debug)]
pub enum ClaimRecovery {
    /// The claim has the data of its last backup.
    Restored(Box<RestoredClaim>),
    /// The named node still has the claim's files, which may be newer than any backup.
    Kept(String),
    /// The user has deleted the claim.
    Deleted,
}

impl<R: JobRunner> VolumeBackupClient<'_, R> {
    /// The control plane nodes that have a machine.
    ///
    /// # Errors
    /// A request to the Kubernetes API fails.
    pub async fn control_plane_nodes(&self) -> Result<Vec<String>, ApiError> {
        let nodes = self.objects().await?.nodes;
        let names = nodes
            .iter()
            .filter(|it| is_control_plane(it))
            .map(|it| it.name_any());
        Ok(names.filter(|it| self.machine(it).is_some()).collect())
    }

    /// Connects the kubelets of these nodes to the API server, or disconnects them.
    ///
    /// # Errors
    /// The job on a machine fails.
    pub async fn connect_kubelets(
        &self,
        nodes: &[String],
        is_connected: bool,
    ) -> Result<(), ApiError> {
        for node in nodes {
            self.run(node, volume_backups::connect_kubelet(is_connected))
                .await?;
        }
        Ok(())
    }

    /// Whether [`Self::connect_kubelets`] has disconnected the kubelet of this node.
    ///
    /// # Errors
    /// The job on a machine fails.
    pub async fn is_kubelet_disconnected(&self, node: &str) -> Result<bool, ApiError> {
        let job = volume_backups::find_kubelet_disconnection();
        Ok(!self.run(node, job).await?.is_empty())
    }

    /// Makes sure that no pod starts with an empty volume when kubelets connect.
    ///
    /// # Errors
    /// A request to the Kubernetes API fails.
    pub async fn prepare_recovery(&self) -> Result<RecoveredClaims, ApiError> {
        self.finish_rebinding().await?;
        // Drop the records of unfinished volume moves, because both their source and their target are lost.
        let moves = self.request(MoveRecord::list).await?;
        for record in moves {
            self.request(async |it| record.delete(it).await).await?;
        }
        let objects = self.objects().await?;
        let mut claims = RecoveredClaims::default();
        for (claim, volume) in objects.claims_to_back_up(&self.access.manifest) {
            // The kubelet does not mount a `local` volume whose directory is missing. It may create a `hostPath`,
            // and a new machine may come with the empty directory of a static volume.
            let cannot_mount = is_local(volume) && is_provisioned(volume);
            if !cannot_mount && !binding::is_fenced(volume) {
                self.rebind(volume, &binding::fenced(&binding::definition(volume)))
                    .await?;
            }
            claims.pending.push(claim);
        }
        for claim in objects.claims.iter().filter(|it| !is_ephemeral(it)) {
            let name = full_name(claim);
            if claim.labels().contains_key(DATABASE_LABEL) {
                claims.databases.push(name);
            } else if claim.spec.iter().any(|it| it.volume_name.is_some())
                && !claims.pending.contains(&name)
            {
                claims.others.push(name);
            }
        }
        Ok(claims)
    }

    /// Restores the claim's last backup that was made by the cluster with the given UID. Idempotent.
    ///
    /// # Errors
    /// As [`Self::restore`].
    pub async fn recover(
        &self,
        claim: &str,
        cluster_uid: Option<u64>,
    ) -> Result<ClaimRecovery, ApiError> {
        self.finish_rebinding().await?;
        let objects = self.objects().await?;
        let Some((volume, (node, path))) = objects
            .volume_of(claim)
            .and_then(|it| Some((it, directory_of(it)?)))
        else {
            return Ok(ClaimRecovery::Deleted);
        };
        if self.machine(node).is_some()
            && !self
                .run(node, volume_backups::find_files(path))
                .await?
                .is_empty()
        {
            if binding::is_fenced(volume) {
                self.rebind(
                    volume,
                    &binding::relocated(&binding::definition(volume), node, path),
                )
                .await?;
            }
            return Ok(ClaimRecovery::Kept(node.to_owned()));
        }
        let request = ClaimRestore {
            claim,
            backup: None,
            cluster_uid,
            node: None,
        };
        let restored = Box::pin(self.restore_in_place(&request, PodStatuses::FromBackup)).await?;
        Ok(ClaimRecovery::Restored(Box::new(restored)))
    }
}

fn is_local(volume: &PersistentVolume) -> bool {
    volume.spec.iter().any(|it| it.local.is_some())
}
