//! `quorate recover`: recreates a cluster of which only an etcd backup in a bucket is left. `apply` creates the first
//! control plane node, `etcd restore` restores the data onto it, and `apply` creates the rest. Then the local volumes
//! are restored.
//!
//! A file records which snapshot was chosen and whether it has been restored, so the same command continues after an
//! interruption.

mod choice;
mod error;
mod first_node;
mod progress;
mod restic;
mod source;
mod volumes;

pub(crate) use first_node::{drive_until_initialized, is_initialized};
pub(crate) use progress::RecoveryProgress;

use crate::context::ClusterContext;
use crate::error::OperationError;
use crate::restore::{self, RestoreOptions};
use crate::{snapshot_dir, state};
use choice::BackupRequest;
use error::RecoverError;
use quorate_backup::{OpenedBackup, StoredBackup};
use quorate_cluster::{ClusterCas, EncryptionKeys, RestoreProgress, StoredSnapshot, check_keys};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_reconcile::journal::JournalState;
use quorate_state::{StoreError, make_private_dir};
use source::BackupSource;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The command of the run that initializes a recovered cluster.
pub const RECOVER_COMMAND: &str = "quorate recover";

/// The options that select a backup and decrypt it.
pub struct RecoverOptions {
    /// The URL of the backup bucket. Defaults to the bucket in the manifest.
    pub from: Option<String>,
    /// The file with the age identity that decrypts backups. Without it, the backups of `spec.volumeBackups` are used.
    pub identity: Option<PathBuf>,
    /// The name of the backup. The default is the newest one.
    pub snapshot: Option<String>,
    /// The UID of the cluster, if several have the same name.
    pub uid: Option<u64>,
    /// A file with more keys for encryption at rest.
    pub encryption_keys: Option<PathBuf>,
}

/// The commands that make up a recovery. Each one reads the manifest and opens the state itself.
pub trait RecoverySteps {
    /// Adopts the remaining resources of a cluster that the state does not track, if there are any.
    fn adopt_remains(&self) -> Result<(), OperationError>;

    /// Applies the manifest until the first control plane node runs, with the CAs of the lost cluster.
    fn create_first_node(&self, cas: ClusterCas) -> Result<(), OperationError>;

    /// Restores etcd without asking for confirmation.
    fn restore(&self, options: &RestoreOptions) -> Result<(), OperationError>;

    /// Applies the whole manifest without asking for confirmation.
    fn join_others(&self) -> Result<(), OperationError>;

    /// The command line that runs this subcommand for the cluster, for use in a message.
    fn command_line(&self, subcommand: &str) -> String;
}

/// Recovers a cluster, or continues an interrupted recovery.
pub fn recover(
    context: &ClusterContext,
    options: &RecoverOptions,
    steps: &impl RecoverySteps,
) -> Result<(), OperationError> {
    let (manifest, location) = (&context.manifest, &context.state_location);
    if manifest.spec.kubernetes.is_none() {
        return Err(restore::RestoreError::NoKubernetes.into());
    }
    if options.identity.is_none() && manifest.spec.volume_backups.is_none() {
        return Err(RecoverError::NoIdentity.into());
    }
    let dir = state::local_dir(location, context.name());
    let file_error = |error| RecoverError::File(dir.clone(), error);
    make_private_dir(&dir).map_err(file_error)?;
    steps.adopt_remains()?;
    let journal_state = read_journal_state(location)?;
    let has_cluster = journal_state.initialised;
    let mut progress = match RecoveryProgress::load(&dir).map_err(file_error)? {
        Some(started) if has_cluster => started,
        None if has_cluster => {
            let error = RecoverError::ClusterExists {
                location: location.clone(),
                restore_command: steps.command_line("etcd restore"),
                destroy_command: steps.command_line("destroy"),
            };
            return Err(error.into());
        }
        started => {
            // If an earlier attempt has started, it has given the state a new UID, which no backup can match.
            let uid = journal_state.uid.filter(|_| started.is_none());
            let StoredBackup { uid, name } = choose(options, manifest, uid)?;
            RecoveryProgress {
                snapshot: name,
                uid,
                restored: false,
                from_volume_backups: options.identity.is_none(),
                claims: None,
                disconnected: Vec::new(),
            }
        }
    };
    if !progress.restored {
        restore_data(context, options, steps, &dir, &mut progress, has_cluster)?;
    }
    context.messages.write(if progress.pending_claims().is_empty() {
        "\nJoining the other machines:\n"
    } else {
        "\nJoining the other machines. The plan lists their volumes as lost, and this command restores them next:\n"
    });
    join_and_restore_volumes(context, steps, &dir, &mut progress)?;
    if let Some(claims) = &progress.claims {
        volumes::report_unrestored(context.messages, claims)?;
    }
    fs::remove_file(RecoveryProgress::file(&dir)).map_err(file_error)?;
    Ok(())
}

/// Refuses to continue a recovery's etcd restore as a separate command, because pods would then start before their
/// volumes are restored. `recover_command` is the command line that continues the recovery.
pub fn refuse_separate_restore(
    context: &ClusterContext,
    recover_command: String,
) -> Result<(), OperationError> {
    let dir = state::local_dir(&context.state_location, context.name());
    let file_error = |error| RecoverError::File(dir.clone(), error);
    if matches!(RestoreProgress::in_progress(&dir), Ok(Some(_)))
        && let Some(progress) = RecoveryProgress::load(&dir).map_err(file_error)?
        && !progress.disconnected.is_empty()
    {
        return Err(RecoverError::SeparateRestore(recover_command).into());
    }
    Ok(())
}

fn join_and_restore_volumes(
    context: &ClusterContext,
    steps: &impl RecoverySteps,
    dir: &Path,
    progress: &mut RecoveryProgress,
) -> Result<(), OperationError> {
    let join_result = steps.join_others();
    if progress.pending_claims().is_empty() || matches!(join_result, Err(OperationError::Stopped)) {
        return join_result;
    }
    // Continue after a failure, because an add-on may have failed only because its pods wait for their data. But stop
    // if workers are missing, because all volumes would then be restored onto the remaining nodes.
    if join_result.is_err() && !volumes::have_all_workers_joined(context)? {
        return join_result;
    }
    volumes::restore(context, dir, progress)?;
    join_result.or_else(|_| steps.join_others())
}

/// Creates the first control plane node, unless it exists, and restores the snapshot onto it.
fn restore_data(
    context: &ClusterContext,
    options: &RecoverOptions,
    steps: &impl RecoverySteps,
    dir: &Path,
    progress: &mut RecoveryProgress,
    has_cluster: bool,
) -> Result<(), OperationError> {
    let manifest = &context.manifest;
    let file_error = |error| RecoverError::File(dir.to_owned(), error);
    let FetchedBackup {
        snapshot,
        mut cas,
        keys,
    } = fetch(options, manifest, dir, &progress.backup())?;
    check_keys(manifest, &snapshot.path, keys.as_ref()).map_err(|why| {
        RecoverError::UnusableKeys {
            backup: progress.snapshot.clone(),
            why,
        }
    })?;
    if !has_cluster {
        context.messages.write(&format!(
            "{} will be recreated from the snapshot of {:.0}, revision {} ({}). Everything that \
             was written later is lost.\n",
            plain(&manifest.metadata.name),
            snapshot.taken,
            snapshot.revision,
            choice::describe_uid(progress.uid)
        ));
        if cas.remove_expired(SystemTime::now()) {
            context.messages.write(
                "The CAs in this backup have expired. The cluster gets new CAs, so old \
                 kubeconfigs will not work.\n",
            );
        }
        progress.save(dir).map_err(file_error)?;
        steps.create_first_node(cas)?;
    }
    let is_restoring = RestoreProgress::in_progress(dir)
        .map_err(file_error)?
        .is_some();
    // Only the restore disconnects a kubelet. So if the kubelet is disconnected and no restore is in progress, the
    // restore has already finished.
    if is_restoring || !volumes::is_first_node_disconnected(context, dir, progress)? {
        steps.restore(&RestoreOptions {
            // A restore that is in progress already knows its snapshot.
            snapshot: (!is_restoring).then_some(snapshot.path),
            despite_quorum: true,
            encryption_keys: keys,
            disconnects_kubelet: !progress.disconnected.is_empty(),
            ..RestoreOptions::default()
        })?;
    }
    volumes::prepare(context, progress)?;
    progress.restored = true;
    progress.save(dir).map_err(file_error)?;
    Ok(())
}

/// The journal state of the cluster, which is empty if there is no state.
fn read_journal_state(location: &Path) -> Result<JournalState, StoreError> {
    let store = state::read_state(location)?;
    let journal = store.map_or(Ok(Vec::new()), |store| store.journal())?;
    Ok(JournalState::replay(&journal))
}

/// Selects the backup to restore.
fn choose(
    options: &RecoverOptions,
    manifest: &Manifest,
    state_uid: Option<u64>,
) -> Result<StoredBackup, RecoverError> {
    let backups = BackupSource::open(options, manifest)?.list();
    let request = BackupRequest {
        cluster: &manifest.metadata.name,
        uid: options.uid,
        snapshot: options.snapshot.as_deref(),
        state_uid,
    };
    Ok(request.choose(&backups?)?)
}

/// The contents of a downloaded backup.
struct FetchedBackup {
    snapshot: StoredSnapshot,
    cas: ClusterCas,
    /// The keys for encryption at rest, including those that the user supplies.
    keys: Option<EncryptionKeys>,
}

/// Downloads and decrypts the backup, and stores its snapshot with the local snapshots.
fn fetch(
    options: &RecoverOptions,
    manifest: &Manifest,
    dir: &Path,
    backup: &StoredBackup,
) -> Result<FetchedBackup, RecoverError> {
    let name = &backup.name;
    let user_keys = options.encryption_keys.as_deref().map(restore::read_keys);
    let user_keys = user_keys.transpose()?;
    let target_dir = snapshot_dir::path(dir, backup.uid);
    make_private_dir(&target_dir).map_err(|error| RecoverError::File(target_dir.clone(), error))?;
    let fetched = BackupSource::open(options, manifest)?.fetch(backup, &target_dir);
    let OpenedBackup { snapshot, secrets } = fetched?;
    let cas = ClusterCas::read(|path| {
        let file = secrets.iter().find(|file| file.path == path);
        file.map(|file| file.contents.clone())
    });
    let cas = cas.map_err(|path| RecoverError::InvalidCa {
        backup: name.clone(),
        path: path.to_string(),
    })?;
    let keys = secrets
        .iter()
        .find(|file| file.path == EncryptionKeys::FILE);
    let keys = keys.map(|file| {
        let read = EncryptionKeys::parse(&file.contents);
        read.ok_or_else(|| RecoverError::InvalidKeys {
            backup: name.clone(),
        })
    });
    let mut keys = keys.transpose()?;
    if let Some(user_keys) = user_keys {
        keys.get_or_insert_with(|| user_keys.clone())
            .add(&user_keys);
    }
    let stored = StoredSnapshot::from_path(&manifest.metadata.name, &snapshot);
    let stored = stored.map_err(|error| RecoverError::File(snapshot.clone(), error))?;
    match &stored.damage {
        None => Ok(FetchedBackup {
            snapshot: stored,
            cas,
            keys,
        }),
        Some(why) => Err(RecoverError::Damaged {
            backup: name.clone(),
            damage: why.to_string(),
        }),
    }
}
