//! Tests of the plans for machines that are waiting for maintenance.

use crate::plan::Plan;
use crate::quorum::MemberChange;
use crate::tests::{self, report_of, small_cluster, titles, view, with_version};
use quorate_manifest::manifest::{
    Maintenance, MaintenanceWindow, Manifest, SystemUpdates, Weekday,
};
use quorate_model::call::{ClusterView, MaintenanceReport, VolumeSystem};
use quorate_model::observation::Observation;
use quorate_model::resource::ResourceId;

/// The report of a machine that requires a reboot, while the window is open.
const DUE: MaintenanceReport = MaintenanceReport {
    reboot: true,
    updates: 0,
    reboot_started: false,
    opens_s: None,
};

/// Saturday, 2026-11-21, 02:00 UTC.
const OPENS_S: u64 = 1_795_226_400;

/// A cluster in its desired state, whose machines send these reports.
fn built(reports: &[(&str, MaintenanceReport)]) -> (Manifest, Observation) {
    let mut manifest = small_cluster(3, 2);
    manifest.spec.maintenance = Some(Maintenance {
        window: MaintenanceWindow {
            days: vec![Weekday::Sat],
            start: "02:00".parse().unwrap(),
            duration: "4h".parse().unwrap(),
            utc_offset: "+00:00".parse().unwrap(),
        },
        updates: SystemUpdates::Security,
    });
    let mut observed = tests::built(&manifest);
    for (machine, report) in reports {
        report_of(&mut observed, &ResourceId::new(machine)).maintenance = Some(*report);
    }
    (manifest, observed)
}

/// Makes a plan that passes the check and blocks nothing.
fn planned(manifest: &Manifest, observed: &Observation) -> Plan {
    let plan = tests::planned(manifest, observed);
    assert_eq!(plan.blocked, [], "maintenance holds nothing up");
    plan
}

fn later(plan: &Plan) -> Vec<(&str, &str)> {
    let later = plan.postponed.iter();
    later
        .map(|blocked| (blocked.resource.as_str(), blocked.reason.as_str()))
        .collect()
}

#[test]
fn one_machine_reboots_after_its_drain_and_the_others_wait() {
    let (manifest, observed) = built(&[("shop/cp/2", DUE), ("shop/w/1", DUE)]);
    let plan = planned(&manifest, &observed);
    assert_eq!(
        titles(&plan),
        [
            "drain shop/cp/2/control-plane",
            "move-leader shop/cp/2/etcd",
            "update shop/cp/2/system",
        ]
    );
    let restart = MemberChange::Restart(ResourceId::new("shop/cp/2"));
    assert_eq!(plan.steps[2].change, Some(restart));
    assert_eq!(plan.steps[2].after, [0, 1]);
    let waits = "waiting for the maintenance of shop/cp/2";
    assert_eq!(later(&plan), [("shop/w/1/system", waits)]);

    let updates = MaintenanceReport {
        reboot: false,
        updates: 3,
        ..DUE
    };
    let (manifest, observed) = built(&[("shop/w/1", updates)]);
    let plan = planned(&manifest, &observed);
    assert_eq!(
        titles(&plan),
        ["drain shop/w/1/worker", "update shop/w/1/system"]
    );
    assert_eq!(plan.steps[1].reason, "3 security updates, and a reboot");
}

#[test]
fn reboots_wait_for_the_window_and_for_the_rest_of_the_cluster() {
    let closed = MaintenanceReport {
        opens_s: Some(OPENS_S),
        ..DUE
    };
    let waits = |reports: &[(&str, MaintenanceReport)], change: fn(&mut ClusterView)| {
        let (manifest, mut observed) = built(reports);
        change(view(&mut observed));
        let plan = planned(&manifest, &observed);
        assert_eq!(titles(&plan), [""; 0]);
        plan.postponed[0].reason.clone()
    };
    assert_eq!(
        waits(&[("shop/w/1", closed)], |_| {}),
        "the maintenance window opens on Saturday at 02:00 UTC"
    );
    let broken = |cluster: &mut ClusterView| cluster.nodes[4].ready = false;
    assert_eq!(
        waits(&[("shop/w/1", DUE)], broken),
        "shop/w/2 must be healthy first"
    );
    let unhealthy = |cluster: &mut ClusterView| cluster.members[2].healthy = false;
    assert_eq!(
        waits(&[("shop/cp/1", DUE)], unhealthy),
        "etcd cannot tolerate a restart of this member now"
    );

    // A new release comes first, and drains the same nodes.
    let (manifest, observed) = built(&[("shop/w/1", DUE)]);
    let plan = planned(&with_version(&manifest, "1.36.3"), &observed);
    assert!(!titles(&plan).contains(&"update shop/w/1/system".to_owned()));
    assert_eq!(
        plan.postponed[0].reason,
        "the other changes must finish first"
    );
}

#[test]
fn interrupted_maintenance_ends_outside_of_the_window() {
    let started = MaintenanceReport {
        reboot: false,
        reboot_started: true,
        opens_s: Some(OPENS_S),
        ..DUE
    };
    for machine in ["shop/cp/1", "shop/w/2"] {
        let (manifest, observed) = built(&[("shop/w/1", DUE), (machine, started)]);
        let plan = planned(&manifest, &observed);
        assert_eq!(titles(&plan), [format!("update {machine}/system")]);
        assert_eq!(plan.postponed.len(), 1);
    }
    // Quorate has drained the node, and was killed before the reboot.
    let (manifest, mut observed) = built(&[]);
    assert_eq!(titles(&planned(&manifest, &observed)), [""; 0]);
    view(&mut observed).nodes[4].drained = true;
    let plan = planned(&manifest, &observed);
    assert_eq!(titles(&plan), ["update shop/w/2/system"]);
}

#[test]
fn reboot_waits_while_a_volume_needs_its_machine() {
    let (manifest, mut observed) = built(&[("shop/w/1", DUE)]);
    let with_replicas = |observed: &mut Observation, workers| {
        view(observed).data =
            crate::data_guard::tests::cluster(VolumeSystem::Longhorn, (2, 1), workers).data;
        planned(&manifest, observed)
    };
    let plan = with_replicas(&mut observed, "GG");
    assert_eq!(
        titles(&plan),
        ["drain shop/w/1/worker", "update shop/w/1/system"]
    );
    assert!(
        plan.steps.iter().all(|step| step.data.is_some()),
        "both ask the guard"
    );
    let plan = with_replicas(&mut observed, "GU");
    assert_eq!(plan.steps, []);
    assert!(
        plan.postponed[0]
            .reason
            .contains("shop/db would not be writable")
    );
}
