//! Tests of load balancers: detection, redispatch, reconfiguration, and a comparison with a measured cluster.

use super::fixture::*;
use crate::ids::{EndpointId, ListenerId};
use crate::traffic::*;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;

/// The first HAProxy settings of the measured cluster: `inter 1s fastinter 500ms downinter 1s`,
/// `timeout connect 2s`, `retries 2`, `/readyz`, no `timeout check`.
fn haproxy_default() -> ForwardSettings {
    ForwardSettings {
        service: MachineService::Api,
        probe: HealthProbe::Ready,
        interval: secs(1),
        fast_interval: ms(500),
        down_interval: secs(1),
        check_connect_timeout: secs(1),
        check_timeout: secs(1),
        fall: 2,
        rise: 2,
        connect_timeout: secs(2),
        retries: 2,
        redispatch: true,
        shutdown_sessions: true,
        user_timeout: None,
        prefer_with_etcd: false,
    }
}

/// The tuned settings of that cluster: `inter 500ms fastinter 200ms`, `timeout connect 300ms`, `timeout check 500ms`,
/// `retries 3`, `/readyz?exclude=etcd`.
fn haproxy_tuned() -> ForwardSettings {
    ForwardSettings {
        probe: HealthProbe::ReadyWithoutEtcd,
        interval: ms(500),
        fast_interval: ms(200),
        check_connect_timeout: ms(300),
        check_timeout: ms(500),
        connect_timeout: ms(300),
        retries: 3,
        ..haproxy_default()
    }
}

/// Repeats the measurement: a write every 0.1 s through each of two load balancers, over a new TLS connection with a
/// timeout of 1.5 s, while a control plane machine loses power. Returns the time until the last failure ends.
fn recovery_after_power_loss(seed: u64, forward: ForwardSettings, is_leader: bool) -> Span {
    let mut lab = TrafficFixture::new(seed, forward, record(60));
    let probes = [1, 2].map(EndpointId).map(|load_balancer| {
        lab.clients(PopulationSettings {
            target: ClientTarget::LoadBalancer(load_balancer),
            arrivals: Arrivals::Regular,
            request_timeout: ms(1_500),
            connect_timeout: None,
            ..requests(RequestKind::ApiWrite, ms(100))
        })
    });
    let mut rng = Seed(seed).stream("power", "test");
    lab.run(secs(10) + rng.between(Span::ZERO, secs(1)));
    let fault = lab.now();
    lab.power_off(EndpointId(11));
    if is_leader {
        // The earlier of two followers' election timeouts, which are 10 to 19 ticks of 100 ms, minus the part of a tick
        // that has already passed.
        let ticks = (10 + rng.below(10)).min(10 + rng.below(10));
        let noticed = fault + ms(ticks * 100 - rng.below(100));
        lab.env.election = Some(SimElection {
            lost: fault,
            noticed,
            elected: noticed + ms(20),
        });
    }
    lab.run(secs(12));
    let ends = probes.map(|probe| {
        lab.traffic
            .stats(probe)
            .last_failure_after(fault, lab.now(), None)
    });
    ends.into_iter()
        .flatten()
        .max()
        .expect("requests fail when a machine is lost")
}

fn median_ms(forward: ForwardSettings, is_leader: bool) -> u64 {
    let runs = (0..101).map(|seed| recovery_after_power_loss(seed, forward, is_leader));
    let mut recoveries: Vec<_> = runs.map(|span| span.as_ms()).collect();
    recoveries.sort_unstable();
    recoveries[recoveries.len() / 2]
}

#[test]
fn the_measured_cluster_is_reproduced_with_default_and_tuned_checks() {
    // Measured medians: 4.69 s, and 2.46 s tuned; a follower's machine 4.51 s.
    let default = median_ms(haproxy_default(), true);
    assert!((4_400..4_900).contains(&default), "default: {default} ms");
    let tuned = median_ms(haproxy_tuned(), true);
    assert!((2_300..2_800).contains(&tuned), "tuned: {tuned} ms");
    let follower = median_ms(haproxy_default(), false);
    assert!(
        (4_170..4_900).contains(&follower),
        "follower: {follower} ms"
    );
}

#[test]
fn without_a_leader_only_checks_that_leave_etcd_out_keep_their_backends() {
    for (probe, empty) in [
        (HealthProbe::Ready, true),
        (HealthProbe::ReadyWithoutEtcd, false),
    ] {
        let settings = ForwardSettings {
            probe,
            ..haproxy_default()
        };
        let mut lab = TrafficFixture::new(1, settings, record(60));
        lab.run(secs(5));
        let lost = lab.now();
        lab.env.election = Some(SimElection {
            lost,
            noticed: lost + secs(1),
            elected: lost + secs(30),
        });
        lab.run(secs(10));
        assert_eq!(!lab.has_live_backend(), empty, "{probe:?}");
        let clients = lab.clients(PopulationSettings {
            kind: RequestKind::ApiRead,
            ..PopulationSettings::default()
        });
        lab.run(secs(2));
        let causes = lab.traffic.stats(clients).failed_by_cause;
        let refused = causes[RequestError::NoBackend as usize];
        assert_eq!(refused > 50, empty, "{probe:?}");
        lab.run(secs(30));
        assert!(lab.has_live_backend());
    }
}

/// Returns the failed requests and the highest latency in ms, if a backend refuses connections or is unreachable.
fn lose_backend(settings: ForwardSettings, is_unreachable: bool) -> (u64, u64) {
    let mut lab = TrafficFixture::new(2, settings, record(60));
    let clients = lab.clients(requests(RequestKind::ApiRead, ms(100)));
    lab.run(secs(5) + ms(1));
    if is_unreachable {
        for load_balancer in BALANCERS {
            lab.cut(load_balancer, EndpointId(12));
        }
    } else {
        lab.stop(EndpointId(12), MachineService::Api);
    }
    lab.run(secs(20));
    let stats = lab.traffic.stats(clients);
    (stats.failed(), stats.latency_us().max() / 1_000)
}

#[test]
fn redispatch_retries_a_lost_backend_at_another() {
    let (failed, slowest_ms) = lose_backend(haproxy_default(), true);
    assert_eq!(failed, 0);
    assert!((2_000..2_050).contains(&slowest_ms), "{slowest_ms}");
    let (failed, slowest_ms) = lose_backend(haproxy_tuned(), true);
    assert_eq!(failed, 0);
    assert!((300..350).contains(&slowest_ms), "{slowest_ms}");
    let (_, slowest_ms) = lose_backend(haproxy_default(), false);
    assert!(
        slowest_ms < 50,
        "a refusal is answered elsewhere at once: {slowest_ms}"
    );
    let without = ForwardSettings {
        redispatch: false,
        ..haproxy_default()
    };
    // Three refused attempts, a second apart.
    let (failed, _) = lose_backend(without, false);
    assert!(
        failed > 0,
        "without redispatch the same backend is tried again"
    );
}

#[test]
fn removed_backend_loses_no_request() {
    let mut lab = TrafficFixture::new(3, haproxy_default(), record(60));
    let clients = lab.clients(PopulationSettings {
        keep_alive: 0.5,
        connections: 20,
        ..requests(RequestKind::ApiWrite, ms(2))
    });
    lab.run(secs(5));
    for load_balancer in BALANCERS {
        let rest = &[11, 13, 14].map(EndpointId);
        lab.traffic
            .set_backends(&mut lab.env, load_balancer, ListenerId(0), rest);
    }
    let removed = lab.env.served_by.len();
    lab.run(secs(5));
    let stats = lab.traffic.stats(clients);
    assert_eq!(stats.failed(), 0);
    assert!(stats.started > 4_000 && stats.started - stats.ok < 20);
    let after = &lab.env.served_by[removed..];
    assert!(
        after.contains(&EndpointId(14)),
        "the new one takes its share"
    );
    assert!(
        after.contains(&EndpointId(12)),
        "connections kept open stay where they are"
    );
}

#[test]
fn a_backend_marked_down_closes_its_connections() {
    let shut = |shutdown_sessions| {
        let settings = ForwardSettings {
            shutdown_sessions,
            ..haproxy_tuned()
        };
        let mut lab = TrafficFixture::new(4, settings, record(60));
        let clients = lab.clients(requests(RequestKind::ApiWrite, Span::from_us(500)));
        lab.run(secs(5));
        let fault = lab.now();
        lab.power_off(EndpointId(12));
        lab.run(secs(40));
        let stats = lab.traffic.stats(clients);
        let reset = stats.failed_by_cause[RequestError::Reset as usize];
        (reset, lab.recovery(clients, fault))
    };
    let (reset, recovery) = shut(true);
    assert!(reset > 0 && recovery < secs(2), "{reset} reset, {recovery}");
    let (reset, recovery) = shut(false);
    assert_eq!(
        (reset, recovery.as_secs()),
        (0, 29),
        "they wait until the timeout ends"
    );
}

#[test]
fn restarted_load_balancer_considers_its_backends_up_until_a_check() {
    let mut lab = TrafficFixture::new(5, haproxy_default(), record(60));
    lab.run(secs(5));
    for machine in BACKENDS {
        lab.env.unready.insert(machine);
    }
    lab.run(secs(5));
    assert!(!lab.has_live_backend());
    lab.power_off(EndpointId(1));
    lab.run(secs(2));
    assert!(lab.has_live_backend(), "its memory is gone");
    lab.power_on(EndpointId(1));
    lab.run(secs(2));
    assert!(!lab.has_live_backend());
}

#[test]
fn changed_checks_find_what_the_same_checks_find_from_the_start() {
    // The round trip to a backend takes 2 ms.
    let patient = haproxy_tuned();
    let connecting = ForwardSettings {
        check_connect_timeout: ms(1),
        ..patient
    };
    let reading = ForwardSettings {
        check_timeout: ms(1),
        ..patient
    };
    // `timeout check` starts once the connection is open, when a check that only connects is already over.
    let only_connecting = ForwardSettings {
        probe: HealthProbe::Connect,
        ..reading
    };
    for (hasty, stays_up) in [
        (connecting, false),
        (reading, false),
        (only_connecting, true),
    ] {
        for first in [patient, hasty] {
            let mut lab = TrafficFixture::new(12, first, record(60));
            lab.traffic.set_polling(&mut lab.env, false);
            lab.run(secs(30));
            lab.traffic
                .set_forward(&mut lab.env, EndpointId(1), ListenerId(0), hasty);
            lab.run(secs(5));
            let up = lab.has_live_backend();
            assert_eq!(up, stays_up, "from {first:?} to {hasty:?}");
        }
    }
}

#[test]
fn service_errors_reach_the_client_and_a_missing_response_times_out() {
    let mut lab = TrafficFixture::ingress(6);
    let reads = lab.clients(PopulationSettings::default());
    let writes = lab.clients(PopulationSettings {
        kind: RequestKind::ApiWrite,
        request_timeout: secs(2),
        ..PopulationSettings::default()
    });
    lab.run(secs(5));
    lab.env.fails = true;
    let never = Time(u64::MAX);
    lab.env.election = Some(SimElection {
        lost: lab.now(),
        noticed: never,
        elected: never,
    });
    lab.run(ms(500));
    lab.env.fails = false;
    lab.env.election = None;
    lab.run(secs(45));
    let stats = lab.traffic.stats(reads);
    let errors = stats.failed_by_cause[RequestError::Error as usize];
    assert!(errors > 10);
    assert_eq!(errors, stats.failed());
    let lost = &lab.traffic.stats(writes).failures;
    assert!(lost.len() > 10);
    for failed in lost {
        assert_eq!(failed.end.since(failed.start), secs(2));
        assert_eq!(failed.cause, RequestError::Timeout);
    }
    let notes = lab.noted(|n| matches!(n, TrafficNote::PopulationRecovers { .. }));
    assert_eq!(notes.len(), 2, "each population recovers once");
}

#[test]
fn short_election_marks_no_backend_down() {
    let settings = ForwardSettings {
        fall: 1,
        ..haproxy_default()
    };
    for (gap_ms, falls) in [(800, false), (4_000, true)] {
        let mut lab = TrafficFixture::new(7, settings, record(60));
        lab.run(secs(5));
        let lost = lab.now();
        lab.env.election = Some(SimElection {
            lost,
            noticed: lost,
            elected: lost + ms(gap_ms),
        });
        lab.run(secs(10));
        let fell = lab.noted(|n| matches!(n, TrafficNote::BackendDown { .. }));
        assert_eq!(!fell.is_empty(), falls, "{gap_ms} ms without a leader");
    }
}

#[test]
fn prefer_with_etcd_avoids_api_servers_without_etcd() {
    let recovery_and_servers = |prefer_with_etcd, without: &[EndpointId]| {
        let settings = ForwardSettings {
            prefer_with_etcd,
            ..haproxy_tuned()
        };
        let mut lab = TrafficFixture::new(11, settings, record(60));
        let writers = lab.clients(PopulationSettings {
            request_timeout: secs(1),
            ..requests(RequestKind::ApiWrite, ms(20))
        });
        lab.run(secs(5));
        let fault = lab.now();
        lab.env.without_etcd.extend(without);
        lab.traffic.changed(&mut lab.env);
        lab.run(secs(30));
        let fell = lab.noted(|n| matches!(n, TrafficNote::BackendDown { .. }));
        assert!(fell.is_empty(), "they are alive: {fell:?}");
        let served = &lab.env.served_by[lab.env.served_by.len() - 100..];
        let asked: std::collections::BTreeSet<_> = served.iter().copied().collect();
        (lab.recovery(writers, fault), asked.len())
    };
    let (recovery, asked) = recovery_and_servers(true, &[EndpointId(12)]);
    // Two checks without a response, and the timeout of the requests that started before the second check.
    assert!(recovery < secs(3) && asked == 2, "{recovery}, {asked}");
    let (recovery, asked) = recovery_and_servers(false, &[EndpointId(12)]);
    assert!(recovery > secs(29) && asked == 3, "{recovery}, {asked}");
    let (_, asked) = recovery_and_servers(true, &BACKENDS);
    assert_eq!(asked, 3, "the servers' own answers are better than none");
}

#[test]
fn a_server_that_refuses_is_tried_again_after_a_pause() {
    let settings = ForwardSettings {
        redispatch: false,
        retries: 2,
        fall: 100,
        ..haproxy_default()
    };
    let mut lab = TrafficFixture::new(8, settings, record(60));
    // Wait until all backends are fully up, so that ten seconds of failed checks mark none of them down.
    lab.run(secs(60));
    for machine in BACKENDS {
        lab.stop(machine, MachineService::Api);
    }
    let clients = lab.clients(PopulationSettings {
        arrivals: Arrivals::Regular,
        ..requests(RequestKind::ApiRead, ms(500))
    });
    lab.run(secs(10));
    let stats = lab.traffic.stats(clients);
    let unreachable = stats.failed_by_cause[RequestError::BackendUnreachable as usize];
    assert!(unreachable > 10 && unreachable == stats.failed());
    for failed in &stats.failures {
        // Three attempts a second apart, and their round trips.
        let took_ms = failed.end.since(failed.start).as_ms();
        assert!((2_000..2_030).contains(&took_ms), "{took_ms}");
    }
}

#[test]
fn keep_alive_connection_to_a_backend_marked_down_is_reopened() {
    let cut_backend = |shutdown_sessions, user_timeout| {
        let settings = ForwardSettings {
            shutdown_sessions,
            user_timeout,
            ..haproxy_tuned()
        };
        let mut lab = TrafficFixture::new(9, settings, record(60));
        let clients = lab.clients(PopulationSettings {
            keep_alive: 1.0,
            connections: 30,
            ..requests(RequestKind::ApiRead, ms(40))
        });
        lab.run(secs(30));
        let fault = lab.now();
        for load_balancer in BALANCERS {
            lab.cut(load_balancer, EndpointId(12));
        }
        lab.run(secs(60));
        let stats = lab.traffic.stats(clients);
        let took = stats.failures.iter().map(|one| one.end.since(one.start));
        (lab.recovery(clients, fault), took.max())
    };
    let (closed, _) = cut_backend(true, None);
    assert!(closed < secs(2), "{closed}");
    let (kept, longest) = cut_backend(false, None);
    assert!(kept > secs(30) && longest > Some(secs(20)), "{kept}");
    let (_, longest) = cut_backend(false, Some(secs(10)));
    assert!(
        longest >= Some(secs(10)) && longest < Some(ms(10_100)),
        "{longest:?}"
    );
}

#[test]
fn a_client_beyond_a_partition_does_not_hear_that_its_connection_was_closed() {
    let mut lab = TrafficFixture::new(10, haproxy_tuned(), record(60));
    let clients = lab.clients(requests(RequestKind::ApiWrite, ms(3)));
    lab.run(secs(5));
    lab.power_off(EndpointId(12));
    for load_balancer in BALANCERS {
        lab.env
            .cut
            .insert((PathEnd::Machine(load_balancer), PathEnd::Client(0)));
    }
    lab.traffic.stop(clients);
    lab.run(secs(60));
    let stats = lab.traffic.stats(clients);
    let failed = |cause: RequestError| stats.failed_by_cause[cause as usize];
    assert!(failed(RequestError::Timeout) > 0);
    // The other requests had no connection yet.
    let unconnected = failed(RequestError::ConnectTimeout);
    assert_eq!(failed(RequestError::Timeout) + unconnected, stats.failed());
}
