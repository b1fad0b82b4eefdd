//! Plans that would let nodes of a cluster distrust each other.

use super::*;
use quorate_model::call::{CaReport, CaRotationStage, CertificateAge};

/// A built cluster whose nodes are at this stage of a CA rotation.
fn cluster_at(manifest: &Manifest, stage: CaRotationStage) -> Observation {
    let mut observed = built_cluster(manifest);
    let nodes = observed.cluster().unwrap().nodes.clone();
    for node in nodes {
        report_of(&mut observed, &node.machine).cas = Some(CaReport {
            issued_s: 7,
            expires_s: 9,
            age: CertificateAge::Fresh,
            stage,
        });
    }
    observed
}

#[test]
fn nodes_advance_only_when_all_others_have_caught_up() {
    let manifest = three_clouds();
    for (stage, before) in [
        (CaRotationStage::Trusted, CaRotationStage::Known),
        (CaRotationStage::Used, CaRotationStage::Trusted),
    ] {
        let mut observed = cluster_at(&manifest, stage);
        let plan = plan(&desired(&manifest), &observed);
        let steps = plan.steps.iter();
        let steps = steps.filter(|step| step.resource.ca_rotation_step().is_some());
        assert_eq!(steps.count(), observed.cluster().unwrap().nodes.len());
        assert_eq!(problems(&plan, &observed), [""; 0]);
        // Pick a worker node, which only control plane nodes communicate with.
        let mut nodes = observed.cluster().unwrap().nodes.iter();
        let last = nodes.rfind(|node| !node.control_plane);
        let last = last.unwrap().machine.clone();
        let cas = &mut report_of(&mut observed, &last).cas;
        cas.as_mut().unwrap().stage = before;
        let found = problems(&plan, &observed);
        assert_eq!(found.len(), 3, "{found:#?}");
        let named = format!("would cut off {last}");
        assert!(
            found.iter().all(|text| text.ends_with(&named)),
            "{found:#?}"
        );
    }
}

#[test]
fn control_planes_take_a_step_one_after_the_other() {
    let manifest = three_clouds();
    let observed = cluster_at(&manifest, CaRotationStage::Trusted);
    let mut plan = plan(&desired(&manifest), &observed);
    plan.steps.iter_mut().for_each(|step| step.after.clear());
    let found = problems(&plan, &observed);
    let named = found
        .iter()
        .filter(|text| text.contains("at the same time as"));
    assert_eq!(named.count(), 2, "{found:#?}");

    let observed = cluster_at(&manifest, CaRotationStage::Used);
    let mut plan = super::plan(&desired(&manifest), &observed);
    plan.steps.iter_mut().for_each(|step| step.change = None);
    let found = problems(&plan, &observed);
    let named = found.iter().filter(|text| text.contains("quorum guard"));
    assert_eq!(named.count(), 3, "{found:#?}");
}
