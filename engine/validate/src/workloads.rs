//! Validates workloads: their pods and traffic, and whether workers remain for them after a failure.

use super::largest_cluster::LargestCluster;
use super::pools::require_positive;
use super::view::{ManifestView, domain_name, error_or_warning};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Domain, NodePool, PodsNeeded, Role, Workload};
use quorate_manifest::text::count_text;
use quorate_manifest::units::Duration;
use quorate_rules::Timers;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return; // another rule rejects the whole section
    };
    for (path, workload) in view.workloads() {
        if let Some(data) = workload.data {
            let path = path.field("data").field("size");
            let message = "the size of the data set is missing or 0";
            require_positive(&path, message, data.size.0, found);
        }
        if let Some(traffic) = &workload.traffic {
            let path = path.field("traffic").field("rate");
            require_positive(&path, "the traffic has rate 0", traffic.rate.0, found);
        }
        check_traffic(&path, workload, &view.spec.workloads, found);
        let path = path.field("replicas");
        if workload.replicas == 0 {
            found.push(
                Finding::warning("workload-without-pods", &path, "the workload has no pods")
                    .fix("set replicas to at least 1, or remove the workload"),
            );
        } else if workload.replicas == 1
            && !is_ephemeral(workload)
            && view.must_survive(Domain::Node)
        {
            let message = format!("`{}` has a single pod", workload.name);
            let timers = Timers::of(kubernetes);
            let grace = Duration(timers.grace);
            let toleration = Duration(workload.own_toleration().unwrap_or(timers.toleration));
            let extra_wait = if view.spec.evicts_early() && workload.is_evicted_early() {
                String::new()
            } else {
                format!(" and {toleration} more")
            };
            found.push(
                Finding::warning("workload-single-pod", &path, message)
                    .why(format!(
                        "when its node is lost, Kubernetes waits {grace} for the node{extra_wait} \
                         before it starts the pod elsewhere"
                    ))
                    .fix("set replicas to 2 or more"),
            );
        }
    }
    let largest = LargestCluster::of(view);
    super::budgets::validate(view, found);
    super::spreads::validate(view, largest.as_ref(), found);
    if let Some(largest) = &largest {
        super::preferences::validate(view, largest.clone(), found);
    }
    super::workload_nodes::validate(view, found);
    super::needs::validate(view, found);
    super::replication::validate(view, found);
    check_worker_domains(view, found);
    if let Some(largest) = largest {
        super::workload_capacity::validate(view, largest, found);
    }
}

/// Whether the workload needs no pods to be available, so that losing them is not an outage.
fn is_ephemeral(workload: &Workload) -> bool {
    workload
        .object
        .iter()
        .any(|it| it.needs == Some(PodsNeeded::Count(0)))
}

/// Checks that all pods together can serve all requests, including those from other workloads.
fn check_traffic(path: &Path, workload: &Workload, all: &[Workload], found: &mut Vec<Finding>) {
    let Some(traffic) = workload.limited_traffic(all) else {
        return;
    };
    let path = path.field("traffic").field("perPod");
    let per_pod = traffic.per_pod.map_or(1, |per_pod| per_pod.0);
    require_positive(&path, "the request rate per pod is 0", per_pod, found);
    let Some(capacity) = traffic.capacity(workload.replicas) else {
        return;
    };
    if per_pod > 0 && workload.replicas > 0 && capacity < traffic.rate {
        let message = format!(
            "`{}` receives requests at {}, but with {} it can serve only {capacity}",
            workload.name,
            traffic.rate,
            count_text(workload.replicas as usize, "pod")
        );
        found.push(
            Finding::warning("traffic-exceeds-pods", &path, message)
                .why(
                    "requests are queued until their clients time out, and still use the pods' \
                     time",
                )
                .fix(format!("set replicas to {}", traffic.needed_pods())),
        );
    }
}

/// Checks that workers remain after the failure that the cluster must survive.
fn check_worker_domains(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let domain = view.spec.resilience.survive.unwrap_or(Domain::Provider);
    if view.domain_count(view.pools_with_role(Role::Worker), domain) == 1 {
        let what = domain_name(domain);
        let is_error = view.spec.resilience.survive.is_some();
        let message = format!("all worker nodes are in one {what}");
        let can_spread = |pool: &&NodePool| {
            view.domain_count_with([*pool].into_iter(), domain, |it| it.node_range().1.min(2)) > 1
        };
        let fix = match view.pools_with_role(Role::Worker).find(can_spread) {
            Some(pool) => format!("raise autoscale.min of `{}` to 2 or more", pool.name),
            None => format!("add a worker pool in another {what}"),
        };
        let path = view.spec_path("nodePools");
        found.push(
            error_or_warning(is_error, "workers-in-one-place", &path, message)
            .why(format!(
                "the loss of that {what} stops every workload, even if the control plane survives"
            ))
            .fix(fix),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use serde_json::{Value, json};

    pub(crate) fn cases() -> Vec<RuleCase> {
        vec![
            case("zero", "workloads/1/data/size", "0"),
            case("zero", "workloads/0/traffic/rate", "0/s"),
            case("zero", "workloads/0/traffic/perPod", "0/s"),
            case("traffic-exceeds-pods", "workloads/0/traffic/perPod", "6/s"),
            RuleCase::clean("workloads/0/traffic/perPod", "7/s"),
            // `orders` forwards its 5 requests per second to `web`.
            case("traffic-exceeds-pods", "workloads/0/traffic/perPod", "7/s")
                .and_set("workloads/1/needs", json!(["web"]))
                .and_set(
                    "workloads/1/traffic",
                    json!({"rate": "5/s", "through": "web/https"}),
                ),
            case("workers-in-one-place", "nodePools/4", Value::Null)
                .and_set("nodePools/4", Value::Null)
                .and_set("storage/spread", "node")
                .and_set("storage/replicas", 2)
                .with("storage-spread-too-narrow")
                .with("preference-without-workers")
                .with("capacity-short-after-loss")
                .with_error(),
            case("workload-without-pods", "workloads/0/replicas", 0),
            case("workload-single-pod", "workloads/0/replicas", 1),
            case(
                "workload-fits-nowhere",
                "workloads/0/requests/cpu",
                "16500m",
            ),
            case(
                "workload-fits-nowhere",
                "workloads/0/requests/memory",
                "65Gi",
            ),
            // After reservations, the rack fits 56 pods of half a core, htz 28 and aws up to 42; `orders` uses the
            // capacity of 4 such pods.
            case("workloads-exceed-capacity", "workloads/0/replicas", 123),
            case("capacity-short-after-loss", "workloads/0/replicas", 67),
        ]
    }

    #[test]
    fn workload_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn workloads_at_capacity_are_accepted() {
        assert_codes(vec![
            RuleCase::clean("workloads/0/replicas", 66),
            RuleCase::clean("workloads/0/requests/cpu", "3600m"),
            RuleCase::clean("workloads/0/replicas", 122).and_set("resilience/survive", Value::Null),
        ]);
    }

    #[test]
    fn data_without_a_size_and_without_an_object_is_an_error() {
        let data = case("zero", "workloads/1/data", json!({"writes": "1/s"}));
        assert_codes(vec![data.with_error()]);
    }

    #[test]
    fn lost_pods_with_local_volumes_need_no_capacity_at_other_providers() {
        for (local, is_short) in [(false, true), (true, false)] {
            let mut manifest = shipped_manifest("three-clouds.yaml");
            // The rack has capacity for eight pods, and the other providers for eight in total.
            let db = json!({"name": "db", "replicas": 12, "requests": {"cpu": "3500m", "memory": "1Gi"},
                "data": {"size": "1Gi", "local": local}});
            manifest.spec.node_pools[4].machine_type = Some("cx33".to_owned());
            manifest.spec.workloads = vec![serde_json::from_value(db).unwrap()];
            let found = crate::validate(&manifest);
            let mut codes = found.iter().map(|it| it.code);
            let is_found = codes.any(|it| it == "capacity-short-after-loss");
            assert_eq!(is_found, is_short, "{found:?}");
        }
    }

    #[test]
    fn single_pod_without_volumes_does_not_wait_five_minutes_with_failover() {
        let mut manifest = shipped_manifest("three-clouds.yaml");
        manifest.spec.failover = serde_json::from_value(json!({"pods": true})).unwrap();
        for workload in &mut manifest.spec.workloads {
            workload.replicas = 1;
        }
        let found = crate::validate(&manifest);
        let single = found.iter().filter(|it| it.code == "workload-single-pod");
        let waits: Vec<_> = single.map(|it| it.why.contains("5m more")).collect();
        assert_eq!(waits, [false, true]);
    }

    #[test]
    fn autoscaled_pool_in_one_zone_only_needs_a_higher_minimum() {
        let mut manifest = shipped_manifest("three-clouds.yaml");
        manifest.spec.resilience.survive = Some(super::Domain::Zone);
        manifest.spec.node_pools.drain(3..5);
        for (min, fix) in [(1, Some(true)), (2, None)] {
            manifest.spec.node_pools[3].autoscale.as_mut().unwrap().min = min;
            let found = crate::validate(&manifest);
            let own = found.iter().find(|it| it.code == "workers-in-one-place");
            assert_eq!(own.map(|it| it.fix.starts_with("raise autoscale.min")), fix);
        }
    }
}
