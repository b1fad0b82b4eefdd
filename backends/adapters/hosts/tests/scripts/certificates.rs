//! `scripts/probe.sh` on a control plane: it prints every certificate that kubeadm renews, and no
//! key.

use super::sandbox::{run_in, sandbox_with};
use std::fs;

const SCRIPT: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Isolates the script from this computer.
    "\netc=$SANDBOX/etc\nvar=$SANDBOX/var\nmesh=$var/mesh\nsystemd() { false; }\n",
    include_str!("../../scripts/haproxy_lib.sh"),
    include_str!("../../scripts/probe.sh"),
);

#[test]
fn probe_script_prints_certificates_without_keys() {
    let pem =
        |kind: &str, lines: &str| format!("-----BEGIN {kind}-----\n{lines}-----END {kind}-----\n");
    let chain = pem("CERTIFICATE", "AAAA\nBBBB\n") + &pem("CERTIFICATE", "CCCC\n");
    let conf = "users:\n- name: a\n  user:\n    client-certificate-data: DDDD\n    client-key-data: SECRET\n";
    let key = pem("RSA PRIVATE KEY", "SECRET\n");
    let ca = pem("CERTIFICATE", "AUTHORITY\n");
    let peer = pem("CERTIFICATE", "EEEE\n");
    let dir = sandbox_with(&[
        ("var/etcd", "00000000000000d1\n"),
        ("kubernetes/admin.conf", conf),
        ("kubernetes/pki/apiserver.crt", &chain),
        ("kubernetes/pki/apiserver.key", &key),
        ("kubernetes/pki/ca.crt", &ca),
        ("kubernetes/pki/etcd/peer.crt", &peer),
    ]);
    let sandbox = dir.path().display().to_string();
    let script = SCRIPT.replace("/etc/kubernetes", &format!("{sandbox}/kubernetes"));
    let output = || String::from_utf8(run_in(dir.path(), &script, &[]).stdout).unwrap();
    let facts = output();
    let certificates: Vec<_> = facts
        .lines()
        .filter_map(|line| line.strip_prefix("certificate ")?.strip_prefix(&sandbox))
        .collect();
    assert_eq!(
        certificates,
        [
            "/kubernetes/admin.conf DDDD",
            "/kubernetes/pki/apiserver.crt AAAABBBB",
            "/kubernetes/pki/etcd/peer.crt EEEE",
        ]
    );
    let written = facts.lines().filter(|line| line.starts_with("written "));
    assert_eq!(written.count(), 3, "{facts}");
    let cas = facts.lines().filter(|line| line.starts_with("authority "));
    assert_eq!(cas.collect::<Vec<_>>(), ["authority ca AUTHORITY"]);
    assert!(!facts.contains("SECRET") && !facts.contains("new-authorities"));
    assert!(!facts.contains("renewal"), "{facts}");

    fs::write(dir.path().join("var/renewing"), "").unwrap();
    assert!(output().contains("\nrenewal interrupted\n"));
    let new = dir.path().join("kubernetes/pki/apiserver.new");
    fs::create_dir(&new).unwrap();
    for (name, is_half_done) in [("apiserver.crt", true), ("apiserver.key", false)] {
        fs::write(new.join(name), "").unwrap();
        assert_eq!(output().contains("exchange interrupted"), is_half_done);
    }
    fs::write(dir.path().join("var/new-authorities"), "trusted\n").unwrap();
    let next = dir.path().join("kubernetes/pki/next");
    fs::create_dir(&next).unwrap();
    fs::write(next.join("ca.crt"), pem("CERTIFICATE", "FFFF\n")).unwrap();
    let next = "authority next/ca FFFF\nnew-authorities trusted\n";
    assert!(output().contains(next));
    fs::remove_file(dir.path().join("var/etcd")).unwrap();
    assert!(!output().contains("certificate"), "it is no control plane");
}
