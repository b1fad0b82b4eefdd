//! The assumptions that verdicts about a manifest rely on, and that neither the manifest nor its objects confirm.

use quorate_manifest::manifest::{DiskCapacity, Manifest, Role, Workload};
use quorate_manifest::text::list_names;
use quorate_manifest::time::Span;
use quorate_model::domains::networks_without_jump_node;
use quorate_model::scheduling::pool_size;
use quorate_validate::{ASSUMED_CAPACITY, CLOUDNATIVE_PG};
use std::collections::BTreeSet;

/// A statement for each assumption. Simulations and reports print the same statements.
#[must_use]
pub fn assumptions(manifest: &Manifest) -> Vec<String> {
    let workloads = &manifest.spec.workloads;
    let evaluated = workloads.iter().filter(|it| it.unknown_verdict().is_none());
    let of_databases = evaluated.flat_map(|it| database_assumptions(it, workloads));
    let of_objects = manifest.spec.assumptions.iter().map(|it| as_clause(it));
    let of_pools = [
        capacity_assumption(manifest),
        route_assumption(manifest),
        disk_assumption(manifest),
    ];
    let of_pools = of_pools.into_iter().flatten();
    of_pools.chain(of_databases).chain(of_objects).collect()
}

/// Removes a sentence's final period, and lowercases its first letter unless that starts an abbreviation.
fn as_clause(sentence: &str) -> String {
    let mut clause = sentence.trim_end_matches('.').to_owned();
    if !clause
        .bytes()
        .skip(1)
        .take(1)
        .any(|it| it.is_ascii_uppercase())
        && let Some(first) = clause.get_mut(..1)
    {
        first.make_ascii_lowercase();
    }
    clause
}

fn route_assumption(manifest: &Manifest) -> Option<String> {
    let networks = networks_without_jump_node(&manifest.spec);
    networks.first()?;
    Some(format!(
        "Quorate has a direct route to {}, such as a VPN, because no machine there is a jump node",
        list_names(&networks)
    ))
}

/// Needed if a local volume fits only on a pool's additional disks, because Quorate does not mount those disks for
/// local volumes.
fn disk_assumption(manifest: &Manifest) -> Option<String> {
    let spec = &manifest.spec;
    let local = spec
        .workloads
        .iter()
        .filter(|it| spec.has_local_volumes(it));
    let largest = local.filter_map(|it| Some(it.data?.size.0)).max()?;
    let pools = spec.node_pools.iter().filter(|pool| {
        let [boot, any_disk] =
            [spec.boot_disk(pool), spec.local_capacity(pool)].map(DiskCapacity::bytes);
        pool.takes_pods() && boot.is_some_and(|it| it < largest) && any_disk >= Some(largest)
    });
    let names: BTreeSet<String> = pools.map(|it| it.name.clone()).collect();
    names.first()?;
    Some(format!(
        "your own provisioner puts local volumes on the additional disks of {}",
        list_names(&names)
    ))
}

fn capacity_assumption(manifest: &Manifest) -> Option<String> {
    manifest.spec.workloads.first()?;
    let pools = manifest.spec.node_pools.iter();
    let workers = pools.filter(|it| it.roles.contains(&Role::Worker) && it.count != Some(0));
    let without_capacity = workers.filter(|it| pool_size(manifest, it, None).is_none());
    let names: BTreeSet<String> = without_capacity.map(|it| it.name.clone()).collect();
    names.first()?;
    Some(format!(
        "each node of {} has {ASSUMED_CAPACITY}, because `capacity` is not set",
        list_names(&names)
    ))
}

fn database_assumptions(workload: &Workload, workloads: &[Workload]) -> Vec<String> {
    let Some(replication) = workload.data.and_then(|it| it.replication) else {
        return Vec::new();
    };
    let (name, lag, failover) = (&workload.name, replication.lag, replication.failover);
    let is_cloudnative_pg = workload.is_object(CLOUDNATIVE_PG);
    let writes = match (lag.0, workload.needed_pods(workloads)) {
        (Span::ZERO, 1) => Some(format!(
            "`{name}` accepts writes without a standby, and still loses none in a failover"
        )),
        // With this many replicas, the database still works after losing all the pods that acknowledged a write.
        (Span::ZERO, needed) if workload.replicas >= 2 * needed => Some(format!(
            "`{name}` loses no write even if standbys are lost together with its primary"
        )),
        (Span::ZERO, _) => None,
        _ => {
            is_cloudnative_pg.then(|| format!("the standbys of `{name}` are at most {lag} behind"))
        }
    };
    let operator = (is_cloudnative_pg && workload.operator.is_none()).then(|| {
        format!(
            "the operator of `{name}`, which is not among the workloads, keeps running and \
             replaces a lost primary within {failover}"
        )
    });
    writes.into_iter().chain(operator).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::load;
    use serde_json::json;

    const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn nodes_of_unknown_size_are_named() {
        let mut manifest = load(THREE_CLOUDS.as_bytes(), None).manifest.unwrap();
        assert_eq!(assumptions(&manifest), [""; 0]);
        manifest.spec.node_pools[3].capacity = None;
        assert!(assumptions(&manifest)[0].starts_with("each node of rack has 2 CPUs"));
    }

    #[test]
    fn additional_disks_and_unevaluated_objects_are_named() {
        let mut manifest = load(THREE_CLOUDS.as_bytes(), None).manifest.unwrap();
        manifest.spec.storage = None;
        manifest.spec.assumptions = ["A probe works.", "CSI works."].map(str::to_owned).into();
        let found = assumptions(&manifest);
        assert!(found[0].ends_with("disks of workers-aws"), "{found:?}");
        assert_eq!(found[1..], ["a probe works", "CSI works"]);
    }

    #[test]
    fn database_is_assumed_to_do_what_its_description_leaves_open() {
        let read = json!({"kind": CLOUDNATIVE_PG});
        for (replicas, needed, lag, object, expected) in [
            (2, 1, "0s", None, &["without a standby"][..]),
            (3, 2, "0s", None, &[]),
            (4, 2, "0s", None, &["together with its primary"]),
            (3, 1, "1s", None, &[]),
            (3, 1, "1s", Some(read), &["1s behind", "within 30s"]),
        ] {
            let data = json!({"size": "1Gi", "replication": {"lag": lag, "failover": "30s"}});
            let workload = json!({"name": "db", "replicas": replicas, "minAvailable": needed, "data": data, "object": object});
            let found = database_assumptions(&serde_json::from_value(workload).unwrap(), &[]);
            let mut pairs = found.iter().zip(expected);
            assert_eq!(found.len(), expected.len(), "{found:?}");
            assert!(pairs.all(|(text, part)| text.contains(part)), "{found:?}");
        }
    }
}
