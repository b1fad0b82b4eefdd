//! Whole runs: observing, applying an approved plan, destroying, and changes made outside Quorate.

use super::test_cluster::{HOSTS, TestCluster, manifest, undone_steps};
use crate::engine::Mode;
use crate::journal::{JournalEntry, JournalState};
use crate::seam::EngineExit;
use crate::tests::{assert_contains, id};
use quorate_manifest::time::Span;
use quorate_model::call::{MachineReport, Verb};
use quorate_model::resource::Kind;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

fn state(cluster: &TestCluster) -> JournalState {
    JournalState::replay(&cluster.journal)
}

#[test]
fn apply_builds_the_mesh_and_changes_nothing_the_second_time() {
    let manifest = manifest(2, &HOSTS);
    let mut cluster = TestCluster::built(&manifest);
    assert_eq!(
        cluster.resources.len(),
        4,
        "two machines, a network, a firewall"
    );
    assert_eq!(state(&cluster).peers.len(), 4);
    let before = cluster.journal.len();
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    assert_eq!(cluster.mutations(), [""; 0]);
    assert_eq!(cluster.journal.len(), before);
}

#[test]
fn observe_records_nothing_and_sees_everything() {
    let manifest = manifest(2, &HOSTS);
    for mut cluster in [TestCluster::default(), TestCluster::built(&manifest)] {
        let before = cluster.journal.clone();
        let (engine, exit) = cluster.run(&manifest, Mode::Observe, None);
        assert_eq!(exit, EngineExit::Converged);
        assert_eq!(cluster.journal, before);
        assert_eq!(cluster.mutations(), [""; 0]);
        let observed = engine.observation().expect("it has observed");
        assert_eq!(observed.listed().count(), cluster.resources.len());
        assert!(HOSTS.len() <= observed.machines.len());
    }
}

#[test]
fn apply_executes_the_previewed_plan() {
    let desired = manifest(2, &HOSTS);
    let other = manifest(1, &HOSTS[..1]);
    for (mode, mut cluster) in [
        (Mode::Apply, TestCluster::default()),
        (Mode::Apply, TestCluster::built(&other)),
        (Mode::Destroy, TestCluster::built(&desired)),
    ] {
        let preview = cluster.preview(&desired, mode);
        assert_eq!(preview.problems, []);
        assert!(!preview.plan.is_empty());
        assert_eq!(preview.desired.is_some(), mode == Mode::Apply);
        let approved = Some(preview.plan.fingerprint());
        let (_, exit) = cluster.run(&desired, mode, approved);
        assert_eq!(exit, EngineExit::Converged, "{mode:?}");
        assert!(!cluster.mutations().is_empty());
    }
}

#[test]
fn apply_refuses_an_outdated_approved_plan() {
    let desired = manifest(2, &HOSTS);
    for mode in [Mode::Apply, Mode::Destroy] {
        let mut cluster = TestCluster::built(&manifest(1, &[]));
        let approved = cluster.preview(&desired, mode).plan.fingerprint();
        let gone = cluster.resources.remove(&id("firewall.a/fsn1"));
        assert!(gone.is_some());
        let before = cluster.journal.clone();
        let (_, exit) = cluster.run(&desired, mode, Some(approved));
        let EngineExit::Stale { shown, found } = exit else {
            panic!("{mode:?}: {exit:?}")
        };
        assert!(shown == approved && found != approved);
        assert_eq!(cluster.mutations(), [""; 0]);
        assert_eq!(cluster.journal, before, "{mode:?}: nothing was done");
    }
    // For a new cluster only the identity is recorded.
    let mut cluster = TestCluster::default();
    let (_, exit) = cluster.run(&desired, Mode::Apply, Some(1));
    assert!(
        matches!(exit, EngineExit::Stale { shown: 1, .. }),
        "{exit:?}"
    );
    assert_eq!(cluster.journal, [JournalEntry::Initialised { uid: 7 }]);
}

#[test]
fn apply_waits_for_unreachable_providers_before_comparing_the_approved_plan() {
    let manifest = manifest(2, &HOSTS);
    let mut cluster = TestCluster::built(&manifest);
    let preview = cluster.preview(&manifest, Mode::Destroy);
    let approved = Some(preview.plan.fingerprint());
    cluster.unreachable_until = cluster.now + Span::from_secs(45);
    let (_, exit) = cluster.run(&manifest, Mode::Destroy, approved);
    assert_eq!(exit, EngineExit::Converged);
    assert!(cluster.resources.is_empty());

    // The engine does not wait forever, and changes nothing meanwhile.
    let mut cluster = TestCluster::built(&manifest);
    cluster.api_unreachable = true;
    let before = (cluster.now, cluster.journal.clone());
    let (_, exit) = cluster.run(&manifest, Mode::Destroy, approved);
    assert!(matches!(exit, EngineExit::Stale { .. }), "{exit:?}");
    assert!(cluster.now.since(before.0) < Span::from_secs(300));
    assert_eq!((cluster.mutations(), &cluster.journal), (vec![], &before.1));
}

#[test]
fn destroy_removes_everything_and_apply_builds_again() {
    let manifest = manifest(2, &HOSTS);
    let mut cluster = TestCluster::built(&manifest);
    let keys = |cluster: &TestCluster| -> BTreeMap<_, _> {
        let creates = cluster
            .calls
            .iter()
            .filter(|call| call.verb == Verb::Create);
        creates
            .map(|call| (call.target.clone(), call.key))
            .collect()
    };
    let first = keys(&cluster);
    assert_eq!(cluster.destroy(&manifest), EngineExit::Converged);
    assert!(cluster.resources.is_empty());
    let is_reset = |report: &MachineReport| *report == MachineReport::default();
    assert!(cluster.hosts.values().all(is_reset));
    assert_eq!(cluster.journal.last(), Some(&JournalEntry::Destroyed));
    let rest = state(&cluster);
    assert!(rest.peers.is_empty() && rest.created.is_empty() && rest.addresses.is_empty());

    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    let second = keys(&cluster);
    assert!(first.keys().eq(second.keys()), "{second:#?}");
    for (target, key) in first {
        assert_ne!(
            second[&target], key,
            "{target}: with the old key nothing would be created"
        );
    }
    assert_eq!(state(&cluster).peers.len(), 4);
}

#[test]
fn destroy_keeps_resources_of_an_unreachable_provider() {
    let manifest = manifest(2, &HOSTS);
    let mut cluster = TestCluster::built(&manifest);
    cluster.api_unreachable = true;
    cluster.unreachable_hosts.insert(id("own/2"));
    let undone = undone_steps(cluster.destroy(&manifest));
    let named: Vec<_> = undone.iter().map(|(what, _)| what.as_str()).collect();
    assert_eq!(named, ["provider.a", "shop/own/2"]);
    assert_eq!(cluster.mutations(), ["delete shop/own/1/host"]);
    assert_eq!(cluster.resources.len(), 4);
    assert!(!cluster.journal.contains(&JournalEntry::Destroyed));

    // Once the provider responds again, the rest is deleted.
    cluster.api_unreachable = false;
    cluster.unreachable_hosts.clear();
    assert_eq!(cluster.destroy(&manifest), EngineExit::Converged);
    assert!(cluster.resources.is_empty());
    assert_eq!(cluster.hosts[&id("own/2")], MachineReport::default());
}

#[test]
fn destroy_observes_twice_when_a_created_resource_is_not_listed() {
    let manifest = manifest(2, &HOSTS);
    let settle = Span::from_secs(10);
    // Everything is listed, so the engine does not wait.
    let mut cluster = TestCluster::built(&manifest);
    let started = cluster.now;
    assert_eq!(cluster.destroy(&manifest), EngineExit::Converged);
    let took = cluster.now.since(started);
    assert!(took < settle, "{took}");
    // One machine is listed late, so the engine waits and then deletes it.
    let mut cluster = TestCluster::built(&manifest);
    let started = cluster.now;
    cluster.late.insert(id("w/2"), started + settle);
    assert_eq!(cluster.destroy(&manifest), EngineExit::Converged);
    assert!(cluster.resources.is_empty(), "{:?}", cluster.resources);
    // One machine is gone, and the engine waits only once.
    let mut cluster = TestCluster::built(&manifest);
    let started = cluster.now;
    cluster.resources.remove(&id("w/2"));
    assert_eq!(cluster.destroy(&manifest), EngineExit::Converged);
    let took = cluster.now.since(started);
    assert!(took >= settle && took < settle.times(2), "{took}");
}

#[test]
fn static_host_is_reset_when_removed_from_the_manifest() {
    let mut cluster = TestCluster::built(&manifest(1, &HOSTS));
    let smaller = manifest(1, &HOSTS[..1]);
    // The removal of an unreachable host is blocked, and the host stays in the journal.
    cluster.unreachable_hosts.insert(id("own/2"));
    let undone = undone_steps(cluster.apply(&smaller));
    assert_eq!(undone[0].0, "shop/own/2");
    assert_eq!(cluster.mutations(), [""; 0]);
    assert_eq!(state(&cluster).peers.len(), 3);

    cluster.unreachable_hosts.clear();
    assert_eq!(cluster.apply(&smaller), EngineExit::Converged);
    let mutations = cluster.mutations();
    assert_eq!(mutations[0], "delete shop/own/2/host");
    let updates = ["update shop/own/1/links", "update shop/w/1/links"];
    assert_eq!(mutations[1..], updates);
    assert_eq!(cluster.hosts[&id("own/2")], MachineReport::default());
    assert!(!state(&cluster).peers.contains_key(&id("own/2")));
    assert!(!state(&cluster).prepared.contains(&id("own/2")));
}

#[test]
fn changed_address_updates_the_peer_and_all_links() {
    let manifest = manifest(2, &HOSTS);
    let mut cluster = TestCluster::built(&manifest);
    let moved = Ipv4Addr::new(198, 51, 100, 250);
    let observed = cluster.resources.get_mut(&id("w/1")).expect("it was made");
    observed.address = Some(moved);
    let before = cluster.journal.len();
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    let updated_peers: Vec<_> = cluster.journal[before..]
        .iter()
        .filter_map(|entry| match entry {
            JournalEntry::PeerUpdated { peer } => Some((peer.machine.clone(), peer.public)),
            _ => None,
        })
        .collect();
    assert_eq!(updated_peers, [(id("w/1"), Some(moved))]);
    let mut updates = cluster.mutations();
    updates.sort_unstable();
    let machines = ["own/1", "own/2", "w/1", "w/2"];
    assert_eq!(
        updates,
        machines.map(|machine| format!("update shop/{machine}/links"))
    );
    let knows = |call: &std::sync::Arc<quorate_model::call::Call>| {
        call.peers.values().any(|peer| peer.public == Some(moved))
    };
    let calls = cluster.calls.iter().filter(|call| call.kind == Kind::Links);
    assert!(calls.into_iter().all(knows));
}

#[test]
fn peer_is_removed_only_when_all_providers_responded() {
    let mut cluster = TestCluster::built(&manifest(2, &HOSTS));
    let smaller = manifest(1, &HOSTS);
    cluster.resources.remove(&id("w/2"));
    cluster.hosts.remove(&id("w/2"));
    cluster.api_unreachable = true;
    let exit = cluster.apply(&smaller);
    assert!(matches!(exit, EngineExit::Incomplete(_)), "{exit:?}");
    assert!(state(&cluster).peers.contains_key(&id("w/2")));
    cluster.api_unreachable = false;
    let exit = cluster.apply(&smaller);
    assert_eq!(exit, EngineExit::Converged, "{:#?}", cluster.mutations());
    assert!(!state(&cluster).peers.contains_key(&id("w/2")));
}

#[test]
fn drift_is_corrected_and_reported() {
    let manifest = manifest(1, &[]);
    let mut cluster = TestCluster::built(&manifest);
    let firewall = id("firewall.a/fsn1");
    let observed = cluster.resources.get_mut(&firewall).expect("it was made");
    observed
        .fields
        .insert("public_ports".to_owned(), "[22]".to_owned());
    let plan = cluster.preview(&manifest, Mode::Apply).plan;
    let steps: Vec<_> = plan
        .steps
        .iter()
        .map(|step| (step.title(), &*step.reason))
        .collect();
    let why = "changed outside Quorate: public_ports is [22], should be []";
    assert_eq!(steps, [(format!("update {firewall}"), why)]);
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    assert_eq!(cluster.resources[&firewall].fields["public_ports"], "[]");
}

#[test]
fn reordered_static_hosts_are_blocked() {
    let mut cluster = TestCluster::built(&manifest(1, &HOSTS));
    let hosts = cluster.hosts.clone();
    for list in [&HOSTS[1..], &[HOSTS[1], HOSTS[0]]] {
        let undone = undone_steps(cluster.apply(&manifest(1, list)));
        let named: Vec<_> = undone.iter().map(|(what, _)| what.as_str()).collect();
        assert_eq!(named, ["shop/own/1", "shop/own/2"]);
        let reason = &undone[0].1.detail;
        assert_contains(reason, "hosts are identified by their position");
        assert_eq!(
            cluster.mutations(),
            [""; 0],
            "the numbers belong to other machines"
        );
    }
    assert_eq!(cluster.hosts, hosts);
    assert_eq!(cluster.apply(&manifest(1, &HOSTS)), EngineExit::Converged);
}

#[test]
fn destroy_waits_until_lists_no_longer_show_deleted_resources() {
    let manifest = manifest(1, &[]);
    let mut cluster = TestCluster::built(&manifest);
    cluster.deletion_lag = Span::from_secs(5);
    let exit = cluster.destroy(&manifest);
    assert_eq!(exit, EngineExit::Converged, "{:#?}", cluster.mutations());
}

#[test]
fn apply_gives_up_when_completed_steps_never_show() {
    let manifest = manifest(1, &HOSTS);
    let mut cluster = TestCluster::built(&manifest);
    cluster.without_effect.insert(id("own/1"));
    let undone = undone_steps(cluster.destroy(&manifest));
    assert_eq!(undone[0].0, "observe the changes");
    let resets = cluster
        .mutations()
        .into_iter()
        .filter(|call| call == "delete shop/own/1/host");
    assert!((4..=8).contains(&resets.count()), "not forever");
    // Once the reset has an effect, the rest is deleted.
    cluster.without_effect.clear();
    assert_eq!(cluster.destroy(&manifest), EngineExit::Converged);
}
