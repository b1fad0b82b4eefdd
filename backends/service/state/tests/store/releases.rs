//! States of earlier schema versions and releases, with fixtures that those releases wrote.

use super::{initialised, open, read_only};
use quorate_model::random::hash_name;
use quorate_model::resource::ResourceId;
use quorate_state::{PinSource, StateDocument, StateStore};
use rusqlite::Connection;
use std::path::{Path, PathBuf};

/// Creates a state from SQL.
fn state(dir: &Path, sql: &str) -> PathBuf {
    let path = dir.join("state.db");
    Connection::open(&path).unwrap().execute_batch(sql).unwrap();
    path
}

#[test]
fn open_migrates_version_1() {
    for by_a_reader in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let file = state(dir.path(), include_str!("version-1.sql"));
        if by_a_reader {
            let store = read_only(dir.path());
            assert_eq!(store.journal().unwrap().len(), 3);
        }
        let mut store = open(dir.path()).unwrap();
        assert_eq!(store.lineage(), "0123456789abcdef0123456789abcdef");
        assert_eq!(store.serial(), 5, "the migration changes no data");
        assert_eq!(store.journal().unwrap()[..2], initialised());
        assert!(store.runs().unwrap().is_empty() && store.inventory().unwrap().is_empty());
        let key = "ssh-ed25519 AAAA";
        store
            .pins()
            .trust(&ResourceId::new("shop/w/1"), key)
            .unwrap();
        store.append(&[]).unwrap();
        drop(store);
        let store = open(dir.path()).unwrap();
        assert_eq!(
            store.inventory().unwrap().len(),
            1,
            "there is an inventory now"
        );
        let version: u32 = Connection::open(&file)
            .unwrap()
            .query_row("PRAGMA user_version", [], |row| row.get(0))
            .unwrap();
        assert_eq!(version, 2);
    }
}

/// The state has a killed, a cancelled and two complete runs at a simulated cloud, and a forgotten machine.
#[test]
fn state_of_release_0_1_opens_and_exports() {
    let dir = tempfile::tempdir().unwrap();
    state(dir.path(), include_str!("version-2.sql"));
    let store = read_only(dir.path());
    let runs = store.runs().unwrap();
    let endings: Vec<_> = runs.into_iter().map(|run| run.ending).collect();
    let ending = |text: &str| Some(format!("\"{text}\""));
    let expected = [
        None,
        ending("Cancelled"),
        ending("Converged"),
        ending("Converged"),
    ];
    assert_eq!(endings, expected);
    let inventory = store.inventory().unwrap();
    let machine = &inventory[&ResourceId::new("shop/w/1")];
    assert!(
        inventory.len() == 2 && machine.mesh_key.is_some(),
        "{inventory:?}"
    );
    assert_eq!(machine.pin.as_ref().unwrap().source, PinSource::Provider);

    // The hash of what the release itself exports from this state.
    let text = store.export().unwrap().to_text();
    assert_eq!(hash_name(&text), 0x10dd_2084_3315_4d2b, "{text}");
    let document = StateDocument::parse(&text).unwrap();
    let other = tempfile::tempdir().unwrap();
    let copy = StateStore::import(other.path(), &document, "quorate test", false).unwrap();
    assert_eq!(copy.export().unwrap().to_text(), text);
}
