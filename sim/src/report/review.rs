//! The page of a campaign for the reviewer of a change: what does not hold comes first, and no run is shown
//! in full.

use super::failures::suite_results;
use super::page::made_of;
use super::search::never_happened;
use super::summary::{own_scenarios, result, verdicts};
use super::tables::{failure_cause, verdict_cell};
use super::{ChaosCampaign, ScenarioStatistics};
use quorate_report::{Page, PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};
use std::collections::BTreeMap;

/// The page for a reviewer. `before` has what became of a failure with an earlier manifest, by the name of
/// its scenario.
#[must_use]
pub fn review_page(campaign: &ChaosCampaign, before: &BTreeMap<String, String>) -> Page {
    let mut sections = vec![failed(campaign, before)];
    let suites = suite_results(campaign).into_iter().enumerate();
    sections.extend(suites.map(|(at, suite)| suite.section_for_review(at)));
    sections.extend(scenarios(campaign));
    Page {
        kind: "Chaos campaign".to_owned(),
        title: result(campaign),
        subtitle: String::new(),
        version: campaign.version.clone(),
        made_of: made_of(campaign),
        sections,
    }
}

/// Everything that fails the campaign, with its cause and the command that shows it.
fn failed(campaign: &ChaosCampaign, before: &BTreeMap<String, String>) -> PageSection {
    let mut columns = vec![TableColumn::words("what"), TableColumn::words("cause")];
    if !before.is_empty() {
        columns.push(TableColumn::words("before the change"));
    }
    columns.push(TableColumn::words("to see it"));
    let mut table = PageTable::new("failed", "Each with its worst run", columns);
    for suite in &campaign.suites {
        for run in suite.failed_runs() {
            let cause = TableCell::text(failure_cause(run)).toned(Tone::Bad);
            let mut row = vec![TableCell::text(suite.heading()), cause];
            if !before.is_empty() {
                let before = before.get(&suite.scenario);
                row.push(TableCell::text(before.map_or("", String::as_str)));
            }
            row.push(TableCell::text(suite.replay(run.seed)));
            table.push(row);
        }
    }
    let (lead, blocks) = match table.rows.is_empty() {
        true => ("Nothing: every expectation held.", Vec::new()),
        false => ("", vec![PageBlock::Table(table)]),
    };
    PageSection::new("failed", "What does not hold", lead, blocks)
}

/// A row for each search and each scenario with a file of its own.
fn scenarios(campaign: &ChaosCampaign) -> Option<PageSection> {
    let columns = ["scenario", "verdict", "runs"].map(TableColumn::words);
    let caption = "The worst verdict of all runs";
    let mut table = PageTable::new("scenarios", caption, columns.to_vec());
    for suite in own_scenarios(campaign) {
        let worst = suite.runs.iter().map(|run| run.verdict).max();
        let verdict = worst.map_or(TableCell::text(""), verdict_cell);
        let runs = verdicts(&ScenarioStatistics::of(&suite.runs));
        table.push(vec![
            TableCell::text(suite.heading()),
            verdict,
            TableCell::text(runs),
        ]);
    }
    if table.rows.is_empty() {
        return None;
    }
    let mut blocks = vec![PageBlock::Table(table)];
    blocks.extend(campaign.suites.iter().filter_map(never_happened));
    Some(PageSection::new("scenarios", "Scenarios", "", blocks))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::sample;
    use crate::suite::FailureDemand;
    use quorate_engine::time::Span;
    use quorate_report::markdown;

    #[test]
    fn page_for_a_reviewer_begins_with_what_does_not_hold() {
        let text = markdown(&review_page(&sample::campaign(), &BTreeMap::new()));
        let place = |part: &str| text.find(part).unwrap_or_else(|| panic!("{part}: {text}"));
        let replay = "quorate replay scenarios/provider-outage.yaml --seed 3";
        assert!(place(replay) < place("## Scenarios"));
        assert!(!text.contains("before the change"), "{text}");
        assert!(text.len() < 2_000, "{text}");
    }

    #[test]
    fn page_for_a_reviewer_says_what_a_search_never_reached() {
        let mut campaign = sample::campaign();
        campaign.suites.truncate(1);
        campaign.suites[0].is_search = true;
        let text = markdown(&review_page(&campaign, &BTreeMap::new()));
        let never = "Never happened in 3 runs of scenarios/provider-outage.yaml: ";
        assert!(text.contains(never), "{text}");
    }

    #[test]
    fn page_for_a_reviewer_compares_with_the_earlier_manifest() {
        let mut campaign = sample::campaign();
        campaign.suites.truncate(1);
        campaign.suites[0].demand = Some(FailureDemand {
            asked: true,
            within: Span::from_secs(10),
        });
        let before = BTreeMap::from([("provider-outage".to_owned(), "held".to_owned())]);
        let text = markdown(&review_page(&campaign, &before));
        let mut lines = text.lines();
        let row = lines.find(|line| line.contains("liveness")).unwrap();
        assert!(row.contains(" | held | "), "{row}");
        // One of three voters was left at the worst moment, and two are a quorum.
        let mut lines = lines.skip_while(|line| !line.contains("failure tolerance of etcd"));
        let row = lines.nth(2).unwrap();
        assert!(row.ends_with("| ✗ -1 |"), "{row}");
    }
}
