//! Follows the advice about volumes and etcd: changes the observation as the user's action would, and runs the planner.

use super::*;
use quorate_model::call::{ClusterView, Verb};
use quorate_model::resource::ResourceId;
use serde_json::json;

const WORKER: &str = "shop/workers/1";

/// A healthy cluster with Ceph and fencing, whose workers 1 and 4 share a zone.
fn with_ceph() -> Status {
    let file = include_str!("../../../../../../scenarios/manifests/ceph-zones.yaml");
    let file = file.replace("  storage:", "  failover: { volumes: true }\n  storage:");
    let mut manifest = quorate_manifest::manifest::load(file.as_bytes(), None)
        .manifest
        .unwrap();
    manifest.spec.node_pools[1].count = Some(6);
    let topology = Topology::resolve(&Arc::new(manifest), &TopologyInputs::default());
    let desired = Desired::of(Arc::new(topology.unwrap()));
    Status {
        observed: Observation::as_desired(&desired),
        desired,
        rows: Vec::new(),
        mesh: Vec::new(),
        plan: Plan::default(),
        scaling: ScalingStatus::default(),
        health: ClusterHealth::default(),
        observed_ms: 0,
        unfinished: Vec::new(),
    }
}

fn cluster(status: &mut Status) -> &mut ClusterView {
    status.observed.cluster.as_mut().unwrap().as_mut().unwrap()
}

fn has_note(status: &Status, words: &str) -> bool {
    let notes = collect_notes(status, true);
    [notes.problems, notes.warnings]
        .concat()
        .join("\n")
        .contains(words)
}

fn plans_step(status: &Status, title: &str) -> bool {
    let steps = plan(&status.desired, &status.observed).steps;
    steps.iter().any(|step| step.title() == title)
}

fn set_ready(status: &mut Status, ready: bool) {
    let mut nodes = cluster(status).nodes.iter_mut();
    nodes
        .find(|it| it.machine.as_str() == WORKER)
        .unwrap()
        .ready = ready;
}

#[test]
fn blocked_volumes_move_when_their_machine_is_powered_off_or_gone() {
    let (mut status, worker) = (with_ceph(), ResourceId::new(WORKER));
    let detach = "detach shop/workers/1/volumes";
    let writers = &mut cluster(&mut status).data.writers;
    writers.insert(worker.clone(), ["db/data-0".to_owned()].into());
    set_ready(&mut status, false);
    assert!(has_note(&status, "Repair its kubelet") && !plans_step(&status, detach));
    set_ready(&mut status, true);
    assert!(!has_note(&status, "Volumes blocked"));

    set_ready(&mut status, false);
    status
        .observed
        .machines
        .insert(worker.clone(), Err(timeout_error()));
    assert!(has_note(&status, "Power it off there") && !plans_step(&status, detach));
    let mut listed = status.observed.providers.values_mut().flatten().flatten();
    let machine = listed.find(|it| it.id == worker).unwrap();
    (machine.state, machine.powered_off) = (MachineState::Stopped, true);
    assert!(has_note(&status, "is off: the next plan") && plans_step(&status, detach));

    for list in status.observed.providers.values_mut().flatten() {
        list.retain(|it| it.id != worker);
    }
    assert!(has_note(&status, "is gone: the next plan") && plans_step(&status, detach));
}

#[test]
fn apply_moves_the_monitor_that_the_status_names() {
    let mut status = with_ceph();
    let data = |monitors: [u32; 3], to_move: Option<&str>| {
        let replica =
            |number: u32| json!({"machine": format!("shop/workers/{number}"), "state": "good"});
        json!({"engine": "rook-ceph", "details": {"monitor_to_move": to_move}, "volumes": [
            {"system": "ceph-monitors", "name": "monitors", "claims": [], "bytes": 0, "wanted": 3,
             "needed": 2, "copies": monitors.map(replica)}]})
    };
    cluster(&mut status).data = serde_json::from_value(data([1, 2, 4], Some(WORKER))).unwrap();
    assert!(has_note(
        &status,
        "`apply` moves the monitor on shop/workers/1"
    ));
    assert!(plans_step(&status, "update shop/workers/1/monitor"));
    cluster(&mut status).data = serde_json::from_value(data([2, 3, 4], None)).unwrap();
    assert!(!has_note(&status, "Ceph does not survive"));
}

#[test]
fn apply_replaces_a_failed_member_where_restore_refuses() {
    let status = status_after(|seen, [lost, _]| {
        seen.machines.remove(&lost.id);
        for list in seen.providers.values_mut().flatten() {
            list.retain(|it| it.id != lost.id);
        }
        let cluster = seen.cluster.as_mut().unwrap().as_mut().unwrap();
        for member in &mut cluster.members {
            member.healthy = member.machine != lost.id;
        }
        for node in &mut cluster.nodes {
            node.ready = node.machine != lost.id;
        }
    });
    assert!(has_note(&status, "etcd: 2/3"));
    let steps = plan(&status.desired, &status.observed).steps;
    for verb in [Verb::RemoveMember, Verb::AddLearner, Verb::Promote] {
        assert!(steps.iter().any(|it| it.verb == verb), "{verb:?}");
    }
}
