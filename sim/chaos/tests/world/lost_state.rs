//! The orchestrator's journal is lost while the cluster runs. A journal rebuilt from an observation leads to an empty
//! plan, and every node keeps its address.

use quorate_manifest::manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_world::world::{SimWorld, WorldSettings};
use std::sync::Arc;

const THREE_CLOUDS: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

const LIMIT: Time = Time(8 * 3_600 * 1_000_000_000);

#[test]
fn grown_cluster_is_adopted_without_changes() {
    let loaded = manifest::load(THREE_CLOUDS.as_bytes(), None);
    let grown = Arc::new(loaded.manifest.expect("the manifest is sound"));
    let mut small = (*grown).clone();
    let mut pools = small.spec.node_pools.iter_mut();
    let workers = pools.find(|pool| pool.name == "workers-htz");
    workers.expect("it is there").count = Some(1);
    let interval = Span::from_secs(30);
    let mut world = SimWorld::new(&WorldSettings {
        manifest: Arc::new(small),
        seed: Seed(1),
        mode: Mode::Keep { interval },
        repair_timeout: Span::from_secs(300),
        restart_delay: Span::from_secs(5),
    });
    let settled = |world: &mut SimWorld| {
        world.run_until(LIMIT, |world| world.converged_at().is_some());
        assert!(world.converged_at().is_some(), "{:#?}", world.notes());
    };
    world.start_orchestrator();
    settled(&mut world);
    world.set_manifest(&grown);
    settled(&mut world);
    let before = JournalState::replay(world.journal());
    let last = before.addresses.values().max();
    let second = before.addresses.iter().find(|(_, at)| Some(*at) == last);
    assert_eq!(second.expect("the last").0.as_str(), "shop/workers-htz/2");

    world.restart_without_journal();
    world.set_mode(Mode::Keep { interval });
    world.start_orchestrator();
    settled(&mut world);
    let changes = |entry: &&JournalEntry| matches!(entry, JournalEntry::Started { .. });
    let changed: Vec<_> = world.journal().iter().filter(changes).collect();
    assert!(changed.is_empty(), "{changed:#?}");
    let after = JournalState::replay(world.journal());
    assert_eq!(after.addresses, before.addresses);
    assert_eq!(after.peers, before.peers);
    assert!(after.initialised);
    assert_eq!(world.monitor().violations(), []);
}
