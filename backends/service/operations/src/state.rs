//! Finds, opens and summarizes the state of a cluster.

use crate::messages::Messages;
use quorate_bucket::BucketUrl;
use quorate_manifest::text::plain;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{StateStore, StoreError, make_private_dir, random_u64};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// When to print a notice about the wait for the lock. By then, a running lock holder would have been detected.
const LOCK_NOTICE_DELAY: Duration = Duration::from_secs(5);

/// The default parent directory of cluster states.
pub const DEFAULT_STATES_DIR: &str = ".quorate";

/// Returns the location of a cluster's state: a directory or a bucket.
pub fn state_dir(requested: Option<&Path>, cluster: &str) -> PathBuf {
    requested.map_or_else(
        || Path::new(DEFAULT_STATES_DIR).join(cluster),
        Path::to_owned,
    )
}

/// Returns the directory for a cluster's local files: the state directory, or the default one if the state is in a
/// bucket.
pub fn local_dir(location: &Path, cluster: &str) -> PathBuf {
    if !BucketUrl::is_bucket_path(location) {
        return location.to_owned();
    }
    let dir = state_dir(None, cluster);
    // If this fails, the first write to the directory reports the error.
    drop(make_private_dir(&dir));
    dir
}

/// Returns [`local_dir`] for an open state.
pub fn local_dir_of(store: &StateStore) -> PathBuf {
    let location = store.dir().unwrap_or(store.location());
    local_dir(location, store.cluster())
}

/// Returns the cluster UID in the state at `location`, or `None` if it has none or cannot be read.
pub fn uid_at(location: &Path) -> Option<u64> {
    let store = StateStore::open_read_only(location).ok()?;
    JournalState::replay(&store.journal().ok()?).uid
}

/// Warns if `location` is a bucket whose endpoint is unencrypted, or is not used as it is written.
pub fn warn_about_endpoint(location: impl AsRef<Path>, messages: Messages) {
    let Ok(location) = BucketUrl::parse(&location.as_ref().to_string_lossy()) else {
        return;
    };
    if let Some(endpoint) = location.shortened_endpoint() {
        messages.write(&format!(
            "warning: the bucket's endpoint does not end with `/`, so its last path segment is \
             ignored\n  fix: use {} to keep this location, or append `/` if nothing is stored yet\n",
            plain(&endpoint)
        ));
    }
    if let Some(endpoint) = location.unencrypted_endpoint() {
        messages.write(&format!(
            "warning: signed requests to {} are not encrypted, so others can replay them\n  fix: \
             use `https://`\n",
            plain(&endpoint)
        ));
    }
}

/// Opens the state for writing, and prints a notice if that is slow: the last holder of a state in a bucket may have
/// crashed, and then its lease must expire first.
pub fn open_state(
    location: &Path,
    cluster: &str,
    command: &str,
    messages: Messages,
) -> Result<StateStore, StoreError> {
    warn_about_endpoint(location, messages);
    let (opened, waiting) = mpsc::channel::<()>();
    if BucketUrl::is_bucket_path(location) {
        let location_text = location.display().to_string();
        thread::spawn(move || {
            if waiting.recv_timeout(LOCK_NOTICE_DELAY) == Err(RecvTimeoutError::Timeout) {
                messages.write(&format!(
                    "the lock on {} was not released: if its holder has crashed, this command \
                     takes over within 15 s, and from a standby within 30 s\n",
                    plain(&location_text)
                ));
            }
        });
    }
    let store = StateStore::open(location, cluster, command);
    drop(opened);
    store
}

/// Gives the state of a destroyed cluster a new UID. Otherwise the next cluster would treat the old cluster's snapshots
/// as its own, and prune them as it takes new ones.
pub fn renew_identity(store: &mut StateStore) -> Result<(), StoreError> {
    let state = JournalState::replay(&store.journal()?);
    // `destroyed` alone is not enough, because a cluster may have been adopted since the destroy.
    if state.destroyed && state.created.is_empty() {
        let uid = random_u64();
        store.append(&[JournalEntry::Initialised { uid }])?;
    }
    Ok(())
}

/// Opens the state for reading. Returns `None` if it does not exist yet.
pub fn read_state(location: &Path) -> Result<Option<StateStore>, StoreError> {
    match StateStore::open_read_only(location) {
        Ok(store) => Ok(Some(store)),
        Err(StoreError::Absent { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the output of `state show --json`.
pub fn summary(store: &StateStore) -> Result<serde_json::Value, StoreError> {
    let journal = store.journal()?;
    let state = JournalState::replay(&journal);
    Ok(json!({
        "cluster": store.cluster(), "lineage": store.lineage(), "serial": store.serial(),
        "uid": state.uid.map(|uid| format!("{uid:016x}")),
        "runs": store.runs()?, "machines": store.inventory()?, "mesh": state.peers, "ca": state.ca,
        "forgotten": journal.iter().filter(|entry| is_forgotten_entry(entry)).collect::<Vec<_>>(),
    }))
}

fn is_forgotten_entry(entry: &JournalEntry) -> bool {
    matches!(entry, JournalEntry::Forgotten { .. })
}

/// Opens an existing state for writing, whichever cluster it belongs to.
pub fn open_existing(
    location: &Path,
    command: &str,
    messages: Messages,
) -> Result<StateStore, StoreError> {
    let cluster = StateStore::open_read_only(location)?.cluster().to_owned();
    open_state(location, &cluster, command, messages)
}

/// Forgets the pinned CAs, so that the next run pins the ones that it finds. Returns false if none are pinned.
pub fn forget_ca(store: &mut StateStore) -> Result<bool, StoreError> {
    if JournalState::replay(&store.journal()?).ca.is_none() {
        return Ok(false);
    }
    store.append(&[JournalEntry::CaForgotten])?;
    Ok(true)
}
