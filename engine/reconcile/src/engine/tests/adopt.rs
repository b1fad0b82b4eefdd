//! Adopting a cluster whose journal was lost, and removing a static host from the middle of the list.

use super::test_cluster::{HOSTS, TestCluster, manifest, undone_steps};
use crate::engine::forget_machine;
use crate::journal::{JournalEntry, JournalState};
use crate::seam::EngineExit;
use crate::tests::id;
use quorate_model::resource::Kind;
use std::num::NonZeroU32;
use std::sync::Arc;

/// A cluster that was adopted after its journal was lost. Its pool grew earlier, so the last machine has a mesh address
/// that it would not get now.
fn adopted(unreachable: &[&str]) -> (TestCluster, JournalState) {
    let grown = manifest(2, &HOSTS);
    let mut cluster = TestCluster::built(&manifest(1, &HOSTS));
    assert_eq!(cluster.apply(&grown), EngineExit::Converged);
    let before = JournalState::replay(&cluster.journal);
    cluster.unreachable_hosts = unreachable.iter().map(|path| id(path)).collect();
    cluster.adopt(&grown, 1);
    (cluster, before)
}

#[test]
fn adopt_continues_a_cluster_without_its_journal() {
    let (mut cluster, before) = adopted(&[]);
    assert_eq!(cluster.apply(&manifest(2, &HOSTS)), EngineExit::Converged);
    assert_eq!(cluster.mutations(), [""; 0]);
    let after = JournalState::replay(&cluster.journal);
    assert_eq!(after.addresses, before.addresses);
    assert_eq!(after.peers, before.peers);
    assert_eq!(after.prepared, before.prepared);

    assert_eq!(cluster.destroy(&manifest(2, &HOSTS)), EngineExit::Converged);
    assert!(cluster.resources.is_empty());
    assert!(cluster.hosts.values().all(|view| view.installed.is_empty()));
}

#[test]
fn adopt_keeps_unreachable_machines() {
    let (mut cluster, _) = adopted(&["w/1"]);
    let undone = undone_steps(cluster.apply(&manifest(2, &HOSTS)));
    assert_eq!(undone[0].0, "shop/w/1");
    let mutations = cluster.mutations();
    let changes = |call: &String| call.contains("shop/w/1") && !call.starts_with("restart");
    let is_changed = mutations.iter().any(changes);
    assert!(!is_changed, "{mutations:?}");
}

#[test]
fn adopt_keeps_the_mesh_of_machines_that_have_to_be_updated() {
    let desired = manifest(2, &HOSTS);
    let mut cluster = TestCluster::built(&desired);
    let before = JournalState::replay(&cluster.journal);
    // This is what a machine reports if it was prepared by an earlier release, without a host firewall.
    let installed = cluster
        .hosts
        .values_mut()
        .flat_map(|view| &mut view.installed);
    for (_, fingerprint) in installed.filter(|(kind, _)| *kind == Kind::Peer) {
        *fingerprint = 0;
    }
    cluster.adopt(&desired, 1);
    let after = JournalState::replay(&cluster.journal);
    assert_eq!(after.peers, before.peers);
    assert_eq!(cluster.apply(&desired), EngineExit::Converged);
    let mutations = cluster.mutations();
    let update = |call: &String| call.starts_with("update ") && call.ends_with("/peer");
    assert!(mutations.iter().all(update), "{mutations:?}");
}

#[test]
fn removed_static_host_leaves_other_numbers_unchanged() {
    let mut cluster = TestCluster::built(&manifest(1, &HOSTS));
    cluster.unreachable_hosts.insert(id("own/1"));
    let mut shorter = (*manifest(1, &HOSTS[1..])).clone();
    shorter.spec.node_pools[1].hosts[0].number = NonZeroU32::new(2);
    let shorter = Arc::new(shorter);
    let undone = undone_steps(cluster.apply(&shorter));
    let named: Vec<_> = undone.iter().map(|(what, _)| what.as_str()).collect();
    assert_eq!(named, ["shop/own/1"], "only the host that cannot be reset");

    let engine = cluster.observe(&shorter);
    let (journal, observed) = (engine.journal_state(), engine.observation());
    let entry = forget_machine(journal, observed, &id("own/1"), "burnt down", 5);
    cluster.journal.push(entry.expect("it is silent"));
    assert_eq!(cluster.apply(&shorter), EngineExit::Converged);
    let links = ["update shop/own/2/links", "update shop/w/1/links"];
    assert_eq!(cluster.mutations(), links);
}

#[test]
fn machines_that_are_about_to_be_removed_stay_in_the_mesh() {
    let mut cluster = TestCluster::built(&manifest(2, &[]));
    let before = JournalState::replay(&cluster.journal).peers;
    cluster.adopt(&manifest(1, &[]), 1);
    let after = JournalState::replay(&cluster.journal).peers;
    let peer = |peers: &quorate_model::mesh::PeerTable| {
        let peer = peers.get(&id("w/2")).expect("it is a peer");
        (peer.key, peer.address, peer.public)
    };
    assert_eq!(peer(&after), peer(&before));
}

/// A provider names disks after the idempotency key, so a repeated key would give a new machine a retained old disk.
#[test]
fn adopted_state_repeats_no_key_of_the_lost_state() {
    let mut cluster = TestCluster::built(&manifest(2, &[]));
    let mut used = Vec::new();
    for salt in [1, 2] {
        assert_eq!(cluster.apply(&manifest(1, &[])), EngineExit::Converged);
        used.extend(keys(&cluster.journal));
        cluster.adopt(&manifest(1, &[]), salt);
        assert_eq!(cluster.apply(&manifest(2, &[])), EngineExit::Converged);
        let new = keys(&cluster.journal);
        assert!(!new.is_empty() && new.iter().all(|key| !used.contains(key)));
    }
    cluster.journal.push(JournalEntry::Destroyed);
    assert_eq!(JournalState::replay(&cluster.journal).key_salt, Some(2));
}

fn keys(journal: &[JournalEntry]) -> Vec<u64> {
    let keys = journal.iter().filter_map(|entry| match entry {
        JournalEntry::Started { key, .. } => Some(key.0),
        _ => None,
    });
    keys.collect()
}
