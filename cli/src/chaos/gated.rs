//! Applies the gate to a campaign: the baseline (a file of accepted findings) and `--fail-on-unknown`.

use super::findings::{run_findings, workload_subject};
use crate::args::ChaosArgs;
use crate::exit::Exit;
use crate::gate::Gate;
use quorate_chaos::outcome::{RunCause, RunOutcome, Verdict};
use quorate_chaos::results::{CampaignGate, ChaosCampaign};
use quorate_impact::{Comparison, GateFinding, NOT_UNDERSTOOD, Recovery};
use quorate_manifest::text::count_text;
use std::collections::BTreeSet;

/// A campaign with its gate's decisions, and the comparison of its findings with the baseline.
pub(crate) struct GatedCampaign {
    pub(crate) campaign: ChaosCampaign,
    pub(crate) gate: CampaignGate,
    pub(crate) comparison: Comparison,
}

impl GatedCampaign {
    pub(super) fn new(
        args: &ChaosArgs,
        baseline: &Gate,
        campaign: ChaosCampaign,
    ) -> Result<Self, Exit> {
        let by_run = findings_by_run(&campaign);
        let unknown = campaign
            .unknown_inputs()
            .into_iter()
            .map(|(_, it)| GateFinding {
                subject: it.key.clone(),
                failure: NOT_UNDERSTOOD.to_owned(),
                recovery: Recovery::Unknown,
            });
        let unknown: Vec<_> = unknown.filter(|_| args.gate.fail_on_unknown).collect();
        let all = [by_run.concat(), unknown.clone()].concat();
        // An incomplete or inconclusive campaign cannot show that a finding is fixed.
        let is_complete = args.failures.is_empty()
            && args.seed.is_none()
            && campaign.verdict() < Verdict::FailSafety;
        let comparison = baseline.compare(&all, is_complete)?;
        let mut gate = CampaignGate::default();
        for finding in unknown {
            match comparison.reason(&finding) {
                Some(_) => gate.accepted.insert(finding.subject),
                None => gate.refused.insert(finding.subject),
            };
        }
        if !gate.refused.is_empty() {
            let inputs = count_text(gate.refused.len(), "unknown input");
            gate.verdict
                .push(format!("The check fails because of {inputs}."));
        }
        if comparison.is_used() {
            let mut remaining = campaign.clone();
            let runs = remaining.suites.iter_mut().flat_map(|it| &mut it.runs);
            let mut has_run_beyond_baseline = false;
            for (run, findings) in runs.zip(&by_run) {
                has_run_beyond_baseline |= findings.is_empty() && !run.verdict.is_acceptable();
                accept(run, findings, &comparison);
            }
            gate.verdict.push(if has_run_beyond_baseline {
                "No baseline accepts a safety violation or an inconclusive run.".to_owned()
            } else {
                comparison.headline()
            });
            (gate.changes, gate.remaining) = (comparison.lines(), Some(remaining));
        }
        Ok(Self {
            campaign,
            gate,
            comparison,
        })
    }

    /// Returns the exit code. A shard without runs counts as skipped, and a failure outranks unknown input.
    pub(crate) fn exit(&self) -> Exit {
        let campaign = self.gate.decisive(&self.campaign);
        let is_empty = campaign.suites.iter().all(|suite| suite.runs.is_empty());
        match campaign.verdict() {
            _ if campaign.shard.is_some() && is_empty => Exit::of(Verdict::Skipped),
            verdict if verdict.is_acceptable() && !self.gate.refused.is_empty() => Exit::Invalid,
            verdict => Exit::of(verdict),
        }
    }
}

/// Returns the findings of each run, in the order of the campaign's runs.
fn findings_by_run(campaign: &ChaosCampaign) -> Vec<Vec<GateFinding>> {
    let failures = campaign.suites.iter().filter(|it| it.demand.is_some());
    let manifests: BTreeSet<&String> = failures.map(|it| &it.file).collect();
    let mut all = Vec::new();
    for suite in &campaign.suites {
        let is_ambiguous = suite.demand.is_some() && manifests.len() > 1;
        let prefix = if is_ambiguous {
            format!("{}: ", suite.file)
        } else {
            String::new()
        };
        all.extend(
            suite
                .runs
                .iter()
                .map(|run| run_findings(suite, run, &prefix)),
        );
    }
    all
}

/// Marks a run as skipped if the baseline accepts all its findings. If the baseline accepts only some,
/// the remaining findings become the run's cause.
fn accept(run: &mut RunOutcome, findings: &[GateFinding], comparison: &Comparison) {
    let reasons: BTreeSet<&str> = findings
        .iter()
        .filter_map(|it| comparison.reason(it))
        .collect();
    if reasons.is_empty() {
        return;
    }
    let unaccepted = findings.iter().filter(|it| comparison.reason(it).is_none());
    let unaccepted: Vec<&str> = unaccepted.map(|it| it.subject.as_str()).collect();
    if unaccepted.is_empty() {
        let reasons = Vec::from_iter(reasons).join("; ");
        for missed in run
            .expectations
            .iter_mut()
            .filter(|it| !it.verdict.is_acceptable())
        {
            missed.verdict = Verdict::Skipped;
            missed.detail = format!("accepted in the baseline: {reasons}");
        }
        run.verdict = Verdict::Skipped;
    } else {
        run.diagnosis
            .affected
            .retain(|it| unaccepted.contains(&workload_subject(&it.name).as_str()));
        run.diagnosis.cause = Some(RunCause {
            text: format!("new or worse than the baseline: {}", unaccepted.join(", ")),
            path: None,
        });
    }
}
