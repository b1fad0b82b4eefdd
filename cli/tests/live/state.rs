//! Tests how commands handle a state that a killed apply or another version has left behind.

use crate::harness::{assert_contains, text};
use crate::simulated_cluster::{SimulatedCluster, TOKEN};
use quorate_reconcile::journal::JournalState;
use quorate_state::StateStore;
use std::path::Path;

/// Appends the content of every file below `dir` to `all`.
fn read_all_files(dir: &Path, all: &mut Vec<u8>) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            read_all_files(&path, all);
        } else {
            all.extend(std::fs::read(path).unwrap());
        }
    }
}

#[test]
fn killed_apply_continues_and_destroy_leaves_nothing() {
    let cluster = SimulatedCluster::with_machines(2);
    cluster.kill_apply_after(2);
    let shown = cluster.expect("state show --state .quorate/shop", 0);
    assert_contains(&shown, "shop/w/2");
    let same = cluster.expect("replay --journal .quorate/shop", 0);
    let again = text(&cluster.run(&["plan", "shop.yaml", "--full"]));
    assert!(!again.contains("create  shop/w/1 "), "{again}");
    let gone = cluster.expect("destroy --state .quorate/shop --yes", 0);
    assert_contains(&gone, "deleted: 1 network, 1 firewall, 2 machines");
    let nothing = text(&cluster.run(&["destroy", "shop.yaml", "--yes"]));
    assert_contains(&nothing, "nothing to do");
    let mut stored = Vec::new();
    read_all_files(&cluster.dir.path().join(".quorate"), &mut stored);
    for output in [shown, same, again, gone, nothing] {
        stored.extend(output.into_bytes());
    }
    let private = std::fs::read_to_string(cluster.dir.path().join("key")).unwrap();
    let private = private.lines().nth(1).unwrap();
    for secret in [TOKEN, private] {
        let found = stored
            .windows(secret.len())
            .any(|window| window == secret.as_bytes());
        assert!(!found, "a secret is stored");
    }
    let named = stored.windows(6).any(|window| window == b"QTOKEN");
    assert!(named, "the search finds a text that is stored");
}

#[test]
fn adopt_rebuilds_a_lost_state() {
    let cluster = SimulatedCluster::with_machines(1);
    cluster.expect("adopt shop.yaml", 1);
    cluster.kill_apply_after(1);
    let dir = cluster.dir.path();
    std::fs::rename(dir.join(".quorate"), dir.join("lost")).unwrap();
    for command in ["apply", "destroy"] {
        let printed = cluster.expect(&format!("{command} shop.yaml --yes"), 1);
        assert_contains(&printed, "provider htz already has a cluster named shop");
        assert_contains(&printed, "`quorate adopt MANIFEST`");
    }
    // Machines of a simulated cloud have no sshd.
    cluster.expect("adopt shop.yaml --force", 0);
    let state = dir.join(".quorate/shop");
    let journal = StateStore::open_read_only(&state).unwrap().journal();
    assert!(JournalState::replay(&journal.unwrap()).key_salt.is_some());
    let again = cluster.run(&["adopt", "shop.yaml", "--force"]);
    assert_contains(&text(&again), "nothing to adopt");
    let gone = cluster.expect("destroy shop.yaml --yes", 0);
    assert_contains(&gone, "delete shop/w/1");
}

#[test]
fn destroy_works_after_a_run_of_an_unknown_version() {
    let cluster = SimulatedCluster::with_machines(1);
    cluster.kill_apply_after(1);
    let state = cluster.dir.path().join(".quorate/shop");
    let exported = StateStore::open_read_only(&state).unwrap().export();
    let mut document = exported.unwrap();
    let task = &mut document.runs[0].task;
    *task = task.replace("\"nodePools\"", "\"pools\"");
    drop(StateStore::import(&state, &document, "quorate test", true).unwrap());
    let unknown = cluster.expect("destroy --state .quorate/shop --yes", 1);
    assert_contains(&unknown, "give it as a file");
    let gone = cluster.expect("destroy shop.yaml --yes", 0);
    assert_contains(&gone, "delete shop/w/1");
}
