//! `quorate volume`: creates, lists and restores backups of local volumes.

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::messages::Messages;
use crate::{observe, runtime};
use quorate_cluster::{
    BackupResult, ClaimRestore, ResticSnapshot, RestoreTarget, RestoredClaim, VolumeBackupClient,
};
use quorate_state::StateStore;

/// The warning about a backup whose files were changing.
pub const FILES_CHANGED_WARNING: &str =
    "files changed during the copy, so a database in it may be damaged";

/// The user's options for a volume restore.
pub struct VolumeRestoreOptions<'a> {
    /// The claims, as `namespace/name`.
    pub claims: &'a [String],
    /// Whether to restore into the existing claims instead of new ones.
    pub in_place: bool,
    /// The name of the new claim. The default is `NAME-restored`.
    pub new_name: Option<&'a str>,
    /// The ID of the backup. The default is the newest one.
    pub backup: Option<&'a str>,
    /// The node onto which the data is restored.
    pub node: Option<&'a str>,
}

/// Runs `work` with a backup client and the cluster's UID, until it finishes or the user stops it.
pub(crate) fn with_client<T>(
    context: &ClusterContext,
    store: &StateStore,
    work: impl AsyncFnOnce(&VolumeBackupClient<'_>, u64) -> Result<T, OperationError>,
) -> Result<T, OperationError> {
    let world = context.open_world(Some(store))?;
    let (Some(cluster), Some(_)) = (&world.cluster, &context.manifest.spec.volume_backups) else {
        let why = "the manifest has no `spec.volumeBackups`; see docs/guides/backups.md";
        return Err(OperationError::Failed(why.into()));
    };
    let addresses = world.addresses(store);
    let client = cluster.volume_backups(&addresses);
    runtime::block_on(async {
        let mut signals = runtime::signals()?;
        tokio::select! {
            biased;
            Some(_) = signals.recv() => {
                context.messages.write("\nStopped. Run the command again to finish it.\n");
                Err(OperationError::Stopped)
            }
            done = Box::pin(work(&client, world.uid)) => done,
        }
    })
}

/// Backs up all volumes now.
pub fn back_up(context: &ClusterContext) -> Result<Vec<BackupResult>, OperationError> {
    with_client(context, &context.existing_state()?, async |client, _| {
        Ok(client.back_up().await?)
    })
}

/// Returns the backups of a claim, oldest first, and the UID of this cluster.
pub fn list(
    context: &ClusterContext,
    claim: &str,
) -> Result<(Vec<ResticSnapshot>, u64), OperationError> {
    with_client(context, &context.existing_state()?, async |client, uid| {
        Ok((client.list(claim).await?, uid))
    })
}

/// Restores claims one after the other, and stops at the first error.
pub fn restore(
    context: &ClusterContext,
    options: &VolumeRestoreOptions<'_>,
) -> Result<(), OperationError> {
    let messages = context.messages;
    let mut store = context.existing_state()?;
    if options.in_place {
        // No `apply` may move a volume or remove its node meanwhile.
        drop(store);
        store = context.lock_state("quorate volume restore")?;
        observe::require_current_state(&context.open_world(Some(&store))?, messages)?;
    }
    with_client(context, &store, async |client, uid| {
        for claim in options.claims {
            let (namespace, name) = claim.split_once('/').unwrap_or_default();
            let name = options
                .new_name
                .map_or_else(|| format!("{name}-restored"), str::to_owned);
            let (target, target_claim) = if options.in_place {
                store.check_lock()?;
                (RestoreTarget::InPlace, claim.clone())
            } else {
                (
                    RestoreTarget::NewClaim(&name),
                    format!("{namespace}/{name}"),
                )
            };
            messages.line(&format!("Restoring {claim} ..."));
            let request = ClaimRestore {
                claim,
                backup: options.backup,
                cluster_uid: Some(uid),
                node: options.node,
            };
            let restored = client.restore(&request, target).await.map_err(|error| {
                OperationError::Failed(format!("{claim} was not restored: {}", error.detail).into())
            })?;
            report_restored(messages, &target_claim, &restored);
            if let Some((node, path)) = &restored.previous {
                messages.line(&format!(
                    "  Any previous data stays in {path} on {node} until you delete it."
                ));
            }
        }
        Ok(())
    })
}

pub(crate) fn report_restored(messages: Messages, claim: &str, restored: &RestoredClaim) {
    let RestoredClaim { backup, node, .. } = restored;
    messages.line(&format!(
        "{claim} has the data of {:.0} (backup {}), on {node}.",
        backup.time,
        backup.short_id()
    ));
    if backup.was_changing() {
        messages.line(&format!("  warning: {FILES_CHANGED_WARNING}"));
    }
    for pod in &restored.bare_pods {
        messages.line(&format!(
            "  warning: the pod {pod} has no controller; recreate it so that it uses this data"
        ));
    }
}
