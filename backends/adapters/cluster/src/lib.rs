//! The adapter for a Kubernetes cluster: kubeadm on the machines, etcd members, nodes, the network plugin, cluster DNS
//! and storage.
//!
//! It handles the engine's calls for the cluster, each with one request and one response. API servers and etcd are
//! reached through an SSH tunnel to a control plane node, so Quorate can run anywhere. The engine decides when to call,
//! in which order, and what to do about an error.
//!
//! Responses of machines are treated only as data. Responses over SSH, from etcd and from providers have a size limit;
//! some responses from the Kubernetes API have only a timeout.

mod access;
pub mod addons;
mod api;
#[cfg(test)]
mod classification_tests;
mod detached_jobs;
mod etcd;
#[cfg(test)]
mod fake;
mod kubeadm;
mod listing;
mod names;
mod node;
mod pushgateway;
mod root_cause;
mod storage;
pub mod workloads;

pub use access::{ClusterAccess, ClusterCas, KnownCluster};
pub use api::WorkloadReplicas;
pub use etcd::{
    RestoreProgress, SnapshotDamage, SnapshotDir, StoredSnapshot, SurveyedMachine, SurvivingMember,
    TakenSnapshot, verify_snapshot,
};
pub use kubeadm::{
    EncryptionKeys, InvalidUser, RestoredKeys, UnreadableSecrets, UserCertificate, check_keys,
};
pub use listing::{ClusterListing, KubeconfigSearch, ListingError};
pub use pushgateway::{PushError, push_metrics};
pub use storage::backups::{
    BackupResult, ClaimRecovery, ClaimRestore, RecoveredClaims, ResticSnapshot, RestoreTarget,
    RestoredClaim, VolumeBackupClient,
};

use quorate_hosts::{JobRunner, MachineAdapter, SshRunner};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{ApiError, Call, CallResult, ErrorClass, Reply, Verb};
use quorate_model::resource::{Kind, ResourceId, ResourceSpec};
use quorate_node::{RestoreStep, SHORT_TIMEOUT};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// Settings of a [`ClusterAdapter`].
pub struct ClusterSettings {
    /// The user's manifest.
    pub manifest: Arc<Manifest>,
    /// The directory for the etcd snapshot before each membership change. `None` disables these snapshots.
    pub snapshots: Option<SnapshotDir>,
    /// The facts that the state records about the cluster.
    pub known: KnownCluster,
}

/// Handles the engine's calls for one Kubernetes cluster.
pub struct ClusterAdapter<R = SshRunner> {
    manifest: Arc<Manifest>,
    access: ClusterAccess<R>,
}

impl<R: JobRunner> ClusterAdapter<R> {
    /// An adapter that reaches the cluster through these machines.
    #[must_use]
    pub fn new(hosts: Arc<MachineAdapter<R>>, settings: ClusterSettings) -> Self
    where
        R: 'static,
    {
        let access = ClusterAccess::new(hosts, Arc::clone(&settings.manifest));
        let access = access.with_known(settings.known);
        Self {
            access: match settings.snapshots {
                Some(snapshots) => access.with_snapshots(snapshots),
                None => access,
            },
            manifest: settings.manifest,
        }
    }

    /// Takes a snapshot of etcd.
    ///
    /// # Errors
    /// `Retryable`: no control plane node responds, or the snapshot is corrupt. `Invalid`: the file cannot be written.
    pub async fn snapshot(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
        to: &SnapshotDir,
    ) -> Result<TakenSnapshot, ApiError> {
        self.access.snapshot(addresses, to).await
    }

    /// Reads the cluster's CAs with their keys, and its service account key.
    ///
    /// # Errors
    /// `Retryable`: no control plane node responds, or a file is invalid. Errors of the machine's job keep their class.
    pub async fn read_cas(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<ClusterCas, ApiError> {
        self.access.read_cas(addresses).await
    }

    /// Installs the CAs of an earlier cluster on the call's machine, for `kubeadm init` to use.
    ///
    /// # Errors
    /// The job on the machine fails.
    pub async fn put_cas(&self, call: &Call, cas: &ClusterCas) -> Result<(), ApiError> {
        let files: Vec<_> = cas.files().collect();
        let machine = call.target.machine();
        let node = self.access.node(&machine, &call.addresses, SHORT_TIMEOUT)?;
        quorate_node::put_cas(node, &files).await.map(drop)
    }

    /// Finds out what is left of etcd on each control plane node.
    pub async fn survey(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
        control_planes: &[ResourceId],
    ) -> Vec<SurveyedMachine> {
        self.access.survey(addresses, control_planes).await
    }

    /// Marks machines as degraded: they are used to reach the cluster only if no other control plane node responds.
    /// Returns whether a running request may be using one of them.
    pub fn set_degraded(&self, machines: BTreeSet<ResourceId>) -> bool {
        self.access.set_degraded(machines)
    }

    /// Reads how many pods each Deployment and StatefulSet has.
    ///
    /// # Errors
    /// `Retryable`: no API server responds.
    pub async fn workload_replicas(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
    ) -> Result<Vec<WorkloadReplicas>, ApiError> {
        let read = async { api::workload_replicas(&self.access.api(addresses).await?).await };
        Box::pin(read).await
    }

    /// A client for the backups of local volumes.
    #[must_use]
    pub fn volume_backups<'a>(
        &'a self,
        addresses: &'a [(ResourceId, Ipv4Addr)],
    ) -> VolumeBackupClient<'a, R> {
        let access = &self.access;
        VolumeBackupClient { access, addresses }
    }

    /// Whether an API server responds.
    pub async fn api_responds(&self, addresses: &[(ResourceId, Ipv4Addr)]) -> bool {
        self.access.api(addresses).await.is_ok()
    }

    /// Executes one step of the restore `id`. `mesh` is the mesh address of the step's machine.
    ///
    /// # Errors
    /// `Busy`: etcd has not stopped yet. `Invalid`: the snapshot is damaged. Errors of jobs on the machine keep their
    /// class.
    pub async fn restore(
        &self,
        addresses: &[(ResourceId, Ipv4Addr)],
        step: &RestoreStep,
        id: &str,
        mesh: Ipv4Addr,
    ) -> Result<(), ApiError> {
        self.access.restore(addresses, step, id, mesh).await
    }

    /// Whether a call creates or updates a worker. This adapter handles such calls, because a joining worker needs the
    /// cluster's credentials.
    #[must_use]
    pub fn handles_worker(call: &Call) -> bool {
        call.kind == Kind::Worker && matches!(call.verb, Verb::Create | Verb::Update)
    }

    /// Handles a call for the cluster, or one that [`Self::handles_worker`] accepts. The caller may drop the future at
    /// any time. kubeadm on a machine then runs to completion, and the next call continues from there.
    ///
    /// # Errors
    /// `Retryable`: no control plane node responds. `Busy`: a disruption budget, a machine or the storage is not ready.
    /// `Refused`: etcd refuses the change. `Unknown`: the connection broke during a change. Or a machine's job fails.
    pub async fn call(&self, call: &Call) -> CallResult {
        let machine = call.target.machine();
        if quorate_node::needs_procedures(call) {
            return self.run_procedures(call).await;
        }
        match call.verb {
            Verb::Read => Ok(Reply::Cluster(self.access.observe_with_data(call).await?)),
            Verb::Evacuate
            | Verb::Evict
            | Verb::Detach
            | Verb::SwitchOver
            | Verb::Retire
            | Verb::Update
            | Verb::Delete
                if call.kind == Kind::StorageNode =>
            {
                Box::pin(self.access.change_storage_node(call)).await
            }
            Verb::Update if call.kind == Kind::ClusterDns => {
                self.access.install_cluster_dns(&call.addresses).await?;
                Ok(Reply::Done)
            }
            Verb::Create | Verb::Update => Box::pin(self.install(call)).await,
            Verb::Promote => Box::pin(self.access.promote(call, &machine)).await,
            Verb::MoveLeader => Box::pin(self.access.move_leader(call, &machine)).await,
            Verb::RemoveMember => Box::pin(self.leave(call)).await,
            Verb::Drain => Box::pin(self.access.drain(call, &machine)).await,
            Verb::Delete => Box::pin(self.access.delete_node(call, &machine)).await,
            Verb::List
            | Verb::Init
            | Verb::AddLearner
            | Verb::Await
            | Verb::Probe
            | Verb::Start
            | Verb::Restart
            | Verb::Evacuate
            | Verb::Evict
            | Verb::Detach
            | Verb::SwitchOver
            | Verb::Retire => Err(unsupported_call(call)),
        }
    }

    async fn install(&self, call: &Call) -> CallResult {
        let Some(resource) = &call.resource else {
            let message = format!("{} {}: the call has no spec", call.verb, call.target);
            return Err(ApiError::new(ErrorClass::Invalid, message));
        };
        match &resource.spec {
            ResourceSpec::Addon(addon) => {
                let call = addons::AddonCall {
                    addresses: &call.addresses,
                    name: &addon.name,
                    fingerprint: resource.spec.fingerprint(),
                    deletes: &addon.deletes,
                    wait: addons::ADDON_WAIT,
                };
                self.access.install_addon(&call).await
            }
            ResourceSpec::StoragePool { .. } => {
                self.access.install_storage(call, &resource.spec).await
            }
            _ => Err(unsupported_call(call)),
        }
    }
}

fn unsupported_call(call: &Call) -> ApiError {
    let message = format!(
        "{} {}: this build does not support it in a cluster",
        call.verb, call.target
    );
    ApiError::new(ErrorClass::Invalid, message)
}
