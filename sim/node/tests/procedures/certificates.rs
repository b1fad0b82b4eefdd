//! Certificate renewal, and changes to a certificate's names.

use crate::interruptions::survives_interruptions;
use crate::model::Machine;
use crate::procedures::*;
use quorate_manifest::time::Span;
use quorate_model::call::{ErrorClass, IdempotencyKey};
use quorate_node::{KubeadmCommand, NodeResult, paths};
use serde_json::json;

const CERTIFICATE: &str = "/etc/kubernetes/pki/apiserver.crt";

/// Renewal must work even if the desired release is not installed yet.
fn renew(machine: &mut Machine) -> NodeResult {
    let next = manifest(NEXT);
    let session = node(machine, &next);
    run(quorate_node::renew_certificates(session, IdempotencyKey(1))).map(drop)
}

#[test]
fn a_renewal_restarts_every_pod_but_etcd_through_every_interruption() {
    let start = control_plane(&manifest(VERSION));
    let mut machine = survives_interruptions(&start, renew);
    let restarts = [
        "kube-apiserver",
        "kube-controller-manager",
        "kube-scheduler",
    ]
    .map(|it| format!("restart {it}"));
    let done = machine.take_actions();
    assert_eq!(
        [&done[..2], &done[5..]].concat(),
        ["kubeadm certs renew all", "set aside", "take back"]
    );
    assert_eq!(done[2..5], restarts);
    assert_ne!(machine.read(CERTIFICATE), start.read(CERTIFICATE));
}

#[test]
fn expired_certificates_are_renewed_without_the_api() {
    let mut machine = control_plane(&manifest(VERSION));
    machine.cluster.has_expired = true;
    machine.cluster.has_other_servers = false;
    renew(&mut machine).unwrap();
    machine.pass_time(Span::from_secs(25));
    assert_eq!(machine.problems(), [""; 0]);
}

#[test]
fn a_failed_renewal_leaves_its_marker() {
    let mut machine = control_plane(&manifest(VERSION));
    machine.failure = Some((
        KubeadmCommand::RenewCertificates,
        "error: the key of the authority is missing",
    ));
    assert_fails(renew(&mut machine), ErrorClass::Retryable, "is missing");
    assert!(machine.files().exists(paths::RENEWING));
}

#[test]
fn other_names_get_a_new_certificate_through_every_interruption() {
    let named = manifest_with(VERSION, json!({"certSans": ["203.0.113.9"]}));
    let machine = survives_interruptions(&control_plane(&manifest(VERSION)), |it| {
        update_control_plane(it, &named)
    });
    let kept = machine.cluster.config().to_string();
    for text in [machine.read(CERTIFICATE), machine.read(paths::NAMES), &kept] {
        assert!(text.contains("203.0.113.9"), "{text}");
    }
}

#[test]
fn a_renewal_finishes_an_interrupted_exchange_of_the_certificate() {
    let mut machine = control_plane(&manifest(VERSION));
    machine.put("/etc/kubernetes/pki/apiserver.key", "key of new by OLD");
    machine.put(
        &format!("{}/apiserver.crt", paths::NEW_CERTIFICATE),
        "new by OLD",
    );
    renew(&mut machine).unwrap();
    assert!(
        machine.read(CERTIFICATE).starts_with("new by OLD #")
            && !machine.files().exists(paths::NEW_CERTIFICATE)
    );
}
