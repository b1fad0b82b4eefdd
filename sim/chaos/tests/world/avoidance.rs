//! How the failover agents handle partial failures. Every run also checks the invariants of automatic avoidance.

use crate::inputs::{THREE_CLOUDS, load_manifest, prepare, read_scenario};
use crate::passing::count;
use crate::started;
use quorate_chaos::outcome::RunOutcome;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Time;
use serde_json::{Value, json};

const PROVIDERS: [&str; 4] = ["htz", "aws", "gcp", "rack"];

/// A cluster with failover agents, the workload `web`, and these other workloads.
fn cluster(others: &[Value]) -> Manifest {
    let text = format!("{THREE_CLOUDS}  failover: {{pods: true}}\n");
    let mut cluster = load_manifest(&text);
    let web = json!({
        "name": "web", "replicas": 6, "traffic": {"rate": "5/s", "through": "web/https", "response": "20k"},
        "spread": {"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"},
    });
    cluster.spec.workloads = serde_json::from_value([&[web], others].concat().into()).unwrap();
    cluster.spec.storage = None;
    cluster
}

/// A run with one phase.
fn run(cluster: Manifest, duration: &str, faults: &[String]) -> RunOutcome {
    let scenario = format!(
        "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, orchestrator: {{heals: false}},
          clients: [{{name: users, through: web/https, rate: 5/s, timeout: 2s}}],
          phases: [{{name: p, for: {duration}, faults: [{}]}}], expect: [{{measure: lost-writes, atMost: 0}}]}}",
        faults.join(", ")
    );
    let run = started::run(&prepare(read_scenario(&scenario), cluster), 1);
    assert!(run.passes(), "{:#?}", run.expectations);
    run
}

fn between(one: &str, other: &str, fault: &str) -> String {
    format!("{{{fault}, between: [{{provider: {one}}}, {{provider: {other}}}]}}")
}

/// The same fault between a provider and each of the others.
fn to_all_others(provider: &str, fault: &str) -> Vec<String> {
    let others = PROVIDERS.iter().filter(|it| **it != provider);
    others
        .map(|other| between(provider, other, fault))
        .collect()
}

/// Returns the time in seconds of each timeline entry that contains `words`.
fn seconds(run: &RunOutcome, words: &str) -> Vec<u64> {
    let notes = run.notes.iter().filter(|it| it.text.contains(words));
    notes.map(|it| it.at.since(Time::ZERO).as_secs()).collect()
}

/// Asserts that the times of the entries that contain the words match a pattern.
macro_rules! assert_seconds {
    ($run:expr, $words:expr, $pattern:pat) => {
        let found = seconds(&$run, $words);
        let timeline = || {
            $run.notes
                .iter()
                .map(|it| format!("{} {}", it.at, it.text))
                .collect::<Vec<_>>()
        };
        assert!(
            matches!(found[..], $pattern),
            "{}: {found:?}\n{:#?}",
            $words,
            timeline()
        );
    };
}

#[test]
fn traffic_avoids_a_degraded_provider_without_flapping_relays() {
    for fault in [
        "do: net.loss, share: 15%",
        "do: net.loss, share: 40%",
        "do: net.loss, share: 60%",
        "do: net.loss, share: 30%, symmetric: false",
        "do: net.loss, share: 100%, largerThan: 1300",
        "do: net.delay, add: 250ms",
    ] {
        let run = run(cluster(&[]), "2m", &to_all_others("rack", fault));
        assert_seconds!(run, "traffic avoids provider rack", [..15]);
        assert_seconds!(run, "traffic returns", []);
        assert_seconds!(run, "relays traffic", []);
        assert!(
            run.recoveries.iter().all(|it| it.recovery.as_secs() < 15),
            "{fault}: {:?}",
            run.recoveries
        );
    }
}

#[test]
fn requests_keep_failing_if_avoidance_is_disabled() {
    let mut disabled = cluster(&[]);
    disabled.spec.failover.as_mut().unwrap().degraded = false;
    // The health checks of load balancers do not notice this fault.
    let fault = "do: net.loss, share: 100%, largerThan: 1300";
    let run = run(disabled, "1m", &to_all_others("rack", fault));
    assert_seconds!(run, "traffic avoids", []);
    assert!(run.recoveries.iter().any(|it| it.recovery.as_secs() > 45));
}

#[test]
fn traffic_avoids_a_node_that_stops_forwarding_and_returns_a_minute_after_its_repair() {
    let fault = "{do: node.no-forwarding, where: {name: rack/1}, for: 1m}";
    let run = run(cluster(&[]), "3m", &[fault.to_owned()]);
    assert_seconds!(run, "traffic avoids rack/1", [..10]);
    assert_seconds!(run, "traffic returns to rack/1", [119..130]);
}

#[test]
fn avoidance_ends_when_a_second_provider_fails() {
    let faults = [
        to_all_others("aws", "do: net.loss, share: 15%"),
        to_all_others("rack", "do: net.partition, at: 30s"),
    ];
    let run = run(cluster(&[]), "90s", &faults.concat());
    assert_seconds!(run, "traffic returns to provider aws", [30..40]);
}

#[test]
fn service_keeps_its_last_pod_at_an_avoided_provider() {
    let single = json!({"name": "single", "replicas": 1, "prefer": {"provider": "rack"}});
    let faults = to_all_others("rack", "do: net.loss, share: 15%");
    let run = run(cluster(&[single]), "1m", &faults);
    assert_seconds!(run, "traffic avoids provider rack", [_]);
}

#[test]
fn loss_everywhere_changes_nothing() {
    for share in [5, 15, 30] {
        let fault = &format!("do: net.loss, share: {share}%, at: 1m");
        let pairs = (0..4).flat_map(|one| {
            (0..one).map(move |other| between(PROVIDERS[one], PROVIDERS[other], fault))
        });
        let run = run(cluster(&[]), "2m", &pairs.collect::<Vec<_>>());
        assert_seconds!(run, "traffic avoids", []);
    }
}

#[test]
fn busy_cpus_change_nothing() {
    let fault = "{do: cpu.slow, where: {role: control-plane}, factor: 2000, at: 1m}";
    let run = run(cluster(&[]), "2m", &[fault.to_owned()]);
    for words in ["traffic avoids", "relays traffic", "stops traffic"] {
        assert_seconds!(run, words, []);
    }
}

#[test]
fn flapping_link_causes_three_switches() {
    let fault = "do: net.loss, share: 15%, for: 20s, every: 2m";
    let provider = run(cluster(&[]), "9m", &to_all_others("rack", fault));
    assert_seconds!(provider, "traffic avoids provider rack", [_, _]);
    assert_seconds!(provider, "traffic returns to provider rack", [_]);
    let path = run(cluster(&[]), "9m", &[between("htz", "aws", fault)]);
    assert_seconds!(path, "relays traffic", [_, _, _]);
    assert_seconds!(path, "traffic avoids", []);
}

#[test]
fn etcd_leader_leaves_an_avoided_node() {
    let fault =
        "{do: net.loss, share: 100%, largerThan: 1300, where: {role: control-plane, pick: leader}}";
    let run = run(cluster(&[]), "1m", &[fault.to_owned()]);
    assert_seconds!(run, "move the etcd leader", [..10]);
    assert_seconds!(run, "becomes leader", [..10]);
}

#[test]
fn only_a_synchronous_primary_that_opts_in_leaves_an_avoided_node() {
    let takeovers = |lag: &str, opts_in: bool| {
        let database = json!({
            "name": "db", "replicas": 3, "operator": "web", "spread": {"across": "provider"},
            "data": {"size": "1Gi", "replication": {"lag": lag, "failover": "30s", "fastFailover": opts_in}},
        });
        let fault = "{do: net.loss, share: 15%, where: {workload: db, pick: primary}}";
        let run = run(cluster(&[database]), "1m", &[fault.to_owned()]);
        count(&run, "takes over as primary, and loses 0")
    };
    assert_eq!(takeovers("0s", true), 1);
    assert_eq!(takeovers("0s", false), 0);
    assert_eq!(takeovers("1s", true), 0);
}

#[test]
fn evicted_pods_spread_again_before_the_next_outage() {
    let faults = [
        to_all_others("rack", "do: net.partition, for: 90s"),
        to_all_others("rack", "do: net.partition, at: 5m"),
    ];
    let run = run(cluster(&[]), "7m", &faults.concat());
    assert_seconds!(run, "to restore its spread", [150..165, 160..200]);
    let evictions = seconds(&run, "pod on lost nodes")
        .into_iter()
        .chain(seconds(&run, "pods on lost nodes"));
    assert!(evictions.max() >= Some(300), "the rack has pods again");
}
