//! Tests that the check reports unsafe certificate renewals.

use super::*;
use quorate_model::call::{CertificateAge, CertificateReport};

/// A built cluster whose control planes have certificates of this age.
fn cluster_with_age(manifest: &Manifest, age: CertificateAge) -> Observation {
    let mut observed = built_cluster(manifest);
    let members = observed.cluster().unwrap().members.clone();
    for member in members {
        let certificates = CertificateReport { expires_s: 1, age };
        report_of(&mut observed, &member.machine).certificates = Some(certificates);
    }
    observed
}

fn renewals(plan: &mut Plan) -> impl Iterator<Item = &mut Step> {
    let steps = plan.steps.iter_mut();
    steps.filter(|step| step.resource.is_certificates())
}

#[test]
fn valid_certificates_are_renewed_only_while_the_cluster_responds() {
    let manifest = three_clouds();
    let mut observed = cluster_with_age(&manifest, CertificateAge::Due);
    let mut plan = plan(&desired(&manifest), &observed);
    assert_eq!(problems(&plan, &observed), [""; 0]);
    assert_eq!(renewals(&mut plan).count(), 3);
    let error = retryable("no API server answers");
    observed.cluster = Some(Err(error));
    let found = problems(&plan, &observed);
    let named = found.iter().filter(|found| found.contains("still work"));
    assert_eq!(named.count(), 3, "{found:#?}");
}

#[test]
fn renewals_run_one_at_a_time() {
    let manifest = three_clouds();
    let mut observed = cluster_with_age(&manifest, CertificateAge::Expired);
    let error = retryable("certificate has expired");
    observed.cluster = Some(Err(error));
    let mut plan = plan(&desired(&manifest), &observed);
    assert_eq!(renewals(&mut plan).count(), 3);
    assert_eq!(problems(&plan, &observed), [""; 0]);
    renewals(&mut plan).for_each(|step| step.settled.clear());
    let found = problems(&plan, &observed);
    assert_eq!(found.len(), 2, "{found:#?}");
    assert!(found[0].contains("at the same time as step"), "{found:#?}");
}
