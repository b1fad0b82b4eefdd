//! Creates and runs worlds, for tests that need no scenario.

use quorate_manifest::manifest::Manifest;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use quorate_reconcile::engine::Mode;
use quorate_world::world::{SimWorld, WorldSettings};
use std::sync::Arc;

/// The deadline by which every run must be complete.
pub(crate) const LIMIT: Time = Time(8 * 3_600 * 1_000_000_000);

pub(crate) const KEEP: Mode = Mode::Keep {
    interval: Span::from_secs(30),
};

/// Returns a world without a cluster. Its orchestrator has not started.
pub(crate) fn new_world(manifest: Arc<Manifest>, seed: u64, mode: Mode) -> SimWorld {
    SimWorld::new(&WorldSettings {
        manifest,
        seed: Seed(seed),
        mode,
        repair_timeout: Span::from_secs(300),
        restart_delay: Span::from_secs(5),
    })
}

pub(crate) fn has_converged(world: &SimWorld) -> bool {
    world.converged_at().is_some()
}

pub(crate) fn has_exited(world: &SimWorld) -> bool {
    world.engine_exit().is_some()
}

/// Runs the world until it has converged, which may take at most `limit`.
pub(crate) fn converge_within(world: &mut SimWorld, limit: Span) {
    world.run_until(world.now() + limit, has_converged);
    assert!(has_converged(world), "{:#?}", world.notes());
}
