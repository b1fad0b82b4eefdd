//! Tests how commands handle a state that a killed apply or another version has left behind.

use crate::simulated_cluster::{SimulatedCluster, TOKEN, manifest, text};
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
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(2, "cx23"));
    cluster.kill_apply_after(2);
    let shown = cluster.run(&["state", "show", "--state", ".quorate/shop"]);
    assert!(text(&shown).contains("shop/w/2"), "{}", text(&shown));
    let same = cluster.run(&["replay", "--journal", ".quorate/shop"]);
    assert_eq!(same.status.code(), Some(0), "{}", text(&same));
    let again = cluster.run(&["plan", "shop.yaml", "--full"]);
    assert!(
        !text(&again).contains("create  shop/w/1 "),
        "{}",
        text(&again)
    );
    let gone = cluster.run(&["destroy", "--state", ".quorate/shop", "--yes"]);
    assert_eq!(gone.status.code(), Some(0), "{}", text(&gone));
    assert!(
        text(&gone).contains("deleted: 1 network, 1 firewall, 2 machines"),
        "{}",
        text(&gone)
    );
    let nothing = cluster.run(&["destroy", "shop.yaml", "--yes"]);
    assert!(
        text(&nothing).contains("nothing to do"),
        "{}",
        text(&nothing)
    );
    let mut stored = Vec::new();
    read_all_files(&cluster.dir.path().join(".quorate"), &mut stored);
    for output in [shown, same, again, gone, nothing] {
        stored.extend(text(&output).into_bytes());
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
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(0, "cx23").replace("count: 0", "count: 1"));
    let nothing_to_adopt = cluster.run(&["adopt", "shop.yaml"]);
    assert_eq!(
        nothing_to_adopt.status.code(),
        Some(1),
        "{}",
        text(&nothing_to_adopt)
    );
    cluster.kill_apply_after(1);
    std::fs::rename(
        cluster.dir.path().join(".quorate"),
        cluster.dir.path().join("lost"),
    )
    .unwrap();
    for command in ["apply", "destroy"] {
        let refused = cluster.run(&[command, "shop.yaml", "--yes"]);
        assert_eq!(refused.status.code(), Some(1), "{}", text(&refused));
        let printed = text(&refused);
        assert!(
            printed.contains("provider htz already has a cluster named shop"),
            "{printed}"
        );
        assert!(printed.contains("`quorate adopt MANIFEST`"), "{printed}");
    }
    // Machines of a simulated cloud have no sshd.
    let adopted = cluster.run(&["adopt", "shop.yaml", "--force"]);
    assert_eq!(adopted.status.code(), Some(0), "{}", text(&adopted));
    let state = cluster.dir.path().join(".quorate/shop");
    let journal = StateStore::open_read_only(&state).unwrap().journal();
    assert!(JournalState::replay(&journal.unwrap()).key_salt.is_some());
    let again = cluster.run(&["adopt", "shop.yaml", "--force"]);
    assert!(
        text(&again).contains("nothing to adopt"),
        "{}",
        text(&again)
    );
    let gone = cluster.run(&["destroy", "shop.yaml", "--yes"]);
    assert_eq!(gone.status.code(), Some(0), "{}", text(&gone));
    assert!(text(&gone).contains("delete shop/w/1"), "{}", text(&gone));
}

#[test]
fn destroy_works_after_a_run_of_an_unknown_version() {
    let cluster = SimulatedCluster::new();
    cluster.write(&manifest(1, "cx23"));
    cluster.kill_apply_after(1);
    let state = cluster.dir.path().join(".quorate/shop");
    let mut document = StateStore::open_read_only(&state)
        .unwrap()
        .export()
        .unwrap();
    let task = &mut document.runs[0].task;
    *task = task.replace("\"nodePools\"", "\"pools\"");
    drop(StateStore::import(&state, &document, "quorate test", true).unwrap());
    let unknown = cluster.run(&["destroy", "--state", ".quorate/shop", "--yes"]);
    assert_eq!(unknown.status.code(), Some(1), "{}", text(&unknown));
    let printed = text(&unknown);
    assert!(printed.contains("give it as a file"), "{printed}");
    let gone = cluster.run(&["destroy", "shop.yaml", "--yes"]);
    assert_eq!(gone.status.code(), Some(0), "{}", text(&gone));
    assert!(text(&gone).contains("delete shop/w/1"), "{}", text(&gone));
}
