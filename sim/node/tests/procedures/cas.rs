//! CA rotation on control plane nodes and workers.

use crate::interruptions::{interrupted, survives_interruptions};
use crate::model::Machine;
use crate::procedures::*;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::call::ErrorClass::Busy;
use quorate_model::resource::CaRotationStep;
use quorate_node::{IssuedCertificate, Kubeconfig, NodeResult, NodeRole, paths};
use quorate_node_model::cas_pem;

const FILES: [&str; 6] = [
    "ca.crt",
    "ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
];
const KUBELET: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// The CAs that a node trusts after each step, and its rotation stage.
const STEPS: [(CaRotationStep, &[&str], &str); 3] = [
    (CaRotationStep::Trust, &["OLD", "NEW"], "trusted\n"),
    (CaRotationStep::Use, &["NEW", "OLD"], "used\n"),
    (CaRotationStep::Forget, &["NEW"], ""),
];

fn take_step(
    machine: &mut Machine,
    manifest: &Manifest,
    step: CaRotationStep,
    files: &[&str],
) -> NodeResult {
    let certificate = cas_pem(&["NEW"]);
    let text = |name: &str| {
        if name.ends_with("key") {
            "key of NEW\n"
        } else {
            &certificate
        }
    };
    let files: Vec<_> = files.iter().map(|name| (*name, text(name))).collect();
    let kubelet = IssuedCertificate {
        certificate: "for a worker".to_owned(),
        key: String::new(),
    };
    run(quorate_node::rotate_cas(
        node(machine, manifest),
        step,
        &files,
        Some(kubelet),
    ))
    .map(drop)
}

fn assert_trusts(kubeconfig: &str, names: &[&str]) {
    assert_eq!(
        Kubeconfig::parse(kubeconfig).unwrap().cas(),
        Some(cas_pem(names))
    );
}

#[test]
fn a_control_plane_takes_each_step_through_every_interruption() {
    let manifest = manifest(VERSION);
    let make = |it: &mut Machine| run(quorate_node::generate_cas(node(it, &manifest))).map(drop);
    let mut machine = survives_interruptions(&control_plane(&manifest), make);
    assert_eq!(machine.read(paths::CA), cas_pem(&["OLD"]));
    for (case, machine) in interrupted(&machine, |it| {
        take_step(it, &manifest, CaRotationStep::Trust, &FILES)
    }) {
        let key = machine.read(&format!("{}/etcd/ca.key", paths::NEXT_CAS));
        assert_eq!(key, "key of NEW\n", "{case}: there is no other copy");
    }
    for (step, trusted, stage) in STEPS {
        machine.take_actions();
        machine = survives_interruptions(&machine, |it| take_step(it, &manifest, step, &FILES));
        for name in FILES.iter().filter(|it| it.ends_with("crt")) {
            assert_eq!(
                machine.read(&format!("{}/{name}", paths::PKI)),
                cas_pem(trusted)
            );
        }
        assert_trusts(machine.read(paths::ADMIN_CONF), trusted);
        assert_trusts(machine.cluster.value("cluster-info", "kubeconfig"), trusted);
        assert_eq!(machine.read(paths::SIGNER), cas_pem(&trusted[..1]));
        assert_eq!(
            machine.read("/etc/kubernetes/pki/ca.key"),
            format!("key of {}\n", trusted[0])
        );
        assert_eq!(machine.read(paths::CA_ROTATION_STAGE), stage);
        // An etcd member reloads certificates by itself, but not CAs.
        assert_eq!(
            machine.take_actions().contains(&"restart etcd".to_owned()),
            step != CaRotationStep::Use
        );
    }
    assert!(
        machine
            .read(KUBELET)
            .starts_with("system:node:shop-cp-1 by NEW")
    );
    assert!(!machine.files().exists(paths::NEXT_CAS));
}

#[test]
fn a_worker_takes_each_step_through_every_interruption() {
    let manifest = manifest(VERSION);
    let mut machine = worker(&manifest);
    for (step, trusted, stage) in STEPS {
        machine =
            survives_interruptions(&machine, |it| take_step(it, &manifest, step, &FILES[..1]));
        assert_eq!(machine.take_actions(), ["restart the kubelet"]);
        assert_trusts(machine.read(paths::KUBELET_CONF), trusted);
        assert_eq!(machine.read(paths::CA_ROTATION_STAGE), stage);
    }
    assert_eq!(machine.read(KUBELET), "for a worker");
    assert!(!machine.files().exists("/etc/kubernetes/pki/ca.key"));
}

#[test]
fn nodes_can_join_while_cas_are_replaced() {
    let manifest = manifest(VERSION);
    let mut first = control_plane(&manifest);
    take_step(&mut first, &manifest, CaRotationStep::Trust, &FILES).unwrap();
    for (role, signer) in [
        (NodeRole::ControlPlane, &["OLD"][..]),
        (NodeRole::Worker, &[]),
    ] {
        let (machine, credentials) = invited(&mut first, &manifest, role);
        let machine = survives_interruptions(&machine, |it| join(it, &manifest, &credentials));
        assert_eq!(machine.read(paths::CA_ROTATION_STAGE), "known\n");
        assert_eq!(machine.read(paths::SIGNER), cas_pem(signer));
    }
}

#[test]
fn workloads_restart_once_and_are_given_up_after_a_quarter_of_an_hour() {
    let (manifest, new) = (manifest(VERSION), cas_pem(&["NEW"]));
    let restart = |it: &mut Machine| {
        let session = node(it, &manifest);
        run(quorate_node::restart_workloads(session, &new, "00ff"))
    };
    let mut machine = control_plane(&manifest);
    machine.cluster.workloads = ["log", "web"]
        .map(|it| (it.to_owned(), Default::default()))
        .into();
    assert_fails(
        restart(&mut machine),
        Busy,
        "does not give the new certificate authorities",
    );
    take_step(&mut machine, &manifest, CaRotationStep::Trust, &FILES).unwrap();
    machine.take_actions();
    let mut whole = survives_interruptions(&machine, |it| restart(it).map(drop));
    assert_eq!(whole.take_actions(), ["restart log", "restart web"]);

    machine.cluster.is_stuck = true;
    assert_fails(restart(&mut machine), Busy, "2 are left");
    machine.pass_time(Span::from_secs(700));
    assert!(restart(&mut machine).unwrap().notes[0].ends_with("until they do: shop/log shop/web"));
    assert_eq!(machine.take_actions(), ["restart log", "restart web"]);
}

#[test]
fn restart_that_an_earlier_release_has_finished_is_not_repeated() {
    let (manifest, new) = (manifest(VERSION), cas_pem(&["NEW"]));
    let mut machine = control_plane(&manifest);
    take_step(&mut machine, &manifest, CaRotationStep::Trust, &FILES).unwrap();
    machine.cluster.operator_pod = Some("2020-01-01T00:00:00Z");
    let map = machine.cluster.maps.get_mut("kubeadm-config").unwrap();
    map.annotations
        .insert("quorate.dev/pods".to_owned(), "00ff-done".to_owned());
    let maps = machine.cluster.maps.clone();
    assert!(!machine.take_actions().is_empty());
    let restart = quorate_node::restart_workloads(node(&mut machine, &manifest), &new, "00ff");
    run(restart).unwrap();
    assert!(machine.take_actions().is_empty() && machine.cluster.maps == maps);
}

#[test]
fn pods_of_operators_are_awaited_and_then_named_by_every_call() {
    let (manifest, new) = (manifest(VERSION), cas_pem(&["NEW"]));
    let restart = |it: &mut Machine| {
        let done = quorate_node::restart_workloads(node(it, &manifest), &new, "00ff");
        run(done).map(|done| done.notes)
    };
    let mut machine = control_plane(&manifest);
    take_step(&mut machine, &manifest, CaRotationStep::Trust, &FILES).unwrap();
    machine.cluster.operator_pod = Some("2020-01-01T00:00:00Z");
    assert_fails(restart(&mut machine), Busy, "yourself now: db/pg-1");

    let mut restarted = machine.clone();
    restarted.cluster.operator_pod = Some("2040-01-01T00:00:00Z");
    let notes = restart(&mut restarted).unwrap();
    assert!(matches!(&notes[..], [only] if only.ends_with("shop/bare")));

    machine.pass_time(Span::from_secs(700));
    for _ in 0..2 {
        assert!(restart(&mut machine).unwrap()[0].ends_with("until they do: db/pg-1"));
    }
}
