//! What the verdict of a campaign (all runs of a command) does not cover: unknown input and untested failures.

use super::ChaosCampaign;
use crate::outcome::RunDiagnosis;
use crate::run::MAX_WORST_NODES;
use quorate_manifest::manifest::UnknownInput;
use quorate_manifest::text::count_text;
use quorate_pages::{PageBlock, PageSection};
use quorate_world::obstacle::format_names;
use std::collections::BTreeSet;

pub(super) const NOT_TESTED: &str = "Not tested";
pub(super) const ASSUMED: &str = "Assumed";

impl ChaosCampaign {
    /// Each input that is not understood, with the file of the first manifest or scenario that contains it.
    #[must_use]
    pub fn unknown_inputs(&self) -> Vec<(&str, &UnknownInput)> {
        let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
        for suite in &self.suites {
            let inputs = suite.runs.iter().flat_map(|run| &run.diagnosis.unknown);
            let new = inputs.filter(|it| seen.insert(it.message.as_str()));
            all.extend(new.map(|it| (suite.file.as_str(), it)));
        }
        all
    }

    /// The diagnosis of each scenario's first run.
    fn diagnoses(&self) -> impl Iterator<Item = &RunDiagnosis> {
        let runs = self.suites.iter().filter_map(|it| it.runs.first());
        runs.map(|run| &run.diagnosis)
    }
}

/// A statement for each workload without a verdict.
pub(super) fn unknown_workloads(campaign: &ChaosCampaign) -> BTreeSet<&String> {
    campaign
        .diagnoses()
        .flat_map(|it| &it.not_evaluated)
        .collect()
}

/// The unknown inputs other than workloads without a verdict.
fn other_inputs(campaign: &ChaosCampaign) -> Vec<&UnknownInput> {
    let workloads = unknown_workloads(campaign);
    let all = campaign.unknown_inputs().into_iter().map(|(_, it)| it);
    all.filter(|it| !workloads.contains(&it.message)).collect()
}

/// A statement for each workload without a verdict, and for each other input that is not understood.
pub(super) fn statements(campaign: &ChaosCampaign) -> Vec<String> {
    let others = other_inputs(campaign).into_iter().map(|it| &it.message);
    unknown_workloads(campaign)
        .into_iter()
        .chain(others)
        .cloned()
        .collect()
}

/// A statement for each assumption that a verdict relies on. Searches are left out, because their assumptions are about
/// generated variations of the manifest.
pub(super) fn assumptions(campaign: &ChaosCampaign) -> BTreeSet<String> {
    let suites = campaign.suites.iter().filter(|it| !it.is_search);
    let runs = suites.filter_map(|it| it.runs.first());
    runs.flat_map(|it| it.diagnosis.assumptions.clone())
        .collect()
}

/// A statement for each failure that a standard suite omits, and one statement for all nodes that it omits.
pub(super) fn not_tested(campaign: &ChaosCampaign) -> BTreeSet<String> {
    let left_out = campaign.diagnoses().flat_map(|it| &it.left_out).cloned();
    let nodes = untested_nodes(campaign);
    let nodes = (!nodes.is_empty()).then(|| {
        format!(
            "the loss of {}; seed 1 simulates the {MAX_WORST_NODES} worst nodes of each pool, and \
             `quorate report` evaluates all nodes",
            format_names(nodes)
        )
    });
    left_out.chain(nodes).collect()
}

/// The nodes whose loss was not simulated. Other seeds place pods differently, so only the lowest seed counts.
fn untested_nodes(campaign: &ChaosCampaign) -> BTreeSet<&String> {
    let nodes = campaign.diagnoses().flat_map(|it| &it.untested_nodes);
    nodes.collect()
}

/// Like `not_tested`, plus a caveat for the full results: the suite simulates a move to a second account at the same
/// vendor, and not a move to another provider.
pub(super) fn all_not_tested(campaign: &ChaosCampaign) -> BTreeSet<String> {
    let mut statements = not_tested(campaign);
    let mut failures = campaign.suites.iter().filter(|it| it.demand.is_some());
    if failures.any(|it| it.scenario == "provider-left") {
        let exit = "an exit to another provider; the second account is at the same vendor";
        statements.insert(exit.to_owned());
    }
    statements
}

/// The sentences that qualify the verdict.
pub(super) fn qualifications(campaign: &ChaosCampaign) -> Vec<String> {
    let mut texts = Vec::new();
    if let count @ 1.. = unknown_workloads(campaign).len() {
        let workloads = count_text(count, "workload");
        texts.push(format!("The result is unknown for {workloads}."));
    }
    let others = other_inputs(campaign);
    let parts = count_text(others.len(), "part");
    if others.iter().any(|it| it.affects_verdict) {
        texts.push(format!("The result is unknown for {parts} of the input."));
    } else if !others.is_empty() {
        texts.push(format!("Quorate does not understand {parts} of the input."));
    }
    if let count @ 1.. = untested_nodes(campaign).len() {
        let nodes = count_text(count, "node");
        texts.push(format!("The result does not cover the loss of {nodes}."));
    }
    texts
}

/// All of these statements as a page section, or `None` if the verdict covers everything.
pub(super) fn section(campaign: &ChaosCampaign) -> Option<PageSection> {
    let omitted = all_not_tested(campaign).into_iter();
    let omitted = omitted.map(|it| PageBlock::Text(format!("{NOT_TESTED}: {it}")));
    let unknown = statements(campaign).into_iter().map(PageBlock::Caution);
    let assumed = assumptions(campaign).into_iter();
    let assumed = assumed.map(|it| PageBlock::Text(format!("{ASSUMED}: {it}")));
    let blocks: Vec<PageBlock> = unknown.chain(assumed).chain(omitted).collect();
    let title = "What the verdict does not cover";
    (!blocks.is_empty()).then(|| PageSection::new("unknown", title, "", blocks))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::ScenarioRuns;
    use crate::suite::FailureDemand;
    use quorate_manifest::time::Span;

    #[test]
    fn move_to_a_second_account_is_not_reported_as_an_exit() {
        for (name, is_mentioned) in [("provider-left", true), ("provider-aws", false)] {
            let runs = ScenarioRuns {
                scenario: name.to_owned(),
                demand: Some(FailureDemand {
                    must_survive: true,
                    within: Span::ZERO,
                }),
                ..ScenarioRuns::default()
            };
            let campaign = ChaosCampaign {
                suites: vec![runs],
                ..ChaosCampaign::default()
            };
            let text = format!("{:?}", section(&campaign).map(|it| it.blocks));
            assert_eq!(text.contains("Not tested: an exit"), is_mentioned, "{text}");
        }
    }
}
