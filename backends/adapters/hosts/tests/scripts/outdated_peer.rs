//! `scripts/probe.sh`: a peer from an earlier release is set up again only where it would otherwise fail.

use super::sandbox::{part, run_in, sandbox_with};

const PROBE: &str = include_str!("../../scripts/probe.sh");

/// Runs the probe's function `peer_is_outdated` on a machine with these files.
fn is_outdated(files: &[(&str, &str)]) -> bool {
    let function = part(PROBE, "peer_is_outdated() {", "\n}\n")
        .replace(" /etc/", " etc/")
        .replace(" /run/", " run/");
    let script = format!("access=. mesh=.\n{function}\n}}\npeer_is_outdated");
    let dir = sandbox_with(files);
    run_in(dir.path(), &script, &[]).status.success()
}

#[test]
fn an_old_filter_is_outdated_only_where_it_closes_the_resolver() {
    let old = "chain metadata {\nip daddr 169.254.169.254 drop\n";
    let new = "chain metadata {\nip daddr 169.254.169.254 udp dport 53 accept\n";
    for (resolver, rules, outdated) in [
        ("169.254.169.254", old, true),
        ("169.254.169.254", new, false),
        ("169.254.169.254", "chain outside {", false),
        ("192.0.2.53", old, false),
    ] {
        let servers = format!("nameserver {resolver}\n");
        let files = [
            ("run/systemd/resolve/resolv.conf", &*servers),
            ("rules", rules),
        ];
        assert_eq!(is_outdated(&files), outdated, "{resolver}: {rules}");
    }
}

#[test]
fn an_old_script_for_boots_is_outdated_only_under_apparmor() {
    let profile = ("etc/apparmor.d/wg", "");
    let old = ("up.sh", "wg set quorate0 private-key key");
    let new = ("up.sh", include_str!("../../scripts/mesh_up.sh"));
    assert!(is_outdated(&[profile, old]));
    assert!(!is_outdated(&[profile, new]));
    assert!(!is_outdated(&[old]));
}
