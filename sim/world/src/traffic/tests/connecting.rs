//! Tests of clients whose target addresses are dead or refuse connections.

use super::fixture::*;
use crate::ids::EndpointId;
use crate::traffic::*;
use quorate_manifest::time::Span;

/// One client with this operating system that sends one request at a time to the first load balancer.
fn single_client(os: ClientOs, connect_timeout: Option<Span>) -> PopulationSettings {
    PopulationSettings {
        target: ClientTarget::LoadBalancer(EndpointId(1)),
        interval: secs(1_000),
        arrivals: Arrivals::Regular,
        os_mix: vec![(os, 1)],
        request_timeout: secs(900),
        connect_timeout,
        ..PopulationSettings::default()
    }
}

#[test]
fn blackholed_address_costs_the_connect_timeout_of_the_system() {
    let systems = [
        (ClientOs::Linux, 131_000),
        (ClientOs::LinuxOld, 127_000),
        (ClientOs::Windows, 21_000),
        (ClientOs::Macos, 75_000),
        (ClientOs::Ios, 11_200),
        (ClientOs::Android, 63_000),
    ];
    for (os, error_ms) in systems {
        for (timeout, expected_ms) in [(None, error_ms), (Some(secs(3)), 3_000)] {
            let mut lab = TrafficFixture::ingress(1);
            lab.power_off(EndpointId(1));
            let clients = lab.clients(single_client(os, timeout));
            lab.run(secs(1_500));
            let failures = &lab.traffic.stats(clients).failures;
            let [failed] = failures[..] else {
                panic!("{os:?}: one request should have failed: {failures:?}");
            };
            assert_eq!(failed.cause, RequestError::ConnectTimeout, "{os:?}");
            assert_eq!(failed.end.since(failed.start), ms(expected_ms), "{os:?}");
        }
    }
}

#[test]
fn refused_connection_costs_one_round_trip() {
    let extra_ms = |stop: fn(&mut TrafficFixture)| {
        let mut lab = TrafficFixture::ingress(3);
        stop(&mut lab);
        let clients = lab.clients(requests(RequestKind::Ingress, ms(100)));
        lab.run(secs(20));
        let stats = lab.traffic.stats(clients);
        assert_eq!(stats.failed(), 0, "the next address works");
        stats.latency_us().max() / 1_000
    };
    let healthy_ms = extra_ms(|_| {});
    let refused_ms = extra_ms(|lab| lab.stop(EndpointId(1), MachineService::LoadBalancer));
    let blackholed_ms = extra_ms(|lab| lab.power_off(EndpointId(1)));
    assert!(
        refused_ms <= healthy_ms + 2 * 2 * CLIENT_MS,
        "{refused_ms} after {healthy_ms}"
    );
    assert!((3_000..3_100).contains(&blackholed_ms), "{blackholed_ms}");
}

#[test]
fn one_of_three_connections_tries_the_dead_address_first() {
    let mut lab = TrafficFixture::ingress(4);
    lab.power_off(EndpointId(2));
    let clients = lab.clients(requests(RequestKind::Ingress, ms(5)));
    lab.run(secs(20));
    lab.traffic.stop(clients);
    lab.run(secs(5));
    let stats = lab.traffic.stats(clients);
    let slow = stats.latency_us().count_between(2_900_000, 3_500_000);
    let share = slow as f64 / stats.ok as f64;
    assert!((0.30..0.37).contains(&share), "{share}");
}

#[test]
fn only_working_address_is_first_second_or_third_equally_often() {
    for dead in [[1, 2], [1, 3], [2, 3]] {
        let mut lab = TrafficFixture::ingress(4);
        for machine in dead {
            lab.power_off(EndpointId(machine));
        }
        let clients = lab.clients(requests(RequestKind::Ingress, ms(5)));
        lab.run(secs(20));
        lab.traffic.stop(clients);
        lab.run(secs(10));
        let stats = lab.traffic.stats(clients);
        assert_eq!(stats.failed(), 0, "no address is tried twice");
        for timeouts in 0..3 {
            let from_us = timeouts * 2_950_000;
            let count = stats.latency_us().count_between(from_us, from_us + 500_000);
            let share = count as f64 / stats.ok as f64;
            assert!((0.30..0.37).contains(&share), "{dead:?}: {share}");
        }
    }
}

#[test]
fn reopened_path_is_used_at_the_next_retransmission() {
    let mut lab = TrafficFixture::ingress(5);
    lab.power_off(EndpointId(1));
    let clients = lab.clients(single_client(ClientOs::LinuxOld, None));
    lab.run(secs(1_000) + ms(3_500));
    lab.power_on(EndpointId(1));
    lab.run(secs(20));
    // SYNs at 0, 1, 3 and 7 s: the one at 7 s arrives.
    let stats = lab.traffic.stats(clients);
    let latency_ms = stats.latency_us().max() / 1_000;
    assert_eq!((stats.ok, stats.failed()), (1, 0));
    assert!((7_000..7_100).contains(&latency_ms), "{latency_ms}");
}

#[test]
fn happy_eyeballs_helps_only_with_two_address_families() {
    let slowest_ms = |dual_stack| {
        let lab_record = RecordSettings {
            dual_stack,
            ..record(60)
        };
        let mut lab = TrafficFixture::new(6, ingress_settings(), lab_record);
        lab.power_off(EndpointId(1));
        let clients = lab.clients(PopulationSettings {
            interval: ms(20),
            happy_eyeballs: HappyEyeballs::DualStack { delay: ms(250) },
            ..PopulationSettings::default()
        });
        lab.run(secs(15));
        let latency = lab.traffic.stats(clients).latency_us();
        let rescued = latency.count_between(250_000, 300_000);
        let waited = latency.count_between(2_900_000, 3_600_000);
        (rescued, waited)
    };
    let (rescued, waited) = slowest_ms(false);
    assert!(
        rescued == 0 && waited > 100,
        "IPv4 alone: {rescued} rescued, {waited} waited"
    );
    let (rescued, waited_dual) = slowest_ms(true);
    // Both address families must try the dead load balancer first: one in nine instead of one in
    // three.
    assert!(rescued > 100, "both families: {rescued} rescued");
    assert!(
        waited_dual < waited / 2,
        "both families: {waited_dual} waited, not {waited}"
    );
}

#[test]
fn short_cut_costs_retransmissions_and_a_lost_machine_the_request() {
    let run = |lose: bool| {
        let mut lab = TrafficFixture::ingress(7);
        let clients = lab.clients(PopulationSettings {
            interval: ms(10),
            connect_timeout: None,
            arrivals: Arrivals::Regular,
            ..PopulationSettings::default()
        });
        lab.run(secs(2) + ms(1));
        for machine in BACKENDS {
            if lose {
                lab.power_off(machine);
            } else {
                for load_balancer in BALANCERS {
                    lab.cut(machine, load_balancer);
                }
            }
        }
        lab.run(ms(100));
        lab.env.cut.clear();
        for machine in BACKENDS {
            lab.power_on(machine);
        }
        lab.run(secs(10));
        let stats = lab.traffic.stats(clients);
        let reset = stats.failed_by_cause[RequestError::Reset as usize];
        (reset, stats.failed())
    };
    assert_eq!(run(false), (0, 0), "answers are sent again");
    let (reset, failed) = run(true);
    assert!(reset > 0 && reset == failed, "{reset} of {failed}");
}

#[test]
fn keep_alive_connections_wait_for_a_dead_load_balancer_until_timeout() {
    let mut lab = TrafficFixture::ingress(8);
    let clients = lab.clients(PopulationSettings {
        interval: ms(10),
        keep_alive: 1.0,
        connections: 30,
        request_timeout: secs(2),
        connect_timeout: Some(ms(200)),
        ..PopulationSettings::default()
    });
    lab.run(secs(5));
    let slowest_ms = lab.traffic.stats(clients).latency_us().max() / 1_000;
    let fault = lab.now();
    lab.power_off(EndpointId(1));
    lab.run(secs(30));
    let stats = lab.traffic.stats(clients);
    let recovery = lab.recovery(clients, fault);
    assert!(recovery > secs(2) && recovery < secs(6), "{recovery}");
    assert!(stats.failed_by_cause[RequestError::Timeout as usize] == stats.failed());
    // A reused connection needs one round trip, a new one three.
    let kept_us = stats.latency_us().value_at_quantile(0.5);
    let trip_us = 2 * (CLIENT_MS + HOST_MS) * 1_000;
    assert!(kept_us < trip_us + SERVE_MS * 1_000 + 500, "{kept_us} us");
    assert!(slowest_ms * 1_000 >= 3 * trip_us, "{slowest_ms} ms");
}

#[test]
fn os_mix_follows_its_weights() {
    let mut lab = TrafficFixture::ingress(9);
    let clients = lab.clients(PopulationSettings {
        target: ClientTarget::LoadBalancer(EndpointId(9)),
        interval: ms(5),
        os_mix: vec![
            (ClientOs::Linux, 5),
            (ClientOs::Windows, 3),
            (ClientOs::Ios, 2),
        ],
        ..PopulationSettings::default()
    });
    lab.stop(EndpointId(9), MachineService::LoadBalancer);
    lab.run(secs(50));
    let failures = &lab.traffic.stats(clients).failures;
    for (os, tenths) in [
        (ClientOs::Linux, 5),
        (ClientOs::Windows, 3),
        (ClientOs::Ios, 2),
        (ClientOs::Macos, 0),
    ] {
        let count = failures.iter().filter(|failed| failed.os == os).count();
        let share = count as f64 / failures.len() as f64;
        let expected = f64::from(tenths) / 10.0;
        assert!((share - expected).abs() < 0.02, "{os:?}: {share}");
    }
}

#[test]
fn lost_backend_takes_no_request_that_has_not_reached_the_load_balancer() {
    let mut lab = TrafficFixture::ingress(7);
    let clients = lab.clients(PopulationSettings {
        target: ClientTarget::LoadBalancer(EndpointId(1)),
        interval: ms(1),
        arrivals: Arrivals::Regular,
        ..PopulationSettings::default()
    });
    lab.run(secs(1));
    let takes_ms = lab.traffic.stats(clients).latency_us().max() / 1_000;
    lab.power_off(BACKENDS[0]);
    lab.power_on(BACKENDS[0]);
    lab.run(secs(1));
    // There is one request per millisecond, and every third one goes to the lost backend.
    let connected = (takes_ms - 2 * CLIENT_MS) / 3;
    let failed = lab.traffic.stats(clients).failed();
    assert!(failed.abs_diff(connected) <= 1, "{failed}, {connected}");
}
