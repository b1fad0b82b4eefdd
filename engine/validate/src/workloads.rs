//! Workloads: whether each pod fits on a node, and all of them in the cluster, before and after the
//! loss of a provider.
//!
//! Adds up requests and does not schedule: what is refused cannot fit, what is accepted may not
//! fit.

use super::view::{ManifestView, domain_name, error_or_warning, with_paths};
use quorate_engine::diagnostic::{Finding, Path};
use quorate_engine::manifest::{Domain, NodeTimers, Resources, Role, Workload};
use quorate_engine::text::count_text;
use quorate_engine::units::Duration;
use std::collections::BTreeMap;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return; // refused as a whole
    };
    for (path, workload) in with_paths(view.spec_path("workloads"), &view.spec.workloads) {
        let size = workload.data.map_or(1, |data| data.size.0);
        super::pools::require_positive(
            &path.field("data").field("size"),
            "the data set has size 0",
            size,
            found,
        );
        let rate = workload
            .traffic
            .as_ref()
            .map_or(1, |traffic| traffic.rate.0);
        super::pools::require_positive(
            &path.field("traffic").field("rate"),
            "the traffic has rate 0",
            rate,
            found,
        );
        traffic_capacity(&path, workload, &view.spec.workloads, found);
        let path = path.field("replicas");
        if workload.replicas == 0 {
            found.push(
                Finding::warning("workload-without-pods", &path, "the workload has no pods")
                    .fix("set replicas to at least 1, or remove the workload"),
            );
        } else if workload.replicas == 1 && view.must_survive(Domain::Node) {
            let message = format!("`{}` has a single pod", workload.name);
            let timers = NodeTimers::of(kubernetes);
            let (grace, toleration) = (Duration(timers.grace), Duration(timers.toleration));
            found.push(
                Finding::warning("workload-single-pod", &path, message)
                    .why(format!(
                        "when its node is lost, Kubernetes waits {grace} for the node and \
                         {toleration} more before it starts the pod elsewhere"
                    ))
                    .fix("set replicas to 2 or more"),
            );
        }
    }
    super::spreads::validate(view, found);
    super::preferences::validate(view, found);
    super::needs::validate(view, found);
    super::replication::validate(view, found);
    worker_places(view, found);
    total_capacity(view, found);
}

/// Whether all pods together answer all requests, those of other workloads included.
fn traffic_capacity(path: &Path, workload: &Workload, all: &[Workload], found: &mut Vec<Finding>) {
    let Some(traffic) = workload.limited_traffic(all) else {
        return;
    };
    let path = path.field("traffic").field("perPod");
    let each = traffic.per_pod.map_or(1, |each| each.0);
    super::pools::require_positive(&path, "a pod answers no requests", each, found);
    let Some(most) = traffic.capacity(workload.replicas) else {
        return;
    };
    if each > 0 && workload.replicas > 0 && most < traffic.rate {
        let message = format!(
            "`{}` gets {} requests, and with {} it answers {most}",
            workload.name,
            traffic.rate,
            count_text(workload.replicas as usize, "pod")
        );
        found.push(
            Finding::warning("traffic-exceeds-pods", &path, message)
                .why("requests wait until their clients give up, and cost the pods their time")
                .fix(format!("set replicas to {}", traffic.needed_pods())),
        );
    }
}

/// Whether workers remain after the loss that the cluster must survive.
fn worker_places(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let domain = view.spec.resilience.survive.unwrap_or(Domain::Provider);
    if view.place_count(view.pools_with_role(Role::Worker), domain) == 1 {
        let what = domain_name(domain);
        let hard = view.spec.resilience.survive.is_some();
        let message = format!("all workers are in one {what}");
        found.push(
            error_or_warning(
                hard,
                "workers-in-one-place",
                &view.spec_path("nodePools"),
                message,
            )
            .why(format!(
                "the loss of that {what} stops every workload, although the control plane survives"
            ))
            .fix(format!("add a pool of workers in another {what}")),
        );
    }
}

/// CPU in thousandths of a core, and memory in bytes, added up without overflow.
type ResourceSum = (u128, u128);

fn times(resources: Resources, n: u64) -> ResourceSum {
    let n = u128::from(n);
    (
        u128::from(resources.cpu.0) * n,
        u128::from(resources.memory.0) * n,
    )
}

fn total(sums: impl Iterator<Item = ResourceSum>) -> ResourceSum {
    sums.fold((0, 0), |a, b| (a.0 + b.0, a.1 + b.1))
}

fn exceeds(a: ResourceSum, b: ResourceSum) -> bool {
    a.0 > b.0 || a.1 > b.1
}

fn total_capacity(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let known = view
        .pools_with_role(Role::Worker)
        .map(|pool| Some((pool, view.node_capacity(pool)?)));
    let Some(workers) = known.collect::<Option<Vec<_>>>() else {
        return;
    };
    if workers.is_empty() {
        return;
    }
    let mut misfits = false;
    for (path, workload) in with_paths(view.spec_path("workloads"), &view.spec.workloads) {
        let pod = times(workload.requests, 1);
        if workers
            .iter()
            .all(|(_, node)| exceeds(pod, times(*node, 1)))
        {
            misfits = true;
            let Resources { cpu, memory } = workload.requests;
            let message = format!(
                "no node is large enough for a pod of `{}`: {cpu} CPU, {memory}",
                workload.name
            );
            found.push(
                Finding::error("workload-fits-nowhere", &path.field("requests"), message)
                    .why("its pods would stay pending")
                    .fix("lower the requests, or use a larger machine type for a worker pool"),
            );
        }
    }
    if misfits {
        return;
    }
    let pods = view.spec.workloads.iter();
    let requested = total(pods.map(|w| times(w.requests, w.replicas.into())));
    let mut by_provider = BTreeMap::<&str, ResourceSum>::new();
    for (pool, node) in &workers {
        let most = times(*node, pool.node_range().1);
        let sum = by_provider.entry(&pool.provider).or_default();
        *sum = total([*sum, most].into_iter());
    }
    let all = total(by_provider.values().copied());
    let path = view.spec_path("workloads");
    if exceeds(requested, all) {
        found.push(
            Finding::warning(
                "workloads-exceed-capacity",
                &path,
                "workloads request more than all workers have",
            )
            .why("some pods would stay pending even with every pool at its maximum")
            .fix("raise count or autoscale.max of a worker pool, or lower requests"),
        );
        return;
    }
    let lost = by_provider
        .iter()
        .find(|(_, part)| exceeds(requested, (all.0 - part.0, all.1 - part.1)));
    if let Some((provider, _)) = lost.filter(|_| view.must_survive(Domain::Provider)) {
        let message = format!("without {provider} the remaining workers cannot run all workloads");
        found.push(
            Finding::warning("capacity-short-after-loss", &path, message)
                .why("the cluster keeps its quorum, but some pods stay pending")
                .fix("raise count or autoscale.max of workers in the other providers"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let web = |field: &str| format!("/spec/workloads/0/{field}");
        vec![
            case("zero", "/spec/workloads/1/data/size", json!("0")),
            case("zero", &web("traffic/rate"), json!("0/s")),
            case("zero", &web("traffic/perPod"), json!("0/s")),
            case("traffic-exceeds-pods", &web("traffic/perPod"), json!("6/s")),
            RuleCase::clean(&web("traffic/perPod"), json!("7/s")),
            // `orders` passes its 5 requests on.
            case("traffic-exceeds-pods", &web("traffic/perPod"), json!("7/s"))
                .and_set("/spec/workloads/1/needs", json!(["web"]))
                .and_set(
                    "/spec/workloads/1/traffic",
                    json!({"rate": "5/s", "through": "web/https"}),
                ),
            case("workers-in-one-place", "/spec/nodePools/4", Value::Null)
                .and_set("/spec/nodePools/4", Value::Null)
                .and_set("/spec/storage/spread", json!("node"))
                .and_set("/spec/storage/replicas", json!(2))
                .with("storage-spread-too-narrow")
                .with("preference-without-workers")
                .with("capacity-short-after-loss")
                .with_error(),
            case("workload-without-pods", &web("replicas"), json!(0)),
            case("workload-single-pod", &web("replicas"), json!(1)),
            case(
                "workload-fits-nowhere",
                &web("requests/cpu"),
                json!("16500m"),
            ),
            case(
                "workload-fits-nowhere",
                &web("requests/memory"),
                json!("65Gi"),
            ),
            // The rack has 32 cores, htz 16 and aws up to 24; orders ask for 2.
            case("workloads-exceed-capacity", &web("replicas"), json!(141)),
            case("capacity-short-after-loss", &web("replicas"), json!(77)),
        ]
    }

    #[test]
    fn workload_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn workloads_at_capacity_are_accepted() {
        assert_codes(vec![
            RuleCase::clean(&web_replicas(), json!(76)),
            RuleCase::clean("/spec/workloads/0/requests/cpu", json!(4)),
            RuleCase::clean(&web_replicas(), json!(140))
                .and_set("/spec/resilience/survive", Value::Null),
        ]);
    }

    fn web_replicas() -> String {
        "/spec/workloads/0/replicas".to_owned()
    }
}
