//! `scripts/iscsi.sh` on machines with and without the programs that Longhorn needs.

use super::sandbox::{part, run_in, sandbox_with};
use quorate_testing::write_program;
use std::fs;
use std::path::Path;
use std::process::Output;

const SCRIPT: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Isolates the script from this computer.
    "\nvar=$SANDBOX\nmultipath_more=$SANDBOX/multipath/quorate.conf\n",
    "has() { [ -x \"$SANDBOX/bin/$1\" ]; }\n",
    include_str!("../../scripts/packages.sh"),
    include_str!("../../scripts/iscsi.sh"),
);

/// Stand-ins for a machine's programs. Each call appends a line to the file `did`.
const PROGRAMS: [(&str, &str); 7] = [
    (
        "apt-get",
        "[ -e $SANDBOX/sources ] || exit 1
        case $* in
        *open-iscsi*) cp $0 $SANDBOX/bin/iscsiadm ;;
        *nfs-common*) cp $0 $SANDBOX/bin/mount.nfs4 && cp $0 $SANDBOX/bin/rpcbind ;;
        esac",
    ),
    ("modprobe", "true"),
    ("multipathd", "true"),
    (
        "systemctl",
        "case $* in
        *is-active*) [ ! -e $SANDBOX/container ] ;;
        *reload*) [ ! -e $SANDBOX/cut ] ;;
        esac",
    ),
    ("iscsiadm", "true"),
    ("mount.nfs4", "true"),
    ("rpcbind", "true"),
];

/// Runs the script on a machine with these programs and the files in `sandbox`.
fn run(sandbox: &Path, programs: &[&str]) -> Output {
    run_script(sandbox, programs, SCRIPT)
}

fn run_script(sandbox: &Path, programs: &[&str], script: &str) -> Output {
    let bin = sandbox.join("bin");
    for (name, text) in PROGRAMS.iter().filter(|(name, _)| programs.contains(name)) {
        let text = format!("#!/bin/sh\necho \"${{0##*/}} $*\" >>\"$SANDBOX/did\"\n{text}\n");
        write_program(&bin.join(name), &text);
    }
    let script = script.replace("/var/lib/dpkg", "$SANDBOX/dpkg");
    run_in(sandbox, &script, &[])
}

fn calls(sandbox: &Path) -> String {
    fs::read_to_string(sandbox.join("did")).unwrap()
}

const ALL: [&str; 4] = ["apt-get", "modprobe", "multipathd", "systemctl"];

#[test]
fn iscsi_script_enables_iscsid_and_excludes_volumes_from_multipathd() {
    let dir = sandbox_with(&[("sources", "")]);
    let sandbox = dir.path();
    for attempt in ["for the first time", "again"] {
        let output = run(sandbox, &ALL);
        assert!(output.status.success(), "{attempt}: {output:?}");
    }
    let log = calls(sandbox);
    let times = |message: &str| log.lines().filter(|line| line.contains(message)).count();
    assert_eq!(log.matches("install open-iscsi\n").count(), 1, "{log}");
    assert_eq!(times("--now iscsid.service"), 2, "{log}");
    assert_eq!(times("try-reload-or-restart multipathd"), 1, "{log}");
    let blacklist = fs::read_to_string(sandbox.join("multipath/quorate.conf")).unwrap();
    assert!(blacklist.contains("vendor \"IET\""), "{blacklist}");
}

#[test]
fn iscsi_script_reloads_multipathd_after_an_interrupted_run() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    let programs = ["iscsiadm", "modprobe", "multipathd", "systemctl"];
    fs::write(sandbox.join("cut"), "").unwrap();
    assert!(!run(sandbox, &programs).status.success());
    assert!(sandbox.join("multipath/quorate.conf").exists());
    fs::remove_file(sandbox.join("cut")).unwrap();
    for _ in 0..2 {
        let output = run(sandbox, &programs);
        assert!(output.status.success(), "{output:?}");
    }
    let log = calls(sandbox);
    let reloads = log.lines().filter(|line| line.contains("reload")).count();
    assert_eq!(reloads, 2, "one failed, one done, none after: {log}");
}

#[test]
fn iscsi_script_installs_packages_in_one_step() {
    let kubernetes = include_str!("../../scripts/kubernetes.sh");
    let (common, iscsi) = SCRIPT
        .split_once("# Prepares a machine for Longhorn")
        .expect("two parts");
    let packages = part(kubernetes, "missing=\n", "# kubelet does not start");
    let given = "check_containerd() { :; }\nQ_SOURCE=directory\nQ_ISCSI=yes\n";
    let script = format!("{common}\n{given}{packages}\n#{iscsi}");
    let dir = sandbox_with(&[("sources", "")]);
    let sandbox = dir.path();
    let output = run_script(sandbox, &ALL, &script);
    assert!(output.status.success(), "{output:?}");
    let log = calls(sandbox);
    let mut installs = (log.lines())
        .filter(|line| line.contains(" install ") && !line.ends_with("--download-only"));
    let first = installs.next().unwrap();
    assert!(first.ends_with(" containerd open-iscsi"), "{log}");
    let optional: Vec<_> = installs.filter_map(|it| it.rsplit(' ').next()).collect();
    assert_eq!(optional, ["nfs-common"], "{log}");
}

#[test]
fn iscsi_script_installs_nothing_when_the_programs_exist() {
    let dir = tempfile::tempdir().unwrap();
    let programs = ["apt-get", "iscsiadm", "modprobe", "mount.nfs4", "systemctl"];
    let output = run(dir.path(), &programs);
    assert!(output.status.success(), "{output:?}");
    assert!(!calls(dir.path()).contains("apt-get"));
}

#[test]
fn iscsi_script_names_what_is_missing_and_the_fix() {
    let dir = tempfile::tempdir().unwrap();
    let output = run(dir.path(), &ALL);
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(message.contains("use an image that has it"), "{message}");
    assert_ne!(output.status.code(), Some(65), "a mirror may be back soon");
    let image = tempfile::tempdir().unwrap();
    let output = run(image.path(), &[&ALL[..], &["iscsiadm"]].concat());
    assert!(output.status.success(), "{output:?}");
    assert!(message.contains("give this machine a package source"));
    fs::write(dir.path().join("sources"), "").unwrap();
    let output = run(dir.path(), &ALL);
    assert!(output.status.success(), "{output:?}");

    let dir = sandbox_with(&[("container", "")]);
    let output = run(dir.path(), &["iscsiadm", "modprobe", "systemctl"]);
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(
        message.contains("it cannot run in a container"),
        "{message}"
    );
    assert_eq!(output.status.code(), Some(65));
}

#[test]
fn iscsi_script_installs_the_nfs_client_and_stops_only_its_own_rpcbind() {
    for had_rpcbind in [false, true] {
        let dir = sandbox_with(&[("sources", "")]);
        let mut programs = ALL.to_vec();
        programs.extend(had_rpcbind.then_some("rpcbind"));
        let output = run(dir.path(), &programs);
        assert!(output.status.success(), "{output:?}");
        let log = calls(dir.path());
        assert!(log.contains("install nfs-common"), "{log}");
        assert_eq!(log.contains("--now rpcbind.socket"), !had_rpcbind, "{log}");
    }
}

#[test]
fn iscsi_script_continues_without_a_source_for_the_nfs_client() {
    let dir = tempfile::tempdir().unwrap();
    let programs = ["apt-get", "iscsiadm", "modprobe", "systemctl"];
    let output = run(dir.path(), &programs);
    assert!(output.status.success(), "{output:?}");
    assert!(format!("{output:?}").contains("ReadWriteMany cannot be mounted"));
}
