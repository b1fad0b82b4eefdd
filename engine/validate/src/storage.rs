//! Validates replicated storage: there must be enough failure domains for its replicas, the spread must cover the
//! failure that the cluster must survive, and round-trip times must be short enough for writes.

pub(crate) mod ceph;
pub(crate) mod replicas;
pub(crate) mod sizes;
pub(crate) mod workers;

use super::pools::require_positive;
use super::view::{ManifestView, domain_name};
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::{Kubernetes, Role, Storage, StorageEngine, Workload};
use quorate_manifest::time::Span;
use quorate_model::storage::release;
use quorate_model::timing::longest_round_trip;

/// Above this round-trip time, mounts of Longhorn volumes have been seen to fail (Claudie's documentation on clusters
/// that span clouds).
const RTT_MAX: Span = Span::from_ms(100);

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    if view.spec.kubernetes.is_none() {
        return; // another rule rejects the whole section
    }
    replicas::validate(view, found);
    if let Some(storage) = &view.spec.storage {
        check_domains(view, storage, found);
        workers::check_taints(view, storage, found);
        ceph::validate(view, storage, found);
        check_release(view, storage, found);
        check_round_trips(view, found);
    }
    workers::check_spot(view, found);
    sizes::validate(view, found);
}

/// Whether `domains` failure domains are too few for the replicas of a workload's volumes: the volumes could not accept
/// writes at all, or could not meet `resilience.survive` or the RPO.
fn lacks_domains(
    view: ManifestView<'_>,
    storage: &Storage,
    workload: &Workload,
    domains: u64,
) -> bool {
    let resilience = &view.spec.resilience;
    let replicas_to_write = u64::from(storage.replicas_to_write());
    let stops_writes = resilience.survive.is_some() && domains <= replicas_to_write;
    let loses_data = resilience.rpo.is_some() && domains <= 1;
    // With one replica per volume, a database relies on its other pods, whose volumes may be elsewhere.
    let relies_on_storage = !workload.is_database() || storage.replicas > 1;
    let uses_storage = workload.is_stateful() && !view.spec.has_local_volumes(workload);
    uses_storage
        && (domains < replicas_to_write || (relies_on_storage && (stops_writes || loses_data)))
}

fn check_domains(view: ManifestView<'_>, storage: &Storage, found: &mut Vec<Finding>) {
    let path = view.spec_path("storage");
    let (field, replicas) = (path.field("replicas"), u64::from(storage.replicas));
    require_positive(&field, "the storage keeps 0 replicas", replicas, found);
    let workers = || view.pools_with_role(Role::Worker);
    let domains = view.domain_count(workers(), storage.spread);
    if replicas > domains {
        let what = domain_name(storage.spread);
        let message = format!(
            "{} replicas need the same number of {what}s with worker nodes, but the cluster has \
             {domains}",
            storage.replicas
        );
        found.push(
            Finding::error("storage-replicas-exceed-domains", &field, message)
                .why("some replicas cannot be scheduled, so every volume stays degraded")
                .fix(format!(
                    "add worker nodes in another {what}, or set replicas to {}",
                    domains.max(1)
                )),
        );
    }
    if let Some(survive) = view.spec.resilience.survive
        && storage.spread < survive
    {
        let (spread, required) = (domain_name(storage.spread), domain_name(survive));
        let message = format!(
            "replicas are spread by {spread}, but the cluster must survive the loss of a {required}"
        );
        found.push(
            Finding::error("storage-spread-too-narrow", &path.field("spread"), message)
                .why(format!("all replicas of a volume may be in one {required}"))
                .fix(format!("set `spread: {required}`")),
        );
    }
}

fn check_release(view: ManifestView<'_>, storage: &Storage, found: &mut Vec<Finding>) {
    let kubernetes = view.spec.kubernetes.as_ref();
    let minor = kubernetes.and_then(Kubernetes::minor);
    let Some(minor) = minor.filter(|_| storage.manifest.is_none()) else {
        return;
    };
    let (nearest, is_supported) = release(storage.engine, minor);
    if !is_supported {
        let name = match storage.engine {
            StorageEngine::Longhorn => "Longhorn",
            StorageEngine::RookCeph => "Rook",
        };
        let message = format!("no release of {name} is known to work with Kubernetes 1.{minor}");
        let path = view.spec_path("storage");
        found.push(
            Finding::warning("storage-release-unsupported", &path, message)
                .why(format!(
                    "{nearest} is the closest release, but it is not tested upstream with this \
                     Kubernetes version"
                ))
                .fix("set `storage.manifest` to the manifest of a release that supports it"),
        );
    }
}

fn check_round_trips(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    if let Some(farthest) = longest_round_trip(view.manifest, Role::Worker)
        && farthest.rtt > RTT_MAX
    {
        let (rtt, [a, b]) = (farthest.rtt, &farthest.between);
        let message =
            format!("the round-trip time between the worker nodes of {a} and {b} is {rtt}");
        found.push(
            Finding::warning("storage-far-apart", &view.spec_path("storage"), message)
                .why(
                    "each write waits for all replicas, and above 100 ms volumes may fail to mount",
                )
                .fix("keep the worker nodes that store data on one continent"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let (spread, replicas) = ("storage/spread", "storage/replicas");
        let engine = "storage/engine";
        vec![
            case("zero", replicas, 0),
            case("storage-replicas-exceed-domains", replicas, 4),
            case("storage-spread-too-narrow", spread, "node"),
            case("storage-spread-too-narrow", spread, "region"),
            case("storage-release-unsupported", engine, "rook-ceph")
                .and_set("kubernetes/version", "1.37.0")
                .and_set(replicas, 2)
                .with_warning(),
            case("storage-far-apart", "nodePools/5/region", "us-west-2"),
        ]
    }

    #[test]
    fn storage_rules_report_their_codes() {
        assert_codes(cases());
    }

    #[test]
    fn spread_over_nodes_survives_the_loss_of_a_node() {
        let one = RuleCase::clean("storage/spread", "node")
            .and_set("resilience/survive", "node")
            .and_set("workloads/1/data/size", "50Gi")
            .and_set("storage/replicas", 5);
        assert_codes(vec![one]);
    }
}
