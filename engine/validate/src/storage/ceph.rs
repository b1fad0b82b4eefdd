//! Validates the requirements that only Ceph has: empty disks, and a quorum of its monitors.

use crate::view::{ManifestView, domain_name, error_or_warning, join_with_and};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{CEPH_MONITORS, Domain, Storage, StorageEngine};

pub(super) fn validate(view: ManifestView<'_>, storage: &Storage, found: &mut Vec<Finding>) {
    if storage.engine != StorageEngine::RookCeph {
        return;
    }
    check_disks(view, storage, found);
    if has_workers_for_monitors(view, found) {
        check_monitor_quorum(view, storage, found);
    }
}

fn check_disks(view: ManifestView<'_>, storage: &Storage, found: &mut Vec<Finding>) {
    let with_disks = view.domain_count(view.storage_pools(), storage.spread);
    let with_pods = view.domain_count(view.pools_taking_pods(), storage.spread);
    if with_disks < with_pods.min(storage.replicas.into()) {
        let message = format!(
            "{} replicas need the same number of {}s with worker nodes that have an empty disk, \
             but the cluster has {with_disks}",
            storage.replicas,
            domain_name(storage.spread)
        );
        found.push(
            Finding::warning("ceph-without-disks", &view.spec_path("storage"), message)
                .why("Ceph uses empty disks only, never the boot disk of a machine")
                .fix(
                    "give worker nodes `disks` at AWS, Azure, Google Cloud, Hetzner or OpenStack, \
                     use existing hosts with an empty disk each (type static), or use `engine: \
                     longhorn`, which needs no empty disk",
                ),
        );
    }
}

/// Whether there are enough workers for the monitors. If not, adds an error, or a warning if autoscaling can add them.
fn has_workers_for_monitors(view: ManifestView<'_>, found: &mut Vec<Finding>) -> bool {
    let ranges = view.pools_taking_pods().map(|pool| pool.node_range());
    let (min, max) = ranges.fold((0, 0), |sum, pool| (sum.0 + pool.0, sum.1 + pool.1));
    let monitors = u64::from(CEPH_MONITORS);
    if min >= monitors {
        return true;
    }
    let message = format!(
        "Ceph's {monitors} monitors need the same number of untainted worker nodes, but the \
         cluster has {min}"
    );
    let path = view.spec_path("storage").field("engine");
    found.push(
        error_or_warning(max < monitors, "ceph-too-few-workers", &path, message)
            .why(
                "Rook puts each monitor on a separate node, and creates no volume until all \
                 monitors are running",
            )
            .fix(format!(
                "use at least {monitors} untainted worker nodes, or `engine: longhorn`"
            )),
    );
    false
}

/// Reports if the workers are in exactly two failure domains, because one of them then has a majority of the monitors.
/// The module `workloads` reports workers that are all in one domain.
fn check_monitor_quorum(view: ManifestView<'_>, storage: &Storage, found: &mut Vec<Finding>) {
    let survive = view.spec.resilience.survive;
    let domains = survive
        .into_iter()
        .chain([storage.spread, Domain::Provider]);
    let mut groups = domains.map(|it| (it, view.nodes_by_domain(view.pools_taking_pods(), it)));
    let Some((domain, groups)) = groups.find(|(_, groups)| groups.len() == 2) else {
        return;
    };
    let what = domain_name(domain);
    let names = join_with_and(groups.keys().map(|name| name.trim_end_matches('/')));
    let message = format!(
        "Ceph's {CEPH_MONITORS} monitors are in two {what}s, {names}: the loss of one of them \
         leaves no quorum"
    );
    let (is_error, path) = (survive == Some(domain), view.spec_path("storage"));
    found.push(
        error_or_warning(is_error, "ceph-monitors-in-two-places", &path, message)
            .why(
                "monitors run on worker nodes, and without a majority of the monitors every \
                 volume is unavailable",
            )
            .fix(format!(
                "add a worker node in a third {what} (it needs no disk) and set `spread: \
                 {what}`, or use `engine: longhorn`"
            )),
    );
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    const SURVIVE: &str = "resilience/survive";
    const REPLICAS: &str = "storage/replicas";

    /// Ceph with two replicas. The rack and aws have disks for Ceph, and the workers at htz have none.
    fn ceph(one: RuleCase) -> RuleCase {
        let storage = json!({"engine": "rook-ceph", "replicas": 2, "spread": "provider"});
        one.and_set("storage", storage)
            .and_set("nodePools/4/disks", json!([]))
    }

    /// Without the workers of htz.
    fn two_providers(one: RuleCase) -> RuleCase {
        ceph(one)
            .and_set("nodePools/4", Value::Null)
            .and_set("workloads/1/prefer", Value::Null)
    }

    /// With one host in the rack, and one worker at aws in a pool that can scale up to `most`.
    fn two_workers(most: u32) -> RuleCase {
        two_providers(case("ceph-too-few-workers", SURVIVE, Value::Null))
            .and_set("nodePools/3/hosts/1", Value::Null)
            .and_set("nodePools/4/autoscale/max", most)
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let (disks, monitors) = ("ceph-without-disks", "ceph-monitors-in-two-places");
        vec![
            ceph(case(disks, "nodePools/5/disks", json!([]))).with_warning(),
            case(disks, "storage/engine", "rook-ceph").and_set("nodePools/4/disks", json!([])),
            two_workers(1).with_error(),
            two_workers(2).with_warning(),
            two_providers(case(monitors, SURVIVE, "provider")).with_error(),
            two_providers(case(monitors, SURVIVE, "node")).with_warning(),
            two_providers(case(monitors, SURVIVE, Value::Null))
                .and_set("storage/spread", "node")
                .with_warning(),
        ]
    }

    #[test]
    fn ceph_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn worker_without_a_disk_has_the_third_monitor() {
        assert_codes(vec![ceph(RuleCase::clean(REPLICAS, 2))]);
    }
}
