//! `scripts/install_failover.sh` replaces and restores the agent, with stand-ins for systemd.

use super::sandbox::run_in;
use std::fs;
use std::path::Path;

/// An agent is a script that prints its name, which tells the stand-ins how it behaves.
const SCRIPT: &str = concat!(
    include_str!("../../scripts/common.sh"),
    r#"
    opt=$PWD var=$PWD/var
    for name in check_prepared systemd has sleep set_selinux_label select_proxy remove_proxy hide_from_agent; do eval "$name() { :; }"; done
    ss() { [ "$(cat running)" = deaf ] || echo quorate-failover; }
    systemctl() {
        case $* in
        restart* | start*) "$failover_program" >running; echo "$1" >>starts ;;
        show*) if [ "$(cat running)" = crashing ]; then echo MainPID=0; else echo MainPID=7; fi ;;
        *is-active*) [ -e running ] ;;
        esac
    }
    printf '#!/bin/sh\necho %s\n[ %s != foreign ]\n' "$AGENT" "$AGENT" >given
    mkdir -p programs
    gzip <given >"programs/agent-$(sha256 <given).gz"
    Q_PROGRAMS=$(printf 'other 0\n%s %s' "$(uname -m)" "$(sha256 <given)")
    Q_ROLE=agent Q_PRINT=1 Q_PORT=7445 Q_SETTINGS=$AGENT Q_USES_API=yes Q_SERVICES= standby_home= standby_data=
    "#,
    include_str!("../../scripts/programs.sh"),
    include_str!("../../scripts/failover_lib.sh"),
    "\nfailover_unit=$PWD/unit identity_unit=$PWD/identity\n",
    include_str!("../../scripts/install_failover.sh"),
);

/// Returns the error message, which is empty on success.
fn install(machine: &Path, agent: &str, update: &str) -> String {
    let output = run_in(machine, SCRIPT, &[("AGENT", agent), ("Q_UPDATE", update)]);
    let is_silent = output.stderr.is_empty();
    assert_eq!(output.status.success(), is_silent, "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

fn read(machine: &Path, name: &str) -> String {
    fs::read_to_string(machine.join(name))
        .unwrap()
        .trim()
        .to_owned()
}

#[test]
fn only_an_update_or_a_repair_replaces_the_binary() {
    let dir = tempfile::tempdir().unwrap();
    let machine = dir.path();
    for (agent, update, running) in [
        ("one", "", "one"),
        ("two", "", "one"),
        ("two", "yes", "two"),
    ] {
        assert_eq!(install(machine, agent, update), "");
        assert_eq!(read(machine, "running"), running);
        assert_eq!(read(machine, "var/failover.json"), agent);
    }
    assert_eq!(read(machine, "starts"), "restart\nstart\nrestart");
    fs::remove_file(machine.join("running")).unwrap();
    assert_eq!(install(machine, "three", ""), "");
    assert_eq!(read(machine, "running"), "three");
}

#[test]
fn an_agent_that_does_not_start_leaves_the_machine_as_it_was() {
    for (agent, advice) in [
        ("foreign", "set --agent"),
        ("deaf", "was restored"),
        ("crashing", "was restored"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let machine = dir.path();
        let state = || {
            [
                "running",
                "unit",
                "identity",
                "var/failover",
                "var/failover.json",
            ]
            .map(|it| read(machine, it))
        };
        assert_eq!(install(machine, "old", ""), "");
        let before = state();
        assert!(install(machine, agent, "yes").contains(advice), "{agent}");
        let starts = read(machine, "starts");
        assert!(install(machine, agent, "yes").contains(advice), "{agent}");
        assert_eq!((state(), read(machine, "starts")), (before, starts));
        assert_eq!(install(machine, "fixed", "yes"), "");
        assert_eq!(read(machine, "running"), "fixed");
    }
}
