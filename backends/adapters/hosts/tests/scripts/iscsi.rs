//! `scripts/iscsi.sh` on machines with and without the programs that Longhorn needs.

use quorate_testing::write_program;
use std::fs;
use std::path::Path;
use std::process::{Command, Output};

const SCRIPT: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Nothing of this machine's own.
    "\nvar=$SANDBOX\nmultipath_more=$SANDBOX/multipath/quorate.conf\n",
    "has() { [ -x \"$SANDBOX/bin/$1\" ]; }\n",
    include_str!("../../scripts/packages.sh"),
    include_str!("../../scripts/iscsi.sh"),
);

/// A machine's programs, all of them stand-ins: each call of one is a line in `did`.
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

/// A machine with these programs and these files.
fn run(sandbox: &Path, programs: &[&str]) -> Output {
    run_script(sandbox, programs, SCRIPT)
}

fn run_script(sandbox: &Path, programs: &[&str], script: &str) -> Output {
    let bin = sandbox.join("bin");
    for (name, text) in PROGRAMS.iter().filter(|(name, _)| programs.contains(name)) {
        let text = format!("#!/bin/sh\necho \"${{0##*/}} $*\" >>\"$SANDBOX/did\"\n{text}\n");
        write_program(&bin.join(name), &text);
    }
    let path = std::env::var("PATH").expect("there is a PATH");
    Command::new("sh")
        .args(["-c", &script.replace("/var/lib/dpkg", "$SANDBOX/dpkg")])
        .env("PATH", format!("{}:{path}", bin.display()))
        .env("SANDBOX", sandbox)
        .output()
        .expect("there is a shell")
}

fn did(sandbox: &Path) -> String {
    fs::read_to_string(sandbox.join("did")).unwrap()
}

const ALL: [&str; 4] = ["apt-get", "modprobe", "multipathd", "systemctl"];

#[test]
fn iscsi_script_enables_iscsid_and_excludes_volumes_from_multipathd() {
    let folder = tempfile::tempdir().unwrap();
    let sandbox = folder.path();
    fs::write(sandbox.join("sources"), "").unwrap();
    for begun in ["for the first time", "again"] {
        let output = run(sandbox, &ALL);
        assert!(output.status.success(), "{begun}: {output:?}");
    }
    let did = did(sandbox);
    let times = |message: &str| did.lines().filter(|line| line.contains(message)).count();
    assert_eq!(did.matches("install open-iscsi\n").count(), 1, "{did}");
    assert_eq!(times("--now iscsid.service"), 2, "{did}");
    assert_eq!(times("try-reload-or-restart multipathd"), 1, "{did}");
    let blacklist = fs::read_to_string(sandbox.join("multipath/quorate.conf")).unwrap();
    assert!(blacklist.contains("vendor \"IET\""), "{blacklist}");
}

#[test]
fn iscsi_script_reloads_multipathd_after_an_interrupted_run() {
    let folder = tempfile::tempdir().unwrap();
    let sandbox = folder.path();
    let there = ["iscsiadm", "modprobe", "multipathd", "systemctl"];
    fs::write(sandbox.join("cut"), "").unwrap();
    assert!(!run(sandbox, &there).status.success());
    assert!(sandbox.join("multipath/quorate.conf").exists());
    fs::remove_file(sandbox.join("cut")).unwrap();
    for _ in 0..2 {
        let output = run(sandbox, &there);
        assert!(output.status.success(), "{output:?}");
    }
    let did = did(sandbox);
    let reloads = did.lines().filter(|line| line.contains("reload")).count();
    assert_eq!(reloads, 2, "one failed, one done, none after: {did}");
}

#[test]
fn iscsi_script_installs_packages_in_one_step() {
    let kubernetes = include_str!("../../scripts/kubernetes.sh");
    let from = kubernetes.find("missing=\n").expect("a list of packages");
    let to = kubernetes
        .find("# kubelet does not start")
        .expect("its end");
    let (common, iscsi) = SCRIPT
        .split_once("# Prepares a machine for Longhorn")
        .expect("two parts");
    let packages = &kubernetes[from..to];
    let given = "check_containerd() { :; }\nQ_SOURCE=directory\nQ_ISCSI=yes\n";
    let script = format!("{common}\n{given}{packages}\n#{iscsi}");
    let folder = tempfile::tempdir().unwrap();
    let sandbox = folder.path();
    fs::write(sandbox.join("sources"), "").unwrap();
    let output = run_script(sandbox, &ALL, &script);
    assert!(output.status.success(), "{output:?}");
    let did = did(sandbox);
    let mut installs = (did.lines())
        .filter(|line| line.contains(" install ") && !line.ends_with("--download-only"));
    let first = installs.next().unwrap();
    assert!(first.ends_with(" containerd open-iscsi"), "{did}");
    let optional: Vec<_> = installs.filter_map(|it| it.rsplit(' ').next()).collect();
    assert_eq!(optional, ["nfs-common"], "{did}");
}

#[test]
fn iscsi_script_installs_nothing_when_the_programs_exist() {
    let folder = tempfile::tempdir().unwrap();
    let there = ["apt-get", "iscsiadm", "modprobe", "mount.nfs4", "systemctl"];
    let output = run(folder.path(), &there);
    assert!(output.status.success(), "{output:?}");
    assert!(!did(folder.path()).contains("apt-get"));
}

#[test]
fn iscsi_script_names_what_is_missing_and_the_fix() {
    let folder = tempfile::tempdir().unwrap();
    let output = run(folder.path(), &ALL);
    let message = String::from_utf8(output.stderr).unwrap();
    assert!(message.contains("use an image that has it"), "{message}");
    assert_ne!(output.status.code(), Some(65), "a mirror may be back soon");
    let image = tempfile::tempdir().unwrap();
    let output = run(image.path(), &[&ALL[..], &["iscsiadm"]].concat());
    assert!(output.status.success(), "{output:?}");
    assert!(message.contains("give this machine a package source"));
    fs::write(folder.path().join("sources"), "").unwrap();
    let output = run(folder.path(), &ALL);
    assert!(output.status.success(), "{output:?}");

    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("container"), "").unwrap();
    let output = run(folder.path(), &["iscsiadm", "modprobe", "systemctl"]);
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
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("sources"), "").unwrap();
        let mut there = ALL.to_vec();
        there.extend(had_rpcbind.then_some("rpcbind"));
        let output = run(folder.path(), &there);
        assert!(output.status.success(), "{output:?}");
        let did = did(folder.path());
        assert!(did.contains("install nfs-common"), "{did}");
        assert_eq!(did.contains("--now rpcbind.socket"), !had_rpcbind, "{did}");
    }
}

#[test]
fn iscsi_script_goes_on_without_a_source_for_the_nfs_client() {
    let folder = tempfile::tempdir().unwrap();
    let there = ["apt-get", "iscsiadm", "modprobe", "systemctl"];
    let output = run(folder.path(), &there);
    assert!(output.status.success(), "{output:?}");
    assert!(format!("{output:?}").contains("ReadWriteMany cannot be mounted"));
}
