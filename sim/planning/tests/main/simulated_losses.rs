//! Compares the failure table with the simulated world by losing failure domains of random manifests, each in a
//! separate scenario.

use crate::common::design_of;
use crate::random_manifest::{numbers, pick_random, random_manifest, random_manifest_with_data};
use crate::random_tables::{is_short, random_tables};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_model::domains::{DomainKind, FailureDomain};
use quorate_model::random::Seed;
use quorate_planning::failures::failure_table_for_search;
use quorate_planning::recovery::Elections;
use quorate_planning::simulated_losses::{IntactCluster, simulate_loss};
use std::collections::BTreeSet;

const MANIFESTS: u64 = 30;

/// For this many manifests every domain is lost; for the others, only one.
const EXHAUSTIVE_MANIFESTS: u64 = 5;

/// Returns the manifest with a third of the heartbeats. Heartbeats are most of a simulation's events, and the table
/// does not depend on them.
fn with_few_heartbeats(manifest: &Manifest) -> Manifest {
    let mut manifest = manifest.clone();
    let kubernetes = manifest.spec.kubernetes.as_mut();
    let etcd = &mut kubernetes.expect("it has Kubernetes").etcd;
    etcd.heartbeat = Some("300ms".parse().expect("a time"));
    manifest
}

#[test]
fn failure_table_equals_simulated_losses_of_random_manifests() {
    let (mut losses, mut claims, mut differences) = (0, 0, Vec::new());
    let all = (1..).zip(random_tables());
    for (number, (design, table)) in all.take(numbers(MANIFESTS).count()) {
        if is_short(&table.intact) {
            continue; // a cluster that is missing pods from the start has no steady state
        }
        let mut domains: Vec<&FailureDomain> = design.domains.iter().collect();
        if number > EXHAUSTIVE_MANIFESTS {
            domains = pick_random(number, &domains).into_iter().collect();
        } else {
            // Each provider has one region here, so losing the region is the same outage as losing the provider.
            domains.retain(|domain| domain.kind != DomainKind::Region);
        }
        let manifest = with_few_heartbeats(&design.manifest);
        let mut cluster = IntactCluster::with_seed(1);
        for domain in domains {
            losses += 1;
            let row = table.row_of(domain).expect("every domain has a row");
            let loss = simulate_loss(&manifest, domain, row, &mut cluster);
            claims += loss.claims;
            let named = |difference| format!("manifest {number}, {difference}");
            differences.extend(loss.differences.into_iter().map(named));
        }
    }
    let found = differences.len();
    println!("{losses} losses, {claims} claims, {found} differences");
    assert!(claims > losses, "hardly anything was compared");
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn failure_table_equals_simulated_losses_of_random_manifests_with_data() {
    let (mut engines, mut differences) = (BTreeSet::new(), Vec::new());
    for number in numbers(MANIFESTS) {
        let Some(manifest) = random_manifest_with_data(number) else {
            continue;
        };
        let design = design_of(with_few_heartbeats(&manifest));
        let table =
            failure_table_for_search(&design, Seed(1), &mut Elections::default(), &mut |_, _| ());
        let has_workers = |domain: &&FailureDomain| {
            let mut nodes = domain.nodes.iter();
            nodes.any(|at| design.nodes()[*at].has_role(Role::Worker))
        };
        let domains: Vec<&FailureDomain> = design.domains.iter().filter(has_workers).collect();
        let Some(domain) = pick_random(number, &domains).filter(|_| !is_short(&table.intact))
        else {
            continue;
        };
        let row = table.row_of(domain).expect("every domain has a row");
        let mut cluster = IntactCluster::with_seed(1);
        let loss = simulate_loss(&design.manifest, domain, row, &mut cluster);
        engines.insert(format!("{:?}", manifest.spec.storage.map(|it| it.engine)));
        let named = |difference| format!("manifest {number}, {difference}");
        differences.extend(loss.differences.into_iter().map(named));
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    assert_eq!(
        engines.len(),
        3,
        "local disks, Longhorn and Ceph: {engines:?}"
    );
}

#[test]
fn a_workload_that_has_a_pod_only_by_chance_may_respond() {
    let design = design_of(random_manifest(1977));
    let table =
        failure_table_for_search(&design, Seed(1), &mut Elections::default(), &mut |_, _| ());
    let mut domains = design.domains.iter();
    let lost = domains.find(|domain| domain.name == "aws/eu-central-1");
    let lost = lost.expect("it has machines there");
    let row = table.row_of(lost).expect("every domain has a row");
    let search = &row.impact.workloads[2];
    assert_eq!((search.placed, search.placed_at_best), (0, 1));
    let manifest = with_few_heartbeats(&design.manifest);
    let loss = simulate_loss(&manifest, lost, row, &mut IntactCluster::with_seed(1));
    assert_eq!(loss.differences, Vec::<String>::new());
}
