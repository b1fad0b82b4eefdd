//! Tests of DNS failover, resolver caches and provider outages.

use super::fixture::*;
use crate::ids::{EndpointId, ListenerId, RecordId};
use crate::traffic::*;
use quorate_manifest::time::{Span, Time};

/// Returns the times at which the address of the first load balancer left the record set.
fn first_address_left(lab: &TrafficFixture) -> Vec<Time> {
    lab.noted(|n| matches!(n, TrafficNote::AddressLeft { machine, .. } if machine.0 == 1))
}

/// Clients that time out before they can try a second address.
fn impatient(interval_ms: u64) -> PopulationSettings {
    PopulationSettings {
        interval: ms(interval_ms),
        request_timeout: secs(3),
        connect_timeout: None,
        ..PopulationSettings::default()
    }
}

#[test]
fn dns_failover_takes_detection_plus_remaining_ttl_plus_connect_timeout() {
    let mut left_after = Vec::new();
    let mut recoveries = Vec::new();
    let mut per_resolver_ms = Vec::new();
    for seed in 0..60 {
        let mut lab = TrafficFixture::ingress(seed);
        let clients = lab.clients(impatient(50));
        lab.run(secs(120) + ms(seed * 171));
        let fault = lab.now();
        lab.power_off(EndpointId(1));
        lab.run(secs(120));
        let left = first_address_left(&lab);
        left_after.push(left[0].since(fault));
        let stats = lab.traffic.stats(clients);
        recoveries.push(lab.recovery(clients, fault));
        // After the address is removed, the cached answers that contain it expire uniformly over the TTL.
        let late = stats.failures.iter().filter(|f| f.start > left[0]);
        per_resolver_ms.extend(late.map(|f| f.start.since(left[0]).as_ms()));
        assert_eq!(
            stats.failed(),
            stats.failed_by_cause[RequestError::Timeout as usize]
        );
    }
    // Interval x threshold: the first failed check within 10 s, two more, and 2 s of time-out.
    let (least, most) = (left_after.iter().min(), left_after.iter().max());
    assert!(
        least >= Some(&secs(22)) && most <= Some(&secs(32)),
        "{least:?} to {most:?}"
    );
    let mean_ms = left_after.iter().map(|s| s.as_ms()).sum::<u64>() / left_after.len() as u64;
    assert!((25_500..28_500).contains(&mean_ms), "{mean_ms}");
    // The last of a hundred resolvers keeps the dead address almost for the whole TTL.
    let worst = recoveries.iter().max().expect("sixty runs");
    assert!(*worst > secs(85) && *worst <= secs(32 + 60 + 3), "{worst}");
    // Failures decrease linearly with expiry: their mean is at a third of the TTL.
    let mean_ms = per_resolver_ms.iter().sum::<u64>() / per_resolver_ms.len() as u64;
    assert!((17_000..23_000).contains(&mean_ms), "{mean_ms}");
}

#[test]
fn dns_failover_of_one_resolver_takes_about_a_minute() {
    let mut total = Span::ZERO;
    let runs = 200;
    for seed in 0..runs {
        let mut lab = TrafficFixture::ingress(seed);
        lab.traffic.add_resolvers(ResolverSettings {
            count: 1,
            ..resolvers()
        });
        let clients = lab.clients(PopulationSettings {
            resolver_group: 1,
            ..impatient(200)
        });
        // Cover all phases of the check and of the cache relative to the fault.
        lab.run(secs(100) + ms(seed * 1_313 % 60_000));
        let fault = lab.now();
        lab.power_off(EndpointId(1));
        lab.run(secs(110));
        total += lab.recovery(clients, fault);
    }
    // 5 + 20 + 2 s of detection, 30 s of TTL, 3 s of connecting.
    let mean_ms = total.as_ms() / runs;
    assert!((56_500..63_500).contains(&mean_ms), "{mean_ms}");
}

#[test]
fn live_backend_probe_detects_failed_backends() {
    let listener = ListenerId(0);
    let live_backend = DnsProbe::LiveBackend { listener };
    for (probe, leaves) in [(DnsProbe::Handshake, 0), (live_backend, 1)] {
        let settings = RecordSettings {
            probe,
            ..record(60)
        };
        let mut lab = TrafficFixture::new(2, ingress_settings(), settings);
        lab.run(secs(10));
        for machine in BACKENDS {
            lab.cut(EndpointId(1), machine);
        }
        lab.run(secs(60));
        let left = first_address_left(&lab);
        assert_eq!(left.len(), leaves, "{probe:?}");
        assert!(!lab.has_live_backend());
    }
}

#[test]
fn address_returns_after_as_many_good_checks_as_bad_ones() {
    let mut lab = TrafficFixture::ingress(3);
    lab.run(secs(20));
    lab.power_off(EndpointId(2));
    lab.run(secs(60));
    assert_eq!(lab.traffic.published(RecordId(0)), [1, 3].map(EndpointId));
    // A single good check changes nothing.
    lab.power_on(EndpointId(2));
    lab.run(secs(10));
    lab.power_off(EndpointId(2));
    lab.run(secs(11));
    lab.power_on(EndpointId(2));
    let back = lab.now();
    lab.run(secs(19));
    assert_eq!(lab.traffic.published(RecordId(0)), [1, 3].map(EndpointId));
    lab.run(secs(20));
    assert_eq!(lab.traffic.published(RecordId(0)), BALANCERS);
    let entered =
        lab.noted(|n| matches!(n, TrafficNote::AddressEntered { machine, .. } if machine.0 == 2));
    assert!(entered[0] >= back + secs(20), "{}", entered[0]);
}

#[test]
fn changed_record_settings_take_effect() {
    let checked = record(60);
    let unchecked = RecordSettings {
        check: None,
        ..checked
    };
    let mut lab = TrafficFixture::new(9, ingress_settings(), unchecked);
    lab.power_off(EndpointId(2));
    lab.run(secs(60));
    assert_eq!(
        lab.traffic.published(RecordId(0)),
        BALANCERS,
        "nothing checks them"
    );
    for (settings, published) in [
        (checked, &[1, 3].map(EndpointId)[..]),
        (unchecked, &BALANCERS),
    ] {
        lab.traffic
            .configure_record(&mut lab.env, RecordId(0), settings);
        lab.traffic
            .set_record(&mut lab.env, RecordId(0), &BALANCERS);
        lab.run(secs(60));
        assert_eq!(
            lab.traffic.published(RecordId(0)),
            published,
            "{settings:?}"
        );
    }
}

#[test]
fn all_addresses_are_published_when_all_are_unhealthy() {
    let mut lab = TrafficFixture::ingress(4);
    lab.run(secs(5));
    for machine in BALANCERS {
        lab.power_off(machine);
    }
    lab.run(secs(60));
    assert_eq!(lab.traffic.published(RecordId(0)), BALANCERS);
    let notes =
        lab.noted(|n| matches!(n, TrafficNote::AllAddressesUnhealthy { record } if record.0 == 0));
    assert_eq!(notes.len(), 1);
    lab.power_on(EndpointId(3));
    lab.run(secs(60));
    assert_eq!(lab.traffic.published(RecordId(0)), [3].map(EndpointId));
}

/// Takes the provider's name servers down at 100 s. Returns the population's number and the time of the fault.
fn dns_outage(lab: &mut TrafficFixture, settings: PopulationSettings) -> (u16, Time) {
    let clients = lab.clients(settings);
    lab.run(secs(100));
    let fault = lab.now();
    lab.traffic.set_dns_planes(&mut lab.env, 0, false, false);
    lab.run(secs(120));
    (clients, fault)
}

#[test]
fn cached_answers_bridge_a_dns_outage_until_the_ttl_ends() {
    let mut lab = TrafficFixture::ingress(5);
    let (clients, fault) = dns_outage(&mut lab, PopulationSettings::default());
    let stats = lab.traffic.stats(clients);
    let bad: Vec<_> = stats.failures.iter().map(|f| f.cause).collect();
    assert!(!bad.is_empty() && bad.iter().all(|cause| *cause == RequestError::Dns));
    let first = stats.failures.iter().map(|f| f.start).min();
    assert!(first.is_some_and(|at| at > fault), "{first:?}");
    let (ok, all) = stats.between(fault + secs(61), fault + secs(119));
    assert!(
        ok == 0 && all > 100,
        "{ok} of {all} got through without an address"
    );
    let (ok, all) = stats.between(fault, fault + secs(30));
    assert!((60..95).contains(&(100 * ok / all)), "{ok} of {all}");
    // The provider is back: only cached failures remain.
    lab.traffic.set_dns_planes(&mut lab.env, 0, true, true);
    let healed = lab.now();
    lab.run(secs(30));
    let recovery = lab.recovery(clients, healed);
    assert!(recovery <= secs(8), "{recovery}");
}

#[test]
fn stale_answers_and_extended_ttls_bridge_a_dns_outage() {
    for (max_stale, extending_share) in [(Some(secs(3_600)), 0.0), (None, 1.0)] {
        let mut lab = TrafficFixture::ingress(6);
        lab.traffic.add_resolvers(ResolverSettings {
            max_stale,
            extending_share,
            ..resolvers()
        });
        let settings = PopulationSettings {
            resolver_group: 1,
            ..PopulationSettings::default()
        };
        let (clients, _) = dns_outage(&mut lab, settings);
        let stats = lab.traffic.stats(clients);
        assert_eq!(stats.failed(), 0, "{max_stale:?}, {extending_share}");
        assert!(stats.ok > 8_000);
    }
}

#[test]
fn records_change_only_after_the_dns_control_plane_is_back() {
    let mut lab = TrafficFixture::ingress(7);
    lab.traffic.set_dns_planes(&mut lab.env, 0, false, true);
    lab.power_off(EndpointId(1));
    lab.traffic
        .set_record(&mut lab.env, RecordId(0), &[1, 3].map(EndpointId));
    lab.run(secs(100));
    assert_eq!(lab.traffic.published(RecordId(0)), BALANCERS);
    lab.traffic.set_dns_planes(&mut lab.env, 0, true, true);
    lab.run(secs(1));
    assert_eq!(lab.traffic.published(RecordId(0)), [3].map(EndpointId));
}

#[test]
fn some_resolvers_extend_the_ttl() {
    let mut lab = TrafficFixture::ingress(8);
    lab.traffic.add_resolvers(ResolverSettings {
        count: 2_000,
        ..ResolverSettings::default()
    });
    let clients = lab.clients(PopulationSettings {
        resolver_group: 1,
        ..impatient(5)
    });
    lab.run(secs(120));
    lab.power_off(EndpointId(1));
    lab.run(secs(30 + 60 + 120));
    // Only resolvers that extend the TTL still have the dead address, and one client in three uses it.
    let until = Time(lab.now().0 - secs(5).0);
    let from = Time(until.0 - secs(60).0);
    let (ok, all) = lab.traffic.stats(clients).between(from, until);
    let share = (all - ok) as f64 / all as f64;
    assert!((0.020..0.040).contains(&share), "{share}");
}

#[test]
fn ttl_floor_keeps_a_short_lived_answer() {
    // (minimum TTL, whether requests still fail after a cache with a TTL of 2 s has dropped the dead address)
    for (floor_secs, fails_longer) in [(0, false), (600, true)] {
        let mut lab = TrafficFixture::new(9, ingress_settings(), record(2));
        lab.traffic.add_resolvers(ResolverSettings {
            ttl_floor: secs(floor_secs),
            ..resolvers()
        });
        let clients = lab.clients(PopulationSettings {
            resolver_group: 1,
            ..impatient(20)
        });
        lab.run(secs(60));
        let fault = lab.now();
        lab.power_off(EndpointId(1));
        lab.run(secs(90));
        let recovery = lab.recovery(clients, fault);
        assert_eq!(
            recovery > secs(32 + 2 + 3),
            fails_longer,
            "floor {floor_secs} s: {recovery}"
        );
    }
}

#[test]
fn lookup_queries_unresponsive_name_servers_several_times() {
    let mut lab = TrafficFixture::ingress(10);
    lab.traffic.set_dns_planes(&mut lab.env, 0, true, false);
    let clients = lab.clients(PopulationSettings {
        interval: secs(50),
        arrivals: Arrivals::Regular,
        ..PopulationSettings::default()
    });
    lab.run(secs(80));
    let failed = lab.traffic.stats(clients).failures[0];
    assert_eq!(failed.cause, RequestError::Dns);
    assert_eq!(
        failed.end.since(failed.start),
        secs(6),
        "three queries of 2 s"
    );
    // The second lookup's last query gets a response.
    lab.run(secs(23));
    lab.traffic.set_dns_planes(&mut lab.env, 0, true, true);
    lab.run(secs(10));
    let stats = lab.traffic.stats(clients);
    assert_eq!((stats.ok, stats.failed()), (1, 1));
    assert_eq!(stats.latency_us().max() / 1_000_000, 4);
}
