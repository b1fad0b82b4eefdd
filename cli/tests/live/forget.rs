//! `quorate forget`.

use crate::harness::{assert_contains, assert_exit, text};
use crate::simulated_cluster::{SimulatedCluster, manifest};
use quorate_model::call::{ApiError, ErrorClass, Verb};
use quorate_model::resource::ResourceId;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_state::StateStore;
use std::path::Path;

/// Writes a journal that records the setup of a static host. Nothing listens on that host.
fn prepare(state: &Path, machine: &ResourceId) {
    let mut store = StateStore::open(state, "shop", "quorate test").unwrap();
    let mut journal_state = JournalState::replay(&store.journal().unwrap());
    let host = machine.child("host");
    let run_started = JournalEntry::RunStarted {
        run: journal_state.runs + 1,
        plan: 1,
        steps: 1,
    };
    journal_state.apply(&run_started);
    let started = JournalEntry::Started {
        run: journal_state.runs,
        step: 0,
        resource: host.clone(),
        verb: Verb::Create,
        key: journal_state.key(&host, Verb::Create),
        attempt: 1,
    };
    let finished = |outcome| JournalEntry::Finished {
        run: journal_state.runs,
        step: 0,
        resource: host.clone(),
        verb: Verb::Create,
        outcome,
    };
    let unknown = ApiError::new(ErrorClass::Unknown, "no answer");
    let entries = [
        run_started.clone(),
        started.clone(),
        finished(Err(unknown)),
        started.clone(),
        finished(Ok(())),
    ];
    store.append(&entries).unwrap();
}

#[test]
fn forget_refuses_machines_that_still_exist() {
    let cluster = SimulatedCluster::new();
    let state = cluster.dir.path().join(".quorate/shop");
    let rack = "    - { name: rack, type: static }\n  nodePools:\n    - { name: own, provider: rack, \
                hosts: [{ address: 127.0.0.1, sshPort: 1 }] }\n";
    let both = manifest(1, "cx23").replace("  nodePools:\n", rack);
    cluster.write(&both);
    cluster.kill_apply_after(1);
    let own = ResourceId::new("shop/own/1");
    prepare(&state, &own);

    let forget = |args: &[&str], code: i32| {
        let common = ["forget", "--state", ".quorate/shop"];
        assert_exit(&cluster.run(&[&common, args].concat()), code)
    };
    let journal = || {
        let store = StateStore::open_read_only(&state).unwrap();
        store.journal().unwrap()
    };
    let before = journal();
    for (machine, why) in [
        ("shop/own/9", "shop/own/9 is unknown"),
        ("shop/w/1", "provider htz lists shop/w/1"),
    ] {
        assert_contains(&forget(&[machine], 1), why);
    }
    forget(&["shop/w/1", "--host-key"], 0);
    assert_eq!(journal(), before, "the journal has not changed");

    forget(&["shop/own/1", "--reason", "burnt down"], 0);
    let Some(JournalEntry::Forgotten {
        machine, reason, ..
    }) = journal().pop()
    else {
        panic!("{:?}", journal().last())
    };
    assert_eq!((machine, reason.as_str()), (own, "burnt down"));
    let shown = text(&cluster.run(&["state", "show", "--state", ".quorate/shop"]));
    let line = shown.lines().find(|line| line.contains("burnt down"));
    assert!(
        line.is_some_and(|line| line.contains("shop/own/1")),
        "{shown}"
    );
    cluster.expect("replay --journal .quorate/shop", 0);

    // With `--force`, even a machine that exists is removed.
    forget(&["shop/w/1", "--force"], 0);
    let journal_state = JournalState::read(&journal()).unwrap();
    assert!(!journal_state.knows(&ResourceId::new("shop/w/1")));
}
