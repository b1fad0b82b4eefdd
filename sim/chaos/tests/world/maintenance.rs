//! Machines that require a reboot are rebooted one at a time, once, and only in the maintenance window.

use crate::inputs::{THREE_CLOUDS, load_manifest};
use crate::worlds::{KEEP, has_exited, new_world};
use quorate_manifest::manifest::{Maintenance, MaintenanceWindow, SystemUpdates};
use quorate_manifest::quorum::quorum;
use quorate_manifest::time::{Span, Time};
use quorate_model::resource::ResourceId;
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_reconcile::engine::Mode;
use quorate_reconcile::seam::EngineExit;
use quorate_world::world::{CrashPoint, SimWorld};
use std::sync::Arc;

/// The time at which the maintenance window opens.
const OPENS: Time = Time(3_600 * 1_000_000_000);

/// Returns a cluster one minute before its window opens, and its machines.
fn built(seed: u64) -> (SimWorld, Vec<ResourceId>) {
    let mut manifest = load_manifest(THREE_CLOUDS);
    manifest.spec.maintenance = Some(Maintenance {
        window: MaintenanceWindow {
            days: Vec::new(),
            start: "01:00".parse().unwrap(),
            duration: "4h".parse().unwrap(),
            utc_offset: "+00:00".parse().unwrap(),
        },
        updates: SystemUpdates::None,
    });
    let manifest = Arc::new(manifest);
    let topology = Topology::resolve(&manifest, &TopologyInputs::default()).unwrap();
    let machines = topology.nodes.iter().map(|node| node.id.clone()).collect();
    let mut world = new_world(manifest, seed, KEEP);
    world.start_orchestrator();
    world.run(Time(OPENS.0 - 60 * 1_000_000_000));
    assert!(world.converged_at().is_some(), "{:#?}", world.notes());
    (world, machines)
}

/// Runs until no machine requires a reboot and all nodes are schedulable.
fn complete(world: &mut SimWorld, machines: &[ResourceId]) {
    let at_rest = |world: &SimWorld| {
        let needs_reboot = |machine| world.boots(machine).is_none_or(|(_, is_due)| is_due);
        let nodes = world.kube().node_statuses();
        !world.is_changing()
            && world.nodes_ready()
            && nodes.iter().all(|node| node.schedulable)
            && !machines.iter().any(needs_reboot)
    };
    world.run_until(OPENS + Span::from_secs(4 * 3_600), at_rest);
    assert!(at_rest(world), "{:#?}", world.notes());
    assert_eq!(world.monitor().replaced(), []);
    assert_eq!(world.monitor().violations(), []);
}

fn boots(world: &SimWorld, machines: &[ResourceId]) -> Vec<u32> {
    let boots = machines.iter().map(|machine| world.boots(machine));
    boots.map(|boots| boots.expect("it exists").0).collect()
}

#[test]
fn machines_reboot_one_by_one_in_the_window_and_etcd_keeps_its_quorum() {
    let (mut world, machines) = built(1);
    let before = boots(&world, &machines);
    for machine in &machines {
        world.require_reboot(machine);
    }
    // While the window is closed, pending reboots do not keep `apply` from converging.
    world.stop_orchestrator();
    world.set_mode(Mode::Apply);
    world.start_orchestrator();
    world.run_until(OPENS, has_exited);
    assert_eq!(world.engine_exit(), Some(&EngineExit::Converged));
    assert_eq!(boots(&world, &machines), before);

    world.set_mode(KEEP);
    world.start_orchestrator();
    let begin = world.now();
    complete(&mut world, &machines);
    let once: Vec<u32> = before.iter().map(|boots| boots + 1).collect();
    assert_eq!(boots(&world, &machines), once);
    for (at, voters, healthy) in world.monitor().quorum() {
        let enough = *at <= begin || *healthy >= quorum(*voters);
        assert!(enough, "{healthy} of {voters} voters at {at:?}");
    }
}

#[test]
fn machines_reboot_once_although_the_orchestrator_is_killed() {
    let (mut world, machines) = built(2);
    let worker = machines.iter().find(|id| id.as_str().contains("workers"));
    let rebooting = [machines[0].clone(), worker.expect("there is one").clone()];
    for machine in &rebooting {
        world.require_reboot(machine);
    }
    let before = boots(&world, &rebooting);
    let once: Vec<u32> = before.iter().map(|boots| boots + 1).collect();
    let entries = world.journal().len() as u32;
    for entry in 1..=12 {
        let mut world = world.clone();
        world.crash_at(CrashPoint {
            entry: entries + entry,
            durable: entry % 2 == 0,
        });
        complete(&mut world, &machines);
        // Whatever state the next orchestrator finds, it does not repeat a reboot.
        world.run(world.now() + Span::from_secs(180));
        assert_eq!(boots(&world, &rebooting), once, "killed at entry {entry}");
    }
}
