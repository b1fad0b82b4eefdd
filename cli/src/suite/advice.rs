//! `quorate chaos MANIFEST --advice`: for each failure that does not hold, the cheapest change of the manifest
//! after which it does. A change is tried by playing the same failure with the same seeds.

use super::holds_with;
use crate::args::ChaosArgs;
use crate::chaos::{bar, jobs};
use crate::data;
use crate::exit::Exit;
use crate::scenario_world::RunnableScenario;
use quorate_planning::advice::{SingleChange, single_changes};
use quorate_sim::outcome::Verdict;
use quorate_sim::report::{ChaosCampaign, FailureImpact, ScenarioRuns, plain};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The changes that help, as text. `scenarios` are those of the campaign, in its order.
pub(crate) fn advice(
    args: &ChaosArgs,
    scenarios: &[RunnableScenario],
    campaign: &ChaosCampaign,
) -> Result<String, Exit> {
    let data = data::load(args.data.as_deref())?;
    let mut known: BTreeMap<u64, Vec<SingleChange>> = BTreeMap::new();
    let bar = bar(args, scenarios.len());
    let mut out = String::new();
    for (scenario, runs) in scenarios.iter().zip(&campaign.suites) {
        bar.inc(1);
        let Some(manifest) = scenario.cluster.as_ref().filter(|_| needs_advice(runs)) else {
            continue;
        };
        bar.set_message(plain(&scenario.title));
        let changes = known
            .entry(scenario.manifest)
            .or_insert_with(|| single_changes(manifest, &data, 1));
        let found = changes
            .iter()
            .find(|change| holds_with(&change.manifest, runs, jobs(args)) == Some(true));
        let _ = writeln!(out, "\nTo survive: {}", plain(&scenario.title));
        match found {
            Some(change) => describe(&mut out, change),
            None => {
                let tried = changes.len();
                let _ = writeln!(out, "  none of {tried} single changes is enough");
            }
        }
    }
    bar.finish_and_clear();
    Ok(out)
}

/// Whether the failure does not hold, asked or not. Runs that prove nothing are no reason for a change.
fn needs_advice(runs: &ScenarioRuns) -> bool {
    match runs.runs.iter().map(|run| run.verdict).max() {
        Some(Verdict::FailSlo | Verdict::FailLiveness | Verdict::FailSafety) => true,
        Some(worst) if worst.is_acceptable() => {
            FailureImpact::of(runs).is_some_and(|impact| !impact.holds)
        }
        Some(_) | None => false,
    }
}

fn describe(out: &mut String, change: &SingleChange) {
    let figures = &change.figures;
    let price = match figures.more {
        Some(more) => format!("{more:+.2} {} a month", change.currency),
        None => "price unknown".to_owned(),
    };
    let _ = writeln!(out, "  {}: {price}", plain(&figures.changes.join(", ")));
    let patch = serde_json::to_string_pretty(&change.patch).expect("a patch is plain data");
    for line in patch.lines() {
        let _ = writeln!(out, "    {}", plain(line));
    }
}
