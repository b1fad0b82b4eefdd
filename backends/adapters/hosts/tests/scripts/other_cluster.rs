//! `scripts/other_cluster.sh`, and the scripts that use it, on machines with and without another cluster.

use super::sandbox::{run_in, sandbox_with};
use std::fs;
use std::process::Output;
use tempfile::TempDir;

const LIBRARIES: &str = concat!(
    include_str!("../../scripts/common.sh"),
    include_str!("../../scripts/other_cluster.sh"),
    // Isolates the script from this computer.
    "
    systemd() { true; }
    has() { false; }
    systemctl() { for word; do grep -sxF -e \"$word\" units || true; done; }
    ss() { cat sockets; }
    kubeadm() { : >kubeadm-has-run; }
    Q_OWNER=shop
    ",
);

const PREPARE: &str = include_str!("../../scripts/prepare.sh");
const INSTALL_PEER: &str = include_str!("../../scripts/install_peer.sh");
const RESET: &str = include_str!("../../scripts/reset.sh");
const REMOVE_KUBERNETES: &str = include_str!("../../scripts/remove_kubernetes.sh");

/// A path and its content.
type File = (&'static str, &'static str);

const K3S: File = ("var/lib/rancher/k3s/agent/kubelet.kubeconfig", "");
const KUBEADM: File = ("etc/kubernetes/kubelet.conf", "");
const OWNER: File = ("etc/quorate/owner", "shop\n");
const LISTENER: File = (
    "proc/net/tcp6",
    "   0: 00000000000000000000000000000000:280A 00000000000000000000000000000000:0000 0A 0",
);

/// Runs a script with its paths redirected into the directory.
fn run(machine: &TempDir, script: &str) -> Output {
    let mut text = format!("{LIBRARIES}\n{script}");
    for top in ["/etc/", "/opt/", "/proc/", "/run/", "/usr/", "/var/"] {
        text = text.replace(top, &format!(".{top}"));
    }
    run_in(machine.path(), &text, &[])
}

/// Runs a script until it has taken the lock, which is its first change. Returns its refusal, if any.
fn refusal(machine: &TempDir, arguments: &str, script: &str) -> Option<String> {
    let (checks, _) = script.split_once("\nlock\n").expect("it takes the lock");
    let output = run(machine, &format!("{arguments}\n{checks}\nlock"));
    assert!(matches!(output.status.code(), Some(0 | 73)), "{output:?}");
    let message = String::from_utf8_lossy(&output.stderr).into_owned();
    (!output.status.success()).then_some(message)
}

fn refusal_of_node(machine: &TempDir) -> Option<String> {
    refusal(machine, "Q_KUBERNETES=1.35.2", PREPARE)
}

#[test]
fn server_of_another_cluster_is_refused_and_neither_prepared_nor_reset() {
    let sockets = ("sockets", "LISTEN *:10250 users:((\"kubelite\",pid=7))");
    let cases: [(&[File], &str); 8] = [
        (&[K3S], "k3s has created"),
        (&[("var/lib/rancher/rke2/agent/a", "")], "RKE2 has created"),
        (&[("var/lib/k0s/bin/kubelet", "")], "k0s has created"),
        (&[KUBEADM], "kubeadm has created"),
        (&[("units", "k3s-agent.service")], "unit k3s-agent.service"),
        (&[("units", "k0sworker.service")], "unit k0sworker.service"),
        (&[LISTENER], "a process listens"),
        (&[LISTENER, sockets], "kubelite listens"),
    ];
    for (files, sign) in cases {
        let server = sandbox_with(files);
        let message = refusal_of_node(&server).expect(sign);
        assert!(message.contains(sign), "{message}");
        // Without its libraries, the script fails if it starts to remove anything.
        let reset = run(&server, RESET);
        assert!(reset.status.success(), "{reset:?}");
        assert!(!server.path().join("var/lib/quorate").exists(), "{sign}");
        assert!(message.contains("remove that cluster from it"), "{message}");
        for top in files.iter().filter_map(|(path, _)| path.split('/').next()) {
            run(&server, &format!("rm -r ./{top}"));
        }
        assert_eq!(refusal_of_node(&server), None, "{sign}");
    }
}

#[test]
fn server_with_another_etcd_is_refused_as_a_node_until_the_data_has_moved() {
    let data = ("var/lib/etcd/default/member/snap/db", "");
    let server = sandbox_with(&[data, ("var/lib/etcd/lost+found/1", "")]);
    let message = refusal_of_node(&server).expect("a refusal");
    assert!(message.contains("move the data out of"), "{message}");
    assert_eq!(refusal(&server, "", PREPARE), None);
    run(&server, "mv /var/lib/etcd/default moved");
    assert_eq!(refusal_of_node(&server), None);
    let node = sandbox_with(&[OWNER, ("var/lib/quorate/kubernetes", ""), data]);
    assert_eq!(refusal_of_node(&node), None);
}

#[test]
fn load_balancer_of_claudie_is_refused_for_every_role() {
    let envoy = ("var/lib/envoy/docker-compose.yml", "");
    let server = sandbox_with(&[envoy, ("etc/wireguard/wg0.conf", "")]);
    let message = refusal(&server, "", PREPARE).unwrap();
    assert!(message.contains("load balancer of Claudie"), "{message}");
    run(&server, "rm -r /var/lib/envoy");
    assert_eq!(refusal(&server, "", PREPARE), None);
}

#[test]
fn unused_machines_and_nodes_of_quorate_are_not_refused() {
    // A connection to a kubelet, a closed connection, and a listener on another port.
    let sockets = "   0: 0100007F:9C40 0200007F:280A 01 0\n   \
                   1: 0100007F:280A 0200007F:9C40 06 0\n   \
                   2: 00000000:0016 00000000:0000 0A 0\n";
    let unused = [("proc/net/tcp", sockets), ("units", "kubelet.service")];
    assert_eq!(refusal_of_node(&sandbox_with(&unused)), None);
    let marker = ("var/lib/quorate/kubernetes", "1.35.2 5e1f\n");
    let node = sandbox_with(&[OWNER, marker, KUBEADM, LISTENER, K3S]);
    assert_eq!(refusal_of_node(&node), None);
    assert_eq!(refusal(&node, "Q_RULES=drop", INSTALL_PEER), None);
}

#[test]
fn machine_that_is_not_a_node_is_refused_only_as_a_new_peer_with_a_filter() {
    let server = sandbox_with(&[OWNER, K3S]);
    assert_eq!(refusal(&server, "", PREPARE), None);
    let message = refusal(&server, "Q_RULES=drop", INSTALL_PEER).expect("a refusal");
    assert!(message.contains("k3s has created"), "{message}");
    assert!(
        message.contains("`spec.firewall.machines` to false"),
        "{message}"
    );
    assert_eq!(refusal(&server, "Q_RULES=", INSTALL_PEER), None);
    let peer = sandbox_with(&[OWNER, K3S, ("var/lib/quorate/mesh/peer", "")]);
    assert_eq!(refusal(&peer, "Q_RULES=drop", INSTALL_PEER), None);
}

#[test]
fn reset_runs_kubeadm_unless_only_another_cluster_has_used_the_machine() {
    let prepared = [OWNER, ("etc/kubernetes/a", ""), ("var/lib/quorate/a", "")];
    let cases: [(&[File], bool); 3] = [(&[], true), (&[KUBEADM, K3S], true), (&[K3S], false)];
    for (files, resets) in cases {
        let server = sandbox_with(&[&prepared[..], files].concat());
        let kubeadm = server.path().join("usr/local/bin/kubeadm");
        quorate_testing::write_program(&kubeadm, "#!/bin/sh");
        let output = run(&server, &format!("{REMOVE_KUBERNETES}\nremove_kubernetes"));
        assert!(output.status.success(), "{output:?}");
        let has_run = server.path().join("kubeadm-has-run").exists();
        assert_eq!(has_run, resets, "{files:?}");
    }
}

#[test]
fn machine_of_a_former_cluster_is_accepted_after_the_advice() {
    let server = sandbox_with(&[
        (OWNER.0, "bank\n"),
        ("var/lib/quorate/kubeadm", "init done\n"),
    ]);
    let message = refusal_of_node(&server).expect("a refusal");
    assert!(
        message.contains("`kubeadm reset` and remove ./var/lib/quorate/kubeadm"),
        "{message}"
    );
    for path in message
        .split([' ', ';', '\n'])
        .filter(|it| it.starts_with("./"))
    {
        fs::remove_file(server.path().join(path)).unwrap();
    }
    assert_eq!(refusal_of_node(&server), None);
}

#[test]
fn reset_deletes_the_data_of_etcd_only_on_a_control_plane_node() {
    let data = "var/lib/etcd/member/snap/db";
    for (sign, is_kept) in [
        ("var/lib/quorate/worker", true),
        ("var/lib/quorate/etcd", false),
        ("etc/kubernetes/pki/etcd/ca.crt", false),
    ] {
        let server = sandbox_with(&[
            OWNER,
            KUBEADM,
            ("var/lib/quorate/a", ""),
            (sign, ""),
            (data, ""),
        ]);
        quorate_testing::write_program(&server.path().join("usr/local/bin/kubeadm"), "#!/bin/sh");
        let output = run(&server, &format!("{REMOVE_KUBERNETES}\nremove_kubernetes"));
        assert!(output.status.success(), "{output:?}");
        assert_eq!(server.path().join(data).exists(), is_kept, "{sign}");
    }
}
