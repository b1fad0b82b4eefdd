//! The HTML page of a campaign: a section for each scenario, with its most informative runs.

use super::failures::{suite_results, survived_cell};
use super::headline::headline;
use super::run_timeline::run_timeline;
use super::statistics::ScenarioStatistics;
use super::summary::verdicts;
use super::tables::{self, verdict_tone};
use super::{ChaosCampaign, FailureImpact, ScenarioRuns, json, search, timeline};
use crate::outcome::RunOutcome;
use quorate_manifest::text::count_text;
use quorate_pages::{
    ChartDrawing, Page, PageBlock, PageChart, PageSection, PageTable, TableCell, TableColumn,
};
use quorate_world::timeline::format_span;

/// The maximum number of timeline lines for one run.
const MAX_NOTES: usize = 2_000;

/// The maximum number of failing seeds to list; the others are only counted.
const MAX_LISTED_SEEDS: usize = 20;

/// The page of a campaign. `kind` names the type of campaign: `Chaos campaign` or `Drill`.
#[must_use]
pub fn page(campaign: &ChaosCampaign, kind: &str) -> Page {
    let suite_sections = suite_results(campaign).into_iter().enumerate();
    let suite_sections = suite_sections.map(|(at, suite)| suite.section(at));
    let scenarios = campaign.suites.iter().enumerate();
    let scenarios = scenarios.filter(|(_, runs)| FailureImpact::of(runs).is_none());
    Page {
        kind: kind.to_owned(),
        title: headline(campaign),
        subtitle: String::new(),
        version: campaign.version.clone(),
        inputs: input_files(campaign),
        sections: suite_sections
            .chain(super::unknown::section(campaign))
            .chain(runs_of_failures(campaign))
            .chain(scenarios.map(section))
            .collect(),
    }
}

/// The failures of standard suites, worst first, each collapsed under its title. `None` if there are none.
fn runs_of_failures(campaign: &ChaosCampaign) -> Option<PageSection> {
    let failures = campaign.suites.iter().enumerate();
    let failures = failures.filter_map(|(at, runs)| Some((at, runs, FailureImpact::of(runs)?)));
    let mut failures: Vec<(usize, &ScenarioRuns, FailureImpact)> = failures.collect();
    failures.sort_by_key(|(_, runs, impact)| (runs.file.clone(), impact.rank()));
    let is_one_file = failures.first()?.1.file == failures.last()?.1.file;
    let collapsed = failures.iter().map(|(at, runs, impact)| {
        let name = format!(
            "{} · survived: {}",
            runs.heading(),
            survived_cell(impact).text
        );
        let name = if is_one_file {
            name
        } else {
            format!("{}: {name}", runs.file)
        };
        PageBlock::Details(name, section((*at, *runs)).blocks)
    });
    let lead = "Expectations and timelines of each failure, and the commands to replay a run.";
    Some(PageSection::new("runs", "Runs", lead, collapsed.collect()))
}

/// The files of a campaign with the fingerprints of their manifests.
pub(super) fn input_files(campaign: &ChaosCampaign) -> Vec<(String, String)> {
    let suites = campaign.suites.iter();
    let inputs = suites.map(|suite| {
        let manifest = json::fingerprint(suite);
        (suite.file.clone(), format!("manifest {manifest}"))
    });
    let mut inputs: Vec<(String, String)> = inputs.collect();
    inputs.dedup();
    inputs
}

fn section((at, suite): (usize, &ScenarioRuns)) -> PageSection {
    let statistics = ScenarioStatistics::of(&suite.runs);
    let mut blocks = Vec::new();
    if !suite.title.is_empty() {
        blocks.push(PageBlock::Text(suite.title.clone()));
    }
    let failures = tables::failures(at, suite, MAX_LISTED_SEEDS);
    let tables = [
        failures,
        tables::expectations(at, &statistics.expectations),
        tables::recoveries(at, &statistics.recoveries),
        tables::predicted_times(at, &suite.times),
    ];
    let non_empty = tables.into_iter().filter(|table| !table.rows.is_empty());
    blocks.extend(non_empty.map(PageBlock::Table));
    blocks.extend(search::blocks(suite));
    for run in &suite.detailed_runs {
        blocks.extend(run_blocks(suite, run, &format!("{at}-{}", run.seed)));
    }
    let worst = suite.runs.iter().map(|run| run.verdict).max();
    PageSection {
        tone: worst.map(verdict_tone).unwrap_or_default(),
        ..PageSection::new(
            format!("scenario-{at}"),
            &suite.scenario,
            verdicts(&statistics),
            blocks,
        )
    }
}

/// A run with its timeline. `id` is unique on the page.
fn run_blocks(suite: &ScenarioRuns, run: &RunOutcome, id: &str) -> Vec<PageBlock> {
    let caption = format!("Timeline of seed {}", run.seed);
    let drawing = ChartDrawing::Timeline(run_timeline(&run.series));
    let mut blocks = vec![
        PageBlock::Heading(format!("Seed {}: {}", run.seed, run.verdict)),
        PageBlock::Text(format!(
            "{} simulated, {} events, trace {}. To replay the run:",
            format_span(run.simulated),
            run.events,
            run.trace_hash
        )),
        PageBlock::Code(suite.replay(run.seed)),
        PageBlock::Chart(PageChart::new(format!("run-{id}"), caption, drawing)),
    ];
    if !run.expectations.is_empty() {
        let table = tables::outcomes(format!("outcomes-{id}"), &run.expectations);
        blocks.push(PageBlock::Table(table));
    }
    if !run.notes.is_empty() {
        let name = format!("What happened: {}", count_text(run.notes.len(), "note"));
        let notes = timeline::lines(&run.notes, MAX_NOTES).join("\n");
        blocks.push(PageBlock::Details(name, vec![PageBlock::Code(notes)]));
    }
    if !run.parameters.is_empty() {
        let count = count_text(run.parameters.len(), "parameter");
        let table = PageBlock::Table(parameters(run, id));
        blocks.push(PageBlock::Details(
            format!("Values in this run: {count}"),
            vec![table],
        ));
    }
    blocks
}

fn parameters(run: &RunOutcome, id: &str) -> PageTable {
    let columns = ["parameter", "value"].map(TableColumn::words).to_vec();
    let caption = format!("Parameters of seed {}", run.seed);
    let mut table = PageTable::new(format!("parameters-{id}"), caption, columns);
    for (name, value) in &run.parameters {
        table.push(vec![TableCell::text(name), TableCell::text(value)]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::sample;

    #[test]
    fn page_of_a_campaign() {
        let page = page(&sample::campaign(), "Chaos campaign");
        let text = quorate_pages::markdown(&page);
        insta::assert_snapshot!(text);
    }

    #[test]
    fn page_is_valid_and_escapes_hostile_names() {
        let own = quorate_pages::html(&page(&sample::campaign(), "Chaos campaign"));
        let hostile = quorate_pages::html(&page(&sample::hostile(), "Chaos campaign"));
        assert_eq!(own.matches("<script").count(), 1);
        assert_eq!(hostile.matches("<script").count(), 1);
        assert!(hostile.contains("&lt;script&gt;"));
        assert!(!hostile.contains(['\u{0}', '\x1b']));
    }
}
