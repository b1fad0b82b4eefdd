//! Shrinks failing runs to a minimal form, and writes them as standalone scenarios that reproduce the failure.

mod trials;

use crate::args::{ChaosArgs, SHRUNK_DIR};
use crate::campaign::{jobs, progress_bar};
use crate::new_files::write_new;
use crate::scenario_world::RunnableScenario;
use crate::terminal;
use indicatif::ProgressBar;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::ChaosCampaign;
use quorate_chaos::shrink::{
    FailingRun, FailureKind, MAX_SHRUNK_FAILURES, ShrunkFailure, shrink as shrink_run,
};
use quorate_manifest::text::plain;
use std::fs;
use std::path::Path;
use trials::ShrinkTrials;

/// The maximum number of runs for shrinking one failure.
const MAX_RUNS: usize = 400;

/// Shrinks the first run of each kind of failure. `inputs_of` returns `None` for a run that cannot be shrunk.
pub(crate) fn shrink_all(
    args: &ChaosArgs,
    runs: &[RunOutcome],
    inputs_of: impl Fn(&RunOutcome) -> Option<FailingRun>,
) -> Vec<ShrunkFailure> {
    let kinds = FailureKind::all(runs).into_iter().take(MAX_SHRUNK_FAILURES);
    let mut shrunk = Vec::new();
    for (kind, seed) in kinds {
        let first = runs.iter().find(|run| run.seed == seed);
        let Some(failing) = first.and_then(&inputs_of) else {
            continue;
        };
        let bar = progress_bar(args, MAX_RUNS);
        bar.set_message(format!("shrinking: {}", plain(&kind.expectation)));
        let minimal = shrink_one(failing, &kind, jobs(args), &bar);
        bar.finish_and_clear();
        shrunk.push(ShrunkFailure::new(&minimal, &kind, seed));
    }
    shrunk
}

fn shrink_one(
    failing: FailingRun,
    kind: &FailureKind,
    jobs: usize,
    bar: &ProgressBar,
) -> FailingRun {
    let mut trials = ShrinkTrials::new(kind, jobs);
    shrink_run(failing, kind, MAX_RUNS, &mut |runs: &[FailingRun]| {
        let found = trials.first_failing(runs);
        bar.inc(found.map_or(runs.len(), |at| at + 1) as u64);
        found
    })
}

/// Like [`shrink_all`], for the runs of a scenario.
pub(crate) fn shrink_scenario(
    args: &ChaosArgs,
    scenario: &RunnableScenario,
    runs: &[RunOutcome],
) -> Vec<ShrunkFailure> {
    shrink_all(args, runs, |run| {
        // Shrinking needs many runs, which only the fully simulated world can provide.
        let prepared = scenario.runner.model()?;
        let manifests = prepared.manifests();
        Some(FailingRun::new(prepared.scenario(), manifests, run.seed))
    })
}

/// Writes all shrunk failures to files, and records their directory.
pub(crate) fn write_files(args: &ChaosArgs, campaign: &mut ChaosCampaign) {
    let dir = args.search.shrink.as_deref();
    let dir = dir.unwrap_or(Path::new(SHRUNK_DIR));
    for failure in campaign
        .suites
        .iter_mut()
        .flat_map(|suite| &mut suite.shrunk)
    {
        // Skip identical files. A file name includes a hash of the content, so a file that differs was edited.
        let files = failure
            .files
            .iter()
            .map(|it| (dir.join(&it.name), &it.text));
        let new =
            files.filter(|(path, text)| !fs::read(path).is_ok_and(|it| it == text.as_bytes()));
        match write_new(&Vec::from_iter(new)) {
            Ok(()) => failure.dir = Some(dir.to_string_lossy().into_owned()),
            Err(error) => {
                let dir = dir.display();
                let text = format!("{dir}: cannot write the shrunk scenario: {error}");
                terminal::error(&text);
            }
        }
    }
}
