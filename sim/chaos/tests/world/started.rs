//! Runs scenarios in clones of started worlds. Building the cluster takes most of a run, so scenarios with the same
//! start share their initial world, across all tests.

use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::{PreparedScenario, StartedWorld};
use std::sync::{Arc, Mutex, OnceLock};

/// A world that is built by the first run that needs it.
struct SharedStart {
    scenario: PreparedScenario,
    seed: u64,
    world: OnceLock<StartedWorld>,
}

/// Runs a scenario with a seed, with the same outcome as [`PreparedScenario::run`].
pub(crate) fn run(prepared: &PreparedScenario, seed: u64) -> RunOutcome {
    let start = shared_start(prepared, seed);
    let world = start.world.get_or_init(|| prepared.start(seed));
    prepared.run_in(world.clone())
}

fn shared_start(prepared: &PreparedScenario, seed: u64) -> Arc<SharedStart> {
    static STARTS: Mutex<Vec<Arc<SharedStart>>> = Mutex::new(Vec::new());
    let mut starts = STARTS.lock().expect("nothing here panics");
    let is_alike =
        |start: &&Arc<SharedStart>| start.seed == seed && start.scenario.starts_like(prepared);
    if let Some(known) = starts.iter().find(is_alike) {
        return Arc::clone(known);
    }
    let start = Arc::new(SharedStart {
        scenario: prepared.clone(),
        seed,
        world: OnceLock::new(),
    });
    starts.push(Arc::clone(&start));
    start
}
