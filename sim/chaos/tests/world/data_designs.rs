//! The standard suite distinguishes designs that can keep their data from designs that cannot.

use crate::data::{LOCAL, LONGHORN, cluster};
use crate::inputs::standard_failure;
use quorate_chaos::outcome::Verdict;
use quorate_manifest::manifest::{Domain, Manifest};

const ZONES: [&str; 3] = [
    "zone-aws-eu-central-1-eu-central-1a",
    "zone-aws-eu-central-1-eu-central-1b",
    "zone-aws-eu-central-1-eu-central-1c",
];

const ONE_POD: (&str, &str) = ("replicas: 2\n", "replicas: 1\n");

/// Removes all requests, so that only the data is evaluated.
const NO_TRAFFIC: (&str, &str) = ("traffic: { rate: 5/s, through: web/https }", "");

fn verdict(manifest: &Manifest, failure: &str) -> Verdict {
    standard_failure(manifest, failure).run(1).verdict
}

/// Returns the number of zones whose loss the cluster does not survive.
fn fatal_zones(manifest: &Manifest) -> usize {
    let is_fatal = |zone: &&str| verdict(manifest, zone) != Verdict::Pass;
    ZONES.into_iter().filter(is_fatal).count()
}

#[test]
fn only_replica_is_lost_with_its_disk() {
    let mut manifest = cluster(&[LONGHORN, ("replicas: 3, spread", "replicas: 1, spread")]);
    manifest.spec.workloads[0].replicas = 3;
    assert_eq!(verdict(&manifest, "disk-workers"), Verdict::FailSafety);
    let replicated = cluster(&[LONGHORN]);
    assert_eq!(verdict(&replicated, "disk-workers"), Verdict::Pass);
    assert_eq!(verdict(&cluster(&LOCAL), "disk-workers"), Verdict::Pass);
}

#[test]
fn only_pod_stays_in_a_lost_zone_with_ceph_and_moves_with_longhorn() {
    assert_eq!(fatal_zones(&cluster(&[ONE_POD, NO_TRAFFIC])), 1);
    assert_eq!(fatal_zones(&cluster(&[ONE_POD, NO_TRAFFIC, LONGHORN])), 0);
}

#[test]
fn one_of_two_zones_has_most_monitors() {
    let mut manifest = cluster(&[("replicas: 3, spread", "replicas: 2, spread"), NO_TRAFFIC]);
    manifest.spec.workloads[0].spread.as_mut().unwrap().across = Domain::Zone;
    manifest.spec.workloads[0].min_available = Some(1);
    assert_eq!(fatal_zones(&manifest), 0);
    let mut workers = manifest.spec.node_pools.remove(1);
    workers.count = Some(2);
    for zone in ["a", "b"] {
        workers.name = format!("workers-{zone}");
        workers.zone = Some(format!("eu-central-1{zone}"));
        manifest.spec.node_pools.push(workers.clone());
    }
    assert_eq!(fatal_zones(&manifest), 1);
}

#[test]
fn replicas_on_spot_machines_are_reclaimed_together() {
    let mut manifest = cluster(&[LONGHORN]);
    manifest.spec.node_pools[1].spot = true;
    assert_eq!(verdict(&manifest, "spot-workers"), Verdict::FailSafety);
}

#[test]
fn volume_that_fits_on_no_disk_is_never_available() {
    let manifest = cluster(&[LONGHORN, NO_TRAFFIC, ("size: 20Gi", "size: 500Gi")]);
    assert_eq!(verdict(&manifest, "node-lb"), Verdict::FailLiveness);
}
