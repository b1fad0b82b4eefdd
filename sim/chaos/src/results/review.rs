//! The review comment: a campaign's report for the reviewer of a manifest change. The worst problems fit on one screen,
//! and everything else is collapsed. No run is shown in full.

use super::failures::suite_results;
use super::page::input_files;
use super::problems::{CampaignProblem, problems};
use super::search::never_happened;
use super::summary::verdicts;
use super::tables::{failure_cause, verdict_cell};
use super::{CampaignGate, ChaosCampaign, ScenarioStatistics, file_scenarios};
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};
use std::collections::BTreeMap;

/// The number of problems that are shown outside the details.
const MAX_VISIBLE: usize = 5;

/// The result of a failure with the manifest before a change. Regressions sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EarlierResult {
    /// The cluster survived it.
    Survived,
    /// The suite of the earlier manifest does not include it.
    Absent,
    /// The cluster did not survive it.
    NotSurvived,
}

impl EarlierResult {
    fn text(self) -> &'static str {
        match self {
            Self::Survived => "survived",
            Self::Absent => "not applicable",
            Self::NotSurvived => "not survived",
        }
    }
}

/// The blocks of a review comment below the verdict. `earlier_results` is keyed by scenario name.
#[must_use]
pub fn review_blocks(
    campaign: &ChaosCampaign,
    gate: &CampaignGate,
    earlier_results: &BTreeMap<String, EarlierResult>,
) -> Vec<PageBlock> {
    let mut failed = problems(gate.decisive(campaign));
    failed.retain(CampaignProblem::is_required);
    failed.sort_by_key(|it| {
        let earlier = earlier_results.get(&it.suite.scenario);
        earlier.copied().unwrap_or(EarlierResult::Absent)
    });
    let (mut blocks, mut details) = (Vec::new(), Vec::new());
    if !failed.is_empty() {
        let first = &failed[..failed.len().min(MAX_VISIBLE)];
        blocks.push(PageBlock::Table(problem_table(
            first,
            earlier_results,
            false,
        )));
        details.push(PageBlock::Table(problem_table(
            &failed,
            earlier_results,
            true,
        )));
    }
    if let more @ 1.. = failed.len().saturating_sub(MAX_VISIBLE) {
        blocks.push(PageBlock::Text(format!(
            "And {more} more; see all results."
        )));
    }
    blocks.extend(unknown_blocks(campaign, gate));
    let suites = suite_results(campaign).into_iter().enumerate();
    let suites = suites.map(|(at, suite)| suite.section_for_review(at));
    for section in suites
        .chain(scenarios(campaign))
        .chain(super::unknown::section(campaign))
    {
        details.push(PageBlock::Heading(section.title));
        details.extend(section.blocks);
    }
    let inputs = input_files(campaign).into_iter();
    let inputs: Vec<String> = inputs
        .map(|(file, what)| format!("{file} ({what})"))
        .collect();
    let (version, inputs) = (&campaign.version, inputs.join(", "));
    details.push(PageBlock::Text(format!(
        "Simulated by quorate {version} from {inputs}."
    )));
    blocks.push(PageBlock::Details("All results".to_owned(), details));
    blocks
}

/// The inputs that Quorate does not understand, unless a baseline accepts them. All but the first few are collapsed.
#[must_use]
pub fn unknown_blocks(campaign: &ChaosCampaign, gate: &CampaignGate) -> Vec<PageBlock> {
    let all = campaign.unknown_inputs().into_iter();
    let unaccepted = all.filter(|(_, it)| !gate.accepted.contains(&it.key));
    let mut blocks: Vec<_> = unaccepted
        .map(|(_, it)| PageBlock::Caution(it.message.clone()))
        .collect();
    if blocks.len() > MAX_VISIBLE {
        let more = blocks.split_off(MAX_VISIBLE);
        blocks.push(PageBlock::Details(format!("{} more", more.len()), more));
    }
    blocks
}

/// Problems with their causes. The full table adds the missed expectations and the replay commands.
fn problem_table(
    problems: &[CampaignProblem<'_>],
    earlier_results: &BTreeMap<String, EarlierResult>,
    is_full: bool,
) -> PageTable {
    let mut columns = vec![TableColumn::words("test"), TableColumn::words("cause")];
    if !earlier_results.is_empty() {
        columns.push(TableColumn::words("before the change"));
    }
    columns.extend(is_full.then(|| TableColumn::words("command")));
    let mut table = PageTable::new(if is_full { "failed" } else { "worst" }, "", columns);
    for problem in problems {
        let CampaignProblem { suite, run } = problem;
        let cause = if is_full {
            failure_cause(run)
        } else {
            problem.reasons().join("; ")
        };
        let title = TableCell::text(problem.title()).toned(Tone::Bad);
        let mut row = vec![title, TableCell::text(cause)];
        if !earlier_results.is_empty() {
            let earlier = earlier_results.get(&suite.scenario).copied();
            row.push(TableCell::text(earlier.map_or("", EarlierResult::text)));
        }
        row.extend(is_full.then(|| TableCell::text(suite.replay(run.seed))));
        table.push(row);
    }
    table
}

/// A row for each search, and for each scenario that has its own file.
fn scenarios(campaign: &ChaosCampaign) -> Option<PageSection> {
    let columns = ["scenario", "verdict", "runs"].map(TableColumn::words);
    let caption = "The worst verdict of all runs";
    let mut table = PageTable::new("scenarios", caption, columns.to_vec());
    for suite in file_scenarios(campaign) {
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
    use crate::outcome::Verdict;
    use crate::results::sample;
    use crate::suite::FailureDemand;
    use quorate_manifest::time::Span;
    use quorate_pages::markdown_comment;

    #[test]
    fn comment_shows_regressions_first_and_folds_the_rest() {
        let campaign = sample::suite(&[Verdict::FailSlo; 12]);
        let names = campaign.suites.iter().map(|it| it.scenario.clone());
        let mut before: BTreeMap<_, _> = names.map(|it| (it, EarlierResult::NotSurvived)).collect();
        before.insert("node-11".to_owned(), EarlierResult::Survived);
        let text = markdown_comment(
            "",
            &review_blocks(&campaign, &CampaignGate::default(), &before),
        );
        let (visible, folded) = text.split_once("<details>").unwrap();
        assert!(visible.lines().count() <= 15, "{text}");
        assert!(visible.contains("node 11 lost"), "{text}");
        assert!(visible.contains("And 7 more"), "{text}");
        assert_eq!(folded.matches("quorate replay").count(), 12, "{text}");
    }

    #[test]
    fn comment_starts_with_the_failures() {
        let text = markdown_comment(
            "",
            &review_blocks(
                &sample::campaign(),
                &CampaignGate::default(),
                &BTreeMap::new(),
            ),
        );
        let position = |part: &str| text.find(part).unwrap_or_else(|| panic!("{part}: {text}"));
        let replay = "quorate replay scenarios/provider-outage.yaml --seed 3";
        assert!(position(replay) < position("## Scenarios"));
        assert!(!text.contains("before the change"), "{text}");
        assert!(text.len() < 2_000, "{text}");
    }

    #[test]
    fn comment_says_what_a_search_never_reached() {
        let mut campaign = sample::campaign();
        campaign.suites.truncate(1);
        campaign.suites[0].is_search = true;
        let text = markdown_comment(
            "",
            &review_blocks(&campaign, &CampaignGate::default(), &BTreeMap::new()),
        );
        let never = "Never happened in 3 runs of scenarios/provider-outage.yaml: ";
        assert!(text.contains(never), "{text}");
    }

    #[test]
    fn comment_compares_with_the_earlier_manifest() {
        let mut campaign = sample::campaign();
        campaign.suites.truncate(1);
        campaign.suites[0].demand = Some(FailureDemand {
            must_survive: true,
            within: Span::from_secs(10),
        });
        let before = BTreeMap::from([("provider-outage".to_owned(), EarlierResult::Survived)]);
        let text = markdown_comment(
            "",
            &review_blocks(&campaign, &CampaignGate::default(), &before),
        );
        let mut lines = text.lines();
        let row = lines.find(|line| line.contains("liveness")).unwrap();
        assert!(row.contains(" | survived |"), "{row}");
        // One of three voters was left at the worst moment, and two are a quorum.
        let mut lines = lines.skip_while(|line| !line.contains("failure tolerance of etcd"));
        let row = lines.nth(2).unwrap();
        assert!(row.ends_with("| ✗ -1 |"), "{row}");
    }
}
