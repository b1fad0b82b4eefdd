//! Nodes on which the scripts of earlier releases were interrupted. The paths and contents are those of the old
//! scripts, so they are written out as literals.

use crate::interruptions::{assert_state, state};
use crate::procedures::*;
use quorate_model::call::IdempotencyKey;

const API_SERVER: &str = "/etc/kubernetes/manifests/kube-apiserver.yaml";

#[test]
fn an_update_finishes_what_a_script_has_started() {
    let manifest = manifest(VERSION);
    let start = control_plane(&manifest);
    let pod = start.read(API_SERVER);
    let bad = pod.replace("--profiling=false", "--v=bad");
    let cases: [(&[(&str, &str)], &str); 5] = [
        (
            &[("/var/lib/quorate/upgrading", "apply\n")],
            "kubeadm upgrade apply",
        ),
        (
            &[("/var/lib/quorate/upgrading", "")],
            "kubeadm upgrade node",
        ),
        (
            &[
                ("/var/lib/quorate/settings.changing", ""),
                ("/var/lib/quorate/control-plane", "0\n"),
                ("/var/lib/quorate/pods.before/kube-apiserver.yaml", pod),
                (API_SERVER, &bad),
            ],
            "set aside",
        ),
        (
            &[
                ("/var/lib/quorate/settings.changing", ""),
                (
                    "/var/lib/quorate/kubelet.before",
                    start.read("/var/lib/kubelet/config.yaml"),
                ),
                ("/var/lib/kubelet/config.yaml", "bad"),
            ],
            "restart the kubelet",
        ),
        (
            &[
                ("/var/lib/quorate/names", "old\n"),
                ("/etc/kubernetes/pki/apiserver.key", "key of new"),
                ("/etc/kubernetes/pki/apiserver.new/apiserver.crt", "new"),
            ],
            "kubeadm init phase certs apiserver",
        ),
    ];
    for (files, action) in cases {
        let mut machine = start.clone();
        files
            .iter()
            .for_each(|(path, text)| machine.put(path, text));
        // Only a reboot could interrupt those scripts.
        machine.reboot();
        assert_eq!(
            update_control_plane(&mut machine, &manifest),
            Ok(()),
            "{action}"
        );
        assert!(
            machine
                .take_actions()
                .iter()
                .any(|it| it.starts_with(action)),
            "{action}"
        );
        assert_eq!(machine.problems(), [""; 0], "{action}");
        assert_state(&machine, &state(&start), action);
    }
}

#[test]
fn a_renewal_that_a_script_has_finished_is_not_repeated() {
    let (manifest, key) = (manifest(VERSION), IdempotencyKey(4));
    let mut machine = control_plane(&manifest);
    machine.put("/var/lib/quorate/renewed", &format!("{key}\n"));
    machine.put("/var/lib/quorate/renewing", "");
    let session = node(&mut machine, &manifest);
    run(quorate_node::renew_certificates(session, key)).unwrap();
    assert!(
        machine.take_actions().is_empty() && !machine.files().exists("/var/lib/quorate/renewing")
    );
}
