//! Restores a backup into a new directory, and only then gives that directory to a claim. No existing file is changed.

use super::objects::{
    ClusterObjects, LOCAL_PATH, PROVISIONED_BY, claim_uid, directory_of, has_running_container,
    is_provisioned,
};
use super::snapshots::{ResticSnapshot, choose};
use super::{VolumeBackupClient, invalid};
use crate::api::node_of;
use crate::storage::binding;
use crate::storage::moves::record::MoveRecord;
use crate::storage::node_lookup::HOSTNAME;
use crate::storage::requests::ApiRequests;
use k8s_openapi::api::core::v1::{Namespace, PersistentVolume, Pod};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt as _;
use quorate_hosts::{JobRunner, volume_backups};
use quorate_model::call::ApiError;
use serde_json::{Value, json};

/// The default directory of local-path-provisioner.
const VOLUMES_DIRECTORY: &str = "/opt/local-path-provisioner";

/// A request to restore one claim from a backup.
pub struct ClaimRestore<'a> {
    /// The claim whose backup is read, as `namespace/name`.
    pub claim: &'a str,
    /// A prefix of a backup's ID. The default is the newest backup made by the cluster `cluster_uid`.
    pub backup: Option<&'a str>,
    /// The UID of the cluster that made the backup.
    pub cluster_uid: Option<u64>,
    /// The node that gets the data, if the user has chosen one.
    pub node: Option<&'a str>,
}

/// Which claim gets the restored data.
#[derive(Clone, Copy)]
pub enum RestoreTarget<'a> {
    /// A new claim with this name, in the same namespace.
    NewClaim(&'a str),
    /// The claim itself.
    InPlace,
}

/// Whether pod statuses can be trusted to show which containers are running.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PodStatuses {
    Current,
    /// The statuses come from an etcd backup, and may describe the lost cluster.
    FromBackup,
}

/// A finished restore.
#[derive(Debug)]
pub struct RestoredClaim {
    /// The backup that was restored.
    pub backup: ResticSnapshot,
    /// The node with the restored data.
    pub node: String,
    /// The directory with the restored data.
    pub path: String,
    /// The node and the directory that the claim had before, if that node still exists.
    pub previous: Option<(String, String)>,
    /// The pods that the user has to recreate, because they have no controller.
    pub bare_pods: Vec<String>,
}

impl<R: JobRunner> VolumeBackupClient<'_, R> {
    /// Restores one claim.
    ///
    /// # Errors
    /// `Invalid`: the target exists or is in use, or the backup cannot be restored. Errors of the Kubernetes API and of
    /// jobs on machines keep their class.
    pub async fn restore(
        &self,
        request: &ClaimRestore<'_>,
        target: RestoreTarget<'_>,
    ) -> Result<RestoredClaim, ApiError> {
        match target {
            RestoreTarget::NewClaim(name) => {
                Box::pin(self.restore_as_new_claim(request, name)).await
            }
            RestoreTarget::InPlace => {
                Box::pin(self.restore_in_place(request, PodStatuses::Current)).await
            }
        }
    }

    async fn restore_as_new_claim(
        &self,
        request: &ClaimRestore<'_>,
        name: &str,
    ) -> Result<RestoredClaim, ApiError> {
        let (namespace, _) = request.claim.split_once('/').unwrap_or_default();
        self.request(async |it| it.get::<Namespace>("/api/v1/namespaces", namespace).await)
            .await?;
        let objects = self.objects().await?;
        if objects.claim(&format!("{namespace}/{name}")).is_some() {
            return Err(invalid(format!(
                "the claim {namespace}/{name} already exists; choose another name with `--name NAME`"
            )));
        }
        let restored = self.download(&objects, request).await?;
        let (volume, claim) = new_objects(namespace, name, &restored);
        let claims = format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims");
        self.request(async |it| it.apply("/api/v1/persistentvolumes", &volume).await)
            .await?;
        // If a claim of this name was bound in the meantime, the API server refuses to change its volume.
        self.request(async |it| it.apply(&claims, &claim).await)
            .await?;
        Ok(restored)
    }

    pub(super) async fn restore_in_place(
        &self,
        request: &ClaimRestore<'_>,
        statuses: PodStatuses,
    ) -> Result<RestoredClaim, ApiError> {
        self.finish_rebinding().await?;
        let objects = self.objects().await?;
        let volume_uid = self
            .unused_volume(&objects, request.claim, statuses)
            .await?
            .uid();
        let mut restored = self.download(&objects, request).await?;
        // The download may have taken hours.
        let objects = self.objects().await?;
        let leftover_error = |why: &str| {
            invalid(format!(
                "{why}; you can delete {} on {}",
                restored.path, restored.node
            ))
        };
        let old = self
            .unused_volume(&objects, request.claim, statuses)
            .await
            .map_err(|it| leftover_error(&it.detail))?;
        if old.uid() != volume_uid {
            return Err(leftover_error(
                "its PersistentVolume was replaced during the restore",
            ));
        }
        let new = binding::relocated(&binding::definition(old), &restored.node, &restored.path);
        self.rebind(old, &new).await?;
        let previous = directory_of(old).filter(|it| self.machine(it.0).is_some());
        restored.previous = previous.map(|(node, path)| (node.to_owned(), path.to_owned()));
        // A scheduled pod would keep the previous node or directory.
        for pod in objects.pods_of(request.claim) {
            let Some(node) = node_of(pod) else { continue };
            if pod.owner_references().is_empty() {
                restored.bare_pods.push(pod.name_any());
            } else {
                let grace = if self.machine(node).is_some() { 30 } else { 0 };
                self.request(async |it| delete_unless_replaced(it, pod, grace).await)
                    .await?;
            }
        }
        Ok(restored)
    }

    /// Returns the volume of a claim. Fails if a pod may be writing to the volume, or if the volume is being moved.
    async fn unused_volume<'o>(
        &self,
        objects: &'o ClusterObjects,
        claim: &str,
        statuses: PodStatuses,
    ) -> Result<&'o PersistentVolume, ApiError> {
        let volume = objects
            .volume_of(claim)
            .filter(|it| directory_of(it).is_some());
        let volume = volume.ok_or_else(|| {
            invalid("it has no local volume; restore it as a new claim with `--name NAME`")
        })?;
        for pod in objects.pods_of(claim) {
            if statuses == PodStatuses::Current
                && has_running_container(pod)
                && node_of(pod).is_some_and(|it| objects.has_node(it))
            {
                return Err(invalid(format!(
                    "the pod {} is using it; scale its workload to zero, or run `quorate apply` first if its machine is lost",
                    pod.name_any()
                )));
            }
        }
        let moves = self.request(MoveRecord::list).await?;
        if let Some(record) = moves.iter().find(|it| it.has_volume(&volume.name_any())) {
            return Err(invalid(format!(
                "it is being moved; run `quorate apply` to finish the move, or delete the ConfigMap kube-system/{} if the data is lost",
                record.name()
            )));
        }
        Ok(volume)
    }

    async fn download(
        &self,
        objects: &ClusterObjects,
        request: &ClaimRestore<'_>,
    ) -> Result<RestoredClaim, ApiError> {
        let node = match request.node {
            Some(node) if self.is_usable(objects, node) => node.to_owned(),
            Some(node) => {
                return Err(invalid(format!(
                    "{node} is not a Ready node of this cluster"
                )));
            }
            None => self.choose_node(objects, request.claim).await?,
        };
        let volume = objects.volume_of(request.claim);
        let snapshots = self.list_on(&node, request.claim).await?;
        let backup = choose(
            &snapshots,
            request.backup,
            request.cluster_uid,
            volume.and_then(claim_uid),
        )
        .map_err(invalid)?;
        // Reuse the old parent only for a provisioned volume: a static provisioner may scan other parents for volumes.
        let old_directory = volume
            .filter(|it| is_provisioned(it))
            .and_then(directory_of);
        let parent = old_directory
            .and_then(|it| it.1.rsplit_once('/'))
            .map_or(VOLUMES_DIRECTORY, |it| it.0);
        let path = format!(
            "{parent}/restored-{}-{}",
            backup.short_id(),
            Timestamp::now().as_millisecond()
        );
        for job in volume_backups::restore_snapshot(request.claim, &backup.id, &path) {
            self.run(&node, job).await?;
        }
        Ok(RestoredClaim {
            backup: backup.clone(),
            node,
            path,
            previous: None,
            bare_pods: Vec::new(),
        })
    }
}

/// Deletes a pod unless another pod has replaced it. Checks the UID first: the pod of a deleted Node is garbage
/// collected, and a StatefulSet reuses its name.
async fn delete_unless_replaced(
    requests: &ApiRequests,
    pod: &Pod,
    grace_s: u32,
) -> Result<(), ApiError> {
    let pods = format!(
        "/api/v1/namespaces/{}/pods",
        pod.namespace().unwrap_or_default()
    );
    match requests.find::<Pod>(&pods, &pod.name_any()).await? {
        Some(current) if current.uid() == pod.uid() => requests.delete_pod(pod, grace_s).await,
        _ => Ok(()),
    }
}

/// A PersistentVolume and a claim that can bind only to each other.
fn new_objects(namespace: &str, name: &str, restored: &RestoredClaim) -> (Value, Value) {
    let volume_name = restored.path.rsplit('/').next();
    let class = restored.backup.tag("class").unwrap_or_default();
    let size = json!({"storage": restored.backup.tag("capacity")});
    let rule = json!({"key": HOSTNAME, "operator": "In", "values": [restored.node]});
    let mut volume = json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": volume_name},
        "spec": {
            "accessModes": ["ReadWriteOnce"], "capacity": size, "storageClassName": class,
            "claimRef": {"namespace": namespace, "name": name},
            "local": {"path": restored.path},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}},
        },
    });
    if class == "local-path" {
        // The provisioner then deletes the directory with the claim, as for its own volumes.
        volume["metadata"]["annotations"] = json!({PROVISIONED_BY: LOCAL_PATH, "local.path.provisioner/selected-node": restored.node});
        volume["spec"]["persistentVolumeReclaimPolicy"] = json!("Delete");
    }
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"namespace": namespace, "name": name},
        "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": size}, "storageClassName": class,
            "volumeName": volume_name,
        },
    });
    (volume, claim)
}
