//! Tests that the check reports broken plans, and accepts the planner's own.

use super::*;
use crate::plan::plan;
use crate::tests::*;
use execute::execute_step;
use quorate_manifest::manifest::Manifest;
use quorate_model::graph::Desired;
use std::sync::Arc;

mod ca_rotation;
mod data;
mod elections;
mod execute;
mod losses;
mod random;
mod reboots;
mod renewals;
mod serving;
mod surge;
mod timing;
mod upgrades;

fn empty(manifest: &Manifest) -> Observation {
    let mut observed = Observation::default();
    for provider in &manifest.spec.providers {
        observed
            .providers
            .insert(provider.name.clone(), Ok(Vec::new()));
    }
    observed
}

const VERSION: EtcdVersion = EtcdVersion::new(3, 6, 11);
const POLICY: Policy = policy(3);

fn built_cluster(manifest: &Manifest) -> Observation {
    let mut observed = empty(manifest);
    run(&desired(manifest), &mut observed);
    observed
}

/// The text of each problem that the check finds.
fn problems(plan: &Plan, observed: &Observation) -> Vec<String> {
    let found = check(plan, observed, VERSION, &POLICY);
    found.into_iter().map(|problem| problem.text).collect()
}

/// The titles of the steps that are still needed to reach the desired state.
fn remaining(desired: &Desired, observed: &Observation) -> Vec<String> {
    titles(&plan(desired, observed))
}

/// Makes a plan, checks it and executes it. Returns the plan.
fn run(desired: &Desired, observed: &mut Observation) -> Plan {
    let plan = plan(desired, observed);
    assert_eq!(check(&plan, observed, VERSION, &POLICY), []);
    for step in &plan.steps {
        execute_step(step, desired, observed);
    }
    plan
}

#[test]
fn plan_is_empty_for_a_built_cluster() {
    let manifest = three_clouds();
    let mut observed = empty(&manifest);
    let first = run(&desired(&manifest), &mut observed);
    assert!(first.steps.len() > 60, "{}", first.steps.len());
    let second = plan(&desired(&manifest), &observed);
    assert_eq!(titles(&second), [""; 0]);
    assert_eq!(second.blocked, []);
}

#[test]
fn plan_after_an_interrupted_build_converges() {
    let manifest = three_clouds();
    let desired = desired(&manifest);
    let whole = plan(&desired, &empty(&manifest));
    let end = built_cluster(&manifest);
    for cut in 0..whole.steps.len() {
        let mut observed = empty(&manifest);
        for step in &whole.steps[..cut] {
            execute_step(step, &desired, &mut observed);
        }
        run(&desired, &mut observed);
        assert_eq!(remaining(&desired, &observed), [""; 0], "cut at {cut}");
        assert_eq!(observed.cluster().unwrap().members.len(), 3, "cut at {cut}");
        let ids = |observed: &Observation| {
            BTreeSet::from_iter(observed.listed().map(|(_, it)| it.id.clone()))
        };
        assert_eq!(ids(&observed), ids(&end), "cut at {cut}");
    }
}

#[test]
fn plan_adds_the_new_member_before_removing_the_old() {
    let manifest = three_clouds();
    let mut observed = built_cluster(&manifest);
    let mut moved = manifest.clone();
    for pool in &mut moved.spec.node_pools {
        if pool.name == "control-gcp" {
            pool.name = "control-new".to_owned();
        }
    }
    let plan = run(&desired(&moved), &mut observed);
    let at = |title: &str| at(&plan, title);
    assert!(at("promote shop/control-new/1/etcd") < at("move-leader shop/control-gcp/1/etcd"));
    assert!(at("remove-member shop/control-gcp/1/etcd") < at("delete shop/control-gcp/1"));
    for tolerance in plan.steps.iter().filter_map(|step| step.tolerance) {
        assert!(tolerance.spare_voters() >= 1, "{tolerance:?}");
    }
    assert_eq!(remaining(&desired(&moved), &observed), [""; 0]);
}

/// Breaks a valid plan with `damage`, and asserts that the check reports the expected problem.
fn assert_problem(expected: &str, damage: impl FnOnce(&mut Plan, &mut Observation)) {
    let manifest = three_clouds();
    let mut observed = empty(&manifest);
    let mut plan = plan(&desired(&manifest), &observed);
    damage(&mut plan, &mut observed);
    assert_contains(&problems(&plan, &observed).join("\n"), expected);
}

fn find(plan: &Plan, verb: Verb, kind: Kind) -> usize {
    plan.steps
        .iter()
        .position(|step| step.verb == verb && step.kind == kind)
        .unwrap()
}

#[test]
fn check_reports_a_broken_plan() {
    assert_problem("which comes later", |plan, _| plan.steps[3].after.push(9));
    assert_problem("does not wait for", |plan, _| {
        let peer = find(plan, Verb::Create, Kind::Peer);
        plan.steps[peer].after.clear();
    });
    assert_problem("which no step creates", |plan, _| {
        let host = find(plan, Verb::Create, Kind::Host);
        plan.steps[host].verb = Verb::Delete;
    });
    assert_problem("is in the plan twice", |plan, _| {
        let again = plan.steps[0].clone();
        plan.steps.push(again);
    });
    assert_problem("may run at the same time", |plan, _| {
        let add = find(plan, Verb::AddLearner, Kind::EtcdMember);
        plan.steps[add].after.clear();
        plan.steps[add].settled.clear();
    });
    assert_problem("initialized a second time", |_, observed| {
        observed.history.initialised = true
    });
    assert_problem("which did not respond", |_, observed| {
        break_provider(observed, "htz");
    });
    assert_problem("still a learner", |plan, _| {
        let promote = find(plan, Verb::Promote, Kind::EtcdMember);
        plan.steps[promote].change = None;
    });
    assert_problem("no provider lists it", |plan, _| {
        let create = find(plan, Verb::Create, Kind::Machine);
        plan.steps[create].verb = Verb::Delete;
    });
}
