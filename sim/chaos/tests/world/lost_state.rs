//! The orchestrator's journal is lost while the cluster runs. A journal rebuilt from an observation leads to an empty
//! plan, and every node keeps its address.

use crate::inputs::{THREE_CLOUDS, load_manifest};
use crate::worlds::{KEEP, LIMIT, converge_within, new_world};
use quorate_reconcile::journal::{JournalEntry, JournalState};
use quorate_world::world::SimWorld;
use std::sync::Arc;

#[test]
fn grown_cluster_is_adopted_without_changes() {
    let grown = Arc::new(load_manifest(THREE_CLOUDS));
    let mut small = (*grown).clone();
    let mut pools = small.spec.node_pools.iter_mut();
    let workers = pools.find(|pool| pool.name == "workers-htz");
    workers.expect("it is there").count = Some(1);
    let mut world = new_world(Arc::new(small), 1, KEEP);
    let settled = |world: &mut SimWorld| converge_within(world, LIMIT.since(world.now()));
    world.start_orchestrator();
    settled(&mut world);
    world.set_manifest(&grown);
    settled(&mut world);
    let before = JournalState::replay(world.journal());
    let last = before.addresses.values().max();
    let second = before.addresses.iter().find(|(_, at)| Some(*at) == last);
    assert_eq!(second.expect("the last").0.as_str(), "shop/workers-htz/2");

    world.restart_without_journal();
    world.set_mode(KEEP);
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
