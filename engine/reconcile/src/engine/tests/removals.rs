//! Safeguards for removals: the notice period, protection and pausing.

use super::test_cluster::{TestCluster, manifest};
use crate::engine::Mode;
use crate::seam::{EngineExit, Notice, WaitReason};
use crate::tests::id;
use quorate_manifest::manifest::{Cluster, Manifest};
use std::sync::Arc;

const HOST: [&str; 1] = ["203.0.113.11"];
const NOTHING: [&str; 0] = [];

fn with(manifest: &Manifest, change: impl FnOnce(&mut Cluster)) -> Arc<Manifest> {
    let mut changed = manifest.clone();
    change(&mut changed.spec);
    Arc::new(changed)
}

fn protected(manifest: &Manifest) -> Arc<Manifest> {
    with(manifest, |spec| spec.protect = Some(true))
}

/// Why the last service was waiting in its last round.
fn wait_reason(cluster: &TestCluster) -> Option<WaitReason> {
    let mut notices = cluster.notices.iter().rev();
    notices.find_map(|notice| match notice {
        Notice::AwaitingApproval { cause, .. } => Some(*cause),
        _ => None,
    })
}

fn code(cluster: &mut TestCluster, manifest: &Arc<Manifest>, mode: Mode) -> u64 {
    cluster.preview(manifest, mode).removals.code
}

fn deletes(changes: &[String], id: &str) -> bool {
    changes.contains(&format!("delete shop/{id}"))
}

#[test]
fn service_announces_removals_and_does_nothing_meanwhile() {
    let whole = manifest(2, &HOST);
    let other_type = with(&whole, |spec| {
        spec.node_pools[0].machine_type = Some("cx43".to_owned());
    });
    for (changed, id) in [
        (manifest(1, &HOST), "w/2"),
        (manifest(2, &[]), "own/1/host"),
        (other_type, "w/1"),
    ] {
        let mut cluster = TestCluster::guarded(&whole);
        let before = cluster.journal.clone();
        assert_eq!(cluster.run_service(&changed, 290), NOTHING);
        assert!(matches!(wait_reason(&cluster), Some(WaitReason::Notice(_))));
        assert_eq!(cluster.run_service(&whole, 600), NOTHING);
        assert_eq!(cluster.journal, before, "taking it back costs nothing");
        assert!(deletes(&cluster.run_service(&changed, 330), id), "{id}");
    }
}

#[test]
fn repairs_and_growth_wait_for_nothing() {
    let mut cluster = TestCluster::guarded(&protected(&manifest(3, &[])));
    assert!(!cluster.run_service(&manifest(4, &[]), 10).is_empty());
    assert_eq!(wait_reason(&cluster), None);
    cluster.unreachable_hosts.insert(id("w/1"));
    assert!(deletes(&cluster.run_service(&manifest(4, &[]), 450), "w/1"));
    assert_eq!(wait_reason(&cluster), None);
}

#[test]
fn protection_outlasts_a_manifest_that_omits_it() {
    let whole = manifest(2, &HOST);
    let by_pool = with(&whole, |spec| spec.node_pools[1].protect = Some(true));
    for protecting in [protected(&whole), by_pool] {
        let mut cluster = TestCluster::guarded(&protecting);
        let cut_off = manifest(2, &[]);
        assert_eq!(cluster.run_service(&cut_off, 3_600), NOTHING);
        assert_eq!(wait_reason(&cluster), Some(WaitReason::Confirmation));
        for mode in [Mode::Apply, Mode::Destroy] {
            let (_, exit) = cluster.run(&cut_off, mode, None);
            assert!(matches!(exit, EngineExit::Incomplete(_)), "{exit:?}");
            assert_eq!(cluster.mutations(), NOTHING);
        }
        cluster.apply(&with(&whole, |spec| {
            spec.node_pools[1].protect = Some(false)
        }));
        assert_eq!(cluster.apply(&cut_off), EngineExit::Converged);
        assert!(deletes(&cluster.mutations(), "own/1/host"));
    }
}

#[test]
fn pool_protects_only_its_own_machines() {
    let whole = with(&manifest(2, &HOST), |spec| {
        spec.node_pools[1].protect = Some(true);
    });
    let mut cluster = TestCluster::guarded(&whole);
    assert_eq!(cluster.apply(&manifest(1, &HOST)), EngineExit::Converged);
}

#[test]
fn confirmation_is_for_one_plan_and_one_time() {
    let whole = protected(&manifest(3, &[]));
    let mut cluster = TestCluster::guarded(&whole);
    let code = code(&mut cluster, &manifest(2, &[]), Mode::Apply);
    let confirmed = |machines| {
        let confirm = Some(format!("{code:016x}"));
        with(&manifest(machines, &[]), |spec| spec.confirm = confirm)
    };
    assert_eq!(cluster.run_service(&confirmed(1), 3_600), NOTHING);
    assert!(deletes(&cluster.run_service(&confirmed(2), 10), "w/3"));
    assert_eq!(cluster.apply(&whole), EngineExit::Converged);
    assert_eq!(cluster.run_service(&confirmed(2), 3_600), NOTHING);
}

#[test]
fn commands_are_confirmed_by_the_shown_plan_or_its_code() {
    let smaller = manifest(1, &[]);
    for mode in [Mode::Apply, Mode::Destroy] {
        let mut cluster = TestCluster::guarded(&protected(&manifest(2, &[])));
        let shown = cluster.preview(&smaller, mode).plan.fingerprint();
        let (_, exit) = cluster.run(&smaller, mode, Some(shown));
        assert_eq!(exit, EngineExit::Converged);

        let mut cluster = TestCluster::guarded(&protected(&manifest(2, &[])));
        let code = code(&mut cluster, &smaller, mode);
        cluster.safeguards.as_mut().unwrap().confirmed = Some(code);
        assert_eq!(cluster.run(&smaller, mode, None).1, EngineExit::Converged);
    }
}

#[test]
fn confirmed_removal_is_continued_until_the_change_is_reverted() {
    let (whole, smaller) = (protected(&manifest(1, &HOST)), manifest(1, &[]));
    for is_reverted in [false, true] {
        let mut cluster = TestCluster::guarded(&whole);
        cluster.unreachable_hosts.insert(id("own/1"));
        let code = code(&mut cluster, &smaller, Mode::Apply);
        cluster.safeguards.as_mut().unwrap().confirmed = Some(code);
        cluster.apply(&smaller);
        cluster.safeguards.as_mut().unwrap().confirmed = None;
        cluster.unreachable_hosts.clear();
        if is_reverted {
            cluster.apply(&whole);
        }
        let changes = cluster.run_service(&smaller, 10);
        assert_eq!(deletes(&changes, "own/1/host"), !is_reverted);
    }
}

#[test]
fn pause_stops_the_changes_of_a_service_and_not_its_observations() {
    let mut cluster = TestCluster::guarded(&manifest(2, &[]));
    let paused = |machines| with(&manifest(machines, &[]), |spec| spec.paused = true);
    cluster.run_service(&paused(2), 60);
    assert!(cluster.notices.contains(&Notice::Converged));
    for machines in [1, 3] {
        assert_eq!(cluster.run_service(&paused(machines), 3_600), NOTHING);
        assert_eq!(wait_reason(&cluster), Some(WaitReason::Pause));
        assert!(cluster.calls.len() > 100);
    }
    assert_eq!(cluster.apply(&paused(3)), EngineExit::Converged);
}
