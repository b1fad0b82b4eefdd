//! The orchestrator crashes at each journal entry about an add-on, before and after the entry is durable.

use crate::api_faults::fork_before;
use crate::inputs::load_manifest;
use crate::worlds::{KEEP, LIMIT, has_converged, new_world};
use quorate_reconcile::journal::JournalState;
use quorate_world::world::CrashPoint;
use std::collections::BTreeSet;
use std::sync::Arc;

const CLUSTER: &str = "
apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  kubernetes: { version: 1.35.2, cni: { name: flannel }, networkPolicy: {} }
  providers: [{ name: htz, type: hetzner, credentials: { env: TOKEN } }]
  nodePools:
    - { name: all, provider: htz, region: fsn1, machineType: cx33, image: u, count: 1, roles: [control-plane, worker] }
  addons: [{ name: web, files: [web.yaml] }]
";

#[test]
fn addons_are_installed_after_a_crash_at_any_of_their_entries() {
    let mut world = new_world(Arc::new(load_manifest(CLUSTER)), 1, KEEP);
    world.start_orchestrator();
    let mut calm = world.clone();
    calm.run_until(LIMIT, has_converged);
    let numbered = (1..).zip(calm.journal());
    let about_addons = numbered.filter(|(_, entry)| entry.title().contains("/addon."));
    let mut entries: BTreeSet<u32> = about_addons.map(|(number, _)| number).collect();
    assert_eq!(entries.len(), 4, "two calls start and finish");
    let expected = JournalState::replay(calm.journal()).created;

    fork_before(&mut world, &mut entries, has_converged, |entry, before| {
        for durable in [false, true] {
            let mut world = before.clone();
            world.crash_at(CrashPoint { entry, durable });
            world.run_until(LIMIT, has_converged);
            let of = format!("entry {entry}, durable: {durable}");
            assert!(has_converged(&world) && world.crashes() == 1, "{of}");
            assert_eq!(world.monitor().violations(), [], "{of}");
            let journal = JournalState::replay(world.journal());
            assert_eq!(journal.created, expected, "{of}");
            assert!(journal.in_flight.is_empty(), "{of}");
        }
    });
    assert!(entries.is_empty(), "{entries:?}");
}
