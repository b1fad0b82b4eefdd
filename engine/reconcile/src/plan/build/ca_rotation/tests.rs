//! Tests of the plans for nodes at each stage of a CA rotation.

use crate::plan::Plan;
use crate::plan::build::tests::{self, cluster, planned, titles};
use crate::quorum::MemberChange;
use quorate_fixtures::manifest;
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{CaReport, CaRotationStage, CertificateAge};
use quorate_model::observation::Observation;
use quorate_model::resource::{CaRotationStep, ResourceId};
use std::sync::Arc;

use CaRotationStage::{Alone, Known, Trusted, Used};

const NODES: [&str; 5] = [
    "shop/cp/1",
    "shop/cp/2",
    "shop/cp/3",
    "shop/w/1",
    "shop/w/2",
];

/// When the old CAs and the new CAs were issued.
const OLD: u64 = 1_000;
const NEW: u64 = 2_000;

fn report(issued_s: u64, stage: CaRotationStage) -> CaReport {
    CaReport {
        issued_s,
        expires_s: 9_000,
        age: CertificateAge::Fresh,
        stage,
    }
}

/// A cluster in its desired state, whose nodes send these reports in the order of [`NODES`].
fn built(reports: &[CaReport; 5]) -> (Arc<Manifest>, Observation) {
    let control_planes = ("cp", "a", 3, &["control-plane"][..]);
    let manifest = manifest(&[control_planes, ("w", "a", 2, &["worker"])]);
    let mut observed = tests::built(&manifest);
    for (id, report) in NODES.iter().zip(reports) {
        let machine = observed.machines.get_mut(&ResourceId::new(id)).unwrap();
        machine.as_mut().unwrap().cas = Some(*report);
    }
    (manifest, observed)
}

/// The rotation steps of a plan, without the moves of etcd's leader.
fn rotation_steps(plan: &Plan) -> Vec<(CaRotationStep, String)> {
    let steps = plan.steps.iter();
    let steps = steps.filter_map(|step| {
        let machine = step.resource.machine().to_string();
        Some((step.resource.ca_rotation_step()?, machine))
    });
    steps.collect()
}

fn on(step: CaRotationStep, nodes: &[&str]) -> Vec<(CaRotationStep, String)> {
    nodes
        .iter()
        .map(|node| (step, (*node).to_owned()))
        .collect()
}

#[test]
fn due_cas_are_made_once_and_trusted_by_all_nodes() {
    let mut old = [report(OLD, Alone); 5];
    let (manifest, observed) = built(&old);
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);

    old[1].age = CertificateAge::Due;
    let (manifest, observed) = built(&old);
    let plan = planned(&manifest, &observed);
    let mut expected = on(CaRotationStep::Make, &NODES[..1]);
    expected.extend(on(CaRotationStep::Trust, &NODES));
    assert_eq!(rotation_steps(&plan), expected);
    let reason = &plan.steps[0].reason;
    assert!(reason.contains("less than a third"), "{reason}");
    assert!(
        reason.contains("existing kubeconfigs stop working"),
        "{reason}"
    );

    // Control plane nodes go one at a time, each under the quorum guard, and workers follow.
    let updates = plan.steps.iter().enumerate().skip(1);
    let updates = updates.filter(|(_, step)| step.resource.ca_rotation_step().is_some());
    let updates: Vec<_> = updates.map(|(at, step)| (at as u32, step)).collect();
    for (earlier, later) in updates.iter().zip(&updates[1..]) {
        let first_worker = updates[3].0;
        let before = earlier.0.min(first_worker);
        assert!(later.1.after.contains(&before), "{}", later.1.title());
    }
    for (_, step) in &updates[..3] {
        let restart = MemberChange::Restart(step.resource.machine());
        assert_eq!(step.change, Some(restart), "{}", step.title());
    }
}

#[test]
fn manifest_requires_newer_cas_by_a_date() {
    let mut old = [report(OLD, Alone); 5];
    old[0].age = CertificateAge::Due;
    let (manifest, observed) = built(&old);
    let mut newer = Manifest::clone(&manifest);
    let kubernetes = newer.spec.kubernetes.as_mut().unwrap();
    kubernetes.ca_issued_after = Some("2027-03-14".parse().unwrap());
    let plan = planned(&Arc::new(newer), &observed);
    let reason = &plan.steps[0].reason;
    assert!(reason.contains("issued after 2027-03-14"), "{reason}");
}

#[test]
fn next_step_begins_when_every_node_has_taken_the_last_one() {
    let new = |stages: [CaRotationStage; 5]| stages.map(|stage| report(NEW, stage));
    let old = report(OLD, Alone);
    for (reports, step, nodes) in [
        // Interrupted after the first control plane node created the new CAs.
        (
            [report(NEW, Known), old, old, old, old],
            CaRotationStep::Trust,
            &NODES[..],
        ),
        (
            [report(NEW, Trusted), report(NEW, Known), old, old, old],
            CaRotationStep::Trust,
            &NODES[1..],
        ),
        (new([Trusted; 5]), CaRotationStep::Use, &NODES),
        (
            new([Used, Used, Trusted, Trusted, Trusted]),
            CaRotationStep::Use,
            &NODES[2..],
        ),
        // A worker that has joined since.
        (
            new([Used, Used, Trusted, Trusted, Known]),
            CaRotationStep::Trust,
            &NODES[4..],
        ),
        (new([Used; 5]), CaRotationStep::Forget, &NODES),
        (
            new([Alone, Used, Used, Alone, Used]),
            CaRotationStep::Forget,
            &["shop/cp/2", "shop/cp/3", "shop/w/2"],
        ),
        // Workers that joined while the control plane nodes dropped the old CAs.
        (
            new([Alone, Alone, Alone, Known, Known]),
            CaRotationStep::Forget,
            &NODES[3..],
        ),
    ] {
        let (manifest, observed) = built(&reports);
        let plan = planned(&manifest, &observed);
        assert_eq!(rotation_steps(&plan), on(step, nodes), "{reports:?}");
    }
    let (manifest, observed) = built(&new([Alone; 5]));
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);
}

#[test]
fn rotation_waits_for_every_node_and_for_other_changes() {
    let reports = [report(NEW, Trusted); 5];
    let waits = |change: fn(&mut Observation)| {
        let (manifest, mut observed) = built(&reports);
        change(&mut observed);
        let plan = planned(&manifest, &observed);
        assert_eq!(rotation_steps(&plan), []);
        let blocked = plan.blocked.first();
        blocked.map(|blocked| format!("{}: {}", blocked.resource, blocked.reason))
    };
    let wait = |why: &str| Some(format!("shop/certificate-authorities: {why}"));
    assert_eq!(
        waits(|observed| cluster(observed).nodes[4].ready = false),
        wait("shop/w/2 must be healthy first")
    );
    assert_eq!(
        waits(|observed| cluster(observed).members[1].healthy = false),
        wait("every etcd member must be healthy first")
    );
    let stranger = |observed: &mut Observation| {
        let mut node = cluster(observed).nodes[4].clone();
        node.machine = ResourceId::new("shop/old/1");
        cluster(observed).nodes.push(node);
    };
    assert_eq!(
        waits(stranger),
        wait("shop/old/1 has to leave the cluster first")
    );

    // As long as the rotation has not started, the cluster counts as converged.
    let mut old = [report(OLD, Alone); 5];
    old[0].age = CertificateAge::Due;
    let (manifest, mut observed) = built(&old);
    cluster(&mut observed).nodes[4].ready = false;
    let plan = planned(&manifest, &observed);
    assert_eq!((plan.postponed.len(), plan.blocked.len()), (1, 0));

    let (manifest, observed) = built(&reports);
    let mut larger = Manifest::clone(&manifest);
    larger.spec.node_pools[1].count = Some(3);
    let plan = planned(&Arc::new(larger), &observed);
    assert!(
        !plan.is_empty() && rotation_steps(&plan).is_empty(),
        "{plan:#?}"
    );
}

#[test]
fn expired_cas_need_manual_recovery() {
    let mut old = [report(OLD, Alone); 5];
    old[0].age = CertificateAge::Expired;
    let (manifest, observed) = built(&old);
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), [""; 0]);
    assert!(
        plan.blocked[0].reason.contains("have expired"),
        "{:?}",
        plan.blocked
    );
}

#[test]
fn cas_that_only_a_worker_knows_are_made_again() {
    let mut reports = [report(OLD, Alone); 5];
    for report in &mut reports[..3] {
        report.age = CertificateAge::Due;
    }
    reports[3] = report(NEW, Known);
    let (manifest, observed) = built(&reports);
    let made = on(CaRotationStep::Make, &NODES[..1]);
    let expected = [made, on(CaRotationStep::Trust, &NODES)].concat();
    assert_eq!(rotation_steps(&planned(&manifest, &observed)), expected);
}
