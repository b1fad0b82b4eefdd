//! Tests of the CAs in the journal, and of how they are stored.

use super::*;
use quorate_model::call::{CertificateHash, ClusterCa};

fn pinned(byte: u8) -> JournalEntry {
    JournalEntry::CaPinned { ca: ca(byte) }
}

fn ca(byte: u8) -> ClusterCa {
    ClusterCa {
        kubernetes: CertificateHash([byte; 32]),
        etcd: CertificateHash([9; 32]),
    }
}

#[test]
fn pinned_ca_changes_only_after_it_was_forgotten() {
    let first = JournalEntry::Initialised { uid: 7 };
    let mut journal = vec![first, pinned(1), pinned(1), pinned(2)];
    let error = JournalState::read(&journal).unwrap_err();
    assert_eq!(error.number, 4);
    assert!(error.why.contains("keeps its certificate"), "{error}");
    journal.insert(3, JournalEntry::CaForgotten);
    assert_eq!(JournalState::read(&journal).unwrap().ca, Some(ca(2)));
    journal.push(JournalEntry::Destroyed);
    assert_eq!(JournalState::read(&journal).unwrap().ca, None);
}

#[test]
fn announced_ca_replaces_the_pinned_one() {
    let announced = |byte| JournalEntry::CaAnnounced { ca: ca(byte) };
    let first = JournalEntry::Initialised { uid: 7 };
    let mut journal = vec![first, pinned(1), announced(2)];
    let known = |journal: &[JournalEntry]| {
        let state = JournalState::read(journal).unwrap();
        (state.ca, state.next_ca)
    };
    assert_eq!(known(&journal), (Some(ca(1)), Some(ca(2))));
    // The control plane node that created the announced CAs was lost before the others got them.
    journal.push(announced(3));
    journal.push(pinned(1));
    assert_eq!(known(&journal), (Some(ca(1)), Some(ca(3))));
    journal.push(pinned(3));
    assert_eq!(known(&journal), (Some(ca(3)), None));
    for wrong in [pinned(1), pinned(2), announced(3)] {
        let mut journal = journal.clone();
        journal.push(wrong);
        assert_eq!(JournalState::read(&journal).unwrap_err().number, 7);
    }
    journal.extend([announced(4), JournalEntry::CaForgotten]);
    assert_eq!(known(&journal), (None, None));
}

#[test]
fn ca_entries_keep_their_encoding() {
    let (kubernetes, etcd) = ("01".repeat(32), "09".repeat(32));
    let text =
        format!(r#"{{"entry":"ca-pinned","ca":{{"kubernetes":"{kubernetes}","etcd":"{etcd}"}}}}"#);
    let announced = text.replace("ca-pinned", "ca-announced");
    for (entry, text) in [
        (pinned(1), text.as_str()),
        (JournalEntry::CaAnnounced { ca: ca(1) }, announced.as_str()),
        (JournalEntry::CaForgotten, r#"{"entry":"ca-forgotten"}"#),
    ] {
        assert_eq!(serde_json::to_string(&entry).unwrap(), text);
        assert_eq!(serde_json::from_str::<JournalEntry>(text).unwrap(), entry);
    }
}

#[test]
fn control_planes_are_those_that_have_joined() {
    let mut state = fresh();
    for part in ["control-plane", "worker"] {
        for machine in ["shop/cp/1", "shop/old/2"] {
            let resource = ResourceId::new(machine).child(part);
            let verb = Verb::Create;
            state.apply(&JournalEntry::Confirmed { resource, verb });
        }
    }
    let gone = ResourceId::new("shop/cp/1").child("control-plane");
    state.apply(&started_for(&state, &gone, Verb::Delete));
    state.apply(&finished(gone, Verb::Delete, Ok(())));
    let known: Vec<_> = state.control_planes().collect();
    assert_eq!(known, [ResourceId::new("shop/old/2")]);
}
