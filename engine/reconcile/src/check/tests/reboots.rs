//! Tests that the check reports unsafe reboots.

use super::*;
use quorate_manifest::manifest::{Maintenance, MaintenanceWindow, SystemUpdates};
use quorate_model::call::MaintenanceReport;

#[test]
fn reboot_needs_a_drain_and_the_quorum_guard() {
    let mut manifest = three_clouds();
    manifest.spec.maintenance = Some(Maintenance {
        window: MaintenanceWindow {
            days: Vec::new(),
            start: "00:00".parse().unwrap(),
            duration: "1d".parse().unwrap(),
            utc_offset: "+00:00".parse().unwrap(),
        },
        updates: SystemUpdates::None,
    });
    let mut observed = built_cluster(&manifest);
    let machine = observed.cluster().unwrap().members[0].machine.clone();
    report_of(&mut observed, &machine).maintenance = Some(MaintenanceReport {
        reboot: true,
        ..MaintenanceReport::default()
    });
    let mut plan = plan(&desired(&manifest), &observed);
    assert_eq!(problems(&plan, &observed), [""; 0]);
    let reboot = plan.steps.last_mut().expect("it is the last step");
    assert_eq!(reboot.resource, machine.system());
    reboot.change = None;
    reboot.after.clear();
    let again = reboot.clone();
    plan.steps.push(again);
    let found = problems(&plan, &observed);
    for text in [
        "bypasses the quorum guard",
        "does not wait for drain",
        "reboots a second machine",
    ] {
        assert!(found.iter().any(|found| found.contains(text)), "{found:#?}");
    }
}
