//! Reports workers that cannot store replicas because of a taint, or that may lose them as spot machines.

use super::lacks_domains;
use crate::view::{ManifestView, domain_name, error_or_warning, join_with_and};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Domain, NodePool, Role, Storage, Workload};
use quorate_manifest::text::count_text;

pub(super) fn check_taints(view: ManifestView<'_>, storage: &Storage, found: &mut Vec<Finding>) {
    let workers = || view.pools_with_role(Role::Worker);
    let worker_domains = view.domain_count(workers(), storage.spread);
    let untainted = view.domain_count(view.pools_taking_pods(), storage.spread);
    if untainted >= worker_domains.min(storage.replicas.into()) {
        return;
    }
    let mut workloads = view.spec.workloads.iter();
    let is_error = workloads.any(|workload| lacks_domains(view, storage, workload, untainted));
    let tainted = pool_names(workers().filter(|pool| !pool.takes_pods()));
    let what = domain_name(storage.spread);
    let message = format!(
        "the worker nodes of {tainted} have a taint, which leaves {} for {} replicas",
        count_text(untainted as usize, what),
        storage.replicas
    );
    let path = view.spec_path("storage").field("replicas");
    found.push(
        error_or_warning(is_error, "storage-on-tainted-workers", &path, message)
            .why("the storage pods do not tolerate taints, so a tainted node stores no replicas")
            .fix(
                "remove the taint, give it the effect PreferNoSchedule, or add untainted worker \
                 nodes",
            ),
    );
}

pub(super) fn check_spot(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let finding = replicas_on_spot(view).or_else(|| local_storage_on_spot(view));
    found.extend(finding.map(|it| {
        it.why("a provider may reclaim all spot machines at once, including their disks")
            .fix(
                "keep the data on worker nodes that are not `spot`: add such a pool if there is \
                 none, and give spot pools a taint with the effect NoSchedule",
            )
    }));
}

/// Warns of `localStorage` with spot pools: any claim can get a local volume, even one that the manifest omits.
fn local_storage_on_spot(view: ManifestView<'_>) -> Option<Finding> {
    view.spec.kubernetes.as_ref()?.local_storage.as_ref()?;
    let is_exposed = |pool: &NodePool| pool.spot && pool.takes_pods() && pool.node_range().1 > 0;
    let spot = || view.pools().filter(|(_, pool)| is_exposed(pool));
    let path = spot().next()?.0.field("spot");
    let message = format!(
        "volumes of `localStorage` have no replica, and may be on the spot machines of {}",
        pool_names(spot().map(|(_, pool)| pool))
    );
    Some(Finding::warning("storage-on-spot", &path, message))
}

/// Reports if all replicas of a volume may be on spot machines. Pools count at their maximum size, because replicas are
/// also placed on machines that are added later.
fn replicas_on_spot(view: ManifestView<'_>) -> Option<Finding> {
    let storage_layout = view.spec.storage.iter().map(|it| (it.replicas, it.spread));
    let workloads = view.spec.workloads.iter();
    let local_workloads = workloads.filter(|it| view.spec.has_local_volumes(it));
    let mut layouts = storage_layout.chain(local_workloads.filter_map(local_replicas).min());
    layouts.find_map(|(replicas, spread)| all_on_spot(view, replicas, spread))
}

fn all_on_spot(view: ManifestView<'_>, replicas: u32, spread: Domain) -> Option<Finding> {
    let workloads = || view.spec.workloads.iter();
    let spot = || view.storage_pools().filter(|pool| pool.spot);
    let max_size = |pool: &NodePool| pool.node_range().1;
    let spot_domains = view.domain_count_with(spot(), spread, max_size);
    let all_domains = view.domain_count_with(view.storage_pools(), spread, max_size);
    if spot_domains == 0 || spot_domains < all_domains.min(replicas.into()) {
        return None;
    }
    let only_spot = view.storage_pools().all(|it| it.spot || max_size(it) == 0);
    let has_rpo = view.spec.resilience.rpo.is_some() && workloads().any(Workload::is_stateful);
    let message = format!(
        "all replicas of a volume {} on the spot machines of {}",
        if only_spot { "are" } else { "may be" },
        pool_names(spot())
    );
    let mut pools = view.pools();
    let first = pools.find(|(_, pool)| pool.spot && view.spec.stores_volumes(pool));
    let path = first.expect("a spot pool has a place").0.field("spot");
    Some(error_or_warning(
        only_spot && has_rpo,
        "storage-on-spot",
        &path,
        message,
    ))
}

/// For local volumes: the number of replicas of a workload's data, and the domain across which they are spread.
fn local_replicas(workload: &Workload) -> Option<(u32, Domain)> {
    let spread = workload.spread.map_or(Domain::Node, |spread| spread.across);
    if workload.is_database() {
        Some((workload.replicas, spread))
    } else {
        workload.is_stateful().then_some((1, Domain::Node))
    }
}

fn pool_names<'a>(pools: impl Iterator<Item = &'a NodePool>) -> String {
    join_with_and(pools.map(|pool| format!("`{}`", pool.name)))
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const RESILIENCE: &str = "resilience";
    const AWS_SPOT: &str = "nodePools/5/spot";

    fn taint(effect: &str) -> Value {
        json!([{"key": "own", "effect": effect}])
    }

    /// Only the workers at aws have no taint.
    fn tainted(resilience: Value) -> RuleCase {
        case("storage-on-tainted-workers", RESILIENCE, resilience)
            .and_set("nodePools/3/taints", taint("NoSchedule"))
            .and_set("nodePools/4/taints", taint("NoExecute"))
    }

    /// Three spot machines at aws are the only workers.
    fn only_spot(resilience: Value) -> RuleCase {
        case("storage-on-spot", RESILIENCE, resilience)
            .and_set(AWS_SPOT, true)
            .and_set("nodePools/5/autoscale/min", 3)
            .and_set("nodePools/3", Value::Null)
            .and_set("nodePools/3", Value::Null)
            .and_set("providers/4", Value::Null)
            .and_set("workloads/1/prefer", Value::Null)
            .and_set("storage/spread", "node")
            .with("workers-in-one-place")
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let rpo = || json!({"rpo": "0s"});
        let one_pool = "nodePools/3/taints";
        vec![
            case("storage-on-tainted-workers", one_pool, taint("NoSchedule")).with_warning(),
            tainted(json!({})).with_warning(),
            tainted(rpo()).with_error(),
            tainted(rpo())
                .and_set("workloads/1/data", Value::Null)
                .with_warning(),
            only_spot(json!({})).with_warning(),
            only_spot(rpo()).with_error(),
            only_spot(rpo())
                .and_set("storage", Value::Null)
                .with("data-without-storage")
                .with_error(),
            case("storage-on-spot", AWS_SPOT, true)
                .and_set("kubernetes/localStorage", json!({}))
                .with_warning(),
            // The pool can grow to six machines, which may get all three replicas.
            case("storage-on-spot", AWS_SPOT, true)
                .and_set(RESILIENCE, rpo())
                .and_set("storage/spread", "node")
                .with_warning(),
        ]
    }

    #[test]
    fn worker_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn replicas_may_be_on_some_spot_machines_and_on_avoided_workers() {
        assert_codes(vec![
            RuleCase::clean(AWS_SPOT, true),
            RuleCase::clean("nodePools/3/taints", taint("PreferNoSchedule")),
        ]);
    }
}
