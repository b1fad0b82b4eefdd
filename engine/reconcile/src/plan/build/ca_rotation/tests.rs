//! Tests of the plans for nodes at each stage of a CA rotation.

use crate::plan::Plan;
use crate::quorum::MemberChange;
use crate::tests::{
    self, assert_contains, kubernetes, planned, report_of, small_cluster, titles, view,
};
use quorate_manifest::manifest::Manifest;
use quorate_model::call::{CaReport, CaRotationStage, CertificateAge};
use quorate_model::observation::Observation;
use quorate_model::resource::{CaRotationStep, ResourceId};

use CaRotationStage::{Alone, Known, Trusted, Used};
use CaRotationStep::{Forget, Make, Trust, Use};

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
fn built(reports: &[CaReport; 5]) -> (Manifest, Observation) {
    let manifest = small_cluster(3, 2);
    let mut observed = tests::built(&manifest);
    for (id, report) in NODES.iter().zip(reports) {
        report_of(&mut observed, &ResourceId::new(id)).cas = Some(*report);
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
    let mut expected = on(Make, &NODES[..1]);
    expected.extend(on(Trust, &NODES));
    assert_eq!(rotation_steps(&plan), expected);
    let reason = &plan.steps[0].reason;
    assert_contains(reason, "less than a third");
    assert_contains(reason, "existing kubeconfigs stop working");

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
    let (mut newer, observed) = built(&old);
    kubernetes(&mut newer).ca_issued_after = Some("2027-03-14".parse().unwrap());
    let plan = planned(&newer, &observed);
    let reason = &plan.steps[0].reason;
    assert_contains(reason, "issued after 2027-03-14");
}

#[test]
fn next_step_begins_when_every_node_has_taken_the_last_one() {
    let new = |stages: [CaRotationStage; 5]| stages.map(|stage| report(NEW, stage));
    let old = report(OLD, Alone);
    for (reports, step, nodes) in [
        // Interrupted after the first control plane node created the new CAs.
        ([report(NEW, Known), old, old, old, old], Trust, &NODES[..]),
        (
            [report(NEW, Trusted), report(NEW, Known), old, old, old],
            Trust,
            &NODES[1..],
        ),
        (new([Trusted; 5]), Use, &NODES),
        (
            new([Used, Used, Trusted, Trusted, Trusted]),
            Use,
            &NODES[2..],
        ),
        // A worker that has joined since.
        (
            new([Used, Used, Trusted, Trusted, Known]),
            Trust,
            &NODES[4..],
        ),
        (new([Used; 5]), Forget, &NODES),
        (
            new([Alone, Used, Used, Alone, Used]),
            Forget,
            &["shop/cp/2", "shop/cp/3", "shop/w/2"],
        ),
        // Workers that joined while the control plane nodes dropped the old CAs.
        (
            new([Alone, Alone, Alone, Known, Known]),
            Forget,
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
        waits(|observed| view(observed).nodes[4].ready = false),
        wait("shop/w/2 must be healthy first")
    );
    assert_eq!(
        waits(|observed| view(observed).members[1].healthy = false),
        wait("every etcd member must be healthy first")
    );
    let stranger = |observed: &mut Observation| {
        let mut node = view(observed).nodes[4].clone();
        node.machine = ResourceId::new("shop/old/1");
        view(observed).nodes.push(node);
    };
    assert_eq!(
        waits(stranger),
        wait("shop/old/1 has to leave the cluster first")
    );

    // As long as the rotation has not started, the cluster counts as converged.
    let mut old = [report(OLD, Alone); 5];
    old[0].age = CertificateAge::Due;
    let (manifest, mut observed) = built(&old);
    view(&mut observed).nodes[4].ready = false;
    let plan = planned(&manifest, &observed);
    assert_eq!((plan.postponed.len(), plan.blocked.len()), (1, 0));

    let (mut larger, observed) = built(&reports);
    larger.spec.node_pools[1].count = Some(3);
    let plan = planned(&larger, &observed);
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
    assert_contains(&plan.blocked[0].reason, "have expired");
}

#[test]
fn cas_that_only_a_worker_knows_are_made_again() {
    let mut reports = [report(OLD, Alone); 5];
    for report in &mut reports[..3] {
        report.age = CertificateAge::Due;
    }
    reports[3] = report(NEW, Known);
    let (manifest, observed) = built(&reports);
    let made = on(Make, &NODES[..1]);
    let expected = [made, on(Trust, &NODES)].concat();
    assert_eq!(rotation_steps(&planned(&manifest, &observed)), expected);
}
