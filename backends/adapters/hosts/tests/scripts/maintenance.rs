//! `scripts/maintain.sh` with a stand-in for apt: reporting a machine's state, installing updates, and rebooting.

use super::sandbox::{run_in, sandbox_with, stdout_of};
use quorate_testing::{wait_until, write_program};
use std::fs;
use std::path::Path;

const SCRIPT: &str = concat!(
    include_str!("../../scripts/common.sh"),
    // Isolates the script from this computer.
    "\netc=$SANDBOX/etc\nvar=$SANDBOX/var\n",
    include_str!("../../scripts/packages.sh"),
    include_str!("../../scripts/updates.sh"),
    include_str!("../../scripts/maintain.sh"),
);

/// Lists one Debian security update and one third-party update, until an installation has run.
const APT: &str = r#"#!/bin/sh
case " $* " in
*" -s "*)
    [ ! -e "$SANDBOX/newer" ] || exit 0
    echo 'Inst libssl3 [3.0.11-1] (3.0.13-1 Debian-Security:12/stable-security [amd64])'
    echo 'Inst tool [1.0] (1.1 Somebody:12/stable [amd64])'
    ;;
*" --download-only "*) ;;
*" install "*)
    echo "$*" >>"$SANDBOX/installed"
    : >"$SANDBOX/newer"
    echo changed >>"$SANDBOX/dpkg/status"
    ;;
esac
"#;

const SYSTEMCTL: &str = "#!/bin/sh\necho \"$*\" >>\"$SANDBOX/reboots\"\n";

/// Runs the script, and returns the words that it prints.
fn maintain(sandbox: &Path, action: &str) -> Vec<String> {
    let here = sandbox.display().to_string();
    let script = SCRIPT
        .replace("/proc/sys/kernel/random/boot_id", &format!("{here}/boot"))
        .replace("/run/reboot-required", &format!("{here}/required"))
        .replace("/var/lib/dpkg", &format!("{here}/dpkg"));
    let variables = [
        ("Q_DO", action),
        ("Q_UPDATES", "security"),
        ("Q_OWNER", "o"),
    ];
    let output = stdout_of(run_in(sandbox, &script, &variables));
    output.split_whitespace().map(str::to_owned).collect()
}

/// Waits until the file has at least `expected` lines, and returns the number of lines.
fn count(file: &Path, expected: usize) -> usize {
    let lines = || fs::read_to_string(file).unwrap_or_default().lines().count();
    wait_until("the lines are written", || lines() >= expected);
    lines()
}

#[test]
fn machine_installs_security_updates_and_reboots() {
    let dir = sandbox_with(&[
        ("etc/owner", "o\n"),
        ("dpkg/status", "old\n"),
        ("boot", "first\n"),
    ]);
    let sandbox = dir.path();
    fs::create_dir(sandbox.join("var")).unwrap();
    write_program(&sandbox.join("bin/apt-get"), APT);
    // Skip the pause that lets a real machine send its response.
    write_program(&sandbox.join("bin/sleep"), "#!/bin/sh\n");
    write_program(&sandbox.join("bin/systemctl"), SYSTEMCTL);
    let reboots = sandbox.join("reboots");

    let before = maintain(sandbox, "look");
    assert!(before[0].starts_with("first/"), "{before:?}");
    assert_eq!(before[2..], ["no", "0"]);

    assert_eq!(maintain(sandbox, "install"), ["installed"]);
    let installed = fs::read_to_string(sandbox.join("installed")).unwrap();
    assert!(installed.ends_with("install libssl3\n"), "{installed}");
    fs::write(sandbox.join("required"), "").unwrap();
    let after = maintain(sandbox, "look");
    assert!(after[0] == before[0] && after[1] != before[1] && after[2] == "yes");
    assert_eq!(count(&reboots, 0), 0);

    maintain(sandbox, "reboot");
    assert_eq!(count(&reboots, 1), 1);

    write_program(&sandbox.join("bin/apt-get"), "#!/bin/sh\nexit 100\n");
    assert_eq!(maintain(sandbox, "install"), [""; 0]);
}
