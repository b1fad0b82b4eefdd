//! `quorate chaos MANIFEST --swarm N`: searches for failures with random runs. The runs form *blocks*, each of which
//! starts from one world on one thread, so the result does not depend on the number of threads or shards.

mod corpus;

pub(crate) use corpus::read_corpus;

use crate::args::ChaosArgs;
use crate::campaign::{compare_runs, without_notes};
use crate::campaign::{jobs, progress_bar};
use crate::caught;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, ChaosInput, CheckedInput};
use crate::prepare::measured_data;
use crate::scenario_world::fingerprint;
use crate::shrink::shrink_all;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::{ScenarioRuns, seeds_to_show};
use quorate_chaos::run::{PreparedScenario, StartedWorld};
use quorate_chaos::shrink::FailingRun;
use quorate_chaos::swarm::{RUNS_PER_BLOCK, SwarmBlock, SwarmCorpus, SwarmSeed, SwarmWorld};
use quorate_manifest::diagnostic::{Finding, Path as Place};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

/// The name of every scenario of a search, and of the parameter that holds the seed for repeating a run.
const SWARM: &str = "swarm";

/// A manifest on which a search runs.
pub(crate) struct SearchedManifest {
    /// The path, as the user gave it.
    pub(crate) file: String,
    data_dir: Option<String>,
    pub(crate) manifest: Arc<Manifest>,
}

/// Reads the manifests to search, and also returns their files with any warnings.
pub(crate) fn read_manifests(
    args: &ChaosArgs,
) -> Result<(Vec<SearchedManifest>, Vec<CheckedInput>), Vec<CheckedInput>> {
    let data = measured_data(args.data.as_deref())?;
    let files = args.files.iter();
    let read = files.map(|file| read_manifest(file, args.cluster.as_deref(), &data));
    read.collect()
}

/// Reads a manifest to search, and also returns its file with any warnings.
pub(crate) fn read_manifest(
    file: &Path,
    cluster: Option<&str>,
    data: &MeasuredData,
) -> Result<(SearchedManifest, CheckedInput), Vec<CheckedInput>> {
    let error_with = |checked: CheckedInput, message: &str, fix: &str| {
        let finding = Finding::error("not-searched", &Place::root(), message);
        vec![checked.with_error(finding.fix(fix))]
    };
    let input = match input::chaos(file, cluster, data)? {
        ChaosInput::Manifest(input) => *input,
        ChaosInput::Scenario(mut input) => {
            let message =
                "`--swarm` generates scenarios from a manifest, but this file is a scenario";
            let fix = "pass the scenario's manifest instead";
            return Err(error_with(input.checked.remove(0), message, fix));
        }
    };
    let searched = SearchedManifest {
        file: input.checked.name.clone(),
        data_dir: data.directory(),
        manifest: Arc::new(input.manifest),
    };
    match SwarmWorld::new(&searched.manifest, &searched.file, 1) {
        Ok(_) => Ok((searched, input.checked)),
        Err(error) => Err(error_with(input.checked, &error.to_string(), &error.fix)),
    }
}

impl SearchedManifest {
    fn world(&self, number: u64) -> SwarmWorld {
        let world = SwarmWorld::new(&self.manifest, &self.file, number);
        world.expect("the mesh had room for the first one")
    }

    /// Executes one run in a fresh world.
    pub(crate) fn run(&self, seed: &SwarmSeed) -> RunOutcome {
        let world = self.world(seed.world);
        let prepared = PreparedScenario::new(world.scenario(seed), &world.manifests());
        caught::run(SWARM, seed.world, || prepared.run(seed.world))
    }

    /// Executes the runs of the block `number`. The last block is cut short, so that the search has `total` runs.
    fn run_block(
        &self,
        number: u64,
        total: u64,
        corpus: &SwarmCorpus,
        progress: &(dyn Fn(&RunOutcome) + Sync),
    ) -> Vec<RunOutcome> {
        let mut block = SwarmBlock::new(number, corpus);
        let world = self.world(block.world());
        let manifests = world.manifests();
        let mut started: Option<StartedWorld> = None;
        let mut runs = Vec::new();
        for _ in 0..RUNS_PER_BLOCK.min(total - number * RUNS_PER_BLOCK) {
            let (number, seed) = block.next_run();
            let prepared = PreparedScenario::new(world.scenario(&seed), &manifests);
            let run = caught::run(SWARM, seed.world, || {
                let start = started.get_or_insert_with(|| prepared.start(seed.world));
                prepared.run_in(start.clone())
            });
            let run = numbered(run, number, &seed);
            block.learn(&seed, &run.reached);
            progress(&run);
            runs.push(without_notes(run));
        }
        runs
    }
}

/// Replaces a run's seed with its number in the search, and records the seed that repeats it. Drops the effects of
/// individual faults on clients, which cannot be compared across runs.
fn numbered(run: RunOutcome, number: u64, seed: &SwarmSeed) -> RunOutcome {
    RunOutcome {
        seed: number,
        parameters: vec![(SWARM.to_owned(), seed.to_string())],
        recoveries: Vec::new(),
        clients: Vec::new(),
        ..run
    }
}

fn seed_of(run: &RunOutcome) -> SwarmSeed {
    let mut parameters = run.parameters.iter();
    let seed = parameters.find(|(name, _)| name == SWARM);
    let (_, seed) = seed.expect("runs of a search have their seed");
    seed.parse().expect("it was written by this program")
}

/// Searches each manifest with `run_count` runs, shrinks the failures, and saves the seeds that reached new coverage.
pub(crate) fn search(
    args: &ChaosArgs,
    run_count: u64,
    manifests: &[SearchedManifest],
    corpus: &SwarmCorpus,
) -> Vec<ScenarioRuns> {
    let blocks = (0..run_count.div_ceil(RUNS_PER_BLOCK)).filter(|block| {
        let shard = args.shards.shard;
        shard.is_none_or(|shard| shard.contains(*block))
    });
    let blocks: Vec<u64> = blocks.collect();
    let mut suites = Vec::new();
    for searched in manifests {
        let bar = progress_bar(args, blocks.len() * RUNS_PER_BLOCK as usize);
        let progress = |run: &RunOutcome| {
            if !run.verdict.is_acceptable() {
                bar.set_message(format!("run {}: {}", run.seed, run.verdict));
            }
            bar.inc(1);
        };
        let run_block = |block: u64| searched.run_block(block, run_count, corpus, &progress);
        let outcomes = in_parallel(&blocks, jobs(args), &run_block);
        bar.finish_and_clear();
        suites.push(searched.result(args, outcomes));
    }
    if let Some(dir) = &args.search.corpus {
        let outcomes = suites.iter().flat_map(|suite| &suite.runs);
        let outcomes = outcomes.map(|run| (seed_of(run), &run.reached));
        corpus::save(dir, corpus, outcomes);
    }
    suites
}

impl SearchedManifest {
    /// Collects the results of a search: reruns the runs that reports show, and shrinks the failures.
    fn result(&self, args: &ChaosArgs, mut runs: Vec<RunOutcome>) -> ScenarioRuns {
        // Runs that started from a cloned world are repeated in a fresh world.
        let detailed_runs = seeds_to_show(&runs).into_iter().map(|number| {
            let run = runs.iter().find(|run| run.seed == number);
            let seed = seed_of(run.expect("only runs that were made are shown"));
            numbered(self.run(&seed), number, &seed)
        });
        let detailed_runs: Vec<RunOutcome> = detailed_runs.collect();
        let detailed_runs = detailed_runs
            .into_iter()
            .map(|rerun| compare_runs(&mut runs, rerun));
        let detailed_runs = detailed_runs.collect();
        let shrunk = shrink_all(args, &runs, |run| {
            let seed = seed_of(run);
            let world = self.world(seed.world);
            let manifests = world.manifests();
            Some(FailingRun::new(
                &world.scenario(&seed),
                manifests,
                seed.world,
            ))
        });
        ScenarioRuns {
            file: self.file.clone(),
            scenario: SWARM.to_owned(),
            title: format!(
                "{} with random faults, changes and variations",
                plain(&self.file)
            ),
            fingerprint: fingerprint(&self.manifest),
            data_dir: self.data_dir.clone(),
            runs,
            detailed_runs,
            is_search: true,
            shrunk,
            ..ScenarioRuns::default()
        }
    }
}

/// Runs at most `jobs` blocks at a time, and returns the runs of all blocks in order.
fn in_parallel(
    blocks: &[u64],
    jobs: usize,
    run: &(dyn Fn(u64) -> Vec<RunOutcome> + Sync),
) -> Vec<RunOutcome> {
    let next = AtomicUsize::new(0);
    let done: Mutex<BTreeMap<usize, Vec<RunOutcome>>> = Mutex::new(BTreeMap::new());
    std::thread::scope(|scope| {
        for _ in 0..jobs.clamp(1, blocks.len().max(1)) {
            scope.spawn(|| {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    let Some(block) = blocks.get(at) else { break };
                    let runs = run(*block);
                    done.lock().expect("no run panicked").insert(at, runs);
                }
            });
        }
    });
    let done = done.into_inner().expect("no run panicked");
    done.into_values().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::tests::args;

    const THREE_CLOUDS: &str = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../scenarios/manifests/three-clouds.yaml"
    );

    fn search_runs(line: &str, runs: u64) -> Vec<RunOutcome> {
        let args = args(&format!("quorate chaos {THREE_CLOUDS} {line}"));
        let (manifests, _) = read_manifests(&args).expect("the manifest is valid");
        let mut suites = search(&args, runs, &manifests, &SwarmCorpus::default());
        suites.remove(0).runs
    }

    #[test]
    fn result_is_independent_of_threads_and_shards() {
        let runs = RUNS_PER_BLOCK + 2;
        let one = search_runs("--jobs 1", runs);
        let numbers = one.iter().map(|run| run.seed);
        assert!(numbers.eq(1..=runs));
        let shard = |number: u64| search_runs(&format!("--json - --shard {number}/2"), runs);
        assert_eq!(one, [shard(1), shard(2)].concat());
    }
}
