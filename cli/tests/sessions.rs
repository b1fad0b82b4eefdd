//! Follows the advice of messages that are no findings.
//!
//! Each script in `sessions/` does what a user would: it provokes a message, reads its advice, follows it, and
//! runs the command again. It has a simulated cloud and the stand-in for ssh. `common.sh` has their functions.

use crate::killed_applies::clouds::SimulatedClouds;
use std::path::Path;
use std::process::Command;

fn assert_succeeds(session: &str) {
    let clouds = SimulatedClouds::of(&["aws"], 1, "faults: []");
    let (dir, program) = (clouds.dir(), clouds.command(&[]));
    let ssh = include_str!("stopped_machines/ssh.sh");
    quorate_testing::write_program(&dir.join("bin/ssh"), ssh);
    std::os::unix::fs::symlink(program.get_program(), dir.join("bin/quorate")).unwrap();
    std::fs::write(dir.join("clouds"), clouds.addresses().next().unwrap()).unwrap();
    let scripts = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/sessions");
    let output = Command::new("bash")
        .arg(scripts.join(session))
        .current_dir(dir)
        .env_clear()
        .envs(program.get_envs().filter_map(|it| Some((it.0, it.1?))))
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
}

#[test]
fn advice_on_options_helps() {
    assert_succeeds("options.sh");
}

#[test]
fn advice_on_tables_helps() {
    assert_succeeds("tables.sh");
}

#[test]
fn advice_on_state_helps() {
    assert_succeeds("state.sh");
}

#[test]
fn advice_on_servers_helps() {
    assert_succeeds("servers.sh");
}

#[test]
fn advice_on_credentials_helps() {
    assert_succeeds("credentials.sh");
}

#[test]
fn advice_on_renames_helps() {
    assert_succeeds("renames.sh");
}
