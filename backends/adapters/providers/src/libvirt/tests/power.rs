//! Tests starts and restarts from each state of a domain, against the fake daemon.

use super::daemon::{ConnectionCut, DaemonObject, FakeLibvirtDaemon};
use super::{LibvirtAdapter, firewall, list_of, machine, network, send_call};
use quorate_adapter_contract::ProviderAdapter as _;
use quorate_model::call::{ErrorClass, MachineState, Reply, Verb};
use quorate_model::resource::Resource;
use std::sync::Arc;

/// A host with one machine.
struct Host {
    daemon: FakeLibvirtDaemon,
    libvirt: LibvirtAdapter,
    one: Arc<Resource>,
}

impl Host {
    /// `change` is what happens to the domain after its creation.
    async fn with(change: impl FnOnce(&mut DaemonObject)) -> Self {
        let daemon = FakeLibvirtDaemon::start();
        let libvirt = daemon.adapter(1);
        let one = machine("shop", 1, "1x1GiB", "");
        let region = [network("shop", "10.219.0.0/29"), firewall("shop", &[])];
        for resource in region.iter().chain([&one]) {
            send_call(&libvirt, Verb::Create, resource).await.unwrap();
        }
        {
            let mut state = daemon.state();
            change(state.domains.get_mut("shop-w-1").unwrap());
            state.starts = 0;
        }
        Self {
            daemon,
            libvirt,
            one,
        }
    }

    async fn listed_state(&self) -> MachineState {
        let Ok(Reply::List(list)) = self.libvirt.call(&list_of("shop")).await else {
            panic!("a list is answered by a list");
        };
        list.iter().find(|it| it.id == self.one.id).unwrap().state
    }

    /// Makes a call after which the domain must be running. Returns how often it has booted.
    async fn boots_after(&self, verb: Verb) -> usize {
        assert_eq!(
            send_call(&self.libvirt, verb, &self.one).await,
            Ok(Reply::Done)
        );
        let state = self.daemon.state();
        let domain = &state.domains["shop-w-1"];
        assert!(domain.active && domain.halted.is_none(), "{domain:?}");
        state.starts
    }
}

#[tokio::test]
async fn each_state_gets_the_call_that_makes_it_run() {
    use MachineState::{Running, Stopped};
    // Columns: libvirt's state and reason, the listed state, and the number of boots for a start and for a restart.
    let table = [
        ("running", None, Running, [0, 1]),
        ("paused by a person", Some((3, 1)), Running, [0, 1]),
        ("paused by a full disk", Some((3, 5)), Stopped, [0, 0]),
        ("paused by a panic", Some((3, 10)), Stopped, [1, 1]),
        ("crashed", Some((6, 0)), Stopped, [1, 1]),
        ("asleep", Some((7, 0)), Stopped, [0, 0]),
    ];
    for (name, halted, listed, boots) in table {
        for (verb, boots) in [Verb::Start, Verb::Restart].into_iter().zip(boots) {
            let host = Host::with(|domain| domain.halted = halted).await;
            assert_eq!(host.listed_state().await, listed, "{name}");
            assert_eq!(host.boots_after(verb).await, boots, "{verb} {name}");
        }
    }
}

#[tokio::test]
async fn a_domain_that_shuts_down_or_migrates_is_busy() {
    for halted in [(4, 1), (3, 2)] {
        let host = Host::with(|domain| domain.halted = Some(halted)).await;
        for verb in [Verb::Start, Verb::Restart] {
            let refused = send_call(&host.libvirt, verb, &host.one).await.unwrap_err();
            assert_eq!(refused.class, ErrorClass::Busy, "{verb} {halted:?}");
        }
    }
}

#[tokio::test]
async fn a_stopped_domain_without_autostart_has_not_failed() {
    let host = Host::with(|domain| (domain.active, domain.autostart) = (false, false)).await;
    assert_eq!(host.listed_state().await, MachineState::Stopped);
    assert_eq!(host.boots_after(Verb::Start).await, 1);
}

#[tokio::test]
async fn a_stopped_network_is_started_with_its_machine() {
    let host = Host::with(|domain| domain.active = false).await;
    let active_networks = |stop: bool| {
        let mut state = host.daemon.state();
        let all = state.networks.values_mut();
        all.for_each(|network| network.active &= !stop);
        state.networks.values().filter(|it| it.active).count()
    };
    assert_eq!(active_networks(true), 0);
    host.boots_after(Verb::Start).await;
    assert_eq!(active_networks(false), 1);
}

#[tokio::test]
async fn a_repeated_restart_completes_one_that_left_the_machine_off() {
    let host = Host::with(|_| {}).await;
    {
        let mut state = host.daemon.state();
        state.cut = Some((state.changes, ConnectionCut::After));
    }
    let lost = send_call(&host.libvirt, Verb::Restart, &host.one).await;
    assert_eq!(lost.unwrap_err().class, ErrorClass::Unknown);
    assert_eq!(host.listed_state().await, MachineState::Stopped);
    assert_eq!(host.boots_after(Verb::Restart).await, 1);
}
