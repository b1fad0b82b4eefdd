//! Tests of when the endpoint changes of the failover agents reach kube-proxy.

use super::*;
use quorate_failover::PeerHealth;

/// The fixture rounds times up to 100 ms.
const IMMEDIATE: Span = Span::from_ms(200);
const DELAYED: Span = Span::from_ms(1_200);

/// The time until kube-proxy has removed a lost node from the first of this number of Services.
fn removal_time(seed: u64, services: usize) -> Span {
    let (witness, lost, healthy) = (EndpointId(0), EndpointId(3), EndpointId(4));
    let mut fixture = fixture(seed, &[("a", 2)]);
    let workloads: Vec<_> = (0..services)
        .map(|index| fixture.deploy(spec(&format!("web-{index}"), 2)))
        .collect();
    fixture.run(secs(30));
    fixture.kill(lost);
    let health = [(lost, PeerHealth::Gone), (healthy, PeerHealth::Responds)].into();
    let removed = (fixture.kube).remove_endpoints(&mut fixture.env, witness, &health, &[]);
    assert_eq!(removed, services);
    fixture.until(|it| it.kube.endpoints(healthy, workloads[0]) == [healthy])
}

#[test]
fn single_service_waits_for_the_sync_period_if_coredns_is_written_first() {
    let times: Vec<_> = (0..100).map(|seed| removal_time(seed, 1)).collect();
    let delayed = times.iter().filter(|it| **it == DELAYED).count();
    let immediate = times.iter().filter(|it| **it == IMMEDIATE).count();
    assert!((35..=65).contains(&delayed), "{delayed} of 100");
    assert_eq!(delayed + immediate, 100);
}

#[test]
fn several_services_wait_for_the_sync_period() {
    for seed in 0..20 {
        assert_eq!(removal_time(seed, 2), DELAYED, "seed {seed}");
    }
}
