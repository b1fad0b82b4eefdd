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

/// After this time a living user of a state would have been noticed.
const SLOW_LOCK: Duration = Duration::from_secs(5);

/// The directory with the states of clusters for which the user names no place.
pub const STATES: &str = ".quorate";

/// The place of a cluster's state: a directory, or a bucket.
pub fn state_dir(given: Option<&Path>, cluster: &str) -> PathBuf {
    given.map_or_else(|| Path::new(STATES).join(cluster), Path::to_owned)
}

/// The directory of what stays on this machine: beside the state, or where a state without a bucket
/// would be.
pub fn local_dir(place: &Path, cluster: &str) -> PathBuf {
    if !BucketUrl::is_meant(place) {
        return place.to_owned();
    }
    let dir = state_dir(None, cluster);
    // If that fails, the first file that is written there says so.
    drop(make_private_dir(&dir));
    dir
}

/// The same for a state that is open.
pub fn local_dir_of(store: &StateStore) -> PathBuf {
    let place = store.dir().unwrap_or(store.place());
    local_dir(place, store.cluster())
}

/// The identity of the cluster that the state at this place knows. None if it cannot be read, too.
pub fn uid_at(place: &Path) -> Option<u64> {
    let store = StateStore::open_read_only(place).ok()?;
    JournalState::replay(&store.journal().ok()?).uid
}

/// Warns if this place is a bucket that is reached without encryption.
pub fn warn_if_unencrypted(place: impl AsRef<Path>, messages: Messages) {
    let place = BucketUrl::parse(&place.as_ref().to_string_lossy()).ok();
    if let Some(endpoint) = place.and_then(|place| place.unencrypted_endpoint()) {
        messages.write(&format!(
            "warning: signed requests to {} are not encrypted, so others can replay them\n  fix: \
             use `https://`\n",
            plain(&endpoint)
        ));
    }
}

/// Opens the state for changes, and says so if that takes long: the last user of a state in a bucket may
/// have died, and then its lease has to end first.
pub fn open_state(
    place: &Path,
    cluster: &str,
    command: &str,
    messages: Messages,
) -> Result<StateStore, StoreError> {
    warn_if_unencrypted(place, messages);
    let (opened, waiting) = mpsc::channel::<()>();
    if BucketUrl::is_meant(place) {
        let shown = place.display().to_string();
        thread::spawn(move || {
            if waiting.recv_timeout(SLOW_LOCK) == Err(RecvTimeoutError::Timeout) {
                messages.write(&format!(
                    "the lock on {} was not released: if its holder has crashed, this command \
                     takes over within 15 s, and from a standby within 30 s\n",
                    plain(&shown)
                ));
            }
        });
    }
    let store = StateStore::open(place, cluster, command);
    drop(opened);
    store
}

/// Gives the state of a destroyed cluster another identity. With the old one, the next cluster would take the old
/// one's snapshots for its own, and delete them as it makes new ones.
pub fn renew_identity(store: &mut StateStore) -> Result<(), StoreError> {
    let state = JournalState::replay(&store.journal()?);
    // It may have adopted a cluster since.
    if state.destroyed && state.created.is_empty() {
        let uid = random_u64();
        store.append(&[JournalEntry::Initialised { uid }])?;
    }
    Ok(())
}

/// Opens the state for reading. None if there is none yet.
pub fn read_state(dir: &Path) -> Result<Option<StateStore>, StoreError> {
    match StateStore::open_read_only(dir) {
        Ok(store) => Ok(Some(store)),
        Err(StoreError::Absent { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// What `state show --json` prints.
pub fn summary(store: &StateStore) -> Result<serde_json::Value, StoreError> {
    let journal = store.journal()?;
    let state = JournalState::replay(&journal);
    Ok(json!({
        "cluster": store.cluster(), "lineage": store.lineage(), "serial": store.serial(),
        "uid": state.uid.map(|uid| format!("{uid:016x}")),
        "runs": store.runs()?, "machines": store.inventory()?, "mesh": state.peers, "ca": state.ca,
        "forgotten": journal.iter().filter(|entry| is_forgetting(entry)).collect::<Vec<_>>(),
    }))
}

fn is_forgetting(entry: &JournalEntry) -> bool {
    matches!(entry, JournalEntry::Forgotten { .. })
}

/// Opens an existing state for changes, whichever cluster it belongs to.
pub fn open_existing(
    place: &Path,
    command: &str,
    messages: Messages,
) -> Result<StateStore, StoreError> {
    let cluster = StateStore::open_read_only(place)?.cluster().to_owned();
    open_state(place, &cluster, command, messages)
}

/// Lets the next run pin new certificate authorities. Returns false if the state has none.
pub fn forget_ca(store: &mut StateStore) -> Result<bool, StoreError> {
    if JournalState::replay(&store.journal()?).ca.is_none() {
        return Ok(false);
    }
    store.append(&[JournalEntry::CaForgotten])?;
    Ok(true)
}
