//! The result of a search, and its failures after they were shrunk to minimal scenarios.

use super::{ChaosCampaign, ScenarioRuns, failure_cause, shell_word};
use crate::outcome::RunOutcome;
use crate::shrink::{FailureKind, ShrunkFailure};
use quorate_manifest::text::{count_text, plain};
use quorate_pages::PageBlock;
use quorate_world::sometimes::Sometimes;
use std::collections::BTreeSet;
use std::fmt::Write as _;

pub(super) const SHRUNK: &str = "Shrunk to minimal scenarios";
pub(super) const UNTESTED: &str = "Not tested, because no run reached these situations";

/// The coverage points that no run reached. A coverage point is a rare state that a search should reach at least once.
#[must_use]
pub fn never_reached(runs: &[RunOutcome]) -> Vec<Sometimes> {
    let reached: BTreeSet<Sometimes> = runs.iter().flat_map(|run| &run.reached).copied().collect();
    let all = Sometimes::ALL.into_iter();
    all.filter(|state| !reached.contains(state)).collect()
}

/// Writes the kinds of failures that a search found, and the states that it never reached.
pub(super) fn write(out: &mut String, suite: &ScenarioRuns) {
    for (at, example) in suite.failed_runs().into_iter().enumerate() {
        if at == 0 {
            out.push_str("\nFailures\n");
        }
        let what = match FailureKind::of(example) {
            Some(kind) => {
                let runs = suite.runs.iter().filter(|run| kind.occurs_in(run)).count();
                let runs = count_text(runs, "run");
                format!("{}: {}: {runs}", kind.verdict, kind.expectation)
            }
            None => failure_cause(example),
        };
        let _ = writeln!(out, "  {}", plain(&what));
        let _ = writeln!(out, "    {}", suite.replay(example.seed));
    }
    for (at, state) in never_reached(&suite.runs).into_iter().enumerate() {
        if at == 0 {
            let _ = writeln!(out, "\n{UNTESTED}");
        }
        let _ = writeln!(out, "  {}", state.text());
    }
}

/// Writes the shrunk failures, with the command that reproduces each.
pub(super) fn write_shrunk(out: &mut String, campaign: &ChaosCampaign) {
    let mut failures = campaign
        .suites
        .iter()
        .flat_map(|suite| &suite.shrunk)
        .peekable();
    if failures.peek().is_none() {
        return;
    }
    let _ = writeln!(out, "\n{SHRUNK}");
    for failure in failures {
        let _ = writeln!(out, "  {}", description(failure));
        if let Some(command) = repro_command(failure) {
            let _ = writeln!(out, "    {command}");
        }
    }
}

/// The page blocks for the shrunk failures, and for the states that were never reached.
pub(super) fn blocks(suite: &ScenarioRuns) -> Vec<PageBlock> {
    let mut blocks = Vec::new();
    for failure in &suite.shrunk {
        let files = failure.files.iter();
        let files = files.flat_map(|file| {
            let name = PageBlock::Text(format!("{}:", file.name));
            [name, PageBlock::Code(file.text.clone())]
        });
        let what = format!("Minimal scenario: {}", description(failure));
        blocks.push(PageBlock::Details(what, files.collect()));
    }
    blocks.extend(never_happened(suite));
    blocks
}

/// A caution about the states that no run of a search reached, and that are therefore untested.
pub(super) fn never_happened(suite: &ScenarioRuns) -> Option<PageBlock> {
    let unreached = if suite.is_search {
        never_reached(&suite.runs)
    } else {
        Vec::new()
    };
    if unreached.is_empty() {
        return None;
    }
    let texts: Vec<&str> = unreached.into_iter().map(Sometimes::text).collect();
    let (runs, texts) = (count_text(suite.runs.len(), "run"), texts.join("; "));
    let text = format!("Never happened in {runs} of {}: {texts}.", suite.file);
    Some(PageBlock::Caution(text))
}

pub(super) fn description(failure: &ShrunkFailure) -> String {
    let needs = match failure.faults {
        0 => "no fault".to_owned(),
        1 => "1 fault or change".to_owned(),
        count => format!("{count} faults or changes"),
    };
    format!("{}: needs {needs}", plain(&failure.kind.expectation))
}

pub(super) fn repro_command(failure: &ShrunkFailure) -> Option<String> {
    let scenario = failure.files.first()?;
    let path = format!("{}/{}", failure.dir.as_ref()?, scenario.name);
    Some(format!("quorate chaos {} --seeds 1", shell_word(&path)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Verdict;
    use crate::results::{sample, summary};
    use crate::shrink::ShrunkFile;
    use quorate_pages::terminal::Width;

    #[test]
    fn search_says_how_runs_fail_and_what_never_happened() {
        let mut runs: Vec<RunOutcome> = (1..=4)
            .map(|seed| sample::outage(seed, Verdict::Pass))
            .collect();
        runs[1] = sample::outage(2, Verdict::FailLiveness);
        runs[3] = sample::outage(4, Verdict::FailLiveness);
        runs[1].parameters = vec![("swarm".to_owned(), "1.2".to_owned())];
        runs[0].reached = Sometimes::ALL[1..].iter().copied().collect();
        let shrunk = ShrunkFailure {
            kind: FailureKind::of(&runs[1]).expect("it fails"),
            seed: 2,
            faults: 3,
            files: vec![ShrunkFile {
                name: "leaderless-1.yaml".to_owned(),
                text: String::new(),
            }],
            dir: Some("found here".to_owned()),
        };
        let campaign = ChaosCampaign {
            suites: vec![ScenarioRuns {
                file: "shop.yaml".to_owned(),
                scenario: "swarm".to_owned(),
                title: "random faults".to_owned(),
                is_search: true,
                shrunk: vec![shrunk],
                runs,
                ..ScenarioRuns::default()
            }],
            ..ChaosCampaign::default()
        };
        insta::assert_snapshot!(summary(&campaign, Width::Columns(100)), @r"
        The search found a failure in 2 of 4 runs.

        swarm: random faults
        4 runs: 2 pass, 2 fail (liveness)

        Failures
          fail (liveness): leaderless at most 10s: 2 runs
            quorate replay shop.yaml --swarm-seed 1.2

        Not tested, because no run reached these situations
          etcd loses its leader in the middle of a membership change

        Shrunk to minimal scenarios
          leaderless at most 10s: needs 3 faults or changes
            quorate chaos 'found here/leaderless-1.yaml' --seeds 1
        ");
    }
}
