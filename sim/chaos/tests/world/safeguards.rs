//! An orchestrator with the safeguards of `quorate run` maintains a protected cluster. It waits for approval only if
//! the manifest removes something.

use crate::few_heartbeats::with_few_heartbeats;
use crate::inputs::{THREE_CLOUDS, load_manifest};
use crate::worlds::{KEEP, converge_within, new_world};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::Span;
use quorate_reconcile::engine::Safeguards;
use quorate_reconcile::journal::JournalEntry;
use quorate_world::world::SimWorld;
use std::sync::Arc;

const UPGRADED: &str = include_str!("../../../../scenarios/manifests/upgrade-to.yaml");

fn manifest(text: &str) -> Manifest {
    with_few_heartbeats(load_manifest(text))
}

fn converge(world: &mut SimWorld) {
    converge_within(world, Span::from_secs(2 * 3_600));
    assert_eq!(world.monitor().violations(), []);
}

fn protected_world() -> SimWorld {
    let mut manifest = manifest(THREE_CLOUDS);
    manifest.spec.protect = Some(true);
    let mut world = new_world(Arc::new(manifest), 1, KEEP);
    world.set_safeguards(Safeguards {
        notice: Span::from_secs(300),
        ..Safeguards::default()
    });
    world.start_orchestrator();
    converge(&mut world);
    world
}

#[test]
fn truncated_manifest_removes_nothing_even_after_a_crash() {
    let cuts: [fn(&mut Manifest); 2] = [
        |cut| cut.spec.dns.clear(),
        |cut| cut.spec.node_pools.retain(|it| it.name != "workers-htz"),
    ];
    let protected = protected_world();
    for cut in cuts {
        let (mut world, mut changed) = (protected.clone(), manifest(THREE_CLOUDS));
        let before = world.journal().len();
        cut(&mut changed);
        world.set_manifest(&Arc::new(changed));
        world.crash_orchestrator();
        world.run(world.now() + Span::from_secs(900));
        assert_eq!(world.converged_at(), None);
        world.set_manifest(&Arc::new(manifest(THREE_CLOUDS)));
        converge(&mut world);
        assert_eq!(world.journal()[before..], []);
    }
}

#[test]
fn surge_nodes_and_idle_nodes_are_removed_without_approval() {
    let mut world = protected_world();
    let normal = world.machines_by_pool();
    let mut upgraded = manifest(UPGRADED);
    let kubernetes = upgraded.spec.kubernetes.as_mut().unwrap();
    kubernetes.upgrade.max_surge = 1;
    world.set_manifest(&Arc::new(upgraded));
    converge(&mut world);
    assert_eq!(world.machines_by_pool(), normal);

    // An autoscaled pool gets a node that no pod needs.
    let mut large = manifest(UPGRADED);
    let mut pools = large.spec.node_pools.iter_mut();
    let pool = pools.find(|pool| pool.autoscale.is_some()).unwrap();
    pool.autoscale.as_mut().unwrap().min += 1;
    world.set_manifest(&Arc::new(large));
    converge(&mut world);
    assert_ne!(world.machines_by_pool(), normal);
    world.set_manifest(&Arc::new(manifest(UPGRADED)));
    world.run(world.now() + Span::from_secs(1_500));
    assert_eq!(world.machines_by_pool(), normal);
    let allows = |entry: &JournalEntry| matches!(entry, JournalEntry::RemovalsAllowed { .. });
    assert!(!world.journal().iter().any(allows));
}
