//! Backups of local volumes: reads the nodes' reports about them, and restores claims.
//!
//! The nodes make the backups by themselves, with the scripts of [`quorate_hosts::volume_backups`].

mod objects;
mod placement;
pub(super) mod rebinding;
mod recovery;
mod report;
mod restore;
mod snapshots;
pub(super) mod view;

pub use recovery::{ClaimRecovery, RecoveredClaims};
pub use report::BackupResult;
pub use restore::{ClaimRestore, RestoreTarget, RestoredClaim};
pub use snapshots::ResticSnapshot;

use super::node_lookup::NodeLookup;
use super::requests::ApiRequests;
use crate::ClusterAccess;
use crate::access::PublicAddresses;
use crate::api::is_control_plane;
use futures_util::future::join_all;
use kube::ResourceExt as _;
use objects::ClusterObjects;
use quorate_hosts::{JobRunner, MachineJob, SshRunner, volume_backups};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::time::Duration;

/// How many times a request or a job is retried, and the pause between attempts.
const RETRIES: u32 = 12;
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Makes, lists and restores the volume backups of one cluster.
pub struct VolumeBackupClient<'a, R = SshRunner> {
    pub(crate) access: &'a ClusterAccess<R>,
    pub(crate) addresses: &'a PublicAddresses,
}

impl<R: JobRunner> VolumeBackupClient<'_, R> {
    /// Runs all backups now, and returns their results.
    ///
    /// # Errors
    /// If the cluster cannot be read.
    pub async fn back_up(&self) -> Result<Vec<BackupResult>, ApiError> {
        let objects = self.objects().await?;
        let mut reports = Vec::new();
        // Control plane nodes run first, because they give the other nodes access to the volumes' objects.
        for control_plane in [true, false] {
            let nodes = objects
                .nodes
                .iter()
                .filter(|it| is_control_plane(it) == control_plane);
            let names = nodes
                .map(|it| it.name_any())
                .filter(|it| self.is_usable(&objects, it));
            let runs = names.map(|name| async move {
                let output = self.run(&name, volume_backups::back_up_now()).await;
                (name, output)
            });
            reports.extend(join_all(runs).await);
        }
        Ok(report::results(&self.access.manifest, &objects, reports))
    }

    /// The complete backups of a claim, oldest first.
    ///
    /// # Errors
    /// If no node is Ready, or the repository cannot be read.
    pub async fn list(&self, claim: &str) -> Result<Vec<ResticSnapshot>, ApiError> {
        let objects = self.objects().await?;
        let mut names = objects.nodes.iter().map(|it| it.name_any());
        let node = names.find(|it| self.is_usable(&objects, it));
        self.list_on(&node.ok_or_else(|| invalid("no node is Ready"))?, claim)
            .await
    }

    async fn list_on(&self, node: &str, claim: &str) -> Result<Vec<ResticSnapshot>, ApiError> {
        let output = self
            .run(node, volume_backups::list_snapshots(claim))
            .await?;
        ResticSnapshot::parse_list(output.as_bytes())
            .map_err(|error| invalid(format!("restic's list of backups is invalid: {error}")))
    }

    async fn objects(&self) -> Result<ClusterObjects, ApiError> {
        self.request(ClusterObjects::read).await
    }

    /// Sends idempotent requests, with retries. Connections may break during a restore, so each attempt gets a new
    /// client.
    async fn request<T>(
        &self,
        send: impl AsyncFn(&ApiRequests) -> Result<T, ApiError>,
    ) -> Result<T, ApiError> {
        with_retries(async || {
            let client = self.access.api(self.addresses).await?;
            let requests = ApiRequests::new(&client, super::CHANGE_TIMEOUT);
            self.access.forget_route_on_error(send(&requests).await)
        })
        .await
    }

    async fn run(&self, node: &str, job: MachineJob<'static>) -> Result<String, ApiError> {
        let machine = self.machine(node);
        let machine = machine.ok_or_else(|| invalid(format!("the node {node} has no machine")))?;
        let run = async || self.access.run(&machine, self.addresses, job.clone()).await;
        Ok(with_retries(run).await?.stdout)
    }

    /// The machine of a node, or `None` if the state has no such machine, as for a lost machine in a restored etcd.
    fn machine(&self, node: &str) -> Option<ResourceId> {
        let machine = crate::names::machine_of_node(self.access.cluster(), node);
        machine.filter(|machine| self.addresses.iter().any(|it| it.0 == *machine))
    }

    fn is_usable(&self, objects: &ClusterObjects, node: &str) -> bool {
        self.machine(node).is_some()
            && NodeLookup::new(self.access.cluster(), &objects.nodes).is_ready(node)
    }
}

async fn with_retries<T>(attempt: impl AsyncFn() -> Result<T, ApiError>) -> Result<T, ApiError> {
    use ErrorClass::{Busy, Retryable, Unknown};
    for _ in 0..RETRIES {
        match Box::pin(attempt()).await {
            Err(error) if matches!(error.class, Busy | Retryable | Unknown) => {
                tracing::warn!("retrying: {error}");
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            result => return result,
        }
    }
    Box::pin(attempt()).await
}

fn invalid(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorClass::Invalid, message.into())
}
