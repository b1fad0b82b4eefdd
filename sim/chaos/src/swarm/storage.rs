//! Operations on workers that move volume replicas.
//!
//! Operations that the orchestrator must block by design are never drawn, because they would not finish.

use super::SwarmWorld;
use super::data_fit::{can_place_replicas, can_shrink};
use super::operations::next_versions;
use super::routines::{FIRST_HOST_REMOVED, OLD_MANIFEST, OPEN_WINDOW, Routine};
use quorate_manifest::manifest::{Manifest, NodePool, Role, Workload};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::SeededRng;
use quorate_world::fault::{Fault, FaultVerb};
use serde_json::{Value, json};

/// Faults start within this time after an operation on workers starts.
pub(super) const MOVE_WINDOW: Span = Span::from_secs(600);

/// Drops the faults that destroy workers during a persistent outage, if clients need data. A cluster is designed to
/// survive either the outage or the loss of a worker: after both, the remaining volume replicas may not be a majority.
pub(super) fn without_second_loss<'a>(world: &SwarmWorld, faults: &'a [Fault]) -> Vec<&'a Fault> {
    let workloads = &world.manifest().spec.workloads;
    let mut with_users = workloads
        .iter()
        .filter(|workload| workload.traffic.is_some());
    let is_at_risk = faults.iter().any(|fault| fault.lasts_until.is_some())
        && with_users.any(|workload| workload.reaches(workloads, Workload::is_stateful));
    let workers = world.topology.with_role(Role::Worker);
    let workers: Vec<String> = workers.map(|node| world.label(node)).collect();
    let is_second_loss = |fault: &&Fault| {
        let name = fault.target.as_ref().and_then(|it| it.name.as_ref());
        fault.verb == FaultVerb::NodeDestroy
            && fault.lasts_until.is_none()
            && name.is_some_and(|name| workers.contains(name))
    };
    let kept = faults
        .iter()
        .filter(|it| !(is_at_risk && is_second_loss(it)));
    kept.collect()
}

/// Returns the worker pools whose machines the orchestrator creates, and that have no etcd member.
pub(super) fn created_pools(manifest: &Manifest) -> Vec<&NodePool> {
    let pools = manifest.spec.node_pools.iter();
    let created = pools.filter(|pool| pool.hosts.is_empty() && pool.roles == [Role::Worker]);
    created.filter(|pool| pool.node_range().0 > 0).collect()
}

/// Draws one operation on workers, or an empty one. Some are rolled back halfway.
pub(super) fn routine(world: &SwarmWorld, rng: &mut SeededRng) -> Routine {
    let manifest = world.manifest();
    let pools = created_pools(manifest);
    let mut choices: Vec<Option<Value>> = vec![None];
    choices.extend(next_versions(manifest).map(|version| Some(json!({"upgrade": version}))));
    let manifests = world.next_manifests.iter().filter(|(name, next)| {
        *name == OPEN_WINDOW
            || created_pools(next) != pools
            || host_count(next) < host_count(manifest)
    });
    let manifests = manifests.filter(|(name, _)| *name != FIRST_HOST_REMOVED);
    choices.extend(manifests.map(|(name, _)| Some(json!({"apply": name}))));
    if can_place_replicas(manifest) && !pools.is_empty() {
        let names: Vec<&str> = pools.iter().map(|pool| pool.name.as_str()).collect();
        let one = names[rng.below(names.len() as u64) as usize];
        choices.extend(
            [json!([one]), json!(names), json!(names)].map(|it| Some(json!({"replace": it}))),
        );
    }
    for pool in &pools {
        let nodes = pool.node_range().0.div_ceil(2);
        if nodes < pool.node_range().0 && can_shrink(manifest, &pool.name, nodes) {
            choices.push(Some(json!({"resize": {"pool": pool.name, "nodes": nodes}})));
        }
    }
    let mut routine = Routine::default();
    let Some(change) = choices.swap_remove(rng.below(choices.len() as u64) as usize) else {
        return routine;
    };
    if change["apply"] == OPEN_WINDOW {
        let reboots = json!({"do": "node.reboot-required", "where": {"role": "worker"}});
        routine.faults.push(reboots);
    }
    let is_rolled_back = change.get("upgrade").is_none() && rng.chance(0.25);
    routine.changes.push(change);
    if is_rolled_back {
        let at = Duration(Span::from_secs(20 + rng.below(MOVE_WINDOW.as_secs() - 20)));
        routine
            .changes
            .push(json!({"at": at, "apply": OLD_MANIFEST}));
    }
    routine
}

fn host_count(manifest: &Manifest) -> usize {
    let pools = manifest.spec.node_pools.iter();
    pools.map(|pool| pool.hosts.len()).sum()
}
