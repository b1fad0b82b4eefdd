//! Worlds with a database on local volumes, whose replicas move while workers fail.

use super::SwarmWorld;
use super::data_fit::fewest_workers;
use super::local_volumes;
use super::routines::{OLD_MANIFEST, Routine};
use super::storage::{self, MOVE_WINDOW, created_pools};
use crate::run::can_be_simulated;
use crate::suite::can_move_replicas;
use quorate_manifest::manifest::{Manifest, Role};
use quorate_manifest::time::Span;
use quorate_manifest::units::Duration;
use quorate_model::random::{Seed, SeededRng};
use serde_json::json;

/// Returns the manifest without replicated storage, and with databases as its only data. A database is added if there
/// is none. The manifest is returned unchanged if it has too few workers.
pub(super) fn with_local_database(manifest: &Manifest, world: u64) -> Manifest {
    let mut rng = Seed(world).stream("manifest", "swarm-database");
    let mut next = manifest.clone();
    let spec = &mut next.spec;
    spec.storage = None;
    for workload in spec
        .workloads
        .iter_mut()
        .filter(|it| !can_move_replicas(it))
    {
        workload.data = None;
    }
    let workers = fewest_workers(manifest);
    if !spec.workloads.iter().any(can_move_replicas) {
        let lag = ["0s", "2s"][rng.below(2) as usize];
        // Use anti-affinity: a topology spread constraint would let two replicas share a node during a fault, and only
        // a person can separate them.
        let labels = json!({"app": "search-database"});
        let affinity_term =
            json!({"topologyKey": "kubernetes.io/hostname", "selector": {"matchLabels": labels}});
        let pod = json!({"namespace": "default", "labels": labels, "podAntiAffinity": {"required": [affinity_term]}});
        let database = json!({
            "name": "search-database",
            "replicas": workers.min(2 + rng.below(4).min(1)),
            "object": {"kind": "StatefulSet", "name": "search-database", "pod": pod},
            "data": {"size": "8Gi", "writes": "50/s", "replication": {"lag": lag, "failover": "30s"}},
        });
        spec.workloads
            .push(serde_json::from_value(database).expect("a valid workload"));
    }
    if workers > 1 && can_be_simulated(&next) {
        next
    } else {
        manifest.clone()
    }
}

/// Picks a random operation: replacing the workers of one or all pools, leaving a provider, an upgrade or a reboot.
pub(super) fn routine(world: &SwarmWorld, rng: &mut SeededRng) -> Routine {
    let manifest = world.manifest();
    let pools = created_pools(manifest);
    let mut workloads = manifest.spec.workloads.iter();
    let can_move = workloads
        .all(|it| !it.is_stateful() || can_move_replicas(it) || local_volumes::is_added(it));
    if pools.is_empty() || !can_move || rng.chance(0.25) {
        return storage::routine(world, rng);
    }
    let chosen = pools[rng.below(pools.len() as u64) as usize];
    let names: Vec<&str> = pools.iter().map(|pool| pool.name.as_str()).collect();
    let mut all_pools = manifest.spec.node_pools.iter();
    let can_leave = all_pools
        .all(|it| it.provider != chosen.provider || !it.roles.contains(&Role::LoadBalancer));
    let change = match rng.below(4) {
        0 => json!({"replace": [chosen.name]}),
        1 if can_leave => json!({"leave": chosen.provider}),
        _ => json!({"replace": names}),
    };
    let mut routine = Routine::default();
    let is_rolled_back = change.get("leave").is_none() && rng.chance(0.25);
    routine.changes.push(change);
    if is_rolled_back {
        let at = Duration(Span::from_secs(20 + rng.below(MOVE_WINDOW.as_secs() - 20)));
        routine
            .changes
            .push(json!({"at": at, "apply": OLD_MANIFEST}));
    }
    routine
}
