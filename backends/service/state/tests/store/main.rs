//! The state store: old, new, foreign and damaged files, other processes, documents.

mod basics;
mod damage;
mod document;
mod process;
mod releases;

use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::JournalEntry;
use quorate_state::{StateStore, StoreError};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

pub(crate) fn open(dir: &Path) -> Result<StateStore, StoreError> {
    StateStore::open(dir, "shop", "quorate test")
}

pub(crate) fn read_only(dir: &Path) -> StateStore {
    StateStore::open_read_only(dir).unwrap()
}

pub(crate) fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

pub(crate) fn initialised() -> Vec<JournalEntry> {
    vec![
        JournalEntry::Initialised { uid: 7 },
        JournalEntry::RunStarted {
            run: 1,
            plan: u64::MAX,
            steps: 2,
        },
    ]
}

/// Creates a state with some entries, and returns its file.
pub(crate) fn create_filled_state(dir: &Path) -> PathBuf {
    let mut store = open(dir).unwrap();
    store.append(&initialised()).unwrap();
    let machine = ResourceId::new("shop/w/1");
    let address = "10.88.0.1".parse().unwrap();
    store
        .append(&[JournalEntry::Allocated { machine, address }])
        .unwrap();
    store.path().to_owned()
}
