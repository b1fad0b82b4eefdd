//! Tests of clients that retry failed requests.

use super::fixture::*;
use crate::traffic::*;
use quorate_manifest::time::Time;

/// One request in each interval, with two retries.
fn retrying(interval: u64) -> PopulationSettings {
    PopulationSettings {
        interval: secs(interval),
        arrivals: Arrivals::Regular,
        request_timeout: secs(2),
        retries: RetrySettings {
            max_retries: 2,
            backoff: ms(100),
        },
        ..PopulationSettings::default()
    }
}

#[test]
fn failed_request_is_sent_again_and_counted_once() {
    let mut lab = TrafficFixture::ingress(1);
    let clients = lab.clients(retrying(1));
    lab.env.fails = true;
    lab.run(ms(5_600));
    let stats = lab.traffic.stats(clients);
    assert_eq!((stats.started, stats.ok, stats.failed()), (5, 0, 5));
    assert_eq!(lab.env.served_by.len(), 3 * 5, "each attempt is load");
    lab.env.fails = false;
    lab.run(secs(5));
    let stats = lab.traffic.stats(clients);
    assert_eq!((stats.started, stats.ok, stats.failed()), (10, 5, 5));
    assert_eq!(lab.env.served_by.len(), 3 * 5 + 5);
    assert_eq!(lab.traffic.open_requests(), 0);
}

#[test]
fn each_attempt_has_the_whole_timeout() {
    let mut lab = TrafficFixture::ingress(1);
    let clients = lab.clients(retrying(100));
    for balancer in BALANCERS {
        lab.power_off(balancer);
    }
    lab.run(secs(110));
    let [failed] = lab.traffic.stats(clients).failures[..] else {
        panic!("one request");
    };
    assert_eq!(failed.start, Time::ZERO + secs(100));
    assert_eq!(failed.cause, RequestError::Timeout);
    // Three timeouts, and pauses of up to 100 and 200 ms.
    let took = failed.end.since(failed.start);
    assert!((secs(6)..ms(6_300)).contains(&took), "{took}");
}

#[test]
fn retry_succeeds_once_the_cause_is_gone() {
    let mut lab = TrafficFixture::ingress(1);
    let mut settings = retrying(100);
    settings.retries.backoff = secs(1);
    let clients = lab.clients(settings);
    lab.env.fails = true;
    lab.run(ms(100_040));
    lab.env.fails = false;
    lab.run(secs(9));
    let stats = lab.traffic.stats(clients);
    assert_eq!((stats.ok, stats.failed()), (1, 0));
    let latency = stats.latency_us().max();
    assert!(latency > 40_000, "from the first attempt: {latency}");
}
