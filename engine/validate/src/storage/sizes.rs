//! Checks that the volumes of workloads fit on the disks of workers, individually and in total.
//!
//! Only adds up sizes, without placing volumes: rejected volumes cannot fit, but accepted ones may not fit either.

use super::lacks_domains;
use crate::view::{ManifestView, domain_name, error_or_warning, join_with_and};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{
    DataSet, DiskCapacity, Domain, NodePool, Storage, StorageEngine, Workload, replicas_fit,
};
use quorate_manifest::units::Bytes;
use quorate_model::scheduling::{NodeSite, pod_template, pool_node};
use quorate_placement::Cluster;
use std::collections::BTreeMap;

const DISK_FIX: &str = "give worker nodes larger `disks` (at AWS, Azure, Google Cloud, Hetzner and \
     OpenStack), a larger `systemDisk`, or a machine type with a larger disk";
const LOCAL_FIX: &str = "give worker nodes a larger `systemDisk`, or a machine type with a larger \
     disk; `localStorage` does not use `disks`";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let count_before = found.len();
    for (path, workload) in view.workloads() {
        let Some(DataSet { size, .. }) = workload.data else {
            continue;
        };
        let path = path.field("data").field("size");
        found.extend(match view.spec.storage_of(workload) {
            None => local_volume(view, &path, workload, size),
            // Ceph stripes a volume across all disks, so the volume need not fit on one.
            Some(storage) if storage.engine == StorageEngine::RookCeph => None,
            Some(storage) => longhorn_volume(view, &path, workload, storage, size),
        });
    }
    if found.len() == count_before {
        let mut systems = view.spec.storage.iter().map(Some).chain([None]);
        found.extend(systems.find_map(|storage| total_size_finding(view, storage)));
    }
}

/// The pools that can store volumes of `storage`, or local volumes if it is `None`.
fn pools<'a>(view: ManifestView<'a>, storage: Option<&Storage>) -> Vec<&'a NodePool> {
    match storage {
        Some(_) => view.storage_pools().collect(),
        None => view.pools_taking_pods().collect(),
    }
}

/// The kind of domain across which a volume's replicas are spread, and how many replicas the workers can store.
fn replica_layout(view: ManifestView<'_>, storage: Option<&Storage>) -> (Domain, u64) {
    let (spread, replicas) = storage.map_or((Domain::Node, 1), |it| (it.spread, it.replicas));
    let domains = view.domain_count(pools(view, storage).into_iter(), spread);
    (spread, domains.min(replicas.into()))
}

fn local_fix(view: ManifestView<'_>) -> &'static str {
    if view.spec.has_only_boot_disks_for_local_volumes() {
        LOCAL_FIX
    } else {
        DISK_FIX
    }
}

fn fits_locally(view: ManifestView<'_>, pool: &NodePool, size: Bytes) -> bool {
    let capacity = view.spec.local_capacity(pool).bytes();
    capacity.is_none_or(|it| it >= size.0)
}

/// Warns if too few workers have a disk for a local volume of this size. This is never an error, because the pods may
/// get volumes from a storage system that the manifest does not list.
fn local_volume(
    view: ManifestView<'_>,
    path: &Path,
    workload: &Workload,
    size: Bytes,
) -> Option<Finding> {
    let large_pools = view.pools_taking_pods();
    let large_pools = large_pools.filter(|it| fits_locally(view, it, size));
    let fitting = view.domain_count(large_pools, Domain::Node);
    let workers = view.domain_count(view.pools_taking_pods(), Domain::Node);
    if fitting >= workers.min(workload.replicas.into()) {
        return spread_onto_small_disks(view, path, workload, size);
    }
    let message = format!(
        "each pod of `{}` has a volume of {size}, but {fitting} of {workers} worker nodes have a \
         disk that large",
        workload.name
    );
    let finding = Finding::warning("volume-exceeds-disks", path, message)
        .why("a local volume is on one disk of its pod's node")
        .fix(local_fix(view));
    Some(finding)
}

fn longhorn_volume(
    view: ManifestView<'_>,
    path: &Path,
    workload: &Workload,
    storage: &Storage,
    size: Bytes,
) -> Option<Finding> {
    let (spread, replicas) = replica_layout(view, Some(storage));
    let count_fitting = |space: fn(DiskCapacity) -> Option<u64>| {
        let fits =
            |pool: &&NodePool| space(view.spec.volume_capacity(pool)).is_none_or(|n| n >= size.0);
        view.domain_count(view.storage_pools().filter(fits), spread)
    };
    let (name, fitting) = (&workload.name, count_fitting(DiskCapacity::bytes));
    let is_error = lacks_domains(
        view,
        storage,
        workload,
        count_fitting(DiskCapacity::at_most),
    );
    let message = format!(
        "a volume of `{name}` needs {size}, but only {fitting} of its {replicas} replicas can be \
         placed in a {} with a disk that large",
        domain_name(spread)
    );
    let finding = error_or_warning(is_error, "volume-exceeds-disks", path, message)
        .why("Longhorn puts each replica on one disk: the first of `disks`, or else the boot disk")
        .fix(DISK_FIX);
    (fitting < replicas).then_some(finding)
}

/// Warns if a topology spread forces pods into a failure domain in which no disk is large enough for their volumes. The
/// scheduler does not know the sizes of disks.
fn spread_onto_small_disks(
    view: ManifestView<'_>,
    path: &Path,
    workload: &Workload,
    size: Bytes,
) -> Option<Finding> {
    let spread = workload.spread?;
    let fits = |pool: &&NodePool| fits_locally(view, pool, size);
    view.pools_taking_pods().find(|it| !fits(it))?;
    let pools = eligible_pools(view, workload);
    let total = view.domain_count(pools.iter().copied(), spread.across);
    let fitting = view.domain_count(pools.iter().copied().filter(fits), spread.across);
    let max_pods = fitting.saturating_mul(spread.max_skew.into());
    (fitting < total && u64::from(workload.replicas) > max_pods).then(|| {
        let message = format!(
            "each pod of `{}` has a volume of {size}, but only {fitting} of the {total} {}s over which \
             they are spread can store one",
            workload.name,
            domain_name(spread.across)
        );
        let small_pools = pools.iter().filter(|it| !fits(it)).map(|it| &it.name);
        Finding::warning("volume-exceeds-disks", path, message)
            .why(format!("the disks of {} are too small", join_with_and(small_pools)))
            .fix(local_fix(view))
    })
}

/// The untainted pools whose labels allow the pods of a workload.
fn eligible_pools<'a>(view: ManifestView<'a>, workload: &Workload) -> Vec<&'a NodePool> {
    let mut cluster = Cluster::default();
    let template = cluster.add_template(pod_template(view.manifest, workload));
    let is_eligible = |pool: &&NodePool| {
        let region = pool.region.as_ref().unwrap_or(&pool.provider);
        let site = NodeSite {
            machine: &format!("{}/{}/1", view.manifest.metadata.name, pool.name),
            region,
            zone: pool.zone.as_ref().unwrap_or(region),
            machine_type: None,
        };
        let node = cluster.add_node(pool_node(view.manifest, pool, &site));
        cluster.is_eligible(template, node)
    };
    view.pools_taking_pods().filter(is_eligible).collect()
}

/// Adds up the volumes of `storage`, or the local volumes if it is `None`.
fn total_size_finding(view: ManifestView<'_>, storage: Option<&Storage>) -> Option<Finding> {
    let workloads = view.spec.workloads.iter();
    let workloads = workloads.filter(|it| view.spec.storage_of(it) == storage);
    let sizes = workloads.filter_map(|it| Some(it.data?.size.0.saturating_mul(it.replicas.into())));
    let total_bytes = sizes.fold(0, u64::saturating_add);
    let (spread, replicas) = replica_layout(view, storage);
    let mut nodes = Vec::new();
    let mut domains = BTreeMap::<String, u64>::new();
    for pool in pools(view, storage) {
        let capacity = storage.map_or(view.spec.local_capacity(pool), |_| {
            view.spec.volume_capacity(pool)
        });
        let per_node = capacity.bytes().unwrap_or(total_bytes);
        if spread == Domain::Node {
            nodes.push((per_node, pool.node_range().0));
            continue;
        }
        for (domain, count) in view.nodes_by_domain([pool].into_iter(), spread) {
            let capacity = domains.entry(domain).or_default();
            *capacity = capacity.saturating_add(per_node.saturating_mul(count));
        }
    }
    let domains = domains.into_values().map(|capacity| (capacity, 1));
    if replicas_fit(total_bytes, replicas, domains.chain(nodes)) {
        return None;
    }
    let message = match replicas {
        1 => format!(
            "the volumes need {} in total, which exceeds the disk capacity of the worker nodes",
            Bytes(total_bytes)
        ),
        _ => format!(
            "the volumes need {} in total, and the disks of the worker nodes cannot store \
             {replicas} replicas of that, spread by {}",
            Bytes(total_bytes),
            domain_name(spread)
        ),
    };
    let path = view.spec_path("workloads");
    let fix = storage.map_or(local_fix(view), |_| DISK_FIX);
    let finding = Finding::warning("volumes-exceed-capacity", &path, message)
        .why("when disks are full, volumes are degraded or reject writes")
        .fix(format!("add worker nodes, or {fix}"));
    Some(finding)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case, shipped_manifest};
    use serde_json::{Value, json};

    // `orders` has two volumes. Workers: two in the rack, two at htz and one at aws with 200Gi.
    // Without `disks`, those at htz have 160 GB.
    const SIZE: &str = "workloads/1/data/size";
    const PODS: &str = "workloads/1/replicas";

    fn ceph(one: RuleCase) -> RuleCase {
        one.and_set("storage", json!({"engine": "rook-ceph", "replicas": 2}))
            .and_set("nodePools/4/disks", json!([]))
    }

    pub(crate) fn cases() -> Vec<RuleCase> {
        let (one, all) = ("volume-exceeds-disks", "volumes-exceed-capacity");
        let only_the_rack = || case(one, SIZE, "201Gi").and_set("nodePools/4/disks", json!([]));
        vec![
            case(one, SIZE, "161G")
                .and_set("nodePools/4/disks", json!([]))
                .with_warning(),
            only_the_rack().with_error(),
            only_the_rack()
                .and_set("resilience", json!({}))
                .with_warning(),
            // An AWS image may come with a larger disk.
            only_the_rack()
                .and_set("nodePools/5/disks", json!([]))
                .with_warning(),
            only_the_rack()
                .and_set("storage", Value::Null)
                .and_set(PODS, 3)
                .with("data-without-storage")
                .with_warning(),
            case(all, SIZE, "101Gi").with_warning(),
            case(all, PODS, 3),
            ceph(case(all, SIZE, "101Gi")),
        ]
    }

    #[test]
    fn size_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn local_volume_has_to_fit_wherever_its_pods_are_spread() {
        let local = |one: RuleCase| {
            one.and_set("storage", Value::Null)
                .and_set("resilience", json!({}))
                .and_set("workloads/1/prefer", Value::Null)
                .and_set(
                    "workloads/1/data/replication",
                    json!({"lag": "1s", "failover": "30s"}),
                )
        };
        let spread =
            |one, across| local(one).and_set("workloads/1/spread", json!({"across": across}));
        let clean = || RuleCase::clean(SIZE, "300Gi");
        assert_codes(vec![
            spread(case("volume-exceeds-disks", SIZE, "300Gi"), "provider"),
            spread(clean(), "node"),
            spread(clean(), "provider")
                .and_set("workloads/1/nodeSelector", json!({"tier": "base"}))
                .with("spread-over-one-place"),
        ]);
    }

    #[test]
    fn local_storage_needs_a_larger_system_disk_and_no_additional_one() {
        let mut manifest = shipped_manifest("three-clouds.yaml");
        manifest.spec.node_pools.remove(3);
        let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
        kubernetes.local_storage = serde_json::from_value(json!({})).unwrap();
        let data = json!({"size": "180Gi", "local": true});
        manifest.spec.workloads[1].data = serde_json::from_value(data).unwrap();
        for storage in [manifest.spec.storage.clone(), None] {
            manifest.spec.storage = storage;
            let fix = |manifest: &_| {
                let mut found = crate::validate(manifest).into_iter();
                Some(found.find(|it| it.code == "volume-exceeds-disks")?.fix)
            };
            assert_eq!(fix(&manifest).as_deref(), Some(super::LOCAL_FIX));
            let mut larger = manifest.clone();
            larger.spec.node_pools[3].machine_type = Some("cx53".to_owned());
            assert_eq!(fix(&larger), None);
        }
    }

    #[test]
    fn ceph_divides_a_volume_over_disks() {
        let large = ceph(RuleCase::clean(SIZE, "300Gi"));
        let three = large.and_set("nodePools/5/autoscale/min", 3);
        assert_codes(vec![three]);
    }
}
