//! New certificate authorities on control planes and workers.

use super::control_plane::initialised;
use super::*;
use crate::access::{AUTHORITY_FILES as FILES, file_lines};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_engine::resource::AuthorityStep;

const PKI: &str = "etc/kubernetes/pki";
const STAGE: &str = "lib/quorate/new-authorities";

fn configs(sandbox: &NodeSandbox) -> [String; 2] {
    let documents = sandbox.documents();
    documents.both(|documents| documents.phase(FILLED_BY_NODE))
}

fn certificate(names: &[&str]) -> String {
    let pem =
        |name: &&str| format!("-----BEGIN CERTIFICATE-----\n{name}\n-----END CERTIFICATE-----\n");
    names.iter().map(pem).collect()
}

/// A step with the authorities that the fake kubeadm makes.
fn step(sandbox: &NodeSandbox, step: AuthorityStep, files: &[&'static str]) -> MachineJob<'static> {
    let certificate = certificate(&["NEW"]);
    let text = |path: &str| match path.ends_with("key") {
        true => "key of NEW\n",
        false => certificate.as_str(),
    };
    let files = file_lines(files.iter().map(|path| (*path, text(path))));
    let jobs = sandbox.jobs();
    jobs.replace_authorities(step, files, "for a worker\n", configs(sandbox))
}

/// What the kubelet reports with. The link leads to a path on the machine.
fn kubelet_certificate(sandbox: &NodeSandbox) -> String {
    let folder = "lib/kubelet/pki";
    let link = sandbox.path(&format!("{folder}/kubelet-client-current.pem"));
    let file = std::fs::read_link(link).unwrap();
    let name = file.file_name().unwrap().to_str().unwrap();
    sandbox.read(&format!("{folder}/{name}"))
}

/// What a node trusts, and how far its rotation is, after each step.
const STEPS: [(AuthorityStep, &[&str], &str); 3] = [
    (AuthorityStep::Trust, &["OLD", "NEW"], "trusted\n"),
    (AuthorityStep::Use, &["NEW", "OLD"], "used\n"),
    (AuthorityStep::Forget, &["NEW"], ""),
];

fn assert_trusts(sandbox: &NodeSandbox, names: &[&str], kubeconfigs: &[&str]) {
    let expected = certificate(names);
    assert_eq!(sandbox.read(&format!("{PKI}/ca.crt")), expected);
    let line = format!(
        "certificate-authority-data: {}\n",
        STANDARD.encode(expected)
    );
    for file in kubeconfigs {
        let text = sandbox.read(file);
        assert!(text.contains(&line), "{file} {names:?}: {text}");
    }
}

#[test]
#[ignore = "needs root"]
fn control_plane_replaces_its_authorities_step_by_step() {
    let Some(sandbox) = initialised() else { return };
    let info = "    certificate-authority-data: T0xE\n    server: https://127.0.0.1:7443\n";
    sandbox.play("cluster-info", info);
    let make = || sandbox.run(sandbox.jobs().make_authorities(configs(&sandbox)));
    make().unwrap();
    assert_eq!(sandbox.calls().len(), 3);
    for path in FILES {
        assert!(sandbox.read(&format!("{PKI}/next/{path}")).contains("NEW"));
        assert!(sandbox.read(&format!("{PKI}/{path}")).contains("OLD"));
    }
    make().unwrap();
    assert_eq!(sandbox.calls(), [""; 0], "they are made once");

    let etcd = || sandbox.read("etc/kubernetes/manifests/etcd.yaml");
    for (next, trusted, stage) in STEPS {
        let before = etcd();
        sandbox.run(step(&sandbox, next, &FILES)).unwrap();
        let kubeconfigs = [
            "etc/kubernetes/admin.conf",
            "etc/kubernetes/kubelet.conf",
            "run/stand-in/cluster-info",
        ];
        assert_trusts(&sandbox, trusted, &kubeconfigs);
        for path in ["etcd/ca.crt", "front-proxy-ca.crt"] {
            assert_eq!(sandbox.read(&format!("{PKI}/{path}")), certificate(trusted));
        }
        // Controller managers sign with the first one.
        assert_eq!(
            sandbox.read(&format!("{PKI}/signer.crt")),
            certificate(&trusted[..1])
        );
        let key = sandbox.read(&format!("{PKI}/ca.key"));
        assert_eq!(key, format!("key of {}\n", trusted[0]));
        assert_eq!(sandbox.read(STAGE), stage);
        // A member of etcd reads new certificates by itself, but not new authorities.
        assert_eq!(etcd() == before, next == AuthorityStep::Use, "{next:?}");
        assert!(!sandbox.calls().is_empty());
        sandbox.run(step(&sandbox, next, &FILES)).unwrap();
        assert_eq!(sandbox.calls(), [""; 0], "{next:?} is complete");
    }
    assert_eq!(kubelet_certificate(&sandbox), "certkey");
    assert!(!sandbox.path(&format!("{PKI}/next")).exists());
}

#[test]
#[ignore = "needs root"]
fn interrupted_step_is_taken_again() {
    let Some(sandbox) = initialised() else { return };
    let take = |next| sandbox.run(step(&sandbox, next, &FILES));
    take(AuthorityStep::Trust).unwrap();
    sandbox.play("fail", "error: no space left on device\n");
    let (code, said) = take(AuthorityStep::Use).unwrap_err();
    assert!(code == 1 && said.contains("no space"), "{code}: {said}");
    assert_eq!(sandbox.read(STAGE), "trusted\n");
    assert_trusts(&sandbox, &["NEW", "OLD"], &[]);
    sandbox.play("fail", "");
    take(AuthorityStep::Use).unwrap();
    assert_eq!(sandbox.read(STAGE), "used\n");
    assert_trusts(&sandbox, &["NEW", "OLD"], &["etc/kubernetes/admin.conf"]);
}

#[test]
#[ignore = "needs root"]
fn worker_gets_the_certificate_of_its_kubelet() {
    let Some(sandbox) = sandbox() else { return };
    sandbox.play("elsewhere", "");
    let join = sandbox.join(NodeRole::Worker, JoinState::NotBegun);
    sandbox.run(join).unwrap();
    assert!(!sandbox.path(STAGE).exists());
    sandbox.calls();
    for (next, trusted, stage) in STEPS {
        sandbox.run(step(&sandbox, next, &FILES[..1])).unwrap();
        assert_eq!(sandbox.calls(), ["systemctl restart kubelet"]);
        assert_trusts(&sandbox, trusted, &["etc/kubernetes/kubelet.conf"]);
        assert_eq!(sandbox.read(STAGE), stage);
    }
    assert_eq!(kubelet_certificate(&sandbox), "for a worker\n");
    assert!(!sandbox.path(&format!("{PKI}/ca.key")).exists());
}

#[test]
#[ignore = "needs root"]
fn node_can_join_while_authorities_are_replaced() {
    let Some(first) = initialised() else { return };
    let trust = step(&first, AuthorityStep::Trust, &FILES);
    first.run(trust).unwrap();
    let joining = ResourceId::new("shop/cp/2");
    let upload = first.documents().upload();
    let job = first.jobs().create_join_credentials(Some(upload), &joining);
    let said = first.run(job).unwrap();
    let credentials = first
        .jobs()
        .parse_join_credentials(&said.stdout, NodeRole::ControlPlane, String::new())
        .unwrap();

    let Some(second) = sandbox() else { return };
    second.play("elsewhere", "");
    second.play("kept", "x: y\n");
    second.put(&format!("{PKI}/ca.crt"), &certificate(&["OLD", "NEW"]));
    let (part, state) = (NodeRole::ControlPlane, JoinState::NotBegun);
    second
        .run(second.join_with(part, state, &credentials.files))
        .unwrap();
    assert_eq!(second.read(STAGE), "known\n");
    let signer = second.read(&format!("{PKI}/signer.crt"));
    assert_eq!(signer, certificate(&["OLD"]));
}

#[test]
#[ignore = "needs root"]
fn workloads_but_ceph_restart_once_to_trust_new_authorities() {
    let Some(sandbox) = initialised() else { return };
    let authority = certificate(&["SAME\nNEW"]);
    sandbox.play("root-ca", &authority);
    sandbox.play("workloads", "Deployment shop web\nDaemonSet shop log\n");
    let pods = "ReplicaSet shop/web-1\nDaemonSet shop/log-1\nNode kube-system/etcd\n";
    sandbox.play("pods", pods);
    sandbox.play("ceph-workloads", "Deployment rook-ceph rook-ceph-osd-0\n");
    sandbox.play("ceph-pods", "ReplicaSet rook-ceph/rook-ceph-osd-0-1\n");
    sandbox.play("slow", "yes");
    let restart = |patience: &str| {
        let job = sandbox.jobs().restart_workloads(&authority);
        sandbox.run(job.with("Q_PATIENCE", patience.to_owned()))
    };
    let (code, said) = restart("0").unwrap_err();
    assert!(code == 75 && said.contains("2 are left"), "{code}: {said}");
    let patched = ["patch Deployment web", "patch DaemonSet log"];
    assert_eq!(
        sandbox.calls(),
        patched.map(|patch| format!("kubectl shop {patch}"))
    );

    let workloads = sandbox.read("run/stand-in/workloads");
    let mark = workloads.lines().next().unwrap().split(' ').nth(3).unwrap();
    sandbox.play("pods", &pods.replace("-1\n", &format!("-1 {mark}\n")));
    restart("9").unwrap();
    sandbox.play("pods", pods);
    restart("0").unwrap();
    assert_eq!(sandbox.calls(), [""; 0], "they have restarted");
}
