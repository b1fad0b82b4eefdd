//! Runs a campaign: scenarios with many seeds, on many threads. The result does not depend on the number of threads.

mod jobs;
mod schedule;

#[cfg(feature = "reports")]
pub(crate) use jobs::processors;
pub(crate) use jobs::{jobs, progress_bar};

use crate::scenario_world::{RunnableScenario, ScenarioRunner};
use quorate_chaos::outcome::{RunOutcome, RunSeries, Verdict};
use quorate_chaos::results::{ScenarioRuns, seeds_to_show};
use quorate_chaos::suite::next_seeds;
use schedule::{RunIndex, RunSchedule};
use std::sync::Mutex;

/// A scenario, and the seeds to run it with.
pub(crate) struct ScenarioSeeds<'a> {
    pub(crate) runner: &'a dyn ScenarioRunner,
    pub(crate) seeds: &'a [u64],
}

/// Which seeds a scenario runs with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SeedPlan {
    Exactly(Vec<u64>),
    /// For a failure of the standard suite: [`next_seeds`] chooses the seeds from the results so far.
    AsNeeded,
}

/// Runs each scenario with its seeds, and reruns the seeds that reports show: both runs must have the same trace hash.
/// `progress` is called after each run that is not a rerun, with the number of runs planned so far.
pub(crate) fn run_scenarios(
    scenarios: &[RunnableScenario],
    plans: &[SeedPlan],
    jobs: usize,
    progress: &(dyn Fn(&RunOutcome, usize) + Sync),
) -> Vec<ScenarioRuns> {
    let mut planned = 0;
    let mut run_seeds = |seeds: &[Vec<u64>], trim: fn(RunOutcome) -> RunOutcome| {
        planned += seeds.iter().map(Vec::len).sum::<usize>();
        run_all(&with_seeds(scenarios, seeds), jobs, &|run| {
            progress(&run, planned);
            trim(run)
        })
    };
    let exact = plans.iter().map(|plan| match plan {
        SeedPlan::Exactly(seeds) => seeds.clone(),
        SeedPlan::AsNeeded => Vec::new(),
    });
    let mut runs = run_seeds(&exact.collect::<Vec<_>>(), without_notes);
    // Keep the first runs' timeline notes: most failures need one or two seeds, so a rerun would add about 50 %.
    let mut with_notes = run_seeds(&needed_seeds(scenarios, plans, &runs), |run| run);
    let mut latest = with_notes.clone();
    while latest.iter().any(|runs| !runs.is_empty()) {
        for (runs, latest) in runs.iter_mut().zip(latest) {
            runs.extend(latest.into_iter().map(without_notes));
        }
        latest = run_seeds(&needed_seeds(scenarios, plans, &runs), without_notes);
    }
    // One failure of the suite is rerun anyway, so that every campaign compares trace hashes.
    if let Some(first) = with_notes.iter_mut().find(|runs| !runs.is_empty()) {
        first.clear();
    }
    let shown = shown_runs(scenarios, &runs, with_notes, jobs);
    let all = scenarios.iter().zip(runs).zip(shown);
    all.map(|((scenario, runs), shown)| compared_runs(scenario, runs, shown))
        .collect()
}

/// Returns the next seeds of the scenarios whose plan is `AsNeeded`.
fn needed_seeds(
    scenarios: &[RunnableScenario],
    plans: &[SeedPlan],
    runs: &[Vec<RunOutcome>],
) -> Vec<Vec<u64>> {
    let all = scenarios.iter().zip(plans).zip(runs);
    let seeds = all.map(
        |((scenario, plan), runs)| match (plan, scenario.runner.model()) {
            (SeedPlan::AsNeeded, Some(model)) => next_seeds(model.scenario(), runs).collect(),
            _ => Vec::new(),
        },
    );
    seeds.collect()
}

/// Returns the runs that reports show, with their notes. Runs that are missing from `with_notes` are rerun in new
/// simulated worlds, so that the cluster startup is repeated as well.
fn shown_runs(
    scenarios: &[RunnableScenario],
    runs: &[Vec<RunOutcome>],
    with_notes: Vec<Vec<RunOutcome>>,
    jobs: usize,
) -> Vec<Vec<RunOutcome>> {
    let shown: Vec<Vec<u64>> = runs.iter().map(|runs| seeds_to_show(runs)).collect();
    let mut missing = shown.clone();
    for (seeds, with_notes) in missing.iter_mut().zip(&with_notes) {
        seeds.retain(|seed| with_notes.iter().all(|run| run.seed != *seed));
    }
    let reruns = run_all(&with_seeds(scenarios, &missing), jobs, &|run| run);
    let all = with_notes.into_iter().zip(reruns).zip(shown);
    let all = all.map(|((mut runs, reruns), seeds)| {
        runs.extend(reruns);
        runs.retain(|run| seeds.contains(&run.seed));
        runs.sort_by_key(|run| seeds.iter().position(|seed| *seed == run.seed));
        runs
    });
    all.collect()
}

fn with_seeds<'a>(
    scenarios: &'a [RunnableScenario],
    seeds: &'a [Vec<u64>],
) -> Vec<ScenarioSeeds<'a>> {
    let pairs = scenarios.iter().zip(seeds);
    pairs
        .map(|(scenario, seeds)| ScenarioSeeds {
            runner: &*scenario.runner,
            seeds,
        })
        .collect()
}

/// Drops a run's timeline notes and time series, which would need too much memory for thousands of runs.
pub(crate) fn without_notes(run: RunOutcome) -> RunOutcome {
    RunOutcome {
        notes: Vec::new(),
        series: RunSeries::default(),
        ..run
    }
}

/// Collects the results of a scenario, and compares each rerun with the earlier run of its seed.
fn compared_runs(
    prepared: &RunnableScenario,
    mut runs: Vec<RunOutcome>,
    reruns: Vec<RunOutcome>,
) -> ScenarioRuns {
    let detailed_runs = reruns
        .into_iter()
        .map(|rerun| compare_runs(&mut runs, rerun))
        .collect();
    ScenarioRuns {
        file: prepared.file.clone(),
        data_dir: prepared.data_dir.clone(),
        demand: prepared.demand,
        scenario: prepared.name.clone(),
        title: prepared.title.clone(),
        fingerprint: prepared.manifest_hash,
        runs,
        detailed_runs,
        ..ScenarioRuns::default()
    }
}

/// Runs one seed twice. If the two runs differ, the verdict is nondeterministic.
pub(crate) fn run_twice(prepared: &RunnableScenario, seed: u64) -> RunOutcome {
    let first = prepared.runner.run_seed(seed);
    compare_runs(&mut [first], prepared.runner.run_seed(seed))
}

/// Compares a run with an earlier one of the same seed. If they differ, marks both as
/// nondeterministic.
pub(crate) fn compare_runs(runs: &mut [RunOutcome], mut rerun: RunOutcome) -> RunOutcome {
    let first = runs.iter_mut().find(|run| run.seed == rerun.seed);
    let first = first.expect("only seeds that were run are run again");
    if first.trace_hash != rerun.trace_hash {
        first.verdict = Verdict::Nondeterministic;
        rerun.verdict = Verdict::Nondeterministic;
    }
    rerun
}

/// Runs each scenario with its seeds, at most `jobs` at once. Returns each scenario's runs in the order of its seeds,
/// after passing them through `on_finish`.
pub(crate) fn run_all(
    scenarios: &[ScenarioSeeds<'_>],
    jobs: usize,
    on_finish: &(dyn Fn(RunOutcome) -> RunOutcome + Sync),
) -> Vec<Vec<RunOutcome>> {
    let total: usize = scenarios.iter().map(|scenario| scenario.seeds.len()).sum();
    let schedule = Mutex::new(RunSchedule::new(scenarios));
    let done: Mutex<Vec<(RunIndex, RunOutcome)>> = Mutex::new(Vec::with_capacity(total));
    std::thread::scope(|scope| {
        for _ in 0..jobs.clamp(1, total.max(1)) {
            scope.spawn(|| {
                let mut last_batch = None;
                loop {
                    let next = schedule
                        .lock()
                        .expect("no run panicked")
                        .next_run(last_batch.take());
                    let Some((start, index)) = next else { break };
                    let scenario = &scenarios[index.0];
                    let run = start.run(scenario.runner);
                    assert_eq!(
                        run.seed, scenario.seeds[index.1],
                        "a run returns its own seed"
                    );
                    let run = on_finish(run);
                    done.lock().expect("no run panicked").push((index, run));
                    last_batch = Some(start);
                }
            });
        }
    });
    let mut done = done.into_inner().expect("no run panicked");
    assert_eq!(done.len(), total, "every seed is run once");
    done.sort_by_key(|(index, _)| *index);
    let mut runs = done.into_iter().map(|(_, run)| run);
    let take_runs =
        |scenario: &ScenarioSeeds<'_>| runs.by_ref().take(scenario.seeds.len()).collect();
    scenarios.iter().map(take_runs).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use quorate_manifest::time::Span;
    use std::sync::atomic::{AtomicU64, Ordering};

    /// A run that fails for every third seed.
    pub(crate) fn run(seed: u64) -> RunOutcome {
        let verdict = if seed.is_multiple_of(3) {
            Verdict::FailSlo
        } else {
            Verdict::Pass
        };
        RunOutcome {
            scenario: "thirds".to_owned(),
            seed,
            verdict,
            trace_hash: format!("{seed:016x}"),
            events: seed,
            simulated: Span::from_secs(1),
            expectations: Vec::new(),
            recoveries: Vec::new(),
            clients: Vec::new(),
            parameters: vec![("p".to_owned(), seed.to_string())],
            reached: Default::default(),
            diagnosis: Default::default(),
            notes: Vec::new(),
            series: RunSeries::default(),
        }
    }

    struct FromSeed<F>(F);

    impl<F: Fn(u64) -> RunOutcome + Send + Sync> ScenarioRunner for FromSeed<F> {
        fn run_seed(&self, seed: u64) -> RunOutcome {
            self.0(seed)
        }
    }

    pub(crate) fn prepared(
        run: impl Fn(u64) -> RunOutcome + Send + Sync + 'static,
    ) -> RunnableScenario {
        RunnableScenario {
            file: "thirds.yaml".to_owned(),
            name: "thirds".to_owned(),
            title: String::new(),
            seeds: 10,
            first_seed: 1,
            manifest_hash: 1,
            data_dir: None,
            demand: None,
            omitted: Vec::new(),
            #[cfg(feature = "reports")]
            cluster: None,
            runner: Box::new(FromSeed(run)),
        }
    }

    #[test]
    fn result_is_independent_of_the_thread_count() {
        let scenarios = [prepared(run), prepared(run)];
        let all = [50, 20].map(|most| (1..=most).collect::<Vec<u64>>());
        let plans = all.clone().map(SeedPlan::Exactly);
        let one = run_scenarios(&scenarios, &plans, 1, &|_, _| {});
        let many = run_scenarios(&scenarios, &plans, 7, &|_, _| {});
        assert_eq!(one, many);
        let seeds_of = |runs: &[RunOutcome]| runs.iter().map(|run| run.seed).collect::<Vec<_>>();
        for (runs, seeds) in one.iter().zip(&all) {
            assert_eq!(seeds_of(&runs.runs), *seeds);
            assert_eq!(seeds_of(&runs.detailed_runs), [3, 1]);
        }
    }

    #[test]
    fn progress_is_called_once_for_each_run() {
        let sum = AtomicU64::new(0);
        let seeds = SeedPlan::Exactly((1..=20).collect());
        run_scenarios(&[prepared(run)], &[seeds], 4, &|run, planned| {
            assert_eq!(planned, 20);
            sum.fetch_add(run.seed, Ordering::Relaxed);
        });
        assert_eq!(sum.into_inner(), 210);
    }

    #[test]
    fn nondeterministic_run_is_detected() {
        let counter = AtomicU64::new(0);
        let unstable = prepared(move |seed| RunOutcome {
            trace_hash: counter.fetch_add(1, Ordering::Relaxed).to_string(),
            ..run(seed)
        });
        assert_eq!(run_twice(&unstable, 1).verdict, Verdict::Nondeterministic);
        let all = run_scenarios(&[unstable], &[SeedPlan::Exactly(vec![1, 2])], 1, &|_, _| {});
        assert_eq!(all[0].runs[0].verdict, Verdict::Nondeterministic);
        assert_eq!(all[0].detailed_runs[0].verdict, Verdict::Nondeterministic);
        assert_eq!(all[0].runs[1].verdict, Verdict::Pass);
        assert_eq!(run_twice(&prepared(run), 1).verdict, Verdict::Pass);
    }
}
