//! Availability through load balancers, compared with direct calculations.

use crate::availability::{few_samples, only_failures, subject};
use crate::common::{loss_row, table_of};
use crate::small_cluster::small_cluster;
use quorate_model::domains::DomainKind;
use quorate_planning::availability::{SubjectKind, availability};
use quorate_planning::design::Design;
use quorate_planning::failures::impact::ImpactLevel;
use quorate_planning::simulated_losses::{IntactCluster, simulate_loss};
use serde_json::{Value, json};

/// The unavailability of a provider, and that of a node alone.
const PROVIDER: f64 = 5e-4;
const NODE: f64 = 1e-3;
/// The unavailability of a node, including outages of its provider.
const DOWN: f64 = PROVIDER + (1.0 - PROVIDER) * NODE;

/// Two load balancers in front of the API, at `htz` and `aws`.
fn api_entry(target_pools: &Value) -> Value {
    json!([{"name": "api", "pools": ["lb-h", "lb-a"], "roles": [
        {"name": "api", "kind": "api", "port": 6443, "targetPools": target_pools}]}])
}

fn dns_records() -> Value {
    json!([{"provider": "cf", "zone": "example.com", "hostname": "api", "loadBalancer": "api",
            "healthCheck": {"interval": "10s", "threshold": 3, "timeout": "2s"}}])
}

fn assert_api_down(design: &Design, expected: f64) {
    let found = availability(design, &only_failures(PROVIDER, NODE), &few_samples());
    let api = subject(&found, SubjectKind::Api, "Kubernetes API").unavailability;
    assert!((api / expected - 1.0).abs() < 1e-9, "{api} {expected}");
}

#[test]
fn load_balancers_are_as_good_as_the_api_servers_they_know() {
    let design = small_cluster(&json!({"loadBalancers": api_entry(&json!(["cp-h"])),
                                       "dns": dns_records()}));
    // While `cp-h` works, so does its provider. The API is then down if both other API servers or both load balancers
    // are down; `cp-a` and `lb-a` share a provider.
    let (servers, balancers) = (DOWN * DOWN, NODE * DOWN);
    let both = (PROVIDER + (1.0 - PROVIDER) * NODE * NODE) * DOWN * NODE;
    let others = servers + balancers - both;
    assert_api_down(&design, DOWN + (1.0 - DOWN) * others);
}

#[test]
fn clients_know_one_address_without_a_dns_name() {
    let design = small_cluster(&json!({"loadBalancers": api_entry(&json!([]))}));
    // The API is down without `lb-h`, regardless of `lb-a`, or without a majority of API servers. While `lb-h` works,
    // so does its provider, and `cp-h` can only fail alone.
    let others = 1.0 - (1.0 - DOWN) * (1.0 - DOWN);
    let no_majority = NODE * others + (1.0 - NODE) * DOWN * DOWN;
    assert_api_down(&design, DOWN + (1.0 - DOWN) * no_majority);
    let table = table_of(&design);
    let mut cluster = IntactCluster::with_seed(1);
    for (provider, is_down) in [("htz", true), ("aws", false)] {
        let at = design.domain(DomainKind::Provider, provider);
        let domain = &design.domains[at.expect("a provider")];
        let row = table.row_of(domain).expect("every domain has a row");
        assert_eq!(
            row.impact.api[0].load_balancers.map(|known| known.1),
            Some(1)
        );
        let level = row.impact.api[0].level;
        assert_eq!(level == ImpactLevel::Down, is_down, "{provider}");
        let simulated = simulate_loss(&design.manifest, domain, row, &mut cluster);
        assert!(
            simulated.claims > 0 && simulated.differences.is_empty(),
            "{simulated:?}"
        );
    }
}

#[test]
fn slowest_health_check_decides_when_dead_pods_get_no_requests() {
    let balancer = |name: &str, port: u16, interval: &str| {
        json!({"name": name, "pools": ["lb-h"], "healthCheck": {"interval": interval},
               "roles": [{"name": "https", "kind": "ingress", "port": port}]})
    };
    let until = |second: &str| {
        let balancers = json!([
            balancer("fast", 443, "500ms"),
            balancer("other", 444, second)
        ]);
        let design = small_cluster(&json!({"loadBalancers": balancers}));
        let row = loss_row(&design, DomainKind::Provider, "aws");
        row.recovery.clean.expect("one worker is left").p99
    };
    let [quick, slow] = ["500ms", "5m"].map(until);
    // With fast health checks, only the time that Kubernetes needs to detect a dead node counts.
    assert!(quick < 90.0 && slow > 250.0, "{quick} s and {slow} s");
}

#[test]
fn failover_includes_the_sync_period_of_kube_proxy() {
    let balancers = json!([{"name": "web", "pools": ["lb-h"], "healthCheck": {"interval": "100ms"},
                            "roles": [{"name": "https", "kind": "ingress", "port": 443}]}]);
    let design = small_cluster(&json!({"loadBalancers": balancers, "failover": {}}));
    let row = loss_row(&design, DomainKind::Provider, "aws");
    let median = row.recovery.clean.expect("one worker is left").p50;
    // The witnesses need a second, and so does kube-proxy.
    assert!((2.0..2.5).contains(&median), "{median} s");
}
