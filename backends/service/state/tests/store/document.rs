//! Export and import of the state.

use super::{create_filled_state, open};
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::JournalEntry;
use quorate_state::{StateDocument, StateStore, StoreError};
use std::fs;
use std::path::Path;

#[test]
fn export_and_import_round_trip() {
    let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    create_filled_state(from.path());
    let mut store = open(from.path()).unwrap();
    let machine = ResourceId::new("shop/w/1");
    store.pins().trust(&machine, "ssh-ed25519 AAAA").unwrap();
    store.append(&[]).unwrap();
    let document = store.export().unwrap();
    let parsed = StateDocument::parse(&document.to_text()).unwrap();
    assert_eq!(parsed, document);
    let import = |dir: &Path, document: &StateDocument, force: bool| {
        StateStore::import(dir, document, "quorate test", force)
    };
    let imported = import(to.path(), &parsed, false).unwrap();
    assert_eq!(
        imported.export().unwrap(),
        document,
        "everything is the same, the serial, too"
    );
    assert!(imported.pins().get(&machine).is_some());
    drop(imported);
    import(to.path(), &parsed, false).expect("what is there already goes in again");

    let mut ahead = open(to.path()).unwrap();
    ahead.append(&[JournalEntry::Destroyed]).unwrap();
    let later = ahead.export().unwrap();
    drop(ahead);
    let older = import(to.path(), &document, false).unwrap_err();
    assert!(
        matches!(
            older,
            StoreError::Older {
                ours: 4,
                theirs: 3,
                ..
            }
        ),
        "{older}"
    );
    drop(store);
    let store = import(from.path(), &later, false).unwrap();
    assert_eq!(
        store.journal().unwrap().last(),
        Some(&JournalEntry::Destroyed)
    );
    drop(store);
    let back = import(to.path(), &document, true).unwrap();
    assert_eq!(back.journal().unwrap().len(), 3);
    assert!(back.serial() > later.serial, "serials never go back");
    drop(back);

    let other = tempfile::tempdir().unwrap();
    create_filled_state(other.path());
    let error = import(other.path(), &later, false).unwrap_err();
    assert!(matches!(error, StoreError::Lineage { .. }), "{error}");
    let taken = import(other.path(), &later, true).unwrap();
    assert_eq!(
        (taken.lineage(), taken.journal().unwrap().len()),
        (&*later.lineage, 4)
    );
    drop(taken);
    open(other.path()).expect("its checksums hold");
    let farm = tempfile::tempdir().unwrap();
    drop(StateStore::open(farm.path(), "farm", "quorate test").unwrap());
    let error = import(farm.path(), &later, true).unwrap_err();
    assert!(
        matches!(error, StoreError::OtherCluster { .. }),
        "also with --force: {error}"
    );
}

/// A changed document can have a correct checksum, so the journal itself is checked.
#[test]
fn import_refuses_an_impossible_journal() {
    let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let file = create_filled_state(from.path());
    let mut store = open(from.path()).unwrap();
    let machine = ResourceId::new("shop/w/9");
    store
        .append(&[JournalEntry::PeerRemoved { machine }])
        .unwrap();
    let document = StateDocument::parse(&store.export().unwrap().to_text()).unwrap();
    drop(store);
    let named = "entry 4 of the journal (removed peer shop/w/9) is invalid: only a known";

    let new = to.path().join("new");
    let error = StateStore::import(&new, &document, "quorate test", true).unwrap_err();
    assert!(matches!(error, StoreError::Document(_)), "{error:?}");
    assert!(error.to_string().contains(named), "{error}");
    assert!(!new.exists(), "no state is created");
    let existing = create_filled_state(to.path());
    let before = fs::read(&existing).unwrap();
    StateStore::import(to.path(), &document, "quorate test", true).unwrap_err();
    assert!(
        fs::read(&existing).unwrap() == before,
        "the file was changed"
    );

    // A state file with such a journal is refused, too.
    let before = fs::read(&file).unwrap();
    let view = StateStore::open_read_only(from.path()).unwrap_err();
    for error in [open(from.path()).unwrap_err(), view] {
        assert!(matches!(error, StoreError::Corrupt { .. }), "{error:?}");
        assert!(error.to_string().contains(named), "{error}");
    }
    assert!(fs::read(&file).unwrap() == before, "the file was changed");
}

#[test]
fn parse_refuses_a_changed_document() {
    let dir = tempfile::tempdir().unwrap();
    create_filled_state(dir.path());
    let text = open(dir.path()).unwrap().export().unwrap().to_text();
    let cases = [
        (text[..text.len() / 2].to_owned(), "incomplete"),
        ("{}".to_owned(), "not an export"),
        ("[0, 0, 0]".to_owned(), "not an export"),
        (
            text.replace("\"version\": 2", "\"version\": 3"),
            "use a newer release",
        ),
        (
            text.replace("10.88.0.1", "10.88.0.2"),
            "changed after the export",
        ),
        (text.replace("\"runs\"", "\"walks\""), "an invalid part"),
    ];
    for (text, expected) in cases {
        let error = StateDocument::parse(&text).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
