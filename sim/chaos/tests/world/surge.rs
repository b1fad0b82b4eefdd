//! An upgrade with surge nodes, during which the orchestrator crashes. Pools never have more nodes than allowed or
//! fewer than normal, and end at exactly their normal size.

use crate::few_heartbeats::with_few_heartbeats;
use crate::inputs::{THREE_CLOUDS, load_manifest};
use crate::worlds::{KEEP, LIMIT, has_converged, new_world};
use quorate_manifest::manifest::{Manifest, Role};
use quorate_manifest::time::Span;
use quorate_world::world::SimWorld;
use std::collections::BTreeMap;
use std::sync::Arc;

const UPGRADED: &str = include_str!("../../../../scenarios/manifests/upgrade-to.yaml");

/// The interval at which pool sizes are sampled. It suffices because machines exist for minutes.
const INTERVAL: Span = Span::from_secs(1);

fn manifest(text: &str) -> Manifest {
    with_few_heartbeats(load_manifest(text))
}

#[test]
fn pools_grow_for_an_upgrade_and_shrink_after_it() {
    let old = Arc::new(manifest(THREE_CLOUDS));
    let mut new = manifest(UPGRADED);
    new.spec.kubernetes.as_mut().unwrap().upgrade.max_surge = 1;
    let new = Arc::new(new);
    for seed in 1..=5 {
        let mut world = new_world(Arc::clone(&old), seed, KEEP);
        world.start_orchestrator();
        world.run_until(LIMIT, has_converged);
        let normal = world.machines_by_pool();

        world.set_manifest(&new);
        let dies = world.now() + Span::from_secs(60 * seed);
        let mut most: BTreeMap<String, u64> = normal.clone();
        let (mut next, mut is_normal) = (world.now(), true);
        // Returns whether the pools have their normal size.
        let mut watch = |world: &SimWorld| {
            if world.now() < next {
                return is_normal;
            }
            next = world.now() + INTERVAL;
            let pools = world.machines_by_pool();
            is_normal = pools == normal;
            for (pool, machines) in pools {
                let normal = normal.get(&pool).copied().unwrap_or(0);
                assert!(machines >= normal, "seed {seed}: {pool} has {machines}");
                let seen = most.entry(pool).or_default();
                *seen = machines.max(*seen);
            }
            is_normal
        };
        world.run_until(dies, |world| {
            watch(world);
            false
        });
        world.crash_orchestrator();
        world.run_until(LIMIT, |world| {
            watch(world);
            world.converged_at().is_some_and(|at| at > dies)
        });
        // An orchestrator that starts between the last upgrade and the removal of the extra node
        // considers the pool as scaled up, and removes the node after ten idle minutes.
        let idle = world.now() + Span::from_secs(1_800);
        world.run_until(idle, &mut watch);
        let observed = world.now() + Span::from_secs(120);
        world.run_until(observed, |world| {
            watch(world);
            false
        });
        assert!(world.monitor().violations().is_empty(), "seed {seed}");
        assert_eq!(world.machines_by_pool(), normal, "seed {seed}: as before");
        for pool in &new.spec.node_pools {
            let surges = pool.roles == [Role::Worker] && pool.hosts.is_empty();
            let extra = most[&pool.name] - normal[&pool.name];
            assert_eq!(extra, u64::from(surges), "seed {seed}: {}", pool.name);
        }
    }
}
