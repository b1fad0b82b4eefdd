//! Tests of valid and invalid journals, and of the resulting state.

mod ca;

use super::*;
use quorate_model::call::ErrorClass;
use quorate_model::mesh::MeshPeer;
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

fn machine() -> ResourceId {
    ResourceId::new("shop/cp/1")
}

fn run_started(run: u32) -> JournalEntry {
    JournalEntry::RunStarted {
        run,
        plan: 1,
        steps: 1,
    }
}

fn started(state: &JournalState, verb: Verb) -> JournalEntry {
    started_for(state, &machine(), verb)
}

fn started_for(state: &JournalState, resource: &ResourceId, verb: Verb) -> JournalEntry {
    JournalEntry::Started {
        run: state.runs,
        step: 0,
        resource: resource.clone(),
        verb,
        key: state.key(resource, verb),
        attempt: 1,
    }
}

fn finished(resource: ResourceId, verb: Verb, outcome: Result<(), ApiError>) -> JournalEntry {
    JournalEntry::Finished {
        run: 1,
        step: 0,
        resource,
        verb,
        outcome,
    }
}

fn fresh() -> JournalState {
    JournalState::replay(&[JournalEntry::Initialised { uid: 7 }, run_started(1)])
}

#[test]
fn idempotency_key_changes_only_after_success() {
    let mut state = fresh();
    let first = state.key(&machine(), Verb::Create);
    for error in [ErrorClass::Unknown, ErrorClass::Retryable] {
        state.apply(&started(&state, Verb::Create));
        let outcome = Err(ApiError::new(error, "x"));
        state.apply(&finished(machine(), Verb::Create, outcome));
        assert_eq!(state.key(&machine(), Verb::Create), first, "{error}");
        let is_unknown = error == ErrorClass::Unknown;
        assert_eq!(
            state.in_flight.contains_key(&machine()),
            is_unknown,
            "{error}"
        );
    }
    state.apply(&started(&state, Verb::Create));
    state.apply(&finished(machine(), Verb::Create, Ok(())));
    let second = state.key(&machine(), Verb::Create);
    assert_ne!(first, second);
    assert!(state.in_flight.is_empty());
    assert_ne!(second, state.key(&machine(), Verb::Delete), "verbs differ");
    assert_ne!(second, state.key(&machine().child("etcd"), Verb::Create));
    let mut other = state.clone();
    other.uid = Some(8);
    assert_ne!(
        second,
        other.key(&machine(), Verb::Create),
        "clusters differ"
    );
}

#[test]
fn uncertain_create_is_confirmed_once_observed() {
    let mut state = fresh();
    state.apply(&started(&state, Verb::Create));
    let before = state.key(&machine(), Verb::Create);
    assert_eq!(state.confirmations(|_| false), []);
    let entries = state.confirmations(|_| true);
    assert_eq!(entries.len(), 1);
    state.apply(&entries[0]);
    assert!(state.in_flight.is_empty());
    assert_ne!(state.key(&machine(), Verb::Create), before);
}

#[test]
fn replay_accepts_a_run_cut_off_by_a_crash() {
    let mut state = fresh();
    state.apply(&started(&state, Verb::Create));
    state.apply(&run_started(2));
    assert_eq!((state.runs, state.in_flight.len()), (2, 1));
}

#[test]
#[should_panic(expected = "only a started call can finish")]
fn apply_refuses_a_result_without_a_start() {
    fresh().apply(&finished(machine(), Verb::Create, Ok(())));
}

#[test]
#[should_panic(expected = "the key of create shop/cp/1 is")]
fn apply_refuses_a_wrong_idempotency_key() {
    let mut state = fresh();
    let mut entry = started(&state, Verb::Create);
    let JournalEntry::Started { key, .. } = &mut entry else {
        unreachable!("made above");
    };
    key.0 ^= 1;
    state.apply(&entry);
}

#[test]
#[should_panic(expected = "reading calls are not recorded")]
fn apply_refuses_a_reading_call() {
    let mut state = fresh();
    state.apply(&started(&state, Verb::Await));
}

#[test]
#[should_panic(expected = "runs are numbered without a gap")]
fn apply_refuses_a_repeated_run_number() {
    let mut state = fresh();
    state.apply(&run_started(1));
}

#[test]
#[should_panic(expected = "the identity is set once")]
fn apply_refuses_a_second_identity() {
    let mut state = fresh();
    state.apply(&started(&state, Verb::Create));
    state.apply(&JournalEntry::Initialised { uid: 9 });
}

#[test]
fn empty_journal_accepts_the_identity_of_an_existing_cluster() {
    let mut state = fresh();
    state.apply(&allocated());
    state.apply(&JournalEntry::Destroyed);
    state.apply(&JournalEntry::Initialised { uid: 9 });
    assert_eq!((state.uid, state.runs), (Some(9), 1));
    assert!(state.created_nothing() && state.addresses.is_empty());
    let host = machine().child("host");
    let etcd = machine().child("etcd");
    for (resource, verb) in [
        (machine(), Verb::Create),
        (host, Verb::Create),
        (etcd, Verb::Init),
    ] {
        state.apply(&JournalEntry::Confirmed { resource, verb });
    }
    assert!(state.created.contains(&machine()) && state.prepared.contains(&machine()));
    assert_eq!(state.first_control_plane, Some(machine()));
    assert!(state.initialised);
    assert!(!state.created_nothing());
}

#[test]
#[should_panic(expected = "a machine keeps its mesh address")]
fn apply_refuses_another_mesh_address() {
    let mut state = fresh();
    for last in [1, 2] {
        state.apply(&JournalEntry::Allocated {
            machine: machine(),
            address: Ipv4Addr::new(10, 0, 0, last),
        });
    }
}

fn peer(last: u8) -> MeshPeer {
    MeshPeer {
        machine: machine(),
        key: quorate_model::mesh::MeshKey([7; 32]),
        address: Ipv4Addr::new(10, 0, 0, last),
        port: 51_820,
        underlay: "a".to_owned(),
        dial_out: false,
        public: None,
        private: None,
        pods: None,
    }
}

fn allocated() -> JournalEntry {
    JournalEntry::Allocated {
        machine: machine(),
        address: Ipv4Addr::new(10, 0, 0, 1),
    }
}

#[test]
fn removed_peer_keeps_its_mesh_address() {
    let mut state = fresh();
    state.apply(&allocated());
    state.apply(&JournalEntry::PeerUpdated { peer: peer(1) });
    assert_eq!(state.peers, quorate_model::mesh::PeerTable::from([peer(1)]));
    state.apply(&JournalEntry::PeerRemoved { machine: machine() });
    assert!(state.peers.is_empty());
    assert_eq!(state.addresses.len(), 1);
}

#[test]
#[should_panic(expected = "a peer has the mesh address of its machine")]
fn apply_refuses_a_peer_at_another_address() {
    let mut state = fresh();
    state.apply(&allocated());
    state.apply(&JournalEntry::PeerUpdated { peer: peer(2) });
}

#[test]
#[should_panic(expected = "only a known peer is removed")]
fn apply_refuses_removal_of_an_unknown_peer() {
    fresh().apply(&JournalEntry::PeerRemoved { machine: machine() });
}

#[test]
fn destroyed_journal_keeps_only_used_keys() {
    let mut state = fresh();
    state.apply(&allocated());
    state.apply(&JournalEntry::PeerUpdated { peer: peer(1) });
    let first = state.key(&machine(), Verb::Create);
    state.apply(&started(&state, Verb::Create));
    state.apply(&finished(machine(), Verb::Create, Ok(())));
    state.apply(&JournalEntry::Destroyed);
    assert_ne!(state.key(&machine(), Verb::Create), first);
    let incarnations = BTreeMap::from([(machine(), 1)]);
    let rest = JournalState {
        uid: Some(7),
        destroyed: true,
        runs: 1,
        plans: [(1, 1)].into(),
        incarnations,
        ..JournalState::default()
    };
    assert_eq!(state, rest);
}

#[test]
fn read_names_the_first_invalid_entry() {
    let mut state = fresh();
    let mut journal = vec![JournalEntry::Initialised { uid: 7 }, run_started(1)];
    for entry in [
        allocated(),
        JournalEntry::PeerUpdated { peer: peer(1) },
        started(&state, Verb::Create),
        finished(machine(), Verb::Create, Ok(())),
    ] {
        state.apply(&entry);
        journal.push(entry);
    }
    assert_eq!(JournalState::read(&journal), Ok(state));
    // Removing an entry other than the last one makes a later entry invalid.
    let invalid = [
        (
            1,
            "run 1 started",
            "a journal begins with the cluster's identity",
        ),
        (
            2,
            "started create shop/cp/1",
            "run 1 is not the current one",
        ),
        (
            3,
            "updated peer shop/cp/1",
            "the mesh address of its machine",
        ),
    ];
    for (number, entry, why) in invalid {
        let mut damaged = journal.clone();
        damaged.remove(number - 1);
        let error = JournalState::read(&damaged).unwrap_err();
        assert_eq!(error.entry, entry);
        assert!(error.why.contains(why), "{error}");
        let found = damaged[error.number as usize - 1].title();
        assert_eq!(found, entry, "{error}: counted from 1");
    }
    journal.swap(4, 5);
    let error = JournalState::read(&journal).unwrap_err();
    assert_eq!(
        error.to_string(),
        "entry 5 of the journal (finished create shop/cp/1) is invalid: only a started call can \
         finish: create shop/cp/1"
    );
}

fn forgotten() -> JournalEntry {
    JournalEntry::Forgotten {
        machine: machine(),
        reason: "burnt down".to_owned(),
        at_ms: 1,
    }
}

#[test]
fn forgotten_machine_keeps_only_its_address_and_used_keys() {
    let host = machine().child("host");
    let mut state = fresh();
    state.apply(&allocated());
    state.apply(&JournalEntry::PeerUpdated { peer: peer(1) });
    state.apply(&started_for(&state, &host, Verb::Create));
    state.apply(&finished(host.clone(), Verb::Create, Ok(())));
    let init = machine().child("control-plane");
    state.apply(&started_for(&state, &init, Verb::Init));
    let neighbour = ResourceId::new("shop/cp/10");
    state.apply(&started_for(&state, &neighbour, Verb::Create));
    assert!(state.knows(&machine()) && state.prepared.contains(&machine()));
    assert_eq!(state.first_control_plane, Some(machine()));
    let before = state.clone();

    state.apply(&forgotten());
    assert!(!state.knows(&machine()));
    let rest = JournalState {
        uid: Some(7),
        runs: 1,
        plans: [(1, 1)].into(),
        running: true,
        addresses: before.addresses.clone(),
        attempted: before.attempted.clone(),
        in_flight: BTreeMap::from([(neighbour, Verb::Create)]),
        incarnations: BTreeMap::from([(host.clone(), 2), (init.clone(), 1)]),
        ..JournalState::default()
    };
    assert_eq!(state, rest);
    for (resource, verb) in [(&host, Verb::Create), (&init, Verb::Init)] {
        let (old, new) = (before.key(resource, verb), state.key(resource, verb));
        assert_ne!(
            old, new,
            "{resource}: with the old key nothing would be created"
        );
    }

    // Once `kubeadm init` has succeeded, its machine stays known.
    let mut initialised = before;
    initialised.apply(&finished(init, Verb::Init, Ok(())));
    initialised.apply(&forgotten());
    assert_eq!(
        (initialised.first_control_plane, initialised.initialised),
        (Some(machine()), true)
    );
}

#[test]
#[should_panic(expected = "only a known machine can be forgotten")]
fn apply_refuses_to_forget_an_unknown_machine() {
    fresh().apply(&forgotten());
}

#[test]
fn entries_of_the_safeguards_keep_their_encoding() {
    let stored = [
        r#"{"entry":"founded","uid":7}"#,
        r#"{"entry":"runs-adopted","last":12}"#,
        r#"{"entry":"vanished","resources":["shop/network.a/fsn1"]}"#,
        r#"{"entry":"protection-changed","protection":{"cluster":true,"pools":{"web":false}}}"#,
        r#"{"entry":"removals-allowed","resources":["shop/db/3"]}"#,
    ];
    let entries = stored.map(|text| serde_json::from_str::<JournalEntry>(text).unwrap());
    let written = entries.iter().map(|it| serde_json::to_string(it).unwrap());
    assert_eq!(written.collect::<Vec<_>>(), stored);
    let state = JournalState::replay(&entries);
    let [db, web] = ["shop/db/3", "shop/web/1"].map(ResourceId::new);
    assert!(state.protection.covers(&db) && !state.protection.covers(&web));
    assert_eq!((state.runs, state.allowed_removals), (12, [db].into()));
}
