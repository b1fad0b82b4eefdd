//! A machine rolls back host settings that fail, make it unhealthy, or are not confirmed.

use super::*;

fn settings(version: u8, extra_file: &str) -> HostSettingsSource {
    source_for_pool(json!({
        "files": [{"path": "/etc/motd", "content": version.to_string()}, {"path": extra_file, "content": ""}],
        "sysctls": {"vm.a": version},
    }))
}

fn with_first_settings() -> MachineDirectory {
    let machine = MachineDirectory::new();
    machine.write("etc/motd", "original");
    machine.write("proc/sys/vm/a", "0\n");
    machine.apply(&settings(1, "/etc/first")).unwrap();
    machine
}

fn assert_first_settings(machine: &MachineDirectory) {
    assert_eq!(machine.changes(&settings(1, "/etc/first")), None);
    assert_eq!(machine.read("proc/sys/vm/a").unwrap(), "1\n");
    assert_eq!(
        machine.read("etc/sysctl.d/zz-quorate-pool.conf").unwrap(),
        "vm.a = 1\n"
    );
    assert_eq!(machine.read("etc/second"), None);
    assert_eq!(machine.read("etc/breaks"), None);
}

/// Starts a trial, and returns its ID.
fn start_trial(machine: &MachineDirectory, source: &HostSettingsSource) -> String {
    machine.run_with_stand_ins(trial(source).update).unwrap();
    let id = machine.read("var/lib/quorate/host-settings-trial/id");
    id.unwrap().trim().to_owned()
}

fn run_rollback_script(machine: &MachineDirectory, argument: &str) {
    let script = "var/lib/quorate/host-settings-rollback.sh";
    let mut shell = Command::new("sh");
    shell.arg(machine.0.path().join(script)).arg(argument);
    assert!(shell.status().unwrap().success());
}

#[test]
fn settings_that_harm_the_node_are_rolled_back_and_not_applied_again() {
    let machine = with_first_settings();
    let error = machine.apply(&settings(2, "/etc/breaks")).unwrap_err();
    assert!(error.contains("\"the node is Ready\" failed"), "{error}");
    assert_first_settings(&machine);

    // A check that already fails is ignored, so only the record of the rejection can stop this attempt.
    machine.write("etc/breaks", "");
    assert!(machine.apply(&settings(2, "/etc/breaks")).is_err());
    fs::remove_file(machine.write("var/lib/quorate/host-settings-result", "")).unwrap();
    machine.apply(&settings(2, "/etc/breaks")).unwrap();
    machine.apply(&source_for_pool(json!({}))).unwrap();
    assert_eq!(machine.read("etc/motd").unwrap(), "original");
}

#[test]
fn only_the_timer_of_the_current_trial_rolls_it_back() {
    let (machine, second) = (with_first_settings(), settings(2, "/etc/second"));
    let interrupted = start_trial(&machine, &settings(3, "/etc/second"));
    let current = start_trial(&machine, &second);
    run_rollback_script(&machine, &interrupted);
    assert_eq!(machine.read("etc/motd").unwrap(), "2");
    run_rollback_script(&machine, &current);
    assert_first_settings(&machine);

    let confirm = || {
        machine
            .run_with_stand_ins(trial(&second).confirmation(false))
            .unwrap()
    };
    assert_eq!(confirm(), "wants repetition\n");
    let confirmed = start_trial(&machine, &second);
    assert_eq!([confirm(), confirm()], ["", ""]);
    run_rollback_script(&machine, &confirmed);
    assert_eq!(machine.changes(&second), None);
}

#[test]
fn a_reboot_or_a_failure_ends_the_trial() {
    let machine = with_first_settings();
    start_trial(&machine, &settings(2, "/etc/second"));
    run_rollback_script(&machine, "early");
    assert_eq!(machine.read("etc/motd").unwrap(), "1");
    run_rollback_script(&machine, "");
    assert_first_settings(&machine);

    let misspelled = source_for_pool(json!({"sysctls": {"vm.typo": 1}}));
    assert!(machine.apply(&misspelled).is_err());
    assert_first_settings(&machine);
}

#[test]
fn a_file_that_would_end_forwarding_at_boot_is_rejected() {
    let machine = MachineDirectory::new();
    machine.write("var/lib/quorate/sysctls", "net.ipv4.ip_forward 1\n");
    let from = machine.write("local", "vm.a = 1\r\nnet.ipv4.ip_forward = 0\r\n");
    let apply = |path| {
        machine.apply(&source_for_pool(
            json!({"files": [{"path": path, "from": from}]}),
        ))
    };
    let error = apply("/etc/sysctl.d/99-cis.conf").unwrap_err();
    assert!(
        error.contains("would change net.ipv4.ip_forward"),
        "{error}"
    );
    assert_eq!(machine.read("etc/sysctl.d/99-cis.conf"), None);
    apply("/etc/sysctl.d/10-cis.conf").unwrap();
}
