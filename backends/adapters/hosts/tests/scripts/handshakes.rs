//! `scripts/handshakes.sh` on machines where `wg` works, and where it fails.

use std::process::{Command, Output};

fn run_with(wg: &str) -> Output {
    let common = include_str!("../../scripts/common.sh");
    let handshakes = include_str!("../../scripts/handshakes.sh");
    let script = format!("{common}\nwg() {{ {wg}; }}\n{handshakes}");
    Command::new("sh").args(["-c", &script]).output().unwrap()
}

#[test]
fn handshakes_are_printed_without_the_private_key() {
    let output = run_with("echo secret; echo key none none none 0");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{output:?}");
    let peers: Vec<_> = printed.lines().skip(1).collect();
    assert_eq!(peers, ["live-peer key none none none 0"]);
}

#[test]
fn failure_of_wg_is_not_an_empty_list_of_handshakes() {
    let output = run_with("echo Unable to access interface >&2; return 1");
    assert!(!output.status.success(), "{output:?}");
}
