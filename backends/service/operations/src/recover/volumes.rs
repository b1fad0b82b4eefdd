//! The part of a recovery that restores the data of PersistentVolumeClaims.

use super::error::RecoverError;
use super::{RECOVER_COMMAND, RecoveryProgress};
use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::messages::Messages;
use crate::observe;
use crate::volumes::{report_restored, with_client};
use quorate_cluster::{ClaimRecovery, RecoveredClaims};
use quorate_model::call::Verb;
use quorate_model::resource::Kind;
use quorate_reconcile::engine::Mode;
use std::path::Path;

/// Whether the restore has disconnected the first node's kubelet from the API server, so that no pod starts with an
/// empty volume. The Node object may be missing from the restored etcd, so the first call records its name.
pub(super) fn is_first_node_disconnected(
    context: &ClusterContext,
    dir: &Path,
    progress: &mut RecoveryProgress,
) -> Result<bool, OperationError> {
    if context.manifest.spec.volume_backups.is_none() {
        return Ok(false);
    }
    let store = context.lock_state(RECOVER_COMMAND)?;
    with_client(context, &store, async |client, _| {
        if progress.disconnected.is_empty() {
            progress.disconnected = client.control_plane_nodes().await?;
            progress
                .save(dir)
                .map_err(|error| RecoverError::File(dir.to_owned(), error))?;
        }
        for node in &progress.disconnected {
            if client.is_kubelet_disconnected(node).await? {
                return Ok(true);
            }
        }
        Ok(false)
    })
}

/// Finds the claims in the restored etcd, keeps their pods from starting, and connects the kubelets again.
pub(super) fn prepare(
    context: &ClusterContext,
    progress: &mut RecoveryProgress,
) -> Result<(), OperationError> {
    if context.manifest.spec.volume_backups.is_none() && progress.disconnected.is_empty() {
        return Ok(());
    }
    let store = context.lock_state(RECOVER_COMMAND)?;
    with_client(context, &store, async |client, _| {
        progress.claims = Some(client.prepare_recovery().await?);
        client
            .connect_kubelets(&progress.disconnected, true)
            .await?;
        progress.disconnected.clear();
        Ok(())
    })
}

pub(super) fn have_all_workers_joined(context: &ClusterContext) -> Result<bool, OperationError> {
    let (engine, _) = observe::observe(context)?;
    let plan = engine.preview(Mode::Apply)?.plan;
    let is_observed = engine
        .observation()
        .is_some_and(|it| it.cluster().is_some());
    Ok(is_observed
        && !plan
            .steps
            .iter()
            .any(|it| (it.verb, it.kind) == (Verb::Create, Kind::Worker)))
}

/// Restores the pending claims. A claim that fails stays pending, and does not stop the others.
pub(super) fn restore(
    context: &ClusterContext,
    dir: &Path,
    progress: &mut RecoveryProgress,
) -> Result<(), OperationError> {
    let messages = context.messages;
    messages.write("\nRestoring the volumes:\n");
    let store = context.lock_state(RECOVER_COMMAND)?;
    let pending = progress.pending_claims().to_vec();
    with_client(context, &store, async |client, _| {
        for claim in pending {
            store.check_lock()?;
            match client.recover(&claim, progress.uid).await {
                Ok(ClaimRecovery::Restored(restored)) => {
                    report_restored(messages, &claim, &restored)
                }
                Ok(ClaimRecovery::Kept(node)) => messages.line(&format!(
                    "{claim} keeps the data that is already on {node}."
                )),
                Ok(ClaimRecovery::Deleted) => messages.line(&format!(
                    "{claim} no longer has a local volume, and was skipped."
                )),
                Err(error) => {
                    messages.error(&format!("{claim} was not restored: {}", error.detail));
                    continue;
                }
            }
            progress
                .claims
                .get_or_insert_default()
                .pending
                .retain(|it| *it != claim);
            progress
                .save(dir)
                .map_err(|error| RecoverError::File(dir.to_owned(), error))?;
        }
        Ok(())
    })
}

/// Warns about the claims that the backups do not cover, and fails if any claim is still pending.
pub(super) fn report_unrestored(
    messages: Messages,
    claims: &RecoveredClaims,
) -> Result<(), RecoverError> {
    if !claims.databases.is_empty() {
        messages.line(&format!(
            "warning: these claims of CloudNativePG were not restored: {}. Recreate each Cluster from its own \
             backups; see docs/guides/backups.md",
            claims.databases.join(", ")
        ));
    }
    if !claims.others.is_empty() {
        messages.line(&format!(
            "warning: these claims are not part of the volume backups, and were not restored: {}. To get an empty \
             volume, delete a claim and its pod",
            claims.others.join(", ")
        ));
    }
    if claims.pending.is_empty() {
        return Ok(());
    }
    Err(RecoverError::Volumes(claims.pending.clone()))
}
