//! Assigns runs to threads.
//!
//! A simulated run spends most of its time before its first phase. Runs with the same startup therefore form a batch:
//! the first run starts a world, and each run uses a clone of that world. A thread takes a new batch while there are
//! any, and then helps with the other batches. A world is dropped after the last run that needs it, so there are never
//! more worlds than threads.

use super::ScenarioSeeds;
use crate::scenario_world::ScenarioRunner;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::run::StartedWorld;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};

/// Identifies a run by the index of its scenario and the index of its seed.
pub(super) type RunIndex = (usize, usize);

/// Runs with the same seed and the same startup.
struct RunBatch {
    seed: u64,
    runs: VecDeque<RunIndex>,
}

/// The runs of scenarios with the same startup, by seed. Each seed becomes a batch.
type RunsBySeed = BTreeMap<u64, VecDeque<RunIndex>>;

/// The started world that the runs of a batch share.
pub(super) struct BatchStart {
    seed: u64,
    /// False for a batch with a single run, which needs no clone of the world.
    is_shared: bool,
    world: OnceLock<StartedWorld>,
}

impl BatchStart {
    /// Executes one run of the batch.
    pub(super) fn run(&self, runner: &dyn ScenarioRunner) -> RunOutcome {
        let Some(model) = runner.model().filter(|_| self.is_shared) else {
            return runner.run_seed(self.seed);
        };
        let world = self.world.get_or_init(|| model.start(self.seed));
        model.run_in(world.clone())
    }
}

/// The runs that no thread has taken yet.
pub(super) struct RunSchedule {
    /// Batches that have not started.
    waiting: VecDeque<RunBatch>,
    /// Started batches, each with its remaining runs.
    started: Vec<(Arc<BatchStart>, VecDeque<RunIndex>)>,
}

impl RunSchedule {
    pub(super) fn new(scenarios: &[ScenarioSeeds<'_>]) -> Self {
        let mut groups: Vec<(&dyn ScenarioRunner, RunsBySeed)> = Vec::new();
        for (scenario, entry) in scenarios.iter().enumerate() {
            let group = groups
                .iter()
                .position(|&(one, _)| have_same_startup(one, entry.runner));
            let group = group.unwrap_or_else(|| {
                groups.push((entry.runner, RunsBySeed::new()));
                groups.len() - 1
            });
            for (at, seed) in entry.seeds.iter().enumerate() {
                let batch = groups[group].1.entry(*seed).or_default();
                batch.push_back((scenario, at));
            }
        }
        let batches = groups.into_iter().flat_map(|(_, batches)| batches);
        Self {
            waiting: batches
                .map(|(seed, runs)| RunBatch { seed, runs })
                .collect(),
            started: Vec::new(),
        }
    }

    /// Returns the next run for a thread whose previous batch was `last`.
    pub(super) fn next_run(
        &mut self,
        last: Option<Arc<BatchStart>>,
    ) -> Option<(Arc<BatchStart>, RunIndex)> {
        let mut started = self.started.iter();
        let same_batch =
            last.and_then(|last| started.position(|(start, _)| Arc::ptr_eq(start, &last)));
        let batch = same_batch
            .or_else(|| self.start_batch())
            .or_else(|| self.longest_batch())?;
        let (start, remaining) = &mut self.started[batch];
        let run = remaining
            .pop_front()
            .expect("a batch without runs is removed");
        let start = Arc::clone(start);
        if remaining.is_empty() {
            self.started.swap_remove(batch);
        }
        Some((start, run))
    }

    fn start_batch(&mut self) -> Option<usize> {
        let RunBatch { seed, runs } = self.waiting.pop_front()?;
        let start = BatchStart {
            seed,
            is_shared: runs.len() > 1,
            world: OnceLock::new(),
        };
        self.started.push((Arc::new(start), runs));
        Some(self.started.len() - 1)
    }

    fn longest_batch(&self) -> Option<usize> {
        (0..self.started.len()).max_by_key(|batch| self.started[*batch].1.len())
    }
}

/// Whether runs of both scenarios with the same seed can start from clones of one world.
fn have_same_startup(one: &dyn ScenarioRunner, other: &dyn ScenarioRunner) -> bool {
    let models = one.model().zip(other.model());
    models.is_some_and(|(one, other)| one.starts_like(other))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::run_all;
    use quorate_chaos::run::PreparedScenario;
    use quorate_chaos::suite::suite;
    use quorate_manifest::manifest;

    const THREE_CLOUDS: &str = include_str!("../../../scenarios/manifests/three-clouds.yaml");

    fn schedule(batches: &[(u64, usize)]) -> RunSchedule {
        let batch = |(at, (seed, runs)): (usize, &(u64, usize))| RunBatch {
            seed: *seed,
            runs: (0..*runs).map(|run| (run, at)).collect(),
        };
        RunSchedule {
            waiting: batches.iter().enumerate().map(batch).collect(),
            started: Vec::new(),
        }
    }

    #[test]
    fn thread_finishes_its_own_batch_before_it_helps_with_others() {
        let mut schedule = schedule(&[(7, 4), (8, 2)]);
        let (one, first) = schedule.next_run(None).expect("two batches wait");
        let (other, second) = schedule.next_run(None).expect("one batch waits");
        assert_eq!((one.seed, first), (7, (0, 0)));
        assert_eq!((other.seed, second), (8, (0, 1)));
        let (one, next) = schedule.next_run(Some(one)).expect("three runs are left");
        assert_eq!((one.seed, next), (7, (1, 0)));
        let (other, next) = schedule.next_run(Some(other)).expect("one run is left");
        assert_eq!((other.seed, next), (8, (1, 1)));
        let (helped, next) = schedule
            .next_run(Some(other))
            .expect("the other batch is left");
        assert_eq!((helped.seed, next), (7, (2, 0)));
        assert!(Arc::ptr_eq(&helped, &one), "both use the same world");
        let (last, next) = schedule.next_run(Some(one)).expect("one run is left");
        assert_eq!((last.seed, next), (7, (3, 0)));
        assert!(schedule.next_run(Some(helped)).is_none());
        assert_eq!(Arc::strong_count(&last), 1, "then the world is forgotten");
    }

    #[test]
    fn runs_in_shared_worlds_equal_runs_in_separate_worlds() {
        let loaded = manifest::load(THREE_CLOUDS.as_bytes(), None);
        let cluster = loaded.manifest.expect("the manifest is valid");
        let failures = suite(&Arc::new(cluster.clone()), "m").expect("the mesh has room");
        let manifests = BTreeMap::from([("m".to_owned(), cluster)]);
        let ready = |name: &str| {
            let failure = failures.iter().find(|one| one.scenario.name == name);
            let failure = failure.expect("the suite has it").clone();
            PreparedScenario::new(failure.scenario, &manifests)
        };
        let ready = ["node-lb-gcp", "leader-killed"].map(ready);
        let seeds = [1, 2];
        let scenarios = ready.each_ref().map(|runner| ScenarioSeeds {
            runner,
            seeds: &seeds,
        });
        assert_eq!(RunSchedule::new(&scenarios).waiting.len(), seeds.len());
        let shared = run_all(&scenarios, 3, &|run| run);
        let alone = ready.each_ref().map(|one| seeds.map(|seed| one.run(seed)));
        assert_eq!(shared, alone);
    }
}
