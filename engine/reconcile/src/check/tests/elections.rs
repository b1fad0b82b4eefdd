//! Observations taken after the loss of a leader or of the quorum, but before etcd has noticed it. The plan blocks the
//! changes that it cannot decide yet, and passes the check.

use super::*;
use quorate_model::call::{MachineState, MemberView};

fn members(observed: &mut Observation) -> &mut Vec<MemberView> {
    &mut view(observed).members
}

/// Makes a machine lost: its provider reports it as failed, and its node is not ready.
fn lose(observed: &mut Observation, machine: &ResourceId) {
    let lists = observed.providers.values_mut().flatten();
    for listed in lists.flatten().filter(|listed| listed.id == *machine) {
        listed.state = MachineState::Error;
    }
    let unreachable = retryable("no ssh");
    observed.machines.insert(machine.clone(), Err(unreachable));
    let lost = members(observed).iter_mut();
    lost.filter(|member| member.machine == *machine)
        .for_each(|member| member.healthy = false);
    let nodes = view(observed).nodes.iter_mut();
    nodes.for_each(|node| node.ready &= node.machine != *machine);
}

fn is_blocked(plan: &Plan, resource: &ResourceId, why: &str) -> bool {
    let mut blocked = plan.blocked.iter();
    blocked.any(|blocked| blocked.resource == *resource && blocked.reason.contains(why))
}

#[test]
fn lost_leader_is_replaced_after_the_next_election() {
    let manifest = three_clouds();
    let desired = desired(&manifest);
    let mut observed = built_cluster(&manifest);
    let leader = members(&mut observed)
        .iter()
        .position(|member| member.leader);
    let leader = leader.expect("one leads");
    let machine = members(&mut observed)[leader].machine.clone();
    lose(&mut observed, &machine);
    let before = plan(&desired, &observed);
    assert_eq!(titles(&before), [""; 0]);
    assert!(
        is_blocked(&before, &machine, "elected"),
        "{:?}",
        before.blocked
    );

    members(&mut observed)[leader].leader = false;
    members(&mut observed)[(leader + 1) % 3].leader = true;
    let after = titles(&run(&desired, &mut observed));
    let removal = format!("remove-member {machine}/etcd");
    assert!(after.contains(&removal), "{after:#?}");
}

#[test]
fn members_stay_while_the_leader_does_not_know_that_its_quorum_is_lost() {
    let manifest = three_clouds();
    let mut observed = built_cluster(&manifest);
    members(&mut observed).sort_by_key(|member| !member.leader);
    let followers = [1, 2].map(|at| members(&mut observed)[at].machine.clone());
    for machine in &followers {
        lose(&mut observed, machine);
    }
    // Replace one control plane node with another.
    let mut moved = manifest.clone();
    let mut pools = moved.spec.node_pools.iter_mut();
    let pool = pools.find(|pool| pool.name == "control-gcp").unwrap();
    pool.name = "control-new".to_owned();
    for manifest in [manifest, moved] {
        let desired = desired(&manifest);
        let plan = plan(&desired, &observed);
        assert_eq!(check(&plan, &observed, VERSION, &POLICY), []);
        let changes = plan.steps.iter().filter(|step| step.change.is_some());
        assert_eq!(changes.count(), 0, "{:#?}", titles(&plan));
        for machine in &followers {
            let id = match desired.get(machine) {
                Some(_) => machine.clone(),
                None => machine.child("etcd"),
            };
            assert!(is_blocked(&plan, &id, "quorum"), "{id}: {:?}", plan.blocked);
        }
    }
}
