//! Plans for nodes that are missing their identity or a serving certificate.

use super::*;
use crate::plan::Step;
use crate::tests::{self, kubernetes, planned, resources_at, small_cluster, view};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::NodeView;
use quorate_model::observation::Observation;

fn built(change: impl FnOnce(&mut Manifest)) -> (Manifest, Observation) {
    let mut manifest = small_cluster(1, 11);
    change(&mut manifest);
    let observed = tests::built(&manifest);
    (manifest, observed)
}

fn worker(observed: &mut Observation) -> &mut NodeView {
    let mut nodes = view(observed).nodes.iter_mut();
    nodes.find(|it| it.machine.as_str() == "shop/w/1").unwrap()
}

#[test]
fn node_gets_the_type_that_its_provider_shows() {
    let (manifest, mut observed) =
        built(|it| it.spec.node_pools[1].machine_types = vec!["spare".to_owned()]);
    let types = |observed: &Observation| -> Vec<String> {
        let of = |step: &Step| {
            assert_eq!(step.title(), "update shop/w/1/node-identity");
            match &step.desired.as_ref().unwrap().spec {
                ResourceSpec::Machine { machine_type, .. } => machine_type.clone(),
                other => panic!("{other:?}"),
            }
        };
        planned(&manifest, observed).steps.iter().map(of).collect()
    };
    worker(&mut observed).missing.instance_type = true;
    assert_eq!(types(&observed), [""; 0], "the type is not guessed");
    worker(&mut observed).missing.provider_id = true;
    assert_eq!(types(&observed), [""]);
    worker(&mut observed).missing.provider_id = false;
    let listed = resources_at(&mut observed, "a");
    let machine = listed.iter_mut().find(|it| it.id.as_str() == "shop/w/1");
    let fields = &mut machine.unwrap().fields;
    fields.insert("machine_type".to_owned(), "spare".to_owned());
    assert_eq!(types(&observed), ["spare"]);
}

#[test]
fn serving_certificates_are_renewed_one_at_a_time() {
    for (is_on, age, expected) in [
        (true, CertificateAge::Due, (10, 2)),
        (true, CertificateAge::Expired, (10, 2)),
        (true, CertificateAge::Fresh, (0, 0)),
        (false, CertificateAge::Expired, (0, 0)),
    ] {
        let (manifest, mut observed) = built(|it| {
            let kubelet = &mut kubernetes(it).kubelet;
            kubelet.insert("serverTLSBootstrap".to_owned(), is_on.into());
        });
        for report in observed.machines.values_mut() {
            report.as_mut().unwrap().kubelet_certificate = Some(age);
        }
        let plan = planned(&manifest, &observed);
        assert_eq!(
            (plan.steps.len(), plan.postponed.len()),
            expected,
            "{age:?}"
        );
        for (at, step) in (0u32..).zip(&plan.steps) {
            assert!(step.resource.is_kubelet_certificate());
            assert_eq!(step.after, Vec::from_iter(at.checked_sub(1)));
        }
    }
}

#[test]
fn no_other_kubelet_restarts_while_one_is_down_after_its_renewal() {
    for (has_failed, is_ready, expected) in [(true, false, 0), (true, true, 10), (false, false, 10)]
    {
        let (manifest, mut observed) = built(|it| {
            let kubelet = &mut kubernetes(it).kubelet;
            kubelet.insert("serverTLSBootstrap".to_owned(), true.into());
        });
        for report in observed.machines.values_mut() {
            report.as_mut().unwrap().kubelet_certificate = Some(CertificateAge::Due);
        }
        worker(&mut observed).ready = is_ready;
        let id = worker(&mut observed).machine.kubelet_certificate();
        let failed_renewals = &mut observed.history.failed_renewals;
        failed_renewals.extend(has_failed.then_some((id, 1)));
        let plan = planned(&manifest, &observed);
        let renewals = plan
            .steps
            .iter()
            .filter(|it| it.resource.is_kubelet_certificate());
        assert_eq!(renewals.count(), expected, "{has_failed} {is_ready}");
    }
}
