//! Tests that the check reports plans with an intermediate state in which the cluster does not serve.

use super::*;
use crate::engine::Preview;
use quorate_manifest::manifest::Role;

/// Returns the plan that replaces all provider-created machines with these roles, and the observation before it.
fn replacement(roles: &[Role]) -> (Plan, Observation) {
    let mut old = three_clouds();
    old.spec.node_pools.retain(|pool| pool.hosts.is_empty());
    (old.spec.storage, old.spec.workloads) = (None, Vec::new());
    let mut new = old.clone();
    let mut observed = built(&old);
    for node in &mut view(&mut observed).nodes {
        node.pods = 1;
    }
    for pool in &mut new.spec.node_pools {
        if roles.iter().any(|role| pool.roles.contains(role)) {
            pool.image = Some("newer".to_owned());
        }
    }
    (planned(&new, &observed), observed)
}

fn assert_problem(plan: &Plan, observed: &Observation, text: &str) {
    assert_contains(&problems(plan, observed).join("\n"), text);
}

/// Returns a copy of the plan in which steps with this verb and kind run even if their dependencies fail.
fn ignoring_failures(plan: &Plan, verb: Verb, kind: Kind) -> Plan {
    let mut plan = plan.clone();
    let steps = plan.steps.iter_mut();
    for step in steps.filter(|step| (step.verb, step.kind) == (verb, kind)) {
        let after = std::mem::take(&mut step.after);
        step.settled.extend(after);
    }
    plan
}

#[test]
fn proxy_needs_an_api_server_in_each_state() {
    let (plan, mut observed) = replacement(&[Role::ControlPlane]);
    let early = ignoring_failures(&plan, Verb::Update, Kind::ApiProxy);
    assert_problem(&early, &observed, "points to no working API server");
    let hasty = ignoring_failures(&plan, Verb::MoveLeader, Kind::EtcdMember);
    assert_problem(&hasty, &observed, "takes the last API server away");

    observed.machines.remove(&id("workers-htz/1"));
    assert_problem(
        &plan,
        &observed,
        "proxy of shop/workers-htz/1 without an API server",
    );
}

#[test]
fn port_needs_a_backend_and_drained_pods_a_worker() {
    let (plan, observed) = replacement(&[Role::Worker]);
    let early = ignoring_failures(&plan, Verb::Update, Kind::LoadBalancer);
    assert_problem(&early, &observed, "without a backend that works");
    let hasty = ignoring_failures(&plan, Verb::Drain, Kind::Worker);
    assert_problem(&hasty, &observed, "its pods without a worker");
}

#[test]
fn dns_record_needs_a_load_balancer() {
    let (plan, observed) = replacement(&[Role::LoadBalancer]);
    let early = ignoring_failures(&plan, Verb::Update, Kind::RecordSet);
    assert_problem(&early, &observed, "without a load balancer that works");
}

#[test]
fn upgrade_may_not_drain_all_workers_at_once() {
    let old = three_clouds();
    let new = with_version(&old, "1.35.3");
    let mut observed = built(&old);
    for node in &mut view(&mut observed).nodes {
        node.pods = 1;
    }
    let plan = Preview::of(&Arc::new(new), &observed).unwrap().plan;
    assert_eq!(check(&plan, &observed, VERSION, &POLICY), []);
    let hasty = ignoring_failures(&plan, Verb::Drain, Kind::Worker);
    assert_problem(&hasty, &observed, "its pods without a worker");
}
