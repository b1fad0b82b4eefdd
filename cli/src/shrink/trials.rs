//! Executes the runs that test whether a smaller scenario still fails. The result does not depend on the number of
//! threads.

use crate::caught;
use quorate_chaos::run::{PreparedScenario, StartedWorld};
use quorate_chaos::shrink::{FailingRun, FailureKind};
use std::thread;

/// The trial runs for shrinking one failure.
pub(super) struct ShrinkTrials<'a> {
    kind: &'a FailureKind,
    jobs: usize,
    /// A started world and its scenario. Trials that only remove faults all start from a clone of it.
    shared_world: Option<(PreparedScenario, StartedWorld)>,
}

impl<'a> ShrinkTrials<'a> {
    pub(super) fn new(kind: &'a FailureKind, jobs: usize) -> Self {
        Self {
            kind,
            jobs: jobs.max(1),
            shared_world: None,
        }
    }

    /// Returns the index of the first run in `runs` that fails in the same way.
    pub(super) fn first_failing(&mut self, runs: &[FailingRun]) -> Option<usize> {
        let prepared = runs
            .iter()
            .map(|run| PreparedScenario::new(run.scenario.clone(), &run.manifests));
        let prepared: Vec<PreparedScenario> = prepared.collect();
        self.start_world(&prepared);
        let trials = &*self;
        for (batch_index, batch) in prepared.chunks(self.jobs).enumerate() {
            let results: Vec<bool> = thread::scope(|scope| {
                let fails = |one| scope.spawn(move || trials.fails(one));
                let running: Vec<_> = batch.iter().map(fails).collect();
                let ended = running.into_iter().map(|run| run.join());
                ended
                    .map(|fails| fails.expect("panics are caught"))
                    .collect()
            });
            if let Some(first) = results.iter().position(|fails| *fails) {
                return Some(batch_index * self.jobs + first);
            }
        }
        None
    }

    /// Starts a shared world for runs that start identically, unless it already exists.
    fn start_world(&mut self, runs: &[PreparedScenario]) {
        let Some(first) = runs.first() else {
            return;
        };
        let is_started = self
            .shared_world
            .as_ref()
            .is_some_and(|(known, _)| start_identically(known, first));
        let is_shared = runs[1..]
            .iter()
            .any(|other| start_identically(first, other));
        if !is_started && is_shared {
            let start = || (first.clone(), first.start(first.scenario().first_seed));
            self.shared_world = caught::catch(start).ok();
        }
    }

    fn fails(&self, prepared: &PreparedScenario) -> bool {
        let scenario = prepared.scenario();
        let started = self.shared_world.as_ref();
        let started = started.filter(|(known, _)| start_identically(known, prepared));
        let run = caught::run(&scenario.name, scenario.first_seed, || match started {
            Some((_, world)) => prepared.run_in(world.clone()),
            None => prepared.run(scenario.first_seed),
        });
        self.kind.occurs_in(&run)
    }
}

fn start_identically(one: &PreparedScenario, other: &PreparedScenario) -> bool {
    one.scenario().first_seed == other.scenario().first_seed && one.starts_like(other)
}
