//! Tests of the plans for certificates of different ages.

use crate::plan::Plan;
use crate::tests::{self, planned, report_of, retryable, small_cluster, titles, view};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{CertificateAge, CertificateReport, MemberView};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;

use CertificateAge::{Due, Expired, Fresh};

fn control_plane(number: usize) -> ResourceId {
    ResourceId::new(format!("shop/cp/{number}"))
}

/// A cluster in its desired state, whose control plane nodes have certificates of these ages.
fn built(ages: &[CertificateAge]) -> (Manifest, Observation) {
    let manifest = small_cluster(ages.len() as u32, 1);
    let mut observed = tests::built(&manifest);
    for (number, age) in (1..).zip(ages) {
        report_of(&mut observed, &control_plane(number)).certificates = Some(CertificateReport {
            expires_s: 1,
            age: *age,
        });
    }
    (manifest, observed)
}

fn member(observed: &mut Observation, number: usize) -> &mut MemberView {
    let machine = control_plane(number);
    let mut members = view(observed).members.iter_mut();
    members.find(|member| member.machine == machine).unwrap()
}

/// Asserts that the plan renews these control plane nodes one at a time, without changing etcd's membership.
fn assert_renews(plan: &Plan, numbers: &[usize]) {
    let expected = numbers.iter().map(|number| {
        let certificates = control_plane(*number).certificates();
        format!("update {certificates}")
    });
    assert_eq!(titles(plan), expected.collect::<Vec<_>>());
    for (at, step) in plan.steps.iter().enumerate() {
        assert_eq!(step.change, None, "{}", step.title());
        let earlier = at.checked_sub(1).map(|earlier| earlier as u32);
        let earlier: Vec<u32> = earlier.into_iter().collect();
        assert_eq!(step.settled, earlier, "also if the one before fails");
    }
}

#[test]
fn due_certificates_are_renewed_one_by_one() {
    for (ages, numbers) in [
        (&[Due, Fresh, Due][..], &[1, 3][..]),
        (&[Due; 3], &[1, 2, 3]),
        (&[Fresh; 3], &[]),
        (&[Due], &[1]),
    ] {
        let (manifest, observed) = built(ages);
        assert_renews(&planned(&manifest, &observed), numbers);
    }
}

#[test]
fn renewal_needs_no_spare_member_of_etcd() {
    let (manifest, mut observed) = built(&[Due, Due, Fresh]);
    member(&mut observed, 3).healthy = false;
    assert_renews(&planned(&manifest, &observed), &[1, 2]);

    // All certificates have expired. A member that has restarted since can reach its peers only once they have new
    // certificates, too.
    let (manifest, mut observed) = built(&[Expired; 3]);
    assert_renews(&planned(&manifest, &observed), &[1, 2, 3]);
    member(&mut observed, 1).healthy = false;
    assert_renews(&planned(&manifest, &observed), &[1, 2, 3]);
    let (manifest, mut observed) = built(&[Fresh, Expired, Expired]);
    member(&mut observed, 1).healthy = false;
    assert_renews(&planned(&manifest, &observed), &[2, 3]);
}

#[test]
fn only_expired_certificates_are_renewed_without_the_cluster() {
    let (manifest, mut observed) = built(&[Expired, Due, Expired]);
    let error = retryable("certificate has expired");
    observed.cluster = Some(Err(error));
    let plan = planned(&manifest, &observed);
    assert_renews(&plan, &[1, 3]);
    let due = control_plane(2).certificates();
    assert!(plan.blocked.iter().any(|blocked| blocked.resource == due));
}

#[test]
fn certificates_of_an_unreachable_machine_are_left_alone() {
    let (manifest, mut observed) = built(&[Fresh, Due, Fresh]);
    let error = retryable("no ssh");
    observed.machines.insert(control_plane(2), Err(error));
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);
}
