//! Init and join.

use crate::interruptions::survives_interruptions;
use crate::model::Machine;
use crate::procedures::*;
use crate::surroundings::Surroundings;
use quorate_manifest::time::Span;
use quorate_model::call::ErrorClass::{Busy, Exists, Invalid, Retryable};
use quorate_node::{
    ClientCertificate, Component, KubeadmCommand, KubeadmRun, NodeRole, NodeStep, paths,
};
use quorate_node_model::cas_pem;
use serde_json::json;

const PROXY: &str = "https://127.0.0.1:7443";

fn first_machine(manifest: &quorate_manifest::manifest::Manifest) -> Machine {
    prepared(manifest, Surroundings::default())
}

#[test]
fn init_survives_every_interruption() {
    let manifest = manifest_with(VERSION, json!({"apiServer": {"encryption": {}}}));
    let mut machine = survives_interruptions(&first_machine(&manifest), |it| {
        init(it, &manifest).map(drop)
    });
    assert_eq!(
        machine.take_actions(),
        ["kubeadm init", "restart the kubelet", "restart kube-proxy"]
    );
    assert_eq!(machine.read(paths::MEMBER_MARKER), "0000000000000abc\n");
    assert!(machine.read(paths::KUBELET_CONF).contains(PROXY));
    for (map, key) in [
        ("kube-proxy", "kubeconfig.conf"),
        ("cluster-info", "kubeconfig"),
    ] {
        assert!(machine.cluster.value(map, key).contains(PROXY), "{map}");
    }
    assert!(
        machine.read(paths::KEYS).starts_with("name: key18000000")
            && !machine.read(paths::KEYS).contains('@')
    );
}

#[test]
fn init_uses_the_cas_of_an_earlier_cluster() {
    let manifest = manifest(VERSION);
    let (mut machine, old) = (first_machine(&manifest), cas_pem(&["EARLIER"]));
    let files = [
        ("ca.crt", &*old),
        ("ca.key", "key of EARLIER\n"),
        ("etcd/ca.crt", &old),
        ("sa.key", "old"),
    ];
    run(quorate_node::put_cas(node(&mut machine, &manifest), &files)).unwrap();
    let machine = survives_interruptions(&machine, |it| init(it, &manifest).map(drop));
    for (name, text) in files {
        assert_eq!(machine.read(&format!("{}/{name}", paths::PKI)), text);
    }
    assert!(!machine.files().exists(paths::OLD_CAS));
}

#[test]
fn init_never_resets_a_cluster_and_keeps_a_running_api_server() {
    let manifest = manifest(VERSION);
    let mut machine = control_plane(&manifest);
    machine.put(paths::PROGRESS_MARKER, "init\n");
    init(&mut machine, &manifest).unwrap();
    assert_eq!(
        machine.take_actions()[0],
        "kubeadm init --skip-phases=preflight"
    );
    machine.cluster.has_expired = true;
    assert_fails(init(&mut machine, &manifest), Retryable, "does not respond");
    assert_eq!(machine.take_actions(), [""; 0]);
}

#[test]
fn an_update_finishes_an_init_or_a_join_that_had_started_everything() {
    let manifest = manifest(VERSION);
    for started in ["init", "join"] {
        let mut machine = control_plane(&manifest);
        machine.put(paths::PROGRESS_MARKER, &format!("{started}\n"));
        update_control_plane(&mut machine, &manifest).unwrap();
        assert_eq!(
            machine.read(paths::PROGRESS_MARKER),
            format!("{started} done\n")
        );
        assert_eq!(machine.problems(), [""; 0]);
        let labels = machine.cluster.node_patches.concat();
        assert_eq!(
            labels.contains("node-role.kubernetes.io/control-plane"),
            started == "join"
        );
    }
}

#[test]
fn a_machine_with_another_kubernetes_or_without_ours_is_left_alone() {
    let manifest = manifest(VERSION);
    let (mut machine, credentials) = invited_worker(&manifest);
    assert_fails(
        init(&mut machine, &self::manifest(NEXT)),
        Busy,
        "not prepared for v1.36.8 yet",
    );
    machine.put(paths::KUBELET_CONF, "of another cluster");
    assert_fails(
        init(&mut machine, &manifest),
        Exists,
        "another installation",
    );
    assert_fails(
        join(&mut machine, &manifest, &credentials),
        Exists,
        "another installation",
    );
    machine.remove(paths::RELEASES);
    assert_fails(init(&mut machine, &manifest), Busy, "no kubeadm");
    assert_eq!(machine.take_actions(), [""; 0]);
}

#[test]
fn init_skips_coredns_without_its_image_and_names_other_missing_ones() {
    let manifest = manifest_with(VERSION, json!({"packages": {"directory": "x"}}));
    let mut machine = first_machine(&manifest);
    let missing = "images are missing: r/kube-proxy:1 r/etcd:3.6.5-13512: put";
    machine.images = Some("");
    assert_fails(init(&mut machine, &manifest), Invalid, missing);
    machine.images = Some("r/kube-proxy:1\nr/etcd:3.6.5-13512\n");
    let notes = init(&mut machine, &manifest).unwrap();
    assert!(
        notes[0].contains("no image of CoreDNS") && !machine.cluster.maps.contains_key("coredns")
    );
}

#[test]
fn a_join_before_another_skips_the_last_wait_of_a_kubeadm_that_has_one() {
    for (version, expected) in [
        ("1.32.4", "kubeadm join"),
        (VERSION, "kubeadm join --skip-phases=wait-control-plane"),
    ] {
        let manifest = manifest_with(version, json!({}));
        let mut first = control_plane(&manifest);
        let (mut machine, credentials) = invited(&mut first, &manifest, NodeRole::ControlPlane);
        let session = node(&mut machine, &manifest).before_another_join(true);
        run(quorate_node::join(
            session,
            &registration(),
            Some(&credentials),
            Some(1),
        ))
        .unwrap();
        assert_eq!(machine.take_actions(), [expected]);
    }
}

#[test]
fn joins_survive_every_interruption() {
    let manifest = manifest_with(
        VERSION,
        json!({"apiServer": {"encryption": {}}, "kubelet": {"maxPods": 99}}),
    );
    let mut first = control_plane(&manifest);
    for role in [NodeRole::ControlPlane, NodeRole::Worker] {
        let (machine, credentials) = invited(&mut first, &manifest, role);
        let mut machine = survives_interruptions(&machine, |it| join(it, &manifest, &credentials));
        assert_eq!(
            machine.take_actions(),
            ["kubeadm join"],
            "the kubelet does not restart"
        );
        assert!(
            machine.read(paths::KUBELET_CONF).contains(PROXY)
                && machine.files().exists(paths::MANIFESTS)
        );
        assert!(machine.read(paths::SETTINGS).contains("kubelet.maxPods 99"));
        for path in [paths::KEYS, paths::NAMES, paths::DEFAULTS] {
            let expected = if role == NodeRole::ControlPlane {
                first.read(path)
            } else {
                ""
            };
            assert_eq!(machine.read(path), expected, "{path}");
        }
        let secrets = [
            Some(&credentials.token),
            credentials.certificate_key.as_ref(),
        ];
        let texts = machine.files().texts.values();
        for text in texts.chain(first.files().texts.values()) {
            assert!(
                !secrets.iter().flatten().any(|it| text.contains(*it)),
                "{text}"
            );
        }
    }
}

#[test]
fn a_failed_join_leaves_no_drop_in_and_starts_again() {
    let manifest = manifest(VERSION);
    let (mut machine, credentials) = invited(
        &mut control_plane(&manifest),
        &manifest,
        NodeRole::ControlPlane,
    );
    machine.failure = Some((
        KubeadmCommand::Join,
        "error execution phase etcd-join: refused",
    ));
    assert_fails(
        join(&mut machine, &manifest, &credentials),
        Retryable,
        "etcd-join",
    );
    assert!(!machine.files().exists(paths::JOIN_DROP_IN));
    machine.failure = None;
    join(&mut machine, &manifest, &credentials).unwrap();
    let reset = "kubeadm reset -f --skip-phases=remove-etcd-member --cri-socket unix:///run/containerd/containerd.sock";
    assert_eq!(
        machine.take_actions(),
        ["kubeadm join", reset, "kubeadm join"]
    );
    assert_eq!(machine.read(paths::MEMBER_MARKER), "0000000000000def\n");
}

#[test]
fn a_worker_joins_again_only_if_the_cluster_says_that_it_does_not_know_it() {
    let manifest = manifest(VERSION);
    let (mut machine, credentials) = invited_worker(&manifest);
    join(&mut machine, &manifest, &credentials).unwrap();
    machine.take_actions();
    machine.cluster.has_other_servers = false;
    let cut_off = join(&mut machine, &manifest, &credentials);
    assert_fails(cut_off, Retryable, "reaches no API server");
    assert_eq!(machine.take_actions(), [""; 0], "its pods go on");
    machine.cluster.has_other_servers = true;
    machine.cluster.is_registered = false;
    join(&mut machine, &manifest, &credentials).unwrap();
    assert!(machine.take_actions()[0].starts_with("kubeadm reset"));
}

#[test]
fn a_user_gets_a_certificate_and_nothing_is_stored() {
    let manifest = manifest(VERSION);
    let mut machine = control_plane(&manifest);
    let before = machine.files().clone();
    let ann = ClientCertificate {
        name: "ann@example.com".to_owned(),
        groups: vec!["ops".to_owned()],
        validity: Span::from_secs(3_600),
    };
    let session = node(&mut machine, &manifest);
    let issued = run(quorate_node::issue_certificate(session, ann))
        .unwrap()
        .value;
    assert!(issued.certificate.starts_with("ann@example.com by OLD") && issued.key == " key");
    assert_eq!(*machine.files(), before);
}

#[test]
fn the_api_server_of_a_removed_control_plane_stops_immediately() {
    let manifest = manifest(VERSION);
    let mut machine = control_plane(&manifest);
    for _ in 0..2 {
        run(quorate_node::stop_api_server(node(&mut machine, &manifest))).unwrap();
        assert!(!machine.serves() && !machine.files().exists(&Component::ApiServer.path()));
    }
}

#[test]
fn a_node_of_a_former_cluster_starts_a_new_one_after_kubeadm_reset() {
    let manifest = manifest(VERSION);
    let mut machine = control_plane(&manifest);
    machine.remove(paths::PROGRESS_MARKER);
    assert_fails(init(&mut machine, &manifest), Exists, "run `kubeadm reset`");
    let reset = KubeadmRun {
        command: KubeadmCommand::Reset,
        release: format!("v{VERSION}"),
        arguments: vec!["reset".to_owned()],
        config: None,
        kubeconfig: None,
        on_success: Vec::new(),
    };
    machine.execute(&NodeStep::Kubeadm(reset)).unwrap();
    // The model has no phase `remove-etcd-member`, which Quorate skips but a user would run.
    machine.remove(paths::ETCD_MEMBER);
    machine.cluster.maps.clear();
    init(&mut machine, &manifest).unwrap();
    assert_eq!(
        machine.take_actions()[..2],
        ["kubeadm reset", "kubeadm init"]
    );
}

#[test]
fn failed_preflight_checks_are_ignored_as_the_message_lists_them() {
    let manifest = manifest(VERSION);
    let (mut machine, credentials) = invited_worker(&manifest);
    machine.failure = Some((KubeadmCommand::Join, "[ERROR NumCPU]: 1\n[ERROR Mem]: 1"));
    let advice = "list Mem,NumCPU under spec.kubernetes.ignorePreflightErrors";
    assert_fails(join(&mut machine, &manifest, &credentials), Invalid, advice);
    machine.failure = None;
    let manifest = manifest_with(VERSION, json!({"ignorePreflightErrors": ["Mem", "NumCPU"]}));
    join(&mut machine, &manifest, &credentials).unwrap();
    let last = machine.take_actions().pop().unwrap();
    assert_eq!(last, "kubeadm join --ignore-preflight-errors=Mem,NumCPU");
}
