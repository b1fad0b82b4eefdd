//! Writes are durable, for one user and one process at a time.

use super::damage::sql;
use super::{create_filled_state, initialised, mode, open, read_only};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, CertificateHash, ClusterCa, ErrorClass, Verb};
use quorate_model::mesh::{MeshKey, MeshPeer};
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::{LockError, StateStore, StoreError, unlock};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

#[test]
fn append_persists_with_private_permissions() {
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("deep").join("shop");
    let file = create_filled_state(&dir);
    assert_eq!(mode(&dir), 0o700);
    let ignored = fs::read_to_string(dir.join(".gitignore")).unwrap();
    assert_eq!(
        ignored, "*\n",
        "git ignores a directory that is made for a state"
    );
    for entry in fs::read_dir(&dir).unwrap() {
        let path = entry.unwrap().path();
        assert_eq!(mode(&path), 0o600, "{}", path.display());
    }
    fs::set_permissions(&file, Permissions::from_mode(0o644)).unwrap();
    let store = open(&dir).unwrap();
    assert_eq!(mode(&file), 0o600, "it is closed again");
    let journal = store.journal().unwrap();
    assert_eq!(journal[..2], initialised());
    assert_eq!(
        (journal.len(), store.serial(), store.cluster()),
        (3, 2, "shop")
    );
    assert_eq!(store.lineage().len(), 32);
    drop(store);
    let other = open(&parent.path().join("other")).unwrap();
    assert_ne!(other.lineage(), open(&dir).unwrap().lineage());
}

#[test]
fn open_refuses_a_directory_writable_by_others() {
    let dir = tempfile::tempdir().unwrap();
    fs::set_permissions(dir.path(), Permissions::from_mode(0o770)).unwrap();
    let error = open(dir.path()).unwrap_err();
    assert!(matches!(error, StoreError::TooOpen { .. }));
    assert!(error.to_string().contains("chmod go-w"), "{error}");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    fs::set_permissions(dir.path(), Permissions::from_mode(0o755)).unwrap();
    drop(open(dir.path()).unwrap());
    let ignored = dir.path().join(".gitignore");
    assert!(!ignored.exists(), "it may be a repository of the user's");

    // Reading is refused too, because anybody could have written the addresses and host keys.
    read_only(dir.path());
    fs::set_permissions(dir.path(), Permissions::from_mode(0o777)).unwrap();
    let error = StateStore::open_read_only(dir.path()).unwrap_err();
    assert!(matches!(error, StoreError::TooOpen { .. }), "{error}");
}

#[test]
fn open_refuses_the_state_of_another_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let file = create_filled_state(dir.path());
    let before = fs::read(&file).unwrap();
    let error = StateStore::open(dir.path(), "farm", "quorate test").unwrap_err();
    assert!(matches!(&error, StoreError::OtherCluster { found, .. } if found == "shop"));
    assert_eq!(fs::read(&file).unwrap(), before);
    let error = StateStore::open_read_only(&dir.path().join("nowhere")).unwrap_err();
    assert!(matches!(error, StoreError::Absent { .. }));
}

#[test]
fn append_fails_after_another_writer() {
    let dir = tempfile::tempdir().unwrap();
    create_filled_state(dir.path());
    let mut first = open(dir.path()).unwrap();
    let error = open(dir.path()).unwrap_err();
    assert!(matches!(error, StoreError::Lock(LockError::Held { .. })));
    let reader = read_only(dir.path());
    assert_eq!(reader.journal().unwrap().len(), 3, "reading needs no lock");
    unlock(dir.path(), true).unwrap();
    let error = first.append(&[JournalEntry::Destroyed]).unwrap_err();
    assert!(matches!(error, StoreError::Overtaken { .. }));
    let mut second = open(dir.path()).unwrap();
    second.append(&[JournalEntry::Destroyed]).unwrap();
    assert_eq!(second.journal().unwrap().len(), 4);
    // On a file system without locks, the serial reveals the other writer.
    sql(
        second.path(),
        "UPDATE meta SET value = '99' WHERE key = 'serial'",
    );
    let error = second.append(&[JournalEntry::Destroyed]).unwrap_err();
    assert!(matches!(error, StoreError::Overtaken { .. }));
}

#[test]
fn pinned_host_key_persists_until_unpin() {
    let dir = tempfile::tempdir().unwrap();
    create_filled_state(dir.path());
    let machine = ResourceId::new("shop/own/1");
    let mut store = open(dir.path()).unwrap();
    store.pins().trust(&machine, "ssh-ed25519 A").unwrap();
    store.append(&[]).unwrap();
    drop(store);
    let mut store = open(dir.path()).unwrap();
    store.pins().trust(&machine, "ssh-ed25519 B").unwrap_err();
    assert!(store.unpin(&machine).unwrap());
    assert!(!store.unpin(&machine).unwrap());
    store.pins().trust(&machine, "ssh-ed25519 B").unwrap();
    store.append(&[]).unwrap();
    drop(store);
    let pin = read_only(dir.path()).pins().get(&machine);
    assert_eq!(pin.unwrap().key, "ssh-ed25519 B");
}

#[test]
fn forget_removes_inventory_and_pins() {
    let dir = tempfile::tempdir().unwrap();
    create_filled_state(dir.path());
    let machine = ResourceId::new("shop/w/1");
    let other = ResourceId::new("shop/w/2");
    let mut store = open(dir.path()).unwrap();
    for id in [&machine, &other] {
        store.pins().trust(id, "ssh-ed25519 A").unwrap();
    }
    let journal = store.journal().unwrap();
    let key = JournalState::replay(&journal).key(&machine, Verb::Create);
    let started = JournalEntry::Started {
        run: 1,
        step: 0,
        resource: machine.clone(),
        verb: Verb::Create,
        key,
        attempt: 1,
    };
    store.append(&[started]).unwrap();
    assert_eq!(store.inventory().unwrap().len(), 2);
    let entry = JournalEntry::Forgotten {
        machine: machine.clone(),
        reason: "burnt".to_owned(),
        at_ms: 5,
    };
    let serial = store.serial();
    store.forget(&entry).unwrap();
    assert_eq!(store.serial(), serial + 1, "in one transaction");
    for store in [store, read_only(dir.path())] {
        assert_eq!(store.journal().unwrap().last(), Some(&entry));
        assert!(store.inventory().unwrap().keys().eq([&other]));
        assert!(store.pins().get(&machine).is_none());
        assert!(store.pins().get(&other).is_some());
    }
}

/// Entries with extreme numbers and unusual texts are stored unchanged.
#[test]
fn journal_entries_round_trip() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = open(dir.path()).unwrap();
    let machine = ResourceId::new("shop/w/1");
    let peer = MeshPeer {
        machine: machine.clone(),
        key: MeshKey([255; 32]),
        address: "10.88.0.1".parse().unwrap(),
        port: 51820,
        underlay: "a'b\"c\\\n".to_owned(),
        dial_out: true,
        public: None,
        private: None,
        pods: None,
    };
    let ca = |kubernetes, etcd| ClusterCa {
        kubernetes: CertificateHash([kubernetes; 32]),
        etcd: CertificateHash([etcd; 32]),
    };
    let error = ApiError {
        retry_after: Some(Span(u64::MAX)),
        ..ApiError::new(ErrorClass::Quota, "Größe; DROP TABLE journal; \0 \u{1F980}")
    };
    let mut entries = vec![
        JournalEntry::Initialised { uid: u64::MAX },
        JournalEntry::RunStarted {
            run: 1,
            plan: u64::MAX,
            steps: u32::MAX,
        },
        JournalEntry::Allocated {
            machine: machine.clone(),
            address: peer.address,
        },
        JournalEntry::PeerUpdated { peer },
        JournalEntry::CaPinned { ca: ca(0, u8::MAX) },
        JournalEntry::CaAnnounced { ca: ca(1, 2) },
    ];
    let key = JournalState::replay(&entries).key(&machine, Verb::Create);
    entries.extend([
        JournalEntry::Started {
            run: 1,
            step: u32::MAX,
            resource: machine.clone(),
            verb: Verb::Create,
            key,
            attempt: u32::MAX,
        },
        JournalEntry::Finished {
            run: 1,
            step: u32::MAX,
            resource: machine.clone(),
            verb: Verb::Create,
            outcome: Err(error),
        },
        JournalEntry::Forgotten {
            machine,
            reason: "\u{1F525}'\"".to_owned(),
            at_ms: u64::MAX,
        },
    ]);
    store.append(&entries).unwrap();
    drop(store);
    assert_eq!(read_only(dir.path()).journal().unwrap(), entries);
}
