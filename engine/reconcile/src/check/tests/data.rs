//! Tests that the check reports plans that endanger data.

use super::*;
use crate::engine::Preview;
use crate::plan::WaitCondition;
use quorate_fixtures::with_data;
use quorate_model::call::{ApiError, ErrorClass, VolumeReplicaState};

fn with_ceph(change: impl FnOnce(&mut Manifest)) -> Arc<Manifest> {
    let mut manifest = with_data(Some("rook-ceph"), &[("w", 3)]);
    change(&mut manifest);
    Arc::new(manifest)
}

/// Plans a change of the manifest, damages the plan, and returns its problems.
fn problems(change: fn(&mut Manifest), damage: impl FnOnce(&mut Plan, &mut Observation)) -> String {
    let mut observed = Observation::as_desired(&desired(&with_ceph(|_| {})));
    let preview = Preview::of(&with_ceph(change), &observed).unwrap();
    assert_eq!(preview.problems, []);
    let mut plan = preview.plan;
    damage(&mut plan, &mut observed);
    let policy = Policy {
        declared: 1,
        ..POLICY
    };
    let found = check(&plan, &observed, VERSION, &policy);
    let texts: Vec<_> = found.into_iter().map(|problem| problem.text).collect();
    texts.join("\n")
}

fn replace(manifest: &mut Manifest) {
    manifest.spec.node_pools[1].machine_type = Some("cx53".to_owned());
}

fn upgrade(manifest: &mut Manifest) {
    let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
    (kubernetes.version, kubernetes.upgrade.max_surge) = ("1.36.1".to_owned(), 0);
}

fn step<'a>(plan: &'a mut Plan, title: &str) -> &'a mut Step {
    plan.steps
        .iter_mut()
        .find(|step| step.title() == title)
        .expect(title)
}

#[test]
fn check_refuses_deletions_that_do_not_wait_for_replicas() {
    let found = problems(replace, |plan, _| {
        for step in plan
            .steps
            .iter_mut()
            .filter(|step| step.until == Some(WaitCondition::Evacuated))
        {
            step.until = None;
        }
    });
    assert!(
        found.contains("delete shop/w/2 is refused: without this node"),
        "{found}"
    );
    assert!(
        found.contains("delete shop/w/3 is refused: the node has the last replica"),
        "{found}"
    );
}

#[test]
fn check_refuses_concurrent_steps_on_machines_with_replicas() {
    let found = problems(replace, |plan, _| {
        step(plan, "evacuate shop/w/2/storage").after.clear()
    });
    assert!(
        found.contains("affects volume replicas, but does not wait for delete shop/w/1"),
        "{found}"
    );
    let found = problems(upgrade, |plan, _| {
        let drained = find_title(plan, "drain shop/w/1/worker");
        let upgraded = find_title(plan, "update shop/w/1/worker");
        let next = &mut step(plan, "drain shop/w/2/worker").after;
        next.retain(|before| *before != upgraded);
        next.push(drained);
    });
    assert!(
        found.contains("does not wait for update shop/w/1/worker"),
        "{found}"
    );
}

fn find_title(plan: &Plan, title: &str) -> u32 {
    plan.steps
        .iter()
        .position(|step| step.title() == title)
        .expect(title) as u32
}

#[test]
fn check_refuses_a_drain_that_stops_writes() {
    let found = problems(upgrade, |_, observed| {
        let view = observed.cluster.as_mut().unwrap().as_mut().unwrap();
        view.data.volumes[0].replicas[2].state = VolumeReplicaState::Unknown;
    });
    assert!(
        found.contains("drain shop/w/1/worker is refused: without this node"),
        "{found}"
    );
}

#[test]
fn check_refuses_a_step_that_bypasses_the_guard() {
    let found = problems(replace, |plan, _| step(plan, "delete shop/w/1").data = None);
    assert_eq!(found, "delete shop/w/1 bypasses the data guard");
}

#[test]
fn check_refuses_to_delete_a_worker_while_the_cluster_is_unreachable() {
    let found = problems(replace, |_, observed| {
        observed.cluster = Some(Err(ApiError::new(ErrorClass::Retryable, "no leader")));
    });
    assert!(
        found.contains("delete shop/w/1 may destroy the last replica"),
        "{found}"
    );
}

#[test]
fn check_requires_the_drain_of_a_ready_node_without_ssh() {
    let found = problems(replace, |plan, observed| {
        observed.machines.remove(&ResourceId::new("shop/w/1"));
        step(plan, "drain shop/w/1/worker").verb = Verb::Await;
    });
    assert!(
        found.contains("delete shop/w/1 does not wait for drain"),
        "{found}"
    );
}

#[test]
fn volumes_move_only_with_a_proof_that_follows_the_eviction() {
    use quorate_manifest::manifest::Failover;
    use quorate_model::call::MachineState;
    let failover = Failover {
        endpoints: false,
        relays: false,
        degraded: false,
        pods: false,
        volumes: true,
    };
    let manifest = with_ceph(|it| it.spec.failover = Some(failover));
    let machine = ResourceId::new("shop/w/1");
    let planned = |state, powered_off| {
        let mut observed = Observation::as_desired(&desired(&manifest));
        let unreachability = ApiError::new(ErrorClass::Retryable, "no ssh");
        observed
            .machines
            .insert(machine.clone(), Err(unreachability));
        let mut listed = observed.providers.values_mut().flatten().flatten();
        let listed = listed.find(|it| it.id == machine).unwrap();
        (listed.state, listed.powered_off) = (state, powered_off);
        let cluster = observed.cluster.as_mut().unwrap().as_mut().unwrap();
        for node in cluster.nodes.iter_mut().filter(|it| it.machine == machine) {
            node.ready = state != MachineState::Error;
        }
        cluster
            .data
            .writers
            .insert(machine.clone(), ["db/data-0".to_owned()].into());
        let preview = Preview::of(&manifest, &observed).unwrap();
        assert_eq!(preview.problems, []);
        (preview.plan, observed)
    };
    let verbs = |plan: &Plan| {
        plan.steps
            .iter()
            .map(|it| it.verb.to_string())
            .collect::<Vec<_>>()
            .join(" ")
    };
    assert_eq!(
        verbs(&planned(MachineState::Stopped, false).0),
        "start await",
        "suspended"
    );
    assert_eq!(
        verbs(&planned(MachineState::Stopped, true).0),
        "evict await detach start await"
    );
    for (state, off, title) in [
        (MachineState::Stopped, true, "await shop/w/1"),
        (MachineState::Stopped, true, "detach shop/w/1/volumes"),
        (MachineState::Error, false, "delete shop/w/1/worker"),
    ] {
        let (mut plan, observed) = planned(state, off);
        step(&mut plan, title).after.clear();
        let found = check(&plan, &observed, VERSION, &POLICY);
        assert!(
            found
                .iter()
                .any(|it| it.text.contains("until the node is fenced")),
            "{title}: {found:?}"
        );
    }
}
