//! Closes the connection at each change in turn, and checks that a repeated call completes the work without doing it
//! twice.

use super::daemon::{ConnectionCut, FakeLibvirtDaemon};
use super::{LibvirtAdapter, firewall, instance, list_of, machine, network, sample, send_call};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_model::call::{ErrorClass, MachineState, ProviderResource, Reply, Verb};
use quorate_model::resource::Resource;
use quorate_testing::conformance::conform;
use std::sync::Arc;
use std::time::Duration;

fn all_resources() -> [Arc<Resource>; 3] {
    [
        network("shop", "10.219.0.0/29"),
        firewall("shop", &[443]),
        machine("shop", 1, "2x1GiB", ""),
    ]
}

async fn list(libvirt: &LibvirtAdapter) -> Vec<ProviderResource> {
    match libvirt.call(&list_of("shop")).await {
        Ok(Reply::List(list)) => list,
        other => panic!("{other:?}"),
    }
}

/// Repeats a call after each error; returns the number of errors.
async fn retry(libvirt: &LibvirtAdapter, verb: Verb, resource: &Arc<Resource>) -> usize {
    for errors in 0..3 {
        match send_call(libvirt, verb, resource).await {
            Ok(_) => return errors,
            Err(error) => assert_eq!(error.class, ErrorClass::Unknown, "{}", error.detail),
        }
    }
    panic!("{verb} {} never succeeds", resource.id);
}

#[tokio::test]
async fn the_daemon_in_memory_passes_the_conformance_suite() {
    let daemon = FakeLibvirtDaemon::start();
    let [ours, theirs] = [1, 2].map(|uid| daemon.adapter(uid));
    let broken = conform(&ours, sample("shop", "10.219.0.0/24", "", &theirs)).await;
    assert_eq!(broken, Vec::<String>::new());
    let state = daemon.state();
    assert!(state.domains.is_empty() && state.networks.is_empty());
}

#[tokio::test]
async fn a_repeated_call_completes_after_a_lost_connection() {
    let mut cuts = 0;
    for at in 0.. {
        let mut lost = 0;
        for cut in [ConnectionCut::Before, ConnectionCut::After] {
            let daemon = FakeLibvirtDaemon::start();
            daemon.state().cut = Some((at, cut));
            let libvirt = daemon.adapter(1);
            for resource in &all_resources() {
                lost += retry(&libvirt, Verb::Create, resource).await;
            }
            let observed = list(&libvirt).await;
            assert_eq!(observed.len(), 3, "{at} {cut:?}: {observed:?}");
            assert!(
                observed
                    .iter()
                    .all(|observed| observed.state == MachineState::Running)
            );
            for resource in all_resources().iter().rev() {
                lost += retry(&libvirt, Verb::Delete, resource).await;
            }
            let state = daemon.state();
            assert!(
                state.domains.is_empty() && state.networks.is_empty(),
                "{at} {cut:?}"
            );
            assert!(state.starts <= 2, "{at} {cut:?}");
        }
        if lost == 0 {
            break;
        }
        assert_eq!(lost, 2, "each closed connection loses one reply");
        cuts += 1;
    }
    // Network: definition, start, autostart. Firewall: definition. Machine: definition, start, autostart, marker.
    // Deletions: marker, autostart, stop and definition of the machine; definition of the firewall; stop and definition
    // of the network.
    assert_eq!(cuts, 15);
}

#[tokio::test]
async fn a_new_adapter_lists_and_deletes_what_a_crash_left() {
    for at in 0..8 {
        for cut in [ConnectionCut::Before, ConnectionCut::After] {
            let daemon = FakeLibvirtDaemon::start();
            daemon.state().cut = Some((at, cut));
            {
                let crashing = daemon.adapter(1);
                for resource in &all_resources() {
                    if send_call(&crashing, Verb::Create, resource).await.is_err() {
                        break;
                    }
                }
            }
            let next = daemon.adapter(1);
            let observed = list(&next).await;
            let object_count = {
                let state = daemon.state();
                state.domains.len() + state.networks.len()
            };
            assert_eq!(observed.len(), object_count, "{at} {cut:?}: {observed:?}");
            for resource in all_resources().iter().rev() {
                retry(&next, Verb::Delete, resource).await;
            }
            assert_eq!(list(&next).await, [], "{at} {cut:?}");
        }
    }
}

#[tokio::test]
async fn a_half_made_machine_is_listed_as_failed_and_described_as_absent() {
    let daemon = FakeLibvirtDaemon::start();
    let libvirt = daemon.adapter(1);
    let [net, fw, one] = &all_resources();
    for resource in [net, fw] {
        send_call(&libvirt, Verb::Create, resource).await.unwrap();
    }
    {
        // After the definition, and before the start.
        let mut state = daemon.state();
        state.cut = Some((state.changes + 1, ConnectionCut::Before));
    }
    send_call(&libvirt, Verb::Create, one).await.unwrap_err();
    let started = send_call(&libvirt, Verb::Start, one).await;
    assert_eq!(started.unwrap_err().class, ErrorClass::NotFound);
    let listed_state = async || {
        let all = list(&libvirt).await;
        all.iter().find(|it| it.id == one.id).unwrap().state
    };
    assert_eq!(listed_state().await, MachineState::Error);
    assert_eq!(
        send_call(&libvirt, Verb::Await, one).await,
        Ok(Reply::Absent)
    );
    send_call(&libvirt, Verb::Create, one).await.unwrap();
    assert_eq!(listed_state().await, MachineState::Running);
}

#[tokio::test]
async fn a_machine_is_partly_deleted_once_an_interrupted_deletion_has_stopped_it() {
    // The changes of a deletion: marker, autostart, stop and definition.
    for (changes, is_stopped) in [(1, false), (2, false), (3, true)] {
        let daemon = FakeLibvirtDaemon::start();
        let libvirt = daemon.adapter(1);
        let resources = all_resources();
        for resource in &resources {
            send_call(&libvirt, Verb::Create, resource).await.unwrap();
        }
        let [.., one] = &resources;
        {
            let mut state = daemon.state();
            state.cut = Some((state.changes + changes, ConnectionCut::Before));
        }
        send_call(&libvirt, Verb::Delete, one).await.unwrap_err();
        let is_partly_deleted = async || {
            let all = list(&libvirt).await;
            all.iter().any(|it| it.partly_deleted)
        };
        assert_eq!(is_partly_deleted().await, is_stopped, "{changes}");

        // The host reboots, and libvirt no longer knows why the domain is shut off.
        for domain in daemon.state().domains.values_mut() {
            (domain.active, domain.halted) = (false, Some((5, 0)));
        }
        assert!(!is_partly_deleted().await, "{changes}");
    }
}

#[tokio::test]
async fn a_missing_daemon_is_retryable() {
    let dir = tempfile::tempdir().unwrap();
    let uri = format!("test:///default?socket={}/none", dir.path().display());
    let libvirt = LibvirtAdapter::new(instance("shop", 1, &uri));
    let [net, ..] = &all_resources();
    let error = send_call(&libvirt, Verb::Create, net).await.unwrap_err();
    assert_eq!(error.class, ErrorClass::Retryable);
    assert!(error.detail.contains("/none"), "{}", error.detail);
    let problems = libvirt.preflight(&all_resources()).await.problems;
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].what.contains("/none"), "{problems:?}");
    assert!(
        problems[0].fix.contains("systemctl start libvirtd"),
        "{problems:?}"
    );
}

#[tokio::test]
async fn a_new_connection_replaces_one_that_stopped_responding() {
    let daemon = FakeLibvirtDaemon::start();
    let libvirt = daemon.adapter(1);
    let [net, ..] = &all_resources();
    send_call(&libvirt, Verb::Create, net).await.unwrap();
    daemon.state().mute = true;
    let heard = async {
        let deadline = quorate_testing::Deadline::start("the request arrives");
        while daemon.state().ignored == 0 {
            deadline.check();
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    // The caller gives up after the request was sent.
    tokio::select! {
        response = send_call(&libvirt, Verb::Await, net) => panic!("{response:?}"),
        () = heard => {}
    }
    daemon.state().mute = false;
    let observed = send_call(&libvirt, Verb::Await, net).await;
    assert!(matches!(observed, Ok(Reply::Exists(_))), "{observed:?}");
    assert_eq!(daemon.state().connections, 2);
}

#[tokio::test]
async fn machines_created_at_once_get_different_addresses() {
    let daemon = FakeLibvirtDaemon::start();
    let libvirt = daemon.adapter(1);
    let [net, fw, _] = &all_resources();
    for resource in [net, fw] {
        send_call(&libvirt, Verb::Create, resource).await.unwrap();
    }
    // Some of these ids have the same hash in a small network.
    let machines: Vec<_> = (0..4).map(|n| machine("shop", n, "1x1GiB", "")).collect();
    let [a, b, c, d] = [0, 1, 2, 3].map(|n| send_call(&libvirt, Verb::Create, &machines[n]));
    let made = tokio::join!(a, b, c, d);
    let address = |made: Result<Reply, _>| match made {
        Ok(Reply::Exists(observed)) => observed.address.unwrap(),
        other => panic!("{other:?}"),
    };
    let all = [made.0, made.1, made.2, made.3].map(address);
    let different: std::collections::BTreeSet<_> = all.iter().collect();
    assert_eq!(different.len(), 4, "{all:?}");
}

#[tokio::test]
async fn repeated_creations_of_one_machine_start_it_once() {
    let daemon = FakeLibvirtDaemon::start();
    let libvirt = daemon.adapter(1);
    let [net, fw, one] = &all_resources();
    for resource in [net, fw] {
        send_call(&libvirt, Verb::Create, resource).await.unwrap();
    }
    let [a, b] = [0, 1].map(|_| send_call(&libvirt, Verb::Create, one));
    let (a, b) = tokio::join!(a, b);
    assert_eq!(a, b);
    assert!(a.is_ok(), "{a:?}");
    assert_eq!(daemon.state().starts, 1);
}
