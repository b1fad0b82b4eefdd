//! Updates and reboots.

use crate::interruptions::interrupted;
use crate::model::Machine;
use crate::procedures::*;
use quorate_manifest::time::Span;
use quorate_node::{MaintenanceStage, NodeResult, paths};

fn stage(machine: &mut Machine) -> MaintenanceStage {
    let manifest = manifest(VERSION);
    let found = run(quorate_node::maintenance_stage(node(machine, &manifest)));
    found.unwrap().value
}

fn start_reboot(machine: &mut Machine) -> NodeResult {
    let manifest = manifest(VERSION);
    let session = node(machine, &manifest);
    run(quorate_node::start_maintenance(session, true)).map(drop)
}

#[test]
fn a_machine_reboots_once_through_every_interruption() {
    let manifest = manifest(VERSION);
    let mut start = worker(&manifest);
    assert_eq!(stage(&mut start), MaintenanceStage::Idle);
    start.require_reboot();
    assert_eq!(stage(&mut start), MaintenanceStage::Due);
    let mut all = interrupted(&start, start_reboot);
    all.push(("undisturbed".to_owned(), start));
    for (case, mut machine) in all {
        for _ in 0..3 {
            if matches!(
                stage(&mut machine),
                MaintenanceStage::Due | MaintenanceStage::Started
            ) {
                start_reboot(&mut machine).unwrap();
            }
            machine.pass_time(Span::from_secs(5));
        }
        assert!(
            machine.has_boot("2") && !machine.requires_reboot(),
            "{case}"
        );
        let session = node(&mut machine, &manifest);
        run(quorate_node::finish_maintenance(session)).unwrap();
        assert_eq!(stage(&mut machine), MaintenanceStage::Idle, "{case}");
    }
}

#[test]
fn a_machine_whose_updates_have_changed_nothing_does_not_reboot() {
    let mut machine = worker(&manifest(VERSION));
    start_reboot(&mut machine).unwrap();
    machine.pass_time(Span::from_secs(5));
    assert!(machine.has_boot("1") && !machine.files().exists(paths::REBOOTING));
}

/// The script of earlier releases wrote these lines.
#[test]
fn a_maintenance_that_a_script_has_started_is_finished() {
    for (marker, boot) in [
        ("1/1 installs 00ff\n", "2"),
        ("1/1 reboots 00ff\n", "2"),
        ("0/1 reboots 00ff\n", "1"),
    ] {
        let mut machine = worker(&manifest(VERSION));
        machine.put("/var/lib/quorate/rebooting", marker);
        start_reboot(&mut machine).unwrap();
        machine.pass_time(Span::from_secs(5));
        let rebooted = MaintenanceStage::Rebooted(boot.to_owned());
        assert_eq!(stage(&mut machine), rebooted, "{marker}");
    }
}
