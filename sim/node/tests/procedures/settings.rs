//! Changes to the manifest's settings on nodes of a running cluster, to etcd's timing, and to encryption keys.

use crate::interruptions::*;
use crate::model::Machine;
use crate::procedures::*;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_model::call::ErrorClass::Invalid;
use quorate_node::{Component, KeySource, NodeResult, paths};
use serde_json::json;

fn changed() -> Manifest {
    let fields = json!({
        "apiServer": {"extraArgs": {"v": "2"}, "audit": {"level": "Request"}},
        "kubelet": {"podPidsLimit": 4096},
        "kubeProxy": {"mode": "nftables"},
    });
    manifest_with(VERSION, fields)
}

#[test]
fn changed_settings_restart_only_what_differs_through_every_interruption() {
    let (start, changed) = (control_plane(&manifest(VERSION)), changed());
    let mut machine = survives_interruptions(&start, |it| update_control_plane(it, &changed));
    let restarts: Vec<_> = machine
        .take_actions()
        .into_iter()
        .filter(|it| it.starts_with("restart"))
        .collect();
    assert_eq!(
        restarts,
        [
            "restart kube-apiserver",
            "restart kube-proxy",
            "restart the kubelet"
        ]
    );
    assert!(
        machine
            .read(paths::SETTINGS)
            .contains("apiServer.extraArgs.v 2\n")
    );
    assert!(machine.read(paths::KUBELET_CONFIG).contains("4096"));
    assert_eq!(
        machine.files().texts_in(paths::SERVER_FILES).count(),
        2,
        "the old policy is gone"
    );

    // Another control plane node finds the settings in the cluster.
    let mut second = start;
    *second.cluster = (*machine.cluster).clone();
    update_control_plane(&mut second, &changed).unwrap();
    assert!(!second.take_actions().concat().contains("upload"));
}

#[test]
fn the_old_manifest_undoes_a_change_that_was_interrupted_anywhere() {
    let old = manifest(VERSION);
    let start = control_plane(&old);
    for changed in [
        changed(),
        manifest_with(VERSION, json!({"certSans": ["203.0.113.9"]})),
    ] {
        for (case, mut machine) in interrupted(&start, |it| update_control_plane(it, &changed)) {
            // The engine sees only this marker. A file that no pod reads yet has no impact.
            if machine.read(paths::CONTROL_PLANE_MARKER) == "0\n" {
                resume(&mut machine, |it| update_control_plane(it, &old), &case);
            } else {
                assert_eq!(
                    machine.read(paths::SETTINGS),
                    start.read(paths::SETTINGS),
                    "{case}"
                );
                update_control_plane(&mut machine, &old).unwrap();
                assert_eq!(machine.take_actions(), [""; 0], "{case}");
            }
            assert_eq!(machine.problems(), [""; 0], "{case}");
            assert_state(&machine, &state(&start), &case);
        }
    }
}

/// Asserts that bad settings are rolled back: by the procedure, by the next one, or by the node itself.
fn assert_rolled_back(
    start: &Machine,
    procedure: impl Fn(&mut Machine) -> NodeResult,
    path: &str,
    words: &str,
) {
    let assert_restores = |mut machine: Machine, case: &str| {
        assert_fails(procedure(&mut machine), Invalid, words);
        machine.pass_time(Span::from_secs(25));
        assert_eq!(machine.read(path), start.read(path), "{case}");
        assert_eq!(machine.problems(), [""; 0], "{case}");
    };
    assert_restores(start.clone(), "undisturbed");
    for (case, machine) in interrupted(start, &procedure) {
        if case.starts_with("Kill") {
            leave_alone(&mut machine.clone(), &case);
        }
        assert_restores(machine, &case);
    }
}

#[test]
fn an_api_server_that_does_not_start_gets_its_old_settings_back() {
    let bad = manifest_with(VERSION, json!({"apiServer": {"extraArgs": {"v": "bad"}}}));
    let words = "kube-apiserver does not start with the settings in spec.kubernetes, so its previous \
         settings were restored: Error: invalid value \"bad\"";
    let start = control_plane(&manifest(VERSION));
    assert_rolled_back(
        &start,
        |it| update_control_plane(it, &bad),
        &Component::ApiServer.path(),
        words,
    );
}

#[test]
fn a_worker_gets_the_settings_of_its_kubelet_unless_it_does_not_start_with_them() {
    let (mut start, changed) = (worker(&manifest(VERSION)), changed());
    start.cluster.set("kubelet-config", "kubelet", "new");
    let mut machine = survives_interruptions(&start, |it| update_worker(it, &changed));
    assert_eq!(
        machine.take_actions(),
        [
            "kubeadm upgrade node phase kubelet-config",
            "restart the kubelet"
        ]
    );
    assert_eq!(machine.read(paths::KUBELET_CONFIG), "new");
    assert_eq!(machine.read(paths::SETTINGS), "kubelet.podPidsLimit 4096\n");

    start.cluster.set("kubelet-config", "kubelet", "bad");
    assert_rolled_back(
        &start,
        |it| update_worker(it, &changed),
        paths::KUBELET_CONFIG,
        "the kubelet does not start",
    );
}

#[test]
fn a_cluster_without_our_defaults_keeps_its_own() {
    let mut machine = control_plane(&manifest(VERSION));
    assert!(
        machine
            .read(&Component::ApiServer.path())
            .contains("--profiling=false")
    );
    machine.remove(paths::DEFAULTS);
    update_control_plane(
        &mut machine,
        &manifest_with(VERSION, json!({"apiServer": {"extraArgs": {"v": "2"}}})),
    )
    .unwrap();
    let pod = machine.read(&Component::ApiServer.path());
    assert!(
        pod.contains("--v=2") && !pod.contains("profiling") && !pod.contains("audit"),
        "{pod}"
    );
    assert!(!machine.files().exists(paths::SERVER_FILES));
}

#[test]
fn etcd_gets_another_timing_through_every_interruption() {
    for manifest in [VERSION, BEFORE_V1BETA4].map(manifest) {
        let timing = |it: &mut Machine| {
            run(quorate_node::change_etcd_timing(
                node(it, &manifest),
                (250, 2_500),
                0x123,
            ))
        };
        let mut machine =
            survives_interruptions(&control_plane(&manifest), |it| timing(it).map(drop));
        let upload = "kubeadm init phase upload-config kubeadm";
        assert_eq!(
            machine.take_actions(),
            ["set aside", "restart etcd", "take back", upload]
        );
        let pod = machine.read(&Component::Etcd.path());
        assert!(
            pod.contains("    - --election-timeout=2500\n    - --heartbeat-interval=250\n"),
            "{pod}"
        );
        assert!(
            machine.cluster.config()["etcd"]
                .to_string()
                .contains("\"2500\"")
        );
        assert_eq!(machine.read(paths::MEMBER_MARKER), "0000000000000123\n");
    }
}

#[test]
fn a_key_is_made_once_and_stays_until_secrets_are_in_clear() {
    let (encrypted, plain) = (
        manifest_with(VERSION, json!({"apiServer": {"encryption": {}}})),
        manifest(VERSION),
    );
    let mut machine = control_plane(&encrypted);
    let read = |it: &mut Machine| {
        run(quorate_node::read_keys(node(it, &encrypted), true))
            .unwrap()
            .value
    };
    let first = read(&mut machine);
    assert_eq!(
        (first.source, first.in_use.as_deref()),
        (
            KeySource::Quorate,
            Some(&*quorate_node::sha256(machine.read(paths::KEYS)))
        )
    );
    update_control_plane(&mut machine, &encrypted).unwrap();
    assert!(read(&mut machine) == first);

    run(quorate_node::rewrite_secrets(
        node(&mut machine, &encrypted),
        "key1",
    ))
    .unwrap();
    assert_eq!(read(&mut machine).encrypted_with.as_deref(), Some("key1"));
    assert_fails(
        update_control_plane(&mut machine, &plain),
        Invalid,
        "provider: identity",
    );
    assert_eq!(machine.take_actions(), ["rewrite Secrets"]);
    let session = node(&mut machine, &encrypted);
    run(quorate_node::mark_keys(session, "identity")).unwrap();
    update_control_plane(&mut machine, &plain).unwrap();
    assert_eq!(read(&mut machine).source, KeySource::Nothing);
}

#[test]
fn the_keys_of_a_snapshot_clear_the_encryption_marker() {
    let manifest = manifest(VERSION);
    let mut machine = control_plane(&manifest);
    for (is_encrypted, before, after) in [
        (true, "key1\n", ""),
        (true, "identity\n", ""),
        (false, "key1\n", ""),
        (false, "identity\n", "identity\n"),
    ] {
        machine.put(paths::ENCRYPTED, before);
        let session = node(&mut machine, &manifest);
        run(quorate_node::restore_keys(session, before, is_encrypted)).unwrap();
        assert_eq!(
            [paths::KEYS, paths::ENCRYPTED].map(|it| machine.read(it)),
            [before, after]
        );
    }
}
