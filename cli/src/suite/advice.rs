//! `quorate chaos MANIFEST --advice`: for each failure that the cluster does not survive, finds the cheapest manifest
//! change that fixes it without breaking any failure that was survived. Each change builds on the previous changes.

use super::retry::{seeds_of, simulate_all};
use crate::advised_file::{ManifestText, no_advice_message, write_copy};
use crate::args::ChaosArgs;
use crate::campaign::{jobs, progress_bar};
use crate::data;
use crate::exit::Exit;
use crate::input::CheckedInput;
use crate::scenario_world::RunnableScenario;
use quorate_chaos::outcome::{RunOutcome, Verdict};
use quorate_chaos::results::{ChaosCampaign, ScenarioRuns};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::count_text;
use quorate_manifest::text::plain;
use quorate_planning::advice::{
    CandidateChange, FailureRunner, SuiteTrial, longer_changes, provider_limits, single_changes,
};
use quorate_planning::data::PlanningData;
use std::cell::OnceCell;
use std::fmt::Write as _;
use std::sync::Arc;

/// Renders the manifest changes that help. `scenarios` has the scenario of each entry of `campaign.suites`, in order.
pub(crate) fn advice(
    args: &ChaosArgs,
    scenarios: &[RunnableScenario],
    files: &[CheckedInput],
    campaign: &ChaosCampaign,
) -> Result<String, Exit> {
    let data = data::load_with(args.data.as_deref(), &args.terms)?;
    let bar = progress_bar(args, scenarios.len());
    let simulated: Vec<_> = scenarios.iter().zip(&campaign.suites).collect();
    let mut out = String::new();
    for suite in simulated.chunk_by(|(one, _), (next, _)| one.file == next.file) {
        let (first, _) = suite[0];
        let Some(manifest) = &first.cluster else {
            continue;
        };
        let file = files.iter().find(|file| file.name == first.file);
        let seeds = suite.iter().flat_map(|(_, runs)| seeds_of(runs));
        let seeds = seeds.max_by_key(Vec::len).unwrap_or_default();
        let mut advised = AdvisedManifest {
            trial: SuiteTrial::new(manifest, &seeds),
            text: file.and_then(|file| ManifestText::of(file, args.cluster.as_deref())),
            changes: Changes::of(manifest),
            seeds,
            is_changed: false,
        };
        let mut failures: Vec<&ScenarioRuns> = suite.iter().map(|(_, runs)| *runs).collect();
        for runs in &failures {
            advised
                .trial
                .set_known(&runs.scenario, runs.runs.iter().all(RunOutcome::passes));
        }
        failures.sort_by_key(|runs| runs.failed_run().is_none());
        for runs in bar
            .wrap_iter(failures.into_iter())
            .filter(|runs| needs_advice(runs))
        {
            bar.set_message(plain(&runs.title));
            let lines = advised.apply_first_fix(runs, &data, &|it| simulate_all(it, jobs(args)));
            let _ = writeln!(out, "\nTo survive: {}", plain(&runs.title));
            for line in lines.lines() {
                let _ = writeln!(out, "  {}", plain(line));
            }
        }
        match &args.write_advice {
            Some(copy) if advised.is_changed => {
                // Print the advice even if the copy cannot be written.
                let written = write_copy(copy, advised.text.as_ref());
                let _ = write!(
                    out,
                    "\n{}",
                    written.inspect_err(|_| crate::terminal::eprint(&out))?
                );
            }
            Some(copy) => {
                let _ = write!(out, "\n{}", no_advice_message(copy));
            }
            None => {}
        }
    }
    bar.finish_and_clear();
    Ok(out)
}

/// Returns whether the failure is not survived, even if that is not required. Inconclusive runs justify no change.
fn needs_advice(runs: &ScenarioRuns) -> bool {
    runs.missed_run()
        .is_some_and(|run| run.verdict < Verdict::Invalid)
}

/// The candidate changes of a manifest. Each list is computed on first use.
struct Changes {
    manifest: Arc<Manifest>,
    single: OnceCell<Vec<CandidateChange>>,
    longer: OnceCell<Vec<CandidateChange>>,
}

impl Changes {
    fn of(manifest: &Arc<Manifest>) -> Self {
        Self {
            manifest: Arc::clone(manifest),
            single: OnceCell::new(),
            longer: OnceCell::new(),
        }
    }

    fn all<'a>(&'a self, data: &'a PlanningData) -> impl Iterator<Item = &'a CandidateChange> {
        let single = self
            .single
            .get_or_init(|| single_changes(&self.manifest, data, 1));
        let longer = || {
            self.longer
                .get_or_init(|| longer_changes(&self.manifest, data, 1))
        };
        single.iter().chain(std::iter::once_with(longer).flatten())
    }
}

/// A manifest with the advice applied so far.
struct AdvisedManifest {
    trial: SuiteTrial,
    /// `None` once a change could not be applied to the text.
    text: Option<ManifestText>,
    changes: Changes,
    seeds: Vec<u64>,
    is_changed: bool,
}

impl AdvisedManifest {
    /// Applies the first change that helps, and returns its description.
    fn apply_first_fix(
        &mut self,
        runs: &ScenarioRuns,
        data: &PlanningData,
        simulate: &FailureRunner<'_>,
    ) -> String {
        let (name, [failed_seeds, _]) = (&runs.scenario, seeds_of(runs));
        if self.trial.survives(name, &failed_seeds, simulate) != Some(false) {
            return "the advice above is enough".to_owned();
        }
        let (mut tried, mut first_regression) = (0, None);
        let found = self.changes.all(data).find_map(|change| {
            tried += 1;
            let mut trial = SuiteTrial::new(&change.manifest, &self.seeds);
            trial
                .survives(name, &failed_seeds, simulate)
                .filter(|passes| *passes)?;
            let Some(regressed) = self.trial.find_regression(&mut trial, simulate) else {
                return Some((change.clone(), trial));
            };
            first_regression.get_or_insert((change.figures.changes.join(", "), regressed));
            None
        });
        let Some((change, trial)) = found else {
            let summary = format!("none of {} is enough", count_text(tried, "change"));
            let result = match first_regression {
                Some((change, regressed)) => {
                    format!(
                        "{summary}; with \"{change}\" the cluster survives this failure, but not \
                         \"{regressed}\""
                    )
                }
                None => summary,
            };
            let limits = provider_limits(&self.changes.manifest, data);
            return format!("{result}\n{limits}");
        };
        let text = self
            .text
            .as_ref()
            .and_then(|text| text.patched(&change.patch));
        let difference = match self.text.as_ref().zip(text.as_ref()) {
            Some((before, after)) => before.diff(after),
            None => serde_json::to_string_pretty(&change.patch).expect("a patch is plain data"),
        };
        (self.trial, self.text, self.is_changed) = (trial, text, true);
        self.changes = Changes::of(&change.manifest);
        let price = change.figures.extra_cost_text(change.currency);
        format!(
            "{}: {price}\n{difference}",
            change.figures.changes.join(", ")
        )
    }
}
