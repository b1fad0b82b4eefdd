//! An upgrade with surge nodes, during which the orchestrator crashes. Pools never have more nodes than allowed or
//! fewer than normal, and end at exactly their normal size.

use crate::few_heartbeats::with_few_heartbeats;
use quorate_manifest::manifest::{self, Manifest, Role};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use quorate_reconcile::engine::Mode;
use quorate_world::world::{SimWorld, WorldSettings};
use std::collections::BTreeMap;
use std::sync::Arc;

const OLD: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");
const NEW: &str = include_str!("../../../../scenarios/manifests/upgrade-to.yaml");

/// The interval at which pool sizes are sampled. It suffices because machines exist for minutes.
const INTERVAL: Span = Span::from_secs(1);

/// The deadline by which every run must be complete.
const LIMIT: Time = Time(8 * 3_600 * 1_000_000_000);

fn manifest(text: &str) -> Manifest {
    let loaded = manifest::load(text.as_bytes(), None);
    with_few_heartbeats(loaded.manifest.expect("the manifest is sound"))
}

#[test]
fn pools_grow_for_an_upgrade_and_shrink_after_it() {
    let old = Arc::new(manifest(OLD));
    let mut new = manifest(NEW);
    new.spec.kubernetes.as_mut().unwrap().upgrade.max_surge = 1;
    let new = Arc::new(new);
    for seed in 1..=5 {
        let mut world = SimWorld::new(&WorldSettings {
            manifest: Arc::clone(&old),
            seed: Seed(seed),
            mode: Mode::Keep {
                interval: Span::from_secs(30),
            },
            repair_timeout: Span::from_secs(300),
            restart_delay: Span::from_secs(5),
        });
        world.start_orchestrator();
        world.run_until(LIMIT, |world| world.converged_at().is_some());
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
