//! The latency and traffic of two tiers at three providers that are 21 ms apart.

use crate::common::{assert_contains, design_of, price_of};
use crate::kubernetes_fixtures::{controller, import_objects, object};
use crate::suite_runs::{prepared_from, shop};
use quorate_planning::data::PlanningData;
use quorate_planning::design::Design;
use quorate_planning::distance::{DistanceCosts, RequestTimes, distance};
use quorate_planning::price::DesignPrice;
use quorate_planning::price::TrafficPurpose::{self, Agents, Calls, Pods};
use serde_json::{Value, json};

/// The monthly GB of 50 responses of 20 kB per second, with 7% overhead in the mesh.
const ALL_RESPONSES: f64 = 2_811.96;

/// Each provider has a control plane node, a worker node and a load balancer in one zone.
fn three_providers(spec: &mut Value) {
    let (mut pools, mut places) = (Vec::new(), Vec::new());
    for at in 0..3 {
        for role in ["control-plane", "worker", "load-balancer"] {
            let mut pool = spec["nodePools"][at].clone();
            (pool["name"], pool["roles"]) = (json!(format!("{role}-{at}")), json!([role]));
            pool["zone"] = json!([None, Some("eu-central-1a"), Some("europe-west3-a")][at]);
            pools.push(pool);
        }
        places.push(json!({"type": spec["providers"][at]["type"], "region": spec["nodePools"][at]["region"]}));
    }
    spec["kubernetes"]["cni"] = json!({"name": "bridge"});
    spec["nodePools"] = json!(pools);
    spec["loadBalancers"][0]["pools"] = json!([0, 1, 2].map(|at| format!("load-balancer-{at}")));
    let distances = [(0, 1), (0, 2), (1, 2)]
        .map(|(a, b)| json!({"between": [places[a], places[b]], "rtt": "21ms"}));
    spec["distances"] = json!(distances);
}

/// `front` calls `back`. Both Services have the fields in `service`, and the cluster has those in `cluster`.
fn two_tiers(back_pods: u64, service: &Value, cluster: &Value) -> Design {
    let mut manifest = shop(|spec| {
        three_providers(spec);
        spec["workloads"] = json!([
            {"name": "front", "needs": ["back"], "traffic": {"rate": "50/s", "through": "web/https", "response": "20k"}},
            {"name": "back", "callSize": {"request": "1k", "response": "19k"}}]);
        json_patch::merge(spec, cluster);
    });
    let objects = [("front", 3, 30_443), ("back", back_pods, 30_444)].map(|(name, pods, port)| {
        let mut spec = json!({"type": "NodePort", "selector": {"app": name}, "ports": [{"port": 80, "nodePort": port}]});
        json_patch::merge(&mut spec, service);
        [controller("Deployment", name, pods, "10m"), object("v1", "Service", name, &spec)]
    });
    import_objects(&mut manifest, &json!(objects.concat()));
    design_of(manifest)
}

fn preferring(what: &str) -> Value {
    json!({"trafficDistribution": format!("PreferSame{what}")})
}

fn latencies(design: &Design) -> DistanceCosts {
    distance(design, &PlanningData::built_in())
}

fn times(design: &Design) -> RequestTimes {
    latencies(design).requests[0].latency.unwrap()
}

fn gb(price: &DesignPrice, purpose: TrafficPurpose) -> f64 {
    let lines = price.normal.lines.iter();
    lines
        .filter(|it| it.what.starts_with(purpose.word()))
        .map(|it| it.quantity)
        .sum()
}

#[track_caller]
fn assert_near(found: f64, expected: f64, tolerance: f64) {
    assert!(
        (found - expected).abs() <= tolerance,
        "{found} instead of {expected}"
    );
}

/// The median and the 99th percentile of a simulated run, in milliseconds.
fn simulated(design: &Design) -> [f64; 2] {
    let expect = ["50%", "99%"]
        .map(|it| json!({"measure": "latency", "of": "users", "percentile": it, "atMost": "1s"}));
    let scenario = json!({"apiVersion": "quorate.dev/v1", "kind": "Scenario", "name": "healthy", "manifest": "m",
        "podWork": "1ms", "phases": [{"name": "healthy", "for": "20s"}], "expect": expect,
        "clients": [{"name": "users", "through": "web/https", "rate": "50/s", "rtt": "1ms", "tls": false}]});
    let run = prepared_from(&design.manifest, scenario).run(1);
    let measured = run
        .expectations
        .iter()
        .filter(|it| it.name.contains("latency"));
    let values: Vec<f64> = measured.map(|it| it.value.unwrap() as f64).collect();
    values.try_into().unwrap()
}

/// On the real cluster, a request took 8 ms without added delay. The last figure of each row is a direct calculation.
#[test]
fn request_latency_agrees_with_a_real_cluster_and_with_the_simulator() {
    for (service, cluster, real_median, crossing) in [
        (json!({}), json!({}), 143.0, 26.0 / 27.0),
        (preferring("Node"), json!({}), 72.0, 2.0 / 3.0),
        (json!({}), preferring("Provider"), 7.0, 0.0),
    ] {
        let design = two_tiers(3, &service, &cluster);
        let found = times(&design);
        assert_near(found.p50.ms + 8.0, real_median, 2.0 + 0.1 * real_median);
        assert_near(found.cross_provider_share, crossing, 0.03);
        // The simulated client needs two round trips of 1 ms, and each of the two pods works for 1 ms.
        for (calculated, simulated) in [found.p50, found.p99].into_iter().zip(simulated(&design)) {
            assert_near(calculated.ms + 4.0, simulated, 5.0 + 0.1 * simulated);
        }
    }
}

#[test]
fn only_traffic_between_providers_is_priced() {
    let local = json!({"externalTrafficPolicy": "Local"});
    let custom = json!({"trafficDistribution": "example.com/own"});
    // A hop that spreads evenly leaves the provider in two of three cases. The last two figures are in thirds.
    for (back_pods, service, cluster, responses, calls) in [
        (3, json!({}), json!({}), 4.0, 2.0),
        (3, local, json!({}), 2.0, 2.0),
        (3, preferring("Zone"), json!({}), 2.0, 0.0),
        (2, preferring("Node"), json!({}), 2.0, 1.0),
        (3, json!({}), preferring("Provider"), 0.0, 0.0),
        (1, json!({}), preferring("Provider"), 0.0, 2.0),
        (3, custom, preferring("Provider"), 2.0, 2.0),
    ] {
        let price = price_of(&two_tiers(back_pods, &service, &cluster));
        assert_near(gb(&price, Pods), ALL_RESPONSES * responses / 3.0, 0.01);
        assert_near(gb(&price, Calls), ALL_RESPONSES * calls / 3.0, 0.01);
    }
}

#[test]
fn traffic_leaves_a_provider_whose_pods_would_be_overloaded() {
    let mut cluster = preferring("Provider");
    cluster["loadBalancers"] = json!([{"name": "web", "pools": ["load-balancer-0"],
        "roles": [{"name": "https", "kind": "ingress", "port": 443, "targetPort": 30_443}]}]);
    let price = price_of(&two_tiers(3, &json!({}), &cluster));
    // The only load balancer keeps 2/3 of the requests local. The Service spreads those evenly, so another 4/9 cross.
    assert_near(
        gb(&price, Pods),
        ALL_RESPONSES * (1.0 / 3.0 + 4.0 / 9.0),
        0.01,
    );
}

#[test]
fn the_report_predicts_what_the_field_saves() {
    let [before, after] =
        [json!({}), preferring("Provider")].map(|it| two_tiers(3, &json!({}), &it));
    let [old, new] = [&before, &after].map(price_of);
    let saving = old.normal.total - new.normal.total;
    assert_eq!(
        [old.same_provider_saving, new.same_provider_saving],
        [Some(saving), None]
    );
    let lead = old.section(&PlanningData::built_in()).lead;
    assert_contains(&lead, &format!("would save {saving:.2} EUR"));
    assert_eq!(
        latencies(&before).requests[0].with_same_provider,
        Some(times(&after))
    );
}

#[test]
fn latency_is_unknown_if_some_calls_reach_no_pod() {
    let design = two_tiers(1, &json!({"internalTrafficPolicy": "Local"}), &json!({}));
    assert_eq!(latencies(&design).requests[0].latency, None);
}

#[test]
fn pings_and_polls_of_agents_are_priced() {
    let cluster = json!({"failover": {}, "mesh": {"mtu": 1_380}});
    // Each of 3 witnesses has 6 machines at other providers, 4 of them with pods. The other 6 agents send 6 of 8 pings there.
    let bytes =
        3.0 * (6.0 * (6.0 * 108.0 + 1_440.0 / 3.0) + 4.0 * 108.0) + 6.0 * 0.75 * 5.0 * 108.0;
    let price = price_of(&two_tiers(3, &json!({}), &cluster));
    assert_near(gb(&price, Agents), 2.0 * bytes * 2_628_000.0 / 1e9, 0.01);
}

#[test]
fn a_synchronous_commit_waits_for_a_replica_and_two_volumes() {
    let commit = |lag: &str, storage: Value| {
        let manifest = shop(|spec| {
            three_providers(spec);
            spec["distances"][0]["rtt"] = json!("10ms");
            spec["storage"] = storage;
            spec["workloads"] = json!([{"name": "db", "replicas": 3, "spread": {"across": "provider"},
                "data": {"size": "1Gi", "replication": {"lag": lag, "failover": "30s"}}}]);
        });
        let rows = latencies(&design_of(manifest)).databases;
        rows.iter()
            .map(|it| (it.nearest.ms, it.farthest.ms))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        commit("0s", Value::Null),
        [(12.0, 23.0), (23.0, 23.0), (12.0, 23.0)]
    );
    assert_eq!(commit("1s", Value::Null), [(1.0, 1.0); 3]);
    let longhorn = json!({"engine": "longhorn", "spread": "provider"});
    assert_eq!(commit("0s", longhorn)[1], (65.0, 65.0));
}
