//! State mismatches: the wrong account, an outdated state, and two copies of one state.

use super::test_cluster::{TestCluster, manifest, undone_steps};
use crate::engine::{Mode, StateMismatch};
use crate::journal::JournalState;
use crate::seam::{EngineExit, Notice, WaitReason};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceId;
use std::sync::Arc;

fn mismatches(cluster: &mut TestCluster, manifest: &Arc<Manifest>) -> Vec<StateMismatch> {
    cluster.observe(manifest).mismatches().to_vec()
}

/// Asserts that neither a command nor a service changes the world or the journal.
fn assert_nothing_changes(cluster: &mut TestCluster, manifest: &Arc<Manifest>, modes: &[Mode]) {
    let before = cluster.journal.clone();
    for mode in modes {
        let (_, exit) = cluster.run(manifest, *mode, None);
        assert!(matches!(exit, EngineExit::Incomplete(_)), "{exit:?}");
        assert_eq!(cluster.mutations(), [""; 0], "{mode:?}");
    }
    assert_eq!(cluster.run_service(manifest, 3_600), [""; 0]);
    assert_eq!(cluster.journal, before);
}

fn declare_lost(cluster: &mut TestCluster) {
    cluster.safeguards.as_mut().unwrap().lost_providers = ["a".to_owned()].into();
}

#[test]
fn another_account_gets_nothing_and_destroys_no_journal() {
    let manifest = manifest(2, &[]);
    let mut cluster = TestCluster::guarded(&manifest);
    let own = std::mem::take(&mut cluster.resources);
    assert_nothing_changes(&mut cluster, &manifest, &[Mode::Apply, Mode::Destroy]);
    // `--lost-provider` has no effect while the provider's machines respond.
    declare_lost(&mut cluster);
    let empty = StateMismatch::EmptyProvider {
        provider: "a".to_owned(),
        reachable: Some(ResourceId::new("shop/w/1")),
    };
    assert_eq!(mismatches(&mut cluster, &manifest), [empty]);
    assert_nothing_changes(&mut cluster, &manifest, &[Mode::Apply]);
    cluster.resources = own;
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    assert_eq!(cluster.mutations(), [""; 0]);
}

#[test]
fn provider_that_has_lost_everything_is_repaired_when_a_person_says_so() {
    let manifest = manifest(2, &[]);
    for mode in [Mode::Apply, Mode::Destroy] {
        let mut cluster = TestCluster::guarded(&manifest);
        cluster.resources.clear();
        cluster.unreachable_hosts = std::mem::take(&mut cluster.hosts).into_keys().collect();
        assert_nothing_changes(&mut cluster, &manifest, &[mode]);
        declare_lost(&mut cluster);
        // One round creates the machines, which respond only afterwards.
        cluster.run(&manifest, mode, None);
        cluster.unreachable_hosts.clear();
        cluster.safeguards.as_mut().unwrap().lost_providers.clear();
        assert_eq!(cluster.run(&manifest, mode, None).1, EngineExit::Converged);
        let expected = if mode == Mode::Apply { 4 } else { 0 };
        assert_eq!(cluster.resources.len(), expected);
    }
}

#[test]
fn lost_provider_that_is_left_needs_its_flag_only_once() {
    let hosts = ["203.0.113.11"];
    let mut cluster = TestCluster::guarded(&manifest(1, &hosts));
    cluster.resources.clear();
    cluster.hosts.remove(&ResourceId::new("shop/w/1"));
    let mut left = Manifest::clone(&manifest(1, &hosts));
    left.spec.node_pools.remove(0);
    let left = Arc::new(left);
    declare_lost(&mut cluster);
    assert_eq!(cluster.apply(&left), EngineExit::Converged);
    cluster.safeguards.as_mut().unwrap().lost_providers.clear();
    assert_eq!(mismatches(&mut cluster, &left), []);

    // Nothing is desired at the provider, but the cluster still does not converge while it is unreachable.
    cluster.api_unreachable = true;
    let undone = undone_steps(cluster.apply(&left));
    assert_eq!(undone[0].0, "provider.a");
}

#[test]
fn late_lists_are_not_another_account() {
    let manifest = manifest(1, &[]);
    let mut cluster = TestCluster::guarded(&manifest);
    let listed_at = cluster.now + Span::from_secs(5);
    let ids = cluster.resources.keys();
    cluster.late = ids.map(|id| (id.clone(), listed_at)).collect();
    assert_eq!(mismatches(&mut cluster, &manifest), []);
}

#[test]
fn old_state_changes_nothing_and_adoption_is_the_remedy() {
    for has_serials in [true, false] {
        let (small, grown) = (manifest(1, &[]), manifest(3, &[]));
        let mut cluster = TestCluster::guarded(&small);
        let old = cluster.journal.clone();
        cluster.apply(&grown);
        let addresses = JournalState::replay(&cluster.journal).addresses;
        cluster.journal = old;
        for report in cluster.hosts.values_mut() {
            report.serial = report.serial.take().filter(|_| has_serials);
        }
        match &mismatches(&mut cluster, &small)[..] {
            [
                StateMismatch::OldState {
                    run: 2,
                    last_run: 1,
                    ..
                },
            ] if has_serials => {}
            [StateMismatch::OtherAddress { .. }] if !has_serials => {}
            other => panic!("{other:?}"),
        }
        assert_nothing_changes(&mut cluster, &small, &[Mode::Apply]);
        let cause = WaitReason::OtherState;
        let says =
            |it: &Notice| matches!(it, Notice::AwaitingApproval { cause: c, .. } if *c == cause);
        assert!(cluster.notices.iter().any(says));

        cluster.adopt(&grown, 1);
        assert_eq!(JournalState::replay(&cluster.journal).addresses, addresses);
        assert_eq!(cluster.apply(&manifest(4, &[])), EngineExit::Converged);
    }
}

#[test]
fn old_state_changes_nothing_while_no_machine_responds() {
    let (small, grown) = (manifest(1, &[]), manifest(2, &[]));
    let mut cluster = TestCluster::guarded(&small);
    let old = cluster.journal.clone();
    cluster.apply(&grown);
    cluster.journal = old;
    cluster.unreachable_hosts = cluster.hosts.keys().cloned().collect();
    let machine = ResourceId::new("shop/w/2");
    let found = mismatches(&mut cluster, &small);
    assert_eq!(found, [StateMismatch::UnknownMachine { machine }]);
    assert_nothing_changes(&mut cluster, &small, &[Mode::Apply]);
}

#[test]
fn only_the_copy_that_changed_machines_last_continues() {
    let mut cluster = TestCluster::guarded(&manifest(2, &[]));
    let copy = cluster.journal.clone();
    let hosts = cluster.hosts.clone();
    cluster.apply(&manifest(3, &[]));
    let first = std::mem::replace(&mut cluster.journal, copy);
    // The second copy has observed the machines before the first one changed them.
    cluster.hosts = hosts;
    assert_eq!(cluster.apply(&manifest(1, &[])), EngineExit::Converged);
    cluster.journal = first;
    let found = mismatches(&mut cluster, &manifest(3, &[]));
    assert!(
        matches!(found[..], [StateMismatch::OtherCopy { run: 2, .. }]),
        "{found:?}"
    );
    assert_nothing_changes(&mut cluster, &manifest(3, &[]), &[Mode::Apply]);
}

#[test]
fn reordered_hosts_are_not_another_state() {
    let hosts = ["203.0.113.11", "203.0.113.12"];
    let mut cluster = TestCluster::guarded(&manifest(1, &hosts));
    let [first, second] = ["shop/own/1", "shop/own/2"].map(ResourceId::new);
    let report = cluster.hosts[&second].clone();
    cluster.hosts.insert(first, report);
    assert_eq!(mismatches(&mut cluster, &manifest(1, &hosts[1..])), []);
}
