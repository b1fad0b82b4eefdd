//! Chooses the scheduling rules that workloads need in a design.

use super::demand::{has_bound_replicas, object_key};
use quorate_impact::PortableWorkloads;
use quorate_manifest::manifest::{Domain, Manifest, Workload};
use quorate_model::scheduling::{pod_template, spread_key, storage_key};
use quorate_placement::{LabelSelector, WhenUnsatisfiable};
use std::collections::BTreeSet;

/// Up to this total size, every worker node gets disk space for all databases. Larger databases get node pools of their
/// own.
const SMALL_DATABASE_BYTES: u64 = 100 << 30;

/// Spreads the pods that stay on a lost node over the failure domains, and gives large databases their own nodes.
/// `manifest` has the imported workloads. Returns whether `portable` has changed.
pub fn add_rules(manifest: &Manifest, portable: &mut PortableWorkloads, survive: Domain) -> bool {
    let workloads = &manifest.spec.workloads;
    let unspread = workloads.iter().filter(|it| {
        has_bound_replicas(it)
            && it.needed_pods(workloads) > 0
            && !is_evenly_spread(manifest, it, survive)
    });
    let unspread: BTreeSet<_> = unspread.filter_map(object_key).collect();
    portable.spread(&unspread, spread_key(manifest, survive));
    let local = workloads
        .iter()
        .filter(|it| manifest.spec.has_local_volumes(it));
    let bytes = local.filter_map(|it| it.data).map(|it| it.size.0);
    // Existing hosts already have their disks.
    let mut pools = manifest.spec.node_pools.iter();
    let is_separated = bytes.fold(0, u64::saturating_add) > SMALL_DATABASE_BYTES
        && pools.all(|it| it.hosts.is_empty())
        && portable.separate_databases();
    is_separated || !unspread.is_empty()
}

/// Whether a hard scheduling constraint spreads the pods evenly over the failure domains of this kind.
fn is_evenly_spread(manifest: &Manifest, workload: &Workload, domain: Domain) -> bool {
    let pod = pod_template(manifest, workload);
    let selects = |it: &Option<LabelSelector>| it.iter().any(|it| it.matches(&pod.labels));
    let storage = manifest.spec.storage.as_ref();
    let is_domain_key = |key: &str| {
        key == spread_key(manifest, domain)
            || storage
                .is_some_and(|it| it.spread == domain && key == storage_key(it.engine, domain))
    };
    let mut terms = pod.pod_anti_affinity.required.iter();
    terms.any(|it| {
        selects(&it.selector) && (domain == Domain::Node || is_domain_key(&it.topology_key))
    }) || pod.spread.iter().any(|it| {
        it.when_unsatisfiable == WhenUnsatisfiable::DoNotSchedule
            && it.max_skew == 1
            && selects(&it.selector)
            && is_domain_key(&it.topology_key)
    })
}
