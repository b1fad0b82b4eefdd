//! Tests that the check reports plans that endanger data.

use super::*;
use crate::plan::WaitCondition;
use quorate_fixtures::with_data;
use quorate_model::call::VolumeReplicaState;

fn with_ceph(change: impl FnOnce(&mut Manifest)) -> Manifest {
    let mut manifest = with_data(Some("rook-ceph"), &[("w", 3)]);
    change(&mut manifest);
    manifest
}

/// Plans a change of the manifest, damages the plan, and returns its problems.
fn problems(change: fn(&mut Manifest), damage: impl FnOnce(&mut Plan, &mut Observation)) -> String {
    let mut observed = built(&with_ceph(|_| {}));
    let mut plan = planned(&with_ceph(change), &observed);
    damage(&mut plan, &mut observed);
    let found = check(&plan, &observed, VERSION, &policy(1));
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
    let index = at(plan, title);
    &mut plan.steps[index]
}

#[test]
fn check_refuses_deletions_that_do_not_wait_for_replicas() {
    let found = problems(replace, |plan, _| {
        for step in &mut plan.steps {
            if step.until == Some(WaitCondition::Evacuated) {
                step.until = None;
            }
        }
    });
    assert_contains(&found, "delete shop/w/2 is refused: without this node");
    assert_contains(
        &found,
        "delete shop/w/3 is refused: the node has the last replica",
    );
}

#[test]
fn check_refuses_concurrent_steps_on_machines_with_replicas() {
    let found = problems(replace, |plan, _| {
        step(plan, "evacuate shop/w/2/storage").after.clear()
    });
    assert_contains(
        &found,
        "affects volume replicas, but does not wait for delete shop/w/1",
    );
    let found = problems(upgrade, |plan, _| {
        let drained = at(plan, "drain shop/w/1/worker") as u32;
        let upgraded = at(plan, "update shop/w/1/worker") as u32;
        let next = &mut step(plan, "drain shop/w/2/worker").after;
        next.retain(|before| *before != upgraded);
        next.push(drained);
    });
    assert_contains(&found, "does not wait for update shop/w/1/worker");
}

#[test]
fn check_refuses_a_drain_that_stops_writes() {
    let found = problems(upgrade, |_, observed| {
        view(observed).data.volumes[0].replicas[2].state = VolumeReplicaState::Unknown;
    });
    assert_contains(
        &found,
        "drain shop/w/1/worker is refused: without this node",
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
        observed.cluster = Some(Err(retryable("no leader")));
    });
    assert_contains(&found, "delete shop/w/1 may destroy the last replica");
}

#[test]
fn check_requires_the_drain_of_a_ready_node_without_ssh() {
    let found = problems(replace, |plan, observed| {
        observed.machines.remove(&ResourceId::new("shop/w/1"));
        step(plan, "drain shop/w/1/worker").verb = Verb::Await;
    });
    assert_contains(&found, "delete shop/w/1 does not wait for drain");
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
    let plan_for = |state, powered_off| {
        let mut observed = built(&manifest);
        let error = retryable("no ssh");
        observed.machines.insert(machine.clone(), Err(error));
        let mut listed = observed.providers.values_mut().flatten().flatten();
        let listed = listed.find(|it| it.id == machine).unwrap();
        (listed.state, listed.powered_off) = (state, powered_off);
        let cluster = view(&mut observed);
        for node in cluster.nodes.iter_mut().filter(|it| it.machine == machine) {
            node.ready = state != MachineState::Error;
        }
        cluster
            .data
            .writers
            .insert(machine.clone(), ["db/data-0".to_owned()].into());
        (planned(&manifest, &observed), observed)
    };
    let verbs = |plan: &Plan| {
        let verbs = plan.steps.iter().map(|it| it.verb.to_string());
        verbs.collect::<Vec<_>>().join(" ")
    };
    assert_eq!(
        verbs(&plan_for(MachineState::Stopped, false).0),
        "start await",
        "suspended"
    );
    assert_eq!(
        verbs(&plan_for(MachineState::Stopped, true).0),
        "evict await detach start await"
    );
    for (state, off, title) in [
        (MachineState::Stopped, true, "await shop/w/1"),
        (MachineState::Stopped, true, "detach shop/w/1/volumes"),
        (MachineState::Error, false, "delete shop/w/1/worker"),
    ] {
        let (mut plan, observed) = plan_for(state, off);
        step(&mut plan, title).after.clear();
        let found = super::problems(&plan, &observed).join("\n");
        assert!(
            found.contains("until the node is fenced"),
            "{title}: {found}"
        );
    }
}
