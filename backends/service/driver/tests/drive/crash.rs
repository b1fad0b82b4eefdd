//! The driver is killed at every important point, and continues from its state alone.

use super::world::{
    CallBehavior, SharedProviders, assert_complete, healthy_world, read_state, run_driver, tempdir,
    world,
};
use quorate_driver::{ReplayVerdict, RunEvent, replay};
use quorate_model::call::{Call, ErrorClass, Verb};
use quorate_reconcile::engine::Mode;
use quorate_reconcile::journal::JournalState;
use quorate_reconcile::seam::EngineExit;
use std::path::Path;

/// Where the driver is killed.
#[derive(Debug, Clone, Copy)]
enum DriverCrashPoint {
    /// After an entry is durable, and before anything else.
    Recorded,
    /// After a call is recorded, while earlier ones are running.
    Called,
    /// After a response that is not recorded yet.
    Responded,
}

/// The panic that kills the driver.
struct DriverKill;

fn is_at(point: DriverCrashPoint, event: RunEvent<'_>) -> bool {
    match (point, event) {
        (DriverCrashPoint::Recorded, RunEvent::Recorded(_))
        | (DriverCrashPoint::Called, RunEvent::Called(_)) => true,
        (DriverCrashPoint::Responded, RunEvent::Responded(running, _)) => {
            running.call.verb.mutates()
        }
        _ => false,
    }
}

/// Runs the driver until the engine is done, and kills it at every `every`th point. Returns the number of kills.
fn run_until_end(
    dir: &Path,
    world: &SharedProviders,
    mode: Mode,
    point: DriverCrashPoint,
    every: u32,
) -> u32 {
    for deaths in 0..400 {
        let mut seen = 0;
        // Very short runs might never make progress, so each one may run a little longer.
        let until = every + deaths / 4;
        let observe = |_, event: RunEvent<'_>| {
            seen += u32::from(is_at(point, event));
            if seen == until {
                std::panic::resume_unwind(Box::new(DriverKill));
            }
        };
        match run_driver(dir, world, mode, observe, None) {
            Ok(ended) => {
                assert_eq!(ended.unwrap(), EngineExit::Converged);
                return deaths;
            }
            Err(panic) => assert!(panic.is::<DriverKill>(), "another panic"),
        }
    }
    panic!("the engine is never done");
}

fn assert_nothing_left(dir: &Path, world: &SharedProviders) {
    let left = world.lock().unwrap().creation_counts();
    assert!(left.is_empty(), "orphans: {left:?}");
    let journal = JournalState::replay(&read_state(dir).journal().unwrap());
    assert!(journal.in_flight.is_empty() && journal.created.is_empty());
}

fn assert_replays(dir: &Path) {
    let replayed = replay(&read_state(dir)).unwrap();
    assert_eq!(replayed.verdict, ReplayVerdict::Same);
    assert!(replayed.runs > 1);
}

#[test]
fn crash_at_any_point_creates_and_deletes_everything_once() {
    let mut deaths = 0;
    for (point, steps) in [
        (DriverCrashPoint::Recorded, [1, 3, 7]),
        (DriverCrashPoint::Called, [2, 5, 11]),
        (DriverCrashPoint::Responded, [1, 2, 5]),
    ] {
        for every in steps {
            let dir = tempdir();
            let world = healthy_world();
            deaths += run_until_end(dir.path(), &world, Mode::Apply, point, every);
            assert_complete(&world);
            deaths += run_until_end(dir.path(), &world, Mode::Destroy, point, every);
            assert_nothing_left(dir.path(), &world);
            assert_replays(dir.path());
        }
    }
    assert!(deaths > 100, "only {deaths} crashes");
}

#[test]
fn crash_with_failing_calls_creates_and_deletes_everything_once() {
    // The outcome depends on the target and the attempt, so that a retry can succeed.
    let outcomes = |call: &Call, nth: u32| {
        let rng = call.target.stable_hash().wrapping_add(u64::from(nth) * 7) % 11;
        match (rng, call.verb.mutates()) {
            (0, true) => CallBehavior::DoneAndLost,
            (1, true) => CallBehavior::Hangs,
            (2, _) => CallBehavior::Fault(ErrorClass::Retryable),
            (3, true) if call.verb != Verb::Delete => CallBehavior::Fault(ErrorClass::Busy),
            _ => CallBehavior::Fine,
        }
    };
    for (point, every) in [
        (DriverCrashPoint::Recorded, 3),
        (DriverCrashPoint::Recorded, 7),
        (DriverCrashPoint::Called, 6),
        (DriverCrashPoint::Responded, 2),
    ] {
        let dir = tempdir();
        let world = world(outcomes);
        let mut deaths = run_until_end(dir.path(), &world, Mode::Apply, point, every);
        assert_complete(&world);
        deaths += run_until_end(dir.path(), &world, Mode::Destroy, point, every);
        assert_nothing_left(dir.path(), &world);
        assert_replays(dir.path());
        assert!(deaths > 0, "{point:?} {every}");
    }
}
