//! HTML pages about one manifest that open with the verdict and a picture. This module records the runs for them.

use crate::args::ChaosArgs;
use crate::campaign::{ScenarioSeeds, run_all};
use crate::campaign::{jobs, processors};
use crate::data;
use crate::scenario_world::RunnableScenario;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::{ChaosCampaign, ScenarioRuns};
use quorate_chaos::run::PreparedScenario;
use quorate_manifest::manifest::Manifest;
use quorate_pages::{ChartDrawing, Page, PageBlock, html, html_with_opening};
use quorate_planning::opening::{RecordedFailure, seed_to_record, suite_opening};
use quorate_planning::report::PlanningReport;
use quorate_planning::suite_check::SuiteCheck;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// Renders a report's page with one recorded run per failure. `rtt_dir` is the directory of measured round-trip times.
pub(crate) fn report_html(
    page: &Page,
    report: &PlanningReport,
    file: &str,
    manifest: &Arc<Manifest>,
    rtt_dir: Option<&Path>,
) -> String {
    let losses = report.losses_to_record(manifest, file);
    let manifests = BTreeMap::from([(file.to_owned(), Manifest::clone(manifest))]);
    let prepared = losses.chosen.iter().map(|failure| {
        let scenario = PreparedScenario::new(failure.scenario.clone(), &manifests);
        (scenario, report.seed)
    });
    let recorded = record(prepared, processors());
    let check = SuiteCheck::of(manifest).expect("it has a report");
    let simulated = losses
        .chosen
        .iter()
        .zip(recorded)
        .map(|(failure, mut run)| {
            check.compare(&mut run, failure.demand);
            ScenarioRuns {
                file: file.to_owned(),
                scenario: failure.scenario.name.clone(),
                title: failure.scenario.title.clone(),
                data_dir: rtt_dir.map(|dir| dir.display().to_string()),
                demand: Some(failure.demand),
                runs: vec![run],
                ..ScenarioRuns::default()
            }
        });
    let simulated: Vec<ScenarioRuns> = simulated.collect();
    let failures = simulated.iter();
    let failures = failures.filter_map(|runs| RecordedFailure::of(runs, &runs.runs[0]));
    let opening = report.opening(manifest, failures.collect(), losses.total);
    let mut page = page.clone();
    if !opening.runs.is_empty() {
        // The picture already shows everything that is on the map.
        let is_map = |block: &PageBlock| matches!(block, PageBlock::Chart(it) if matches!(it.drawing, ChartDrawing::Map(_)));
        for section in &mut page.sections {
            section.blocks.retain(|block| !is_map(block));
        }
    }
    html_with_opening(&page, &opening)
}

/// Renders the page of a campaign. For one manifest's standard suite, repeats and records each failure's worst run.
pub(crate) fn chaos_html(
    page: Page,
    args: &ChaosArgs,
    scenarios: &[RunnableScenario],
    campaign: &ChaosCampaign,
) -> String {
    let Some(manifest) = only_manifest(scenarios).filter(|_| campaign.shard.is_none()) else {
        return html(&page);
    };
    let chosen = scenarios.iter().zip(&campaign.suites);
    let chosen = chosen.filter_map(|(scenario, runs)| {
        let model = scenario.runner.model()?.clone();
        Some((runs, (model, seed_to_record(runs)?)))
    });
    let (simulated, to_record): (Vec<&ScenarioRuns>, Vec<_>) = chosen.unzip();
    let recorded = record(to_record, jobs(args));
    let failures = simulated.into_iter().zip(&recorded);
    let failures = failures.filter_map(|(runs, run)| RecordedFailure::of(runs, run));
    // Runs need no prices, so an error in the user's tables is only printed, and the page says that it has no prices.
    let data = data::load_with(args.data.as_deref(), &args.terms).ok();
    let opening = suite_opening(manifest, data.as_ref(), failures.collect());
    let page = Page {
        title: manifest.metadata.name.clone(),
        subtitle: page.title,
        ..page
    };
    html_with_opening(&page, &opening)
}

/// Returns the manifest if all scenarios belong to its standard suite.
fn only_manifest(scenarios: &[RunnableScenario]) -> Option<&Arc<Manifest>> {
    let first = scenarios.first()?;
    let is_in_suite = |one: &RunnableScenario| one.cluster.is_some() && one.file == first.file;
    first
        .cluster
        .as_ref()
        .filter(|_| scenarios.iter().all(is_in_suite))
}

/// Runs each scenario with its seed, and records the run.
fn record(runs: impl IntoIterator<Item = (PreparedScenario, u64)>, jobs: usize) -> Vec<RunOutcome> {
    let runs = runs.into_iter();
    let runs: Vec<_> = runs.map(|(it, seed)| (it.recorded(), [seed])).collect();
    let scenarios = runs
        .iter()
        .map(|(runner, seeds)| ScenarioSeeds { runner, seeds });
    let all = run_all(&scenarios.collect::<Vec<_>>(), jobs, &|run| run);
    all.into_iter().flatten().collect()
}
