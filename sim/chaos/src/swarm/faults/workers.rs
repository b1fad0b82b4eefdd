//! Random faults of worker nodes.

use super::FaultDraws;
use crate::swarm::storage::created_pools;
use serde_json::{Value, json};

/// One, most or all workers are powered off, hang or are partitioned, including workers that an operation adds.
pub(super) fn unreachable_workers(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let verbs = [
        "node.kill",
        "node.stop",
        "node.pause",
        "node.reboot",
        "net.partition",
    ];
    let verb = draws.pick(&verbs)?;
    let pick = draws.pick(&["one", "one", "one", "majority", "all"])?;
    Some(json!({"do": verb, "where": {"role": "worker", "pick": pick}}))
}

/// A worker is lost with its disks.
pub(super) fn lost_worker(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let pool = draws.pick(&created_pools(draws.world.manifest()))?;
    Some(json!({"do": "node.destroy", "where": {"pool": pool.name, "pick": "one"}}))
}

/// A worker runs but fails partially, so that Kubernetes and the storage system disagree about its health.
pub(super) fn degraded_worker(draws: &mut FaultDraws<'_>) -> Option<Value> {
    let target = json!({"role": "worker", "pick": "one"});
    Some(if draws.rng.chance(0.5) {
        json!({"do": "pods.partition", "where": target})
    } else {
        json!({"do": "process.pause", "process": "kubelet", "where": target})
    })
}
