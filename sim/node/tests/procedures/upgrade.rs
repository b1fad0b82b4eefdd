//! Upgrades of control plane nodes and workers.

use crate::interruptions::survives_interruptions;
use crate::procedures::*;
use quorate_model::call::ErrorClass::{Invalid, Retryable};
use quorate_model::resource::CaRotationStep;
use quorate_node::{Component, KubeadmCommand, paths};
use quorate_node_model::cas_pem;

const UPLOAD: &str = "kubeadm init phase upload-config kubeadm";
const APPLY: &str = "kubeadm upgrade apply -y v1.36.8";

#[test]
fn the_first_control_plane_upgrades_the_cluster_through_every_interruption() {
    let (mut machine, next) = (control_plane(&manifest(VERSION)), manifest(NEXT));
    machine.install(NEXT);
    let mut machine = survives_interruptions(&machine, |it| update_control_plane(it, &next));
    let done = machine.take_actions();
    assert_eq!(done[..3], [UPLOAD, "set aside", APPLY]);
    assert_eq!(
        done[done.len() - 3..],
        ["take back", "restart the kubelet", "restart kube-proxy"]
    );
    assert_eq!(
        (machine.kubelet_release(), &*machine.cluster.addons_release),
        (Some("v1.36.8"), "v1.36.8")
    );
}

#[test]
fn other_control_planes_upgrade_only_themselves_through_every_interruption() {
    let (mut machine, next) = (control_plane(&manifest(VERSION)), manifest(NEXT));
    let config = machine.cluster.config().to_string().replace(VERSION, NEXT);
    machine
        .cluster
        .set("kubeadm-config", "ClusterConfiguration", config);
    machine.install(NEXT);
    let mut machine = survives_interruptions(&machine, |it| update_control_plane(it, &next));
    assert_eq!(
        machine.take_actions()[..2],
        ["set aside", "kubeadm upgrade node"]
    );
    assert_eq!(machine.kubelet_release(), Some("v1.36.8"));
}

/// The kubelet would restart etcd when it recovers, whatever the state of the other members by then.
#[test]
fn a_kubelet_that_hangs_gets_no_new_etcd_manifest() {
    let (old, next) = (manifest(VERSION), manifest(NEXT));
    let mut machine = control_plane(&old);
    machine.install(NEXT);
    machine.cluster.kubelet_hangs = true;
    let before = machine.read(&Component::Etcd.path()).to_owned();
    let words = "the kubelet does not respond";
    assert_fails(update_control_plane(&mut machine, &next), Retryable, words);
    let timing = quorate_node::change_etcd_timing(node(&mut machine, &old), (250, 2_500), 1);
    assert_fails(run(timing), Retryable, words);
    let new = cas_pem(&["NEW"]);
    let (files, step) = ([("ca.crt", &*new)], CaRotationStep::Trust);
    let trust = quorate_node::rotate_cas(node(&mut machine, &old), step, &files, None);
    assert_fails(run(trust), Retryable, words);
    assert_eq!(machine.read(&Component::Etcd.path()), before);
}

#[test]
fn a_failed_upgrade_puts_the_api_server_back_into_rotation() {
    let mut machine = control_plane(&manifest(VERSION));
    machine.install(NEXT);
    // Only a worker's upgrade is complete when this error occurs.
    let log = "error execution phase post-upgrade: could not remove the CRI socket annotation";
    machine.failure = Some((KubeadmCommand::UpgradeCluster, log));
    assert_fails(
        update_control_plane(&mut machine, &manifest(NEXT)),
        Retryable,
        "post-upgrade",
    );
    assert_eq!(
        machine.take_actions(),
        [UPLOAD, "set aside", APPLY, "take back"]
    );
}

#[test]
fn an_upgrade_installs_no_addon_that_the_cluster_lacks() {
    // Older releases detect a missing add-on themselves, and do not know the setting.
    for (from, to, is_disabled) in [(VERSION, NEXT, true), (BEFORE_V1BETA4, "1.29.1", false)] {
        let mut machine = control_plane(&manifest(from));
        machine.cluster.maps.remove("coredns");
        machine.install(to);
        update_control_plane(&mut machine, &manifest(to)).unwrap();
        let config = machine.cluster.config();
        assert_eq!(
            (config["dns"]["disabled"] == true, config.get("proxy")),
            (is_disabled, None)
        );
        assert!(!machine.cluster.maps.contains_key("coredns"));
    }
}

#[test]
fn etcd_3_6_needs_a_safe_patch_release_on_every_member() {
    let start = control_plane(&manifest("1.32.9"));
    for (other, to, is_safe) in [
        ("r/etcd:3.5.21-0", "1.34.2", false),
        ("r/etcd:3.5.9-0", "1.34.2", false),
        ("r:5000/etcd:v3.5.30@sha256:00", "1.34.2", true),
        ("r/etcd:3.6.5-0", "1.34.2", true),
        ("r/etcd:3.5.9-0", "1.33.5", true),
    ] {
        let mut machine = start.clone();
        machine.cluster.other_etcd = Some(other);
        machine.install(to);
        let result = update_control_plane(&mut machine, &manifest(to));
        assert_eq!(
            machine.take_actions().is_empty(),
            !is_safe,
            "{other}: {result:?}"
        );
        if !is_safe {
            assert_fails(result, Invalid, "newest patch release of v1.32 first");
            for (release, etcd) in [("1.32.11", other), (to, "r/etcd:3.5.24-0")] {
                machine.cluster.other_etcd = Some(etcd);
                machine.install(release);
                update_control_plane(&mut machine, &manifest(release)).unwrap();
            }
        }
    }
}

#[test]
fn a_worker_upgrades_through_every_interruption_and_loses_an_obsolete_argument() {
    for (to, stays) in [("1.34.2", true), ("1.35.0", false)] {
        let (mut machine, next) = (worker(&manifest("1.33.5")), manifest(to));
        let flags =
            |more: &str| format!("KUBELET_KUBEADM_ARGS=\"--node-ip=10.88.0.1{more} --v=1\"\n");
        let obsolete = " --pod-infra-container-image=registry.k8s.io/pause:3.10";
        machine.put(paths::KUBELET_FLAGS, &flags(obsolete));
        machine.install(to);
        let mut machine = survives_interruptions(&machine, |it| update_worker(it, &next));
        assert_eq!(
            machine.take_actions(),
            ["kubeadm upgrade node", "restart the kubelet"]
        );
        assert_eq!(
            machine.read(paths::KUBELET_FLAGS),
            flags(if stays { obsolete } else { "" })
        );
    }
}

#[test]
fn a_worker_may_have_another_name_than_its_host() {
    let mut machine = worker(&manifest(VERSION));
    machine.install(NEXT);
    machine.failure = Some((
        KubeadmCommand::UpgradeNode,
        "error execution phase preflight",
    ));
    assert_fails(
        update_worker(&mut machine, &manifest(NEXT)),
        Retryable,
        "preflight",
    );
    let log = "error execution phase kubelet-config: could not remove the CRI socket annotation";
    machine.failure = Some((KubeadmCommand::UpgradeNode, log));
    update_worker(&mut machine, &manifest(NEXT)).unwrap();
    assert_eq!(machine.kubelet_release(), Some("v1.36.8"));
}

#[test]
fn the_kubelet_gets_the_region_and_zone_of_its_node() {
    let manifest = manifest(VERSION);
    let mut machine = worker(&manifest);
    let labels = "a=b,topology.kubernetes.io/region=fsn1,topology.kubernetes.io/zone=fsn1-dc14";
    let before = format!("KUBELET_KUBEADM_ARGS=\"--node-labels={labels} --v=1\"\n");
    machine.put(paths::KUBELET_FLAGS, &before);
    let location = Some(("r".to_owned(), "htz".to_owned()));
    let session = node(&mut machine, &manifest);
    run(quorate_node::update_worker(session, location)).unwrap();
    assert_eq!(
        machine.read(paths::KUBELET_FLAGS),
        before.replace("fsn1-dc14", "htz").replace("fsn1", "r")
    );
}
