//! The scripts for egress and for firewalls, with stand-ins for systemd and the firewalls' programs.

use super::sandbox::{program, run_in};
use std::fs;
use std::path::Path;

const LIBRARIES: &str = concat!(
    include_str!("../../scripts/common.sh"),
    include_str!("../../scripts/egress.sh"),
    include_str!("../../scripts/other_firewalls.sh"),
    // Isolates the script from this computer.
    "\nPATH=$SANDBOX/bin:/usr/bin:/bin\nsystemd() { true; }\n",
    "has() { [ -x \"$SANDBOX/bin/$1\" ]; }\n",
);

/// Runs a script. Returns its output, and the mutating calls that the stand-ins received.
fn run(sandbox: &Path, script: &str) -> (String, String) {
    let text = LIBRARIES.replace("/var/lib/quorate", "$SANDBOX");
    let text = text.replace("/etc/", "$SANDBOX/etc/") + script;
    let output = run_in(sandbox, &text, &[]);
    assert!(output.status.success(), "{output:?}");
    let calls = fs::read_to_string(sandbox.join("calls")).unwrap_or_default();
    fs::write(sandbox.join("calls"), "").expect("the folder is ours");
    let printed = [output.stdout, output.stderr].concat();
    (String::from_utf8(printed).expect("text"), calls)
}

fn stand_in(sandbox: &Path, name: &str) {
    let log = r#"case "$*" in
        *is-active* | *--state*) ;;
        *--query-*) exit 1 ;;
        "show added") cat "$SANDBOX/owners" 2>/dev/null ;;
        *) echo "$*" >>"$SANDBOX/calls" ;;
    esac"#;
    program(&sandbox.join("bin").join(name), log);
}

#[test]
fn a_proxy_applies_to_downloads_and_containerd_and_is_removed_again() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    for name in ["systemctl", "containerd"] {
        stand_in(sandbox, name);
    }
    let set = "Q_HTTP_PROXY=http://proxy:3128 Q_NO_PROXY=.lan; set_proxy; proxied printenv https_proxy no_proxy";
    let restart = "daemon-reload\ntry-restart containerd.service\n";
    let printed = "http://proxy:3128\nlocalhost,127.0.0.1,.lan\n";
    assert_eq!(run(sandbox, set), (printed.to_owned(), restart.to_owned()));
    let unit = sandbox.join("etc/systemd/system/containerd.service.d/quorate-proxy.conf");
    let text = fs::read_to_string(&unit).unwrap();
    assert!(
        text.contains("\nEnvironment=https_proxy=http://proxy:3128\n"),
        "{text}"
    );
    assert_eq!(run(sandbox, set).1, "", "nothing restarts a second time");
    assert_eq!(run(sandbox, "set_proxy").1, restart);
    assert!(!unit.exists() && !sandbox.join("http-proxy").exists());
    assert_eq!(run(sandbox, "set_proxy; set_resolvers").1, "");
}

#[test]
fn a_node_restores_its_proxy_and_resolvers_if_it_loses_its_registry() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    stand_in(sandbox, "systemctl");
    let curl = r#"[ "$https_proxy" != typo ] && ! grep -rq typo "$SANDBOX/etc""#;
    program(&sandbox.join("bin/curl"), curl);
    let set = |proxy, resolvers| {
        let script = format!(
            "Q_HTTP_PROXY={proxy} Q_NO_PROXY=.lan,.corp Q_RESOLVERS={resolvers}; (set_egress) || true
            touch $var/kubernetes; cat $var/http-proxy $resolved_more"
        );
        run(sandbox, &script).0
    };
    let first = set("first", "192.0.2.1");
    for output in [set("typo", "192.0.2.1"), set("first", "typo")] {
        assert!(
            output.starts_with(&first) && output.contains("rolled back"),
            "{output}"
        );
    }
    assert_eq!(set("second", "192.0.2.1"), first.replace("first", "second"));
}

#[test]
fn resolvers_go_to_systemd_resolved() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    stand_in(sandbox, "systemctl");
    let (_, calls) = run(sandbox, "Q_RESOLVERS='192.0.2.1 192.0.2.2'; set_resolvers");
    assert_eq!(calls, "restart systemd-resolved.service\n");
    let file = sandbox.join("etc/systemd/resolved.conf.d/quorate.conf");
    assert_eq!(
        fs::read_to_string(&file).unwrap(),
        "[Resolve]\nDNS=192.0.2.1 192.0.2.2\n"
    );
    assert_eq!(run(sandbox, "set_resolvers").1, calls);
    assert!(!file.exists());
}

#[test]
fn ufw_gets_the_rules_of_the_mesh_once_and_loses_them_again() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    stand_in(sandbox, "ufw");
    let open = |port: u16, inside: &str| {
        run(
            sandbox,
            &format!("Q_PORT={port} Q_INSIDE='{inside}' Q_CLIENTS=6443/tcp; open_other_firewall"),
        )
    };
    assert_eq!(
        open(1, "quorate+"),
        (String::new(), String::new()),
        "it is not active"
    );
    fs::create_dir_all(sandbox.join("etc/ufw")).unwrap();
    fs::write(sandbox.join("etc/ufw/ufw.conf"), "ENABLED=yes\n").unwrap();
    let (output, calls) = open(1, "");
    assert!(
        output.contains("it must allow UDP port 1") && calls.is_empty(),
        "{output}{calls}"
    );
    let (output, calls) = open(1, "quorate+");
    assert!(output.contains("open 6443/tcp in it yourself"), "{output}");
    assert_eq!(calls.lines().count(), 3, "{calls}");
    assert_eq!(open(1, "quorate+").1, "");
    assert_eq!(
        open(2, "quorate+").1,
        "delete allow 1/udp\nallow 2/udp comment Quorate\n"
    );
    let removed =
        "delete allow in on quorate+\nroute delete allow in on quorate+\ndelete allow 2/udp\n";
    assert_eq!(run(sandbox, "close_other_firewall").1, removed);

    fs::write(sandbox.join("owners"), "ufw allow 1/udp comment 'VPN'\n").unwrap();
    let calls = open(1, "quorate+").1 + &run(sandbox, "close_other_firewall").1;
    assert!(
        !calls.contains("1/udp"),
        "a rule of the owner stays as it is: {calls}"
    );
}

#[test]
fn iptables_rules_of_the_owner_are_reported_and_not_changed() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    let iptables = r#"[ "$2" = -S ] || echo "$*" >>"$SANDBOX/calls"; cat "$SANDBOX/$3""#;
    program(&sandbox.join("bin/iptables"), iptables);
    let reject = "-A FORWARD -j REJECT --reject-with icmp-host-prohibited";
    let accept = "-A FORWARD -i quorate+ -j ACCEPT";
    for (rules, is_reported) in [
        ([reject, accept], true),
        ([accept, reject], false),
        (["-P FORWARD ACCEPT", ""], false),
    ] {
        fs::write(sandbox.join("FORWARD"), rules.join("\n")).unwrap();
        let (output, calls) = run(sandbox, "Q_PORT=1 Q_INSIDE=quorate+; open_other_firewall");
        assert_eq!(
            output.contains("can block the cluster"),
            is_reported,
            "{output}"
        );
        assert_eq!(calls, "");
    }
}

const ACCESS: &str = concat!(
    include_str!("../../scripts/access.sh"),
    include_str!("../../scripts/set_access.sh"),
    "ssh_ports() { echo 22; }; Q_LATER= Q_KEYS_SET=\n",
    "mkdir -p \"$SANDBOX/etc\"; echo only-ssh >\"$first_filter\"\n",
);

#[test]
fn a_machine_without_a_provider_firewall_is_never_left_unfiltered() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    let output_of = |script: &str| run(sandbox, &format!("{ACCESS}{script}")).0;
    let store = "Q_RULES='fib daddr accept\nct state established accept\ndrop'; (store_next)";
    let refusal = output_of(&format!("{store} || echo $?"));
    assert!(
        refusal.starts_with("65\n") && refusal.contains("supports nftables"),
        "{refusal}"
    );

    program(&sandbox.join("bin/nft"), "cat");
    let rules = output_of(&format!("{store}; cat \"$access/next/rules\""));
    assert_eq!(rules, "ct state established accept\nfib daddr drop\ndrop\n");
    let loaded = output_of("revert_access \"$(cat \"$access/next/trial\")\"");
    assert!(loaded.ends_with("only-ssh\n"), "{loaded}");
}

#[test]
fn firewalld_trusts_the_mesh_now_and_after_a_reboot() {
    let dir = tempfile::tempdir().unwrap();
    let sandbox = dir.path();
    stand_in(sandbox, "firewall-cmd");
    let (_, calls) = run(
        sandbox,
        "Q_PORT=1 Q_INSIDE=quorate+ Q_CLIENTS=; open_other_firewall",
    );
    let rules = [
        "--add-port=1/udp",
        "--zone=trusted --add-interface=quorate+",
    ];
    let added = rules
        .map(|rule| format!("-q {rule}\n-q --permanent {rule}\n"))
        .concat();
    assert_eq!(calls, added);
    assert_eq!(
        run(sandbox, "close_other_firewall").1,
        added.replace("--add-", "--remove-")
    );
}
