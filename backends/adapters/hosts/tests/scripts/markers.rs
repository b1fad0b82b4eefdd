//! `scripts/probe.sh` reads the marker files on a machine, including those written by release 0.1.

use super::sandbox::run_in;
use quorate_testing::write_program;
use std::fs;
use std::path::Path;

const PRELUDE: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Isolates the script from this computer.
    "\netc=$SANDBOX/etc\nvar=$SANDBOX/var\nmesh=$var/mesh\nsystemd() { false; }\n",
);

const PROBE: &str = concat!(
    include_str!("../../scripts/updates.sh"),
    include_str!("../../scripts/haproxy_lib.sh"),
    include_str!("../../scripts/probe.sh"),
);

/// Paths and contents as release 0.1 wrote them, and the line that the probe prints for each.
const MARKERS: [(&str, &str, &str); 9] = [
    (
        "etc/owner",
        "shop 0000000000000007 shop/w/1",
        "owner shop 0000000000000007 shop/w/1",
    ),
    ("var/host", "00000000000000aa", "host 00000000000000aa "),
    ("var/kubernetes", "1.35.2 5e1f", "kubernetes 5e1f "),
    (
        "var/etcd",
        "00000000000000d1",
        "node etcd 00000000000000d1 ",
    ),
    (
        "var/control-plane",
        "00000000000000d2",
        "node control-plane 00000000000000d2 ",
    ),
    (
        "var/worker",
        "00000000000000d3",
        "node worker 00000000000000d3 ",
    ),
    (
        "var/balancer",
        "00000000000000e1 5e1f",
        "proxy balancer 00000000000000e1 5e1f ",
    ),
    (
        "var/api-proxy",
        "00000000000000e2 5e1f",
        "proxy api-proxy 00000000000000e2 5e1f ",
    ),
    (
        "var/mesh/peer",
        "address 10.88.0.1\nport 51820\nmtu 1420\nplane kernel\nagent \nfingerprint 00000000000000bb",
        "peer fingerprint 00000000000000bb",
    ),
];

/// Runs a script against a machine's files in a directory, and returns its output.
fn output_of(script: &str, sandbox: &Path) -> String {
    let output = run_in(sandbox, &format!("{PRELUDE}{script}"), &[]);
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn change_leaves_its_serial_for_the_probe() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(output_of(PROBE, dir.path()), "");
    // A change without a serial keeps the previous serial.
    for change in ["Q_SERIAL='12 00000000000000ab'; lock", "lock"] {
        output_of(change, dir.path());
        let facts = output_of(PROBE, dir.path());
        assert_eq!(facts, "serial 12 00000000000000ab\n");
    }
}

#[test]
fn probe_script_reads_the_markers_of_release_0_1() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    for program in ["wg", "ip"] {
        write_program(&sandbox.join("bin").join(program), "#!/bin/sh\nexit 1");
    }
    for (path, text, _) in MARKERS {
        let path = sandbox.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("{text}\n")).unwrap();
    }
    let facts = output_of(PROBE, sandbox);
    for (path, _, fact) in MARKERS {
        let read = facts.lines().any(|line| line.starts_with(fact));
        assert!(read, "{path}: {facts}");
    }
}
