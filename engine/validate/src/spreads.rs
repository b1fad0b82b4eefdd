//! What workloads need besides capacity: topology spread, disruption budgets, and plausible growth.
//!
//! Assumes that every pool has its largest size and that machines are empty: what is refused can
//! never be scheduled, what is accepted may still not fit.

use super::view::{ManifestView, domain_name, with_paths};
use quorate_engine::diagnostic::{Finding, Path};
use quorate_engine::manifest::{Domain, NodePool, Resources, Spread, WhenUnsatisfiable, Workload};
use quorate_engine::text::count_text;
use std::collections::BTreeMap;

/// More than this each month is more than 100 times as much after a year.
const GROWTH_MAX_PERCENT: u64 = 47;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    for (path, workload) in with_paths(view.spec_path("workloads"), &view.spec.workloads) {
        budget(&path, workload, found);
        growth(&path, workload, found);
        if let Some(spread) = workload.spread {
            let path = path.field("spread");
            let skew = u64::from(spread.max_skew);
            super::pools::require_positive(
                &path.field("maxSkew"),
                "`maxSkew` is 0, so no pod could be scheduled",
                skew,
                found,
            );
            if skew > 0 {
                topology_spread(view, &path, (workload, spread), found);
            }
        }
    }
}

fn budget(path: &Path, workload: &Workload, found: &mut Vec<Finding>) {
    let Some(kept) = workload.min_available else {
        return;
    };
    let path = path.field("minAvailable");
    let (name, replicas) = (&workload.name, workload.replicas);
    if kept > replicas {
        let pods = count_text(replicas as usize, "pod");
        let message = format!("`{name}` has {pods}, and `minAvailable` is {kept}");
        found.push(
            Finding::error("budget-exceeds-replicas", &path, message)
                .why("such a disruption budget is never met, so no node could be drained")
                .fix(format!(
                    "set minAvailable to less than {replicas}, or raise replicas"
                )),
        );
    } else if kept == replicas && kept > 0 {
        let message = format!("`{name}` must keep all of its pods running");
        found.push(
            Finding::warning("budget-blocks-drains", &path, message)
                .why(
                    "no pod may be evicted, so drains, upgrades and replacements of nodes get \
                     stuck",
                )
                .fix(format!(
                    "set minAvailable to {}, or raise replicas",
                    kept - 1
                )),
        );
    }
}

fn growth(path: &Path, workload: &Workload, found: &mut Vec<Finding>) {
    let Some(growth) = workload.growth else {
        return;
    };
    let path = path.field("growth");
    super::pools::require_positive(&path, "the growth is 0", growth.0, found);
    if growth.0 > GROWTH_MAX_PERCENT * 10_000 {
        let message = format!("`{}` grows by {growth} every month", workload.name);
        found.push(
            Finding::warning("growth-implausible", &path, message)
                .why("that is more than 100 times as much after a year")
                .fix("write the growth of one month, not of one year"),
        );
    }
}

/// How many pods a place can hold, and whether it has nodes even with pools at their smallest.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct PlaceCapacity {
    pub(super) pods: u64,
    pub(super) has_fixed_nodes: bool,
}

fn topology_spread(
    view: ManifestView<'_>,
    path: &Path,
    (workload, spread): (&Workload, Spread),
    found: &mut Vec<Finding>,
) {
    let what = domain_name(spread.across);
    let pools: Vec<&NodePool> = view.pools_taking_pods().collect();
    let Some(places) = place_capacities(view, &pools, workload.requests, spread.across) else {
        return;
    };
    if places.len() == 1 && workload.replicas > 1 {
        let message = format!(
            "the pods of `{}` cannot be spread: all workers are in one {what}",
            workload.name
        );
        found.push(
            Finding::warning("spread-over-one-place", &path.field("across"), message)
                .why(format!("the loss of that {what} stops all of its pods"))
                .fix(format!("add a pool of workers in another {what}")),
        );
    }
    let strict = match spread.when_unsatisfiable {
        WhenUnsatisfiable::DoNotSchedule => true,
        WhenUnsatisfiable::ScheduleAnyway => false,
    };
    // The place with the least room is full first, and then limits all others by the skew.
    let least = places.iter().filter(|place| place.has_fixed_nodes);
    let Some(least) = least.map(|place| place.pods).min().filter(|_| strict) else {
        return;
    };
    let allowed = least.saturating_add(spread.max_skew.into());
    let total = places.iter().fold(0u64, |sum, place| {
        sum.saturating_add(place.pods.min(allowed))
    });
    let fits_somewhere = places.iter().any(|place| place.pods > 0);
    if total < u64::from(workload.replicas) && fits_somewhere {
        let message = format!(
            "only {total} of {} pods of `{}` can be scheduled with this spread",
            workload.replicas, workload.name
        );
        found.push(
            Finding::warning("spread-never-met", path, message)
                .why(format!(
                    "one {what} has room for only {least} of them, and any other may have at most \
                     {} more: the rest stays pending",
                    spread.max_skew
                ))
                .fix(format!(
                    "set whenUnsatisfiable: ScheduleAnyway, raise maxSkew, or add workers in the \
                     smallest {what}"
                )),
        );
    }
}

/// How many pods each place can hold; none if the capacity of a node is not known.
pub(super) fn place_capacities(
    view: ManifestView<'_>,
    pools: &[&NodePool],
    pod: Resources,
    across: Domain,
) -> Option<Vec<PlaceCapacity>> {
    let mut places = BTreeMap::<String, PlaceCapacity>::new();
    for (at, pool) in pools.iter().enumerate() {
        let node = view.node_capacity(pool)?;
        let share = |all: u64, one: u64| all.checked_div(one).unwrap_or(u64::MAX);
        let cpu = share(node.cpu.0, pod.cpu.0);
        let each = cpu.min(share(node.memory.0, pod.memory.0));
        let (smallest, largest) = pool.node_range();
        if across == Domain::Node {
            // Nodes of a pool are alike: the first stands for all that there always are, and the
            // last for the others, each with what one of them holds.
            for (name, number, always) in [
                ("always", smallest, true),
                ("at most", largest.saturating_sub(smallest), false),
            ] {
                let room = PlaceCapacity {
                    pods: each,
                    has_fixed_nodes: always,
                };
                for one in 0..number.min(MAX_NODES_COUNTED) {
                    places.insert(format!("{at} {name} {one}"), room);
                }
            }
            continue;
        }
        let of = || std::iter::once(*pool);
        let always = view.nodes_by_place(of(), across);
        for (name, count) in view.nodes_by_place_with(of(), across, |_| largest) {
            let place = places.entry(place_label(&name)).or_default();
            place.pods = place.pods.saturating_add(count.saturating_mul(each));
            place.has_fixed_nodes |= always.contains_key(&name);
        }
    }
    Some(places.into_values().collect())
}

/// More nodes of one pool than this are not counted: they hold more pods than any cluster has.
const MAX_NODES_COUNTED: u64 = 10_000;

/// Places as Kubernetes' labels name them: without what they are in.
fn place_label(place: &str) -> String {
    let mut parts = place.rsplit('/');
    let last = parts.find(|part| !part.is_empty());
    last.unwrap_or_default().to_owned()
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    /// The shipped workers: two in the rack (16 cores), two at htz (8), one to six at aws (4).
    pub(crate) fn cases() -> Vec<RuleCase> {
        let web = |field: &str| format!("/spec/workloads/0/{field}");
        let spread = |across: &str, skew: u32| json!({"across": across, "maxSkew": skew});
        vec![
            case("budget-exceeds-replicas", &web("minAvailable"), json!(7)),
            case("budget-blocks-drains", &web("minAvailable"), json!(6)),
            case("zero", &web("growth"), json!("0%")),
            case("growth-implausible", &web("growth"), json!("48%")),
            case("zero", &web("spread"), spread("node", 0)),
            // Htz holds 32 pods of half a core, so the others have 33 at most.
            case("spread-never-met", &web("spread"), spread("provider", 1))
                .and_set(&web("replicas"), json!(99))
                .with("capacity-short-after-loss"),
            // A node at aws holds 8 pods, so any other has 9 at most: 72 + 36 with ten nodes.
            case("spread-never-met", &web("spread"), spread("node", 1))
                .and_set(&web("replicas"), json!(85))
                .with("capacity-short-after-loss"),
            case("spread-over-one-place", "/spec/nodePools/4", Value::Null)
                .and_set("/spec/nodePools/4", Value::Null)
                .and_set("/spec/storage", Value::Null)
                .and_set("/spec/workloads/1", Value::Null)
                .and_set("/spec/resilience/survive", Value::Null)
                .and_set(&web("spread"), spread("provider", 1))
                .with("workers-in-one-place"),
        ]
    }

    #[test]
    fn spread_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn possible_spreads_are_accepted() {
        let spread = "/spec/workloads/0/spread";
        let web = |field: &str| format!("/spec/workloads/0/{field}");
        assert_codes(vec![
            RuleCase::clean(spread, json!({"across": "provider"})),
            RuleCase::clean(spread, json!({"across": "node", "maxSkew": 2})),
            RuleCase::clean(&web("minAvailable"), json!(5)),
            RuleCase::clean(&web("minAvailable"), json!(0)),
            RuleCase::clean(&web("growth"), json!("47%")),
            RuleCase::clean(
                spread,
                json!({"across": "provider", "whenUnsatisfiable": "ScheduleAnyway"}),
            )
            .and_set(&web("replicas"), json!(140))
            .and_set("/spec/resilience/survive", Value::Null),
        ]);
    }
}
