//! Stopped and unreachable machines over several rounds: they are started, restarted, and only then replaced.

use super::test_cluster::{TestCluster, manifest, undone_steps};
use crate::engine::Mode;
use crate::journal::{JournalEntry, JournalState};
use crate::seam::EngineExit;
use crate::tests::id;
use quorate_manifest::manifest::Role;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass, MachineState};
use quorate_model::resource::ResourceId;
use std::sync::Arc;

#[test]
fn apply_starts_stopped_machines_and_waits_while_they_boot() {
    let manifest = manifest(3, &[]);
    let mut cluster = TestCluster::built(&manifest);
    let machines: Vec<_> = cluster.hosts.keys().cloned().collect();
    for machine in &machines {
        cluster.resources.get_mut(machine).unwrap().state = MachineState::Stopped;
    }
    cluster.boot = Span::from_secs(170);
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    let mut changes = cluster.mutations();
    changes.sort();
    assert_eq!(
        changes,
        ["start shop/w/1", "start shop/w/2", "start shop/w/3"]
    );
}

#[test]
fn stopped_machine_is_not_queried_at_the_address_that_it_released() {
    let manifest = manifest(2, &[]);
    let mut cluster = TestCluster::built(&manifest);
    let stopped = cluster.resources.get_mut(&id("w/1")).unwrap();
    (stopped.state, stopped.address) = (MachineState::Stopped, None);
    let engine = cluster.observe(&manifest);
    let queried: Vec<_> = engine.observation().unwrap().machines.keys().collect();
    assert_eq!(queried, [&id("w/2")]);
}

#[test]
fn machine_that_was_stopped_at_the_adoption_is_started() {
    let manifest = manifest(2, &[]);
    let mut cluster = TestCluster::built(&manifest);
    let machine = id("w/2");
    cluster.resources.get_mut(&machine).unwrap().state = MachineState::Stopped;
    cluster.adopt(&manifest, 1);
    cluster.apply(&manifest);
    let changes = cluster.mutations();
    assert!(
        changes.contains(&"start shop/w/2".to_owned()),
        "{changes:?}"
    );
    assert!(!changes.contains(&"delete shop/w/2".to_owned()));
}

#[test]
fn stopped_machine_stays_if_the_account_may_not_start_it() {
    let manifest = manifest(2, &[]);
    let mut cluster = TestCluster::built(&manifest);
    let machine = id("w/1");
    cluster.resources.get_mut(&machine).unwrap().state = MachineState::Stopped;
    cluster.denies_power_actions = true;
    let undone = undone_steps(cluster.apply(&manifest));
    assert_eq!(cluster.mutations(), ["start shop/w/1"]);
    let (blocked, reason) = &undone[0];
    assert_eq!(blocked, "shop/w/1");
    assert!(reason.detail.contains("powered off"), "{reason}");

    // A service retries the start every five minutes.
    let calls = cluster.run_service(&manifest, 3_600);
    assert!((10..=13).contains(&calls.len()));
    assert!(calls.iter().all(|call| call == "start shop/w/1"));
}

#[test]
fn unreachable_machine_is_restarted_once_and_replaced_if_that_does_not_help() {
    for without_power in [false, true] {
        let manifest = manifest(3, &[]);
        let mut cluster = TestCluster::built(&manifest);
        cluster.unreachable_hosts.insert(id("w/1"));
        cluster.denies_power_actions = without_power;
        let changes_within = |cluster: &mut TestCluster, seconds| {
            cluster.cancel_at = Some(cluster.now + Span::from_secs(seconds));
            let interval = Span::from_secs(10);
            cluster.run(&manifest, Mode::Keep { interval }, None);
            cluster.mutations().into_iter().take(2).collect::<Vec<_>>()
        };
        // The repair timeout is 300 s.
        assert_eq!(changes_within(&mut cluster, 140), [""; 0]);
        assert_eq!(changes_within(&mut cluster, 290), ["restart shop/w/1"]);
        assert_eq!(
            changes_within(&mut cluster, 450),
            ["restart shop/w/1", "delete shop/w/1"]
        );
    }
}

#[test]
fn refused_login_blocks_the_repair_and_the_timeout_starts_after_it() {
    let (manifest, machine) = (manifest(3, &[]), id("w/1"));
    // The machine refuses the login for an hour, and then becomes unreachable. The repair timeout is 300 s.
    for (seconds, expected) in [(3_690, &[][..]), (3_890, &["restart shop/w/1"])] {
        let mut cluster = TestCluster::built(&manifest);
        let until = cluster.now + Span::from_secs(3_600);
        cluster.refusing.insert(machine.clone(), until);
        cluster.unreachable_hosts.insert(machine.clone());
        let undone = undone_steps(cluster.apply(&manifest));
        let reason = &undone[0].1.detail;
        assert!(
            reason.ends_with("replaced: the login is refused"),
            "{reason}"
        );
        assert_eq!(cluster.run_service(&manifest, seconds), expected);
    }
}

#[test]
fn repair_is_blocked_while_no_peer_reports_its_handshakes() {
    let manifest = manifest(3, &[]);
    let restart = &["restart shop/w/1"][..];
    // The requests fail for an hour. The repair timeout is 300 s.
    for (failing, seconds, expected) in [
        (&["shop/w/2", "shop/w/3"][..], 3_690, &[][..]),
        (&["shop/w/2", "shop/w/3"], 3_890, restart),
        (&["shop/w/2"], 290, restart),
    ] {
        let mut cluster = TestCluster::built(&manifest);
        let until = cluster.now + Span::from_secs(3_600);
        let peers = failing.iter().map(|id| (ResourceId::new(*id), until));
        cluster.without_handshakes = peers.collect();
        cluster.unreachable_hosts.insert(id("w/1"));
        let calls = cluster.run_service(&manifest, seconds);
        assert_eq!(calls, expected, "{failing:?}");
        let notices = format!("{:?}", cluster.notices);
        let names_cause = notices.contains("handshakes (shop/w/2: wg: permission denied)");
        assert_eq!(names_cause, failing.len() == 2);
    }
}

#[test]
fn repair_is_blocked_while_ssh_reaches_no_peer() {
    let manifest = manifest(3, &[]);
    // The peers refuse the login for an hour, so only one machine counts as unhealthy.
    for (seconds, expected) in [(3_690, &[][..]), (3_890, &["restart shop/w/1"])] {
        let mut cluster = TestCluster::built(&manifest);
        let until = cluster.now + Span::from_secs(3_600);
        let peers = ["shop/w/2", "shop/w/3"].map(|id| (ResourceId::new(id), until));
        cluster.refusing = peers.into();
        cluster.unreachable_hosts.insert(id("w/1"));
        assert_eq!(cluster.run_service(&manifest, seconds), expected);
        let notices = format!("{:?}", cluster.notices);
        assert!(notices.contains("handshakes (none of them is reachable over SSH)"));
    }
}

#[test]
fn repair_of_a_load_balancer_is_blocked_while_its_health_check_cannot_run() {
    let mut manifest = manifest(3, &[]);
    Arc::make_mut(&mut manifest).spec.node_pools[0].roles = vec![Role::LoadBalancer];
    for (seconds, expected) in [(3_690, &[][..]), (3_890, &["restart shop/w/1"])] {
        let mut cluster = TestCluster::built(&manifest);
        cluster.without_health_checks = cluster.now + Span::from_secs(3_600);
        cluster.unreachable_hosts.insert(id("w/1"));
        assert_eq!(cluster.run_service(&manifest, seconds), expected);
        let notices = format!("{:?}", cluster.notices);
        let cause = "its health check did not run: timed out after 15s: too many open files";
        assert!(notices.contains(cause));
    }
}

#[test]
fn machine_that_was_prepared_without_a_response_is_known_as_prepared() {
    let manifest = manifest(2, &[]);
    let mut cluster = TestCluster::built(&manifest);
    let machine = id("w/2");
    // The journal has only the failure of a second attempt.
    for entry in &mut cluster.journal {
        if let JournalEntry::Finished {
            resource, outcome, ..
        } = entry
            && *resource == machine.child("host")
        {
            *outcome = Err(ApiError::new(ErrorClass::Retryable, "no ssh"));
        }
    }
    let is_prepared = |journal| JournalState::replay(journal).prepared.contains(&machine);
    let before = cluster.journal.clone();
    assert!(!is_prepared(&before));
    assert_eq!(cluster.apply(&manifest), EngineExit::Converged);
    assert!(is_prepared(&cluster.journal));
}
