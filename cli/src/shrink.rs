//! Cuts failing runs down to what they need, and writes them as scenarios that fail by themselves.

mod trials;

use crate::args::{ChaosArgs, SHRUNK_FOLDER};
use crate::campaign::{bar, jobs};
use crate::new_files::write_new;
use crate::scenario_world::RunnableScenario;
use crate::terminal;
use indicatif::ProgressBar;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::ChaosCampaign;
use quorate_chaos::shrink::{
    FailingRun, FailureKind, MOST_SHRUNK, ShrunkFailure, shrink as shrink_run,
};
use quorate_manifest::text::plain;
use std::fs;
use std::path::Path;
use trials::ShrinkTrials;

/// Runs that are made for one failure.
const MOST_RUNS: usize = 400;

/// Cuts down the first run that fails in each way. `run` says what was run with a seed; none if that cannot be
/// cut down.
pub(crate) fn shrink_all(
    args: &ChaosArgs,
    runs: &[RunOutcome],
    run: impl Fn(&RunOutcome) -> Option<FailingRun>,
) -> Vec<ShrunkFailure> {
    let kinds = FailureKind::all(runs).into_iter().take(MOST_SHRUNK);
    let mut shrunk = Vec::new();
    for (kind, seed) in kinds {
        let first = runs.iter().find(|run| run.seed == seed);
        let Some(failing) = first.and_then(&run) else {
            continue;
        };
        let bar = bar(args, MOST_RUNS);
        bar.set_message(format!("shrinking: {}", plain(&kind.expectation)));
        let left = shrink_one(failing, &kind, jobs(args), &bar);
        bar.finish_and_clear();
        shrunk.push(ShrunkFailure::new(&left, &kind, seed));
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
    shrink_run(failing, kind, MOST_RUNS, &mut |runs: &[FailingRun]| {
        let found = trials.first_failing(runs);
        bar.inc(found.map_or(runs.len(), |at| at + 1) as u64);
        found
    })
}

/// The same for the runs of a scenario.
pub(crate) fn shrink_scenario(
    args: &ChaosArgs,
    scenario: &RunnableScenario,
    runs: &[RunOutcome],
) -> Vec<ShrunkFailure> {
    shrink_all(args, runs, |run| {
        // Only models can be started so often.
        let prepared = scenario.runner.model()?;
        let manifests = prepared.manifests();
        Some(FailingRun::new(prepared.scenario(), manifests, run.seed))
    })
}

/// Writes all failures that were cut down, and notes where.
pub(crate) fn write_files(args: &ChaosArgs, campaign: &mut ChaosCampaign) {
    let folder = args.search.shrink.as_deref();
    let folder = folder.unwrap_or(Path::new(SHRUNK_FOLDER));
    for failure in campaign
        .suites
        .iter_mut()
        .flat_map(|suite| &mut suite.shrunk)
    {
        // A name contains a hash of the content, so a file with other content has been edited.
        let files = failure
            .files
            .iter()
            .map(|it| (folder.join(&it.name), &it.text));
        let new =
            files.filter(|(path, text)| !fs::read(path).is_ok_and(|it| it == text.as_bytes()));
        match write_new(&Vec::from_iter(new)) {
            Ok(()) => failure.folder = Some(folder.to_string_lossy().into_owned()),
            Err(error) => {
                let folder = folder.display();
                let text = format!("{folder}: cannot write the shrunk scenario: {error}");
                terminal::error(&text);
            }
        }
    }
}
