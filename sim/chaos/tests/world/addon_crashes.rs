//! The orchestrator crashes at each journal entry about an add-on, before and after the entry is durable.

use crate::api_faults::{LIMIT, fork_before};
use quorate_manifest::manifest;
use quorate_manifest::time::Span;
use quorate_model::random::Seed;
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::JournalState;
use quorate_world::world::{CrashPoint, SimWorld, WorldSettings};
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

fn is_built(world: &SimWorld) -> bool {
    world.converged_at().is_some()
}

#[test]
fn addons_are_installed_after_a_crash_at_any_of_their_entries() {
    let loaded = manifest::load(CLUSTER.as_bytes(), None);
    let interval = Span::from_secs(30);
    let mut world = SimWorld::new(&WorldSettings {
        manifest: Arc::new(loaded.manifest.expect("the manifest is valid")),
        seed: Seed(1),
        mode: Mode::Keep { interval },
        repair_timeout: Span::from_secs(300),
        restart_delay: Span::from_secs(5),
    });
    world.start_orchestrator();
    let mut calm = world.clone();
    calm.run_until(LIMIT, is_built);
    let numbered = (1..).zip(calm.journal());
    let about_addons = numbered.filter(|(_, entry)| entry.title().contains("/addon."));
    let mut entries: BTreeSet<u32> = about_addons.map(|(number, _)| number).collect();
    assert_eq!(entries.len(), 4, "two calls start and finish");
    let expected = JournalState::replay(calm.journal()).created;

    fork_before(&mut world, &mut entries, is_built, |entry, before| {
        for durable in [false, true] {
            let mut world = before.clone();
            world.crash_at(CrashPoint { entry, durable });
            world.run_until(LIMIT, is_built);
            let of = format!("entry {entry}, durable: {durable}");
            assert!(is_built(&world) && world.crashes() == 1, "{of}");
            assert_eq!(world.monitor().violations(), [], "{of}");
            let journal = JournalState::replay(world.journal());
            assert_eq!(journal.created, expected, "{of}");
            assert!(journal.in_flight.is_empty(), "{of}");
        }
    });
    assert!(entries.is_empty(), "{entries:?}");
}
