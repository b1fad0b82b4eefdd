//! Validates the topology spread of workloads, and that their growth is plausible.
//!
//! Each workload is scheduled alone, with every pool at its maximum size, so an accepted workload may still not fit
//! alongside the others.

use super::largest_cluster::LargestCluster;
use super::pools::require_positive;
use super::view::{ManifestView, domain_name};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Spread, WhenUnsatisfiable, Workload};
use quorate_model::scheduling::{pod_template, spread_key};
use quorate_placement::{self as placement, InclusionPolicy};
use std::collections::BTreeSet;

/// Any higher monthly growth compounds to more than 100 times in a year.
const GROWTH_MAX_PERCENT: u64 = 47;

pub(super) fn validate(
    view: ManifestView<'_>,
    largest: Option<&LargestCluster<'_>>,
    found: &mut Vec<Finding>,
) {
    for (path, workload) in view.workloads() {
        check_growth(&path, workload, found);
        if workload.object.is_some() {
            found.extend(largest.and_then(|it| object_spread(view, it, &path, workload)));
        } else if let Some(spread) = workload.spread {
            let path = path.field("spread");
            let skew = u64::from(spread.max_skew);
            let message = "`maxSkew` is 0, so no pod could be scheduled";
            require_positive(&path.field("maxSkew"), message, skew, found);
            if let Some(largest) = largest.filter(|_| skew > 0) {
                check_spread(view, largest.clone(), &path, workload, spread, found);
            }
        }
    }
}

/// Reports a workload given as a Kubernetes object if only its `DoNotSchedule` constraints leave pods pending.
fn object_spread(
    view: ManifestView<'_>,
    largest: &LargestCluster<'_>,
    path: &Path,
    workload: &Workload,
) -> Option<Finding> {
    let mut pod = pod_template(view.manifest, workload);
    pod.spread
        .retain(|it| it.when_unsatisfiable == placement::WhenUnsatisfiable::DoNotSchedule);
    pod.spread.first()?;
    let (scheduled, why) = largest.shortfall_alone(pod.clone(), workload.replicas)?;
    for constraint in &mut pod.spread {
        constraint.node_taints_policy = InclusionPolicy::Honor;
    }
    let fix = match largest.shortfall_alone(pod.clone(), workload.replicas) {
        None => {
            "set `nodeTaintsPolicy: Honor`, so that tainted nodes do not count as empty domains"
        }
        Some(_) => {
            "set whenUnsatisfiable: ScheduleAnyway, or check the topologyKey, maxSkew and minDomains"
        }
    };
    pod.spread.clear();
    let fits_without_spread = largest.shortfall_alone(pod, workload.replicas).is_none();
    fits_without_spread.then(|| never_met(path, workload, scheduled, &why).fix(fix))
}

fn never_met(path: &Path, workload: &Workload, scheduled: usize, why: &str) -> Finding {
    let message = format!(
        "only {scheduled} of {} pods of `{}` can be scheduled with this spread",
        workload.replicas, workload.name
    );
    Finding::warning("spread-never-met", path, message)
        .why(format!("the other pods stay pending: {why}"))
}

fn check_growth(path: &Path, workload: &Workload, found: &mut Vec<Finding>) {
    let Some(growth) = workload.growth else {
        return;
    };
    let path = path.field("growth");
    require_positive(&path, "the growth is 0", growth.0, found);
    if growth.0 > GROWTH_MAX_PERCENT * 10_000 {
        let message = format!("`{}` grows by {growth} every month", workload.name);
        found.push(
            Finding::warning("growth-implausible", &path, message)
                .why("that is more than 100 times as much after a year")
                .fix("write the growth of one month, not of one year"),
        );
    }
}

fn check_spread(
    view: ManifestView<'_>,
    mut largest: LargestCluster<'_>,
    path: &Path,
    workload: &Workload,
    spread: Spread,
    found: &mut Vec<Finding>,
) {
    let what = domain_name(spread.across);
    let template = largest.add_workload(workload, 1);
    let key = spread_key(view.manifest, spread.across);
    let nodes: Vec<_> = largest.eligible(template).collect();
    let domains = nodes
        .iter()
        .map(|(node, _)| largest.cluster.node(*node).labels.get(key));
    let domains: BTreeSet<_> = domains.collect();
    if domains.len() == 1 && workload.replicas > 1 {
        let message = format!(
            "the pods of `{}` cannot be spread: all worker nodes are in one {what}",
            workload.name
        );
        found.push(
            Finding::warning("spread-over-one-place", &path.field("across"), message)
                .why(format!("the loss of that {what} stops all of its pods"))
                .fix(format!("add a worker pool in another {what}")),
        );
    }
    if spread.when_unsatisfiable != WhenUnsatisfiable::DoNotSchedule {
        return;
    }
    largest.delete_unused_nodes(template);
    if let Err(scheduled @ 1..) = largest.bind(template, workload.replicas) {
        let why = largest.cluster.explain(template).to_string();
        found.push(never_met(path, workload, scheduled, &why).fix(format!(
            "set whenUnsatisfiable: ScheduleAnyway, raise maxSkew, or add worker nodes \
                     in the smallest {what}"
        )));
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    /// The shipped workers: two in the rack (16 cores), two at htz (8), one to six at aws (4).
    pub(crate) fn cases() -> Vec<RuleCase> {
        let spread = |across: &str, skew: u32| json!({"across": across, "maxSkew": skew});
        vec![
            case("budget-exceeds-replicas", "workloads/0/minAvailable", 7),
            case("budget-blocks-drains", "workloads/0/minAvailable", 6),
            case("zero", "workloads/0/growth", "0%"),
            case("growth-implausible", "workloads/0/growth", "48%"),
            case("zero", "workloads/0/spread", spread("node", 0)),
            // Htz holds 28 pods of half a core, so the others have 29 at most.
            case(
                "spread-never-met",
                "workloads/0/spread",
                spread("provider", 1),
            )
            .and_set("workloads/0/replicas", 87)
            .with("capacity-short-after-loss"),
            // A node at aws holds 7 pods, so any other has 8 at most: 42 + 32 with ten nodes.
            case("spread-never-met", "workloads/0/spread", spread("node", 1))
                .and_set("workloads/0/replicas", 75)
                .with("capacity-short-after-loss"),
            case("spread-over-one-place", "nodePools/4", Value::Null)
                .and_set("nodePools/4", Value::Null)
                .and_set("storage", Value::Null)
                .and_set("workloads/1", Value::Null)
                .and_set("resilience/survive", Value::Null)
                .and_set("workloads/0/spread", spread("provider", 1))
                .with("workers-in-one-place"),
        ]
    }

    #[test]
    fn spread_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn possible_spreads_are_accepted() {
        let spread = "workloads/0/spread";
        assert_codes(vec![
            RuleCase::clean(spread, json!({"across": "provider"})),
            RuleCase::clean(spread, json!({"across": "node", "maxSkew": 2})),
            RuleCase::clean("workloads/0/minAvailable", 5),
            RuleCase::clean("workloads/0/minAvailable", 0),
            RuleCase::clean("workloads/0/growth", "47%"),
            RuleCase::clean(
                spread,
                json!({"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"}),
            )
            .and_set("workloads/0/replicas", 122)
            .and_set("resilience/survive", Value::Null),
        ]);
    }
}
