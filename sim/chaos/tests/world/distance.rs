//! The model of requests agrees with a real cluster whose providers are 21 ms apart.
//!
//! The figures were measured in the lab, with an application that has two tiers and takes 8 ms without delay.

use crate::inputs::load_manifest;
use crate::passing::passing_runs;
use quorate_chaos::outcome::RunOutcome;
use quorate_manifest::manifest::{Manifest, ServiceRouting, WorkloadObject};
use quorate_model::scheduling::pod_template;
use std::sync::Arc;

const CLUSTER: &str = include_str!("../../../../ci/lab/workloads/distance/cluster.yaml");
const SCENARIO: &str = include_str!("../../../../ci/lab/workloads/distance/scenario.yaml");

const LARGE_PACKETS: &str = "do: net.loss, share: 100%, largerThan: 1300";
const NO_FORWARDING: &str = "{ do: node.no-forwarding, where: { pool: w-a }, lastsUntil: end }";

fn cluster(is_local: bool, avoids: bool) -> Manifest {
    let text = CLUSTER
        .replace("@DNS@", "")
        .replace("@SECOND_ZONE@", "# ")
        .replace("@LOCAL@", if is_local { "" } else { "# " })
        .replace("@DEGRADED@", &avoids.to_string());
    load_manifest(&text)
}

fn baseline() -> Manifest {
    cluster(false, false)
}

fn with_prefer_same_node() -> Manifest {
    let (plain, mut cluster) = (baseline(), baseline());
    for workload in &mut cluster.spec.workloads {
        workload.object = Some(Arc::new(WorkloadObject {
            pod: Arc::new(pod_template(&plain, workload)),
            internal_routing: Some(ServiceRouting::PreferSameNode),
            external_routing: Some(ServiceRouting::PreferSameNode),
            ..WorkloadObject::default()
        }));
    }
    cluster
}

/// Returns this fault on the links between provider `a` and each of the other two.
fn on_links(fields: &str) -> String {
    let to = |other| {
        format!(
            "{{ {fields}, between: [{{ provider: {other} }}, {{ provider: a }}], lastsUntil: end }}"
        )
    };
    ["b", "c"].map(to).join(", ")
}

fn loss(percent: u8) -> String {
    on_links(&format!("do: net.loss, share: {percent}%"))
}

fn run(cluster: Manifest, faults: &str) -> RunOutcome {
    let scenario = SCENARIO
        .replace("@WORK@", "4ms")
        .replace("@RTT@", "21ms")
        .replace("@FAULTS@", faults);
    passing_runs(&scenario, [("cluster.yaml", cluster)], 1).remove(0)
}

fn measured(run: &RunOutcome, measure: &str) -> f64 {
    let found = run.expectations.iter().find(|it| it.name.contains(measure));
    found.and_then(|it| it.value).expect("it is measured") as f64
}

fn failed_percent(cluster: Manifest, faults: &str) -> f64 {
    100.0 - measured(&run(cluster, faults), "availability") / 10_000.0
}

#[test]
fn median_is_within_a_quarter_of_the_lab() {
    let rows = [
        (baseline(), 143.0),
        (with_prefer_same_node(), 72.0),
        (cluster(true, false), 7.0),
    ];
    let rows = rows.map(|(mut cluster, lab)| {
        cluster.spec.dns.clear();
        (measured(&run(cluster, ""), "latency"), lab)
    });
    assert!(
        rows.iter().all(|(it, lab)| (it / lab - 1.0).abs() <= 0.25),
        "{rows:?}"
    );
}

#[test]
fn failed_share_is_within_ten_points_of_the_lab() {
    let rows = [
        (loss(5), 0.0),
        (loss(15), 9.0),
        (loss(30), 39.0),
        (on_links(LARGE_PACKETS), 72.0),
        (NO_FORWARDING.to_owned(), 42.0),
    ];
    let rows = rows.map(|(faults, lab)| (failed_percent(baseline(), &faults), lab));
    assert!(
        rows.iter().all(|(it, lab)| (it - lab).abs() <= 10.0),
        "{rows:?}"
    );
}

#[test]
fn local_traffic_does_not_use_the_bad_links() {
    for faults in [loss(30), on_links(LARGE_PACKETS)] {
        let failed = failed_percent(cluster(true, false), &faults);
        assert!(failed < 1.0, "{failed}% with {faults}");
    }
}

#[test]
fn avoidance_reaches_endpoints_load_balancers_and_dns() {
    for faults in [loss(30), on_links(LARGE_PACKETS), NO_FORWARDING.to_owned()] {
        let failed = failed_percent(cluster(false, true), &faults);
        assert!(failed < 1.0, "{failed}% with {faults}");
    }
}

#[test]
fn total_loss_is_a_partition() {
    let runs = [loss(100), on_links("do: net.partition")].map(|it| run(baseline(), &it));
    assert_eq!(runs[0].trace_hash, runs[1].trace_hash);
}

#[test]
fn isolated_provider_leaves_dns_in_any_order_of_listeners() {
    let mut reversed = baseline();
    reversed.spec.load_balancers[0].listeners.reverse();
    for cluster in [baseline(), reversed] {
        let failed = failed_percent(cluster, &on_links("do: net.partition"));
        assert!(failed < 1.0, "{failed}%");
    }
}
