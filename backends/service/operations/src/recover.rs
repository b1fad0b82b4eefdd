//! `quorate recover`: brings back a cluster of which nothing is left but a copy of etcd's snapshot in a
//! bucket. `apply` makes the first control plane, `etcd restore` gives it the data, and `apply` makes the
//! rest.
//!
//! A file remembers which snapshot was chosen and whether it is restored, so the same command
//! continues after an interruption.

mod choice;
mod error;

use crate::args::{EtcdRestoreArgs, RecoverArgs};
use crate::exit::Exit;
use crate::live::backup::backup_of;
use crate::live::world;
use crate::live::{adopt, apply, refuse, restore, runtime, snapshot_folder};
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use choice::CopyWish;
use error::RecoverError;
use quorate_backup::{BackupBucket, BackupCopy, OpenedBackup};
use quorate_bucket::BucketUrl;
use quorate_cluster::{
    ClusterAuthorities, EncryptionKeys, RestoreProgress, StoredSnapshot, check_keys,
};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_reconcile::journal::JournalState;
use quorate_state::{StoreError, make_private_dir};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

/// Recovers a cluster, or continues that.
pub(crate) fn run(args: &RecoverArgs) -> Exit {
    recover(args).unwrap_or_else(|error| refuse(&error))
}

/// A recovery that has begun.
#[derive(Debug, Serialize, Deserialize)]
struct RecoveryProgress {
    /// The name of the copy.
    snapshot: String,
    /// The identity of the copy's cluster; none for a copy of an earlier release.
    #[serde(default)]
    uid: Option<u64>,
    /// Whether the first control plane has its data.
    restored: bool,
}

impl RecoveryProgress {
    fn copy(&self) -> BackupCopy {
        BackupCopy {
            uid: self.uid,
            name: self.snapshot.clone(),
        }
    }

    fn file(dir: &Path) -> PathBuf {
        dir.join("recover.json")
    }

    fn under_way(dir: &Path) -> io::Result<Option<Self>> {
        match fs::read(Self::file(dir)) {
            Ok(bytes) => Ok(Some(serde_json::from_slice(&bytes)?)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn save(&self, dir: &Path) -> io::Result<()> {
        let (path, new) = (Self::file(dir), dir.join("recover.json.new"));
        fs::write(&new, serde_json::to_vec(self)?)?;
        fs::rename(new, path)
    }
}

fn recover(args: &RecoverArgs) -> Result<Exit, RecoverError> {
    if args.wanted.file == Path::new("-") {
        return Err(RecoverError::StandardInput);
    }
    let Ok(manifest) = read_manifest_of(&args.wanted) else {
        return Ok(Exit::Failed);
    };
    if manifest.spec.kubernetes.is_none() {
        return Err(restore::RestoreError::NoKubernetes.into());
    }
    let name = &manifest.metadata.name;
    let place = world::state_dir(args.wanted.live.state.as_deref(), name);
    let dir = world::local_dir(&place, name);
    let unusable = |error| RecoverError::File(dir.clone(), error);
    make_private_dir(&dir).map_err(unusable)?;
    if !adopt::adopt_remains(&args.wanted) {
        return Ok(Exit::Failed);
    }
    let known = known_cluster(&place)?;
    let founded = known.initialised;
    let mut progress = match RecoveryProgress::under_way(&dir).map_err(unusable)? {
        Some(begun) if founded => begun,
        None if founded => return Err(cluster_exists(args, &place)),
        begun => {
            // A recovery that has begun has given the state an identity of its own.
            let uid = known.uid.filter(|_| begun.is_none());
            let BackupCopy { uid, name } = choose(args, &manifest, uid)?;
            RecoveryProgress {
                snapshot: name,
                uid,
                restored: false,
            }
        }
    };
    if !progress.restored {
        let exit = restore_data(args, &manifest, &dir, &mut progress, founded)?;
        if exit != Exit::Fine {
            return Ok(exit);
        }
    }
    terminal::eprint("\nJoining the other machines:\n");
    let exit = apply::apply_confirmed(&args.wanted);
    if exit == Exit::Fine {
        fs::remove_file(RecoveryProgress::file(&dir)).map_err(unusable)?;
    }
    Ok(exit)
}

/// Makes the first control plane, unless there is one, and restores the snapshot onto it.
fn restore_data(
    args: &RecoverArgs,
    manifest: &Manifest,
    dir: &Path,
    progress: &mut RecoveryProgress,
    founded: bool,
) -> Result<Exit, RecoverError> {
    let unusable = |error| RecoverError::File(dir.to_owned(), error);
    let FetchedCopy {
        snapshot,
        mut authorities,
        keys,
    } = fetch(args, manifest, dir, &progress.copy())?;
    check_keys(manifest, &snapshot.path, keys.as_ref()).map_err(|why| RecoverError::UnfitKeys {
        copy: progress.snapshot.clone(),
        why,
    })?;
    if !founded {
        terminal::eprint(&format!(
            "{} will be recreated from the snapshot of {:.0}, revision {} ({}). Everything that \
             was written later is lost.\n",
            plain(&manifest.metadata.name),
            snapshot.taken,
            snapshot.revision,
            choice::whose(progress.uid)
        ));
        if authorities.remove_ended(SystemTime::now()) {
            terminal::eprint(
                "The CAs in this backup have expired. The cluster gets new CAs, so old \
                 kubeconfigs will not work.\n",
            );
        }
        progress.save(dir).map_err(unusable)?;
        let exit = apply::apply_until_initialised(&args.wanted, args.yes, authorities);
        if exit != Exit::Fine {
            return Ok(exit);
        }
    }
    let under_way = RestoreProgress::under_way(dir).map_err(unusable)?.is_some();
    let wanted = EtcdRestoreArgs {
        wanted: args.wanted.clone(),
        // One that is under way knows its snapshot.
        snapshot: (!under_way).then_some(snapshot.path),
        survivor: None,
        onto: None,
        gone: Vec::new(),
        despite_quorum: true,
        encryption_keys: None,
        yes: true,
        no_join: true,
    };
    let exit = restore::restored(&wanted, keys.as_ref())?;
    if exit == Exit::Fine {
        progress.restored = true;
        progress.save(dir).map_err(unusable)?;
    }
    Ok(exit)
}

/// What the state knows of the cluster; nothing if there is no state.
fn known_cluster(place: &Path) -> Result<JournalState, StoreError> {
    let store = world::journal_state(place)?;
    let journal = store.map_or(Ok(Vec::new()), |store| store.journal())?;
    Ok(JournalState::replay(&journal))
}

fn cluster_exists(args: &RecoverArgs, place: &Path) -> RecoverError {
    RecoverError::ClusterExists {
        place: place.to_owned(),
        restore: args.wanted.command("etcd restore"),
        destroy: args.wanted.command("destroy"),
    }
}

fn bucket(args: &RecoverArgs, manifest: &Manifest) -> Result<BackupBucket, RecoverError> {
    let named = backup_of(manifest).map(|copies| copies.to.clone());
    let from = args.from.clone().or(named);
    let from = from.ok_or(RecoverError::NoBucket)?;
    let from = BucketUrl::parse(&from)?;
    Ok(BackupBucket::open(&from, &manifest.metadata.name)?)
}

/// The copy that the user wants. `known` is the identity that the state has.
fn choose(
    args: &RecoverArgs,
    manifest: &Manifest,
    known: Option<u64>,
) -> Result<BackupCopy, RecoverError> {
    let all = runtime::block_on(bucket(args, manifest)?.list());
    let wish = CopyWish {
        cluster: &manifest.metadata.name,
        uid: args.uid,
        snapshot: args.snapshot.as_deref(),
        known,
    };
    Ok(wish.choose(&all?)?)
}

/// What a copy has.
struct FetchedCopy {
    snapshot: StoredSnapshot,
    authorities: ClusterAuthorities,
    /// For encryption at rest, with those that the user gives.
    keys: Option<EncryptionKeys>,
}

/// Downloads and decrypts the copy. The snapshot gets its place among the local ones.
fn fetch(
    args: &RecoverArgs,
    manifest: &Manifest,
    dir: &Path,
    copy: &BackupCopy,
) -> Result<FetchedCopy, RecoverError> {
    let name = &copy.name;
    let given = args.encryption_keys.as_deref().map(restore::read_keys);
    let given = given.transpose()?;
    let folder = snapshot_folder::of(dir, copy.uid);
    make_private_dir(&folder).map_err(|error| RecoverError::File(folder.clone(), error))?;
    let bucket = bucket(args, manifest)?;
    let fetched = runtime::block_on(bucket.fetch(copy, &args.identity, &folder));
    let OpenedBackup { snapshot, beside } = fetched?;
    let authorities = ClusterAuthorities::read(|path| {
        let file = beside.iter().find(|file| file.path == path);
        file.map(|file| file.contents.clone())
    });
    let authorities = authorities.map_err(|path| RecoverError::InvalidAuthority {
        copy: name.clone(),
        path: path.to_string(),
    })?;
    let keys = beside.iter().find(|file| file.path == EncryptionKeys::FILE);
    let keys = keys.map(|file| {
        let read = EncryptionKeys::parse(&file.contents);
        read.ok_or_else(|| RecoverError::InvalidKeys { copy: name.clone() })
    });
    let mut keys = keys.transpose()?;
    if let Some(given) = given {
        keys.get_or_insert_with(|| given.clone()).add(&given);
    }
    let stored = StoredSnapshot::at(&manifest.metadata.name, &snapshot);
    let stored = stored.map_err(|error| RecoverError::File(snapshot.clone(), error))?;
    match &stored.damage {
        None => Ok(FetchedCopy {
            snapshot: stored,
            authorities,
            keys,
        }),
        Some(why) => Err(RecoverError::Damaged {
            copy: name.clone(),
            damage: why.to_string(),
        }),
    }
}
