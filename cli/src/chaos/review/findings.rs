//! Converts failed runs into findings at the source lines that cause them.

use crate::chaos::gated::GatedCampaign;
use crate::input::{CheckedInput, include};
use crate::sarif::SarifResult;
use quorate_chaos::outcome::RunOutcome;
use quorate_chaos::results::{ChaosCampaign, ScenarioRuns, failure_cause};
use quorate_chaos::run::expectation_of;
use quorate_chaos::scenario::Scenario;
use quorate_chaos::shrink::FailureKind;
use quorate_chaos::suite::failed_part;
use quorate_kubernetes::workload_at;
use quorate_manifest::diagnostic::{Diagnostic, Finding, Path, Severity, TextSpan};
use quorate_manifest::document;
use std::sync::Arc;

/// Returns the errors of invalid input files.
pub(super) fn errors(checked: &[CheckedInput]) -> Vec<SarifResult> {
    let mut results = Vec::new();
    for file in checked {
        let errors = file.diagnostics.iter();
        let errors = errors.filter(|one| one.finding.severity == Severity::Error);
        results.extend(errors.map(|error| {
            let (name, diagnostic) = file.file_of(error);
            SarifResult {
                file: name.to_owned(),
                diagnostic,
                identity: error.finding.path.to_string(),
            }
        }));
    }
    results
}

/// Returns a finding for the worst run of each failing scenario, and for each kind of failure in a search. `files` has
/// all input files of the campaign.
pub(super) fn failures(
    campaign: &ChaosCampaign,
    files: &[CheckedInput],
    cluster: Option<&str>,
) -> Vec<SarifResult> {
    let mut results = Vec::new();
    for suite in &campaign.suites {
        let Some(file) = files.iter().find(|file| file.name == suite.file) else {
            continue;
        };
        for run in suite.failed_runs() {
            let (object_file, diagnostic) = match suite.demand {
                _ if suite.is_search => (None, search_diagnostic(suite, run, file, cluster)),
                Some(_) => suite_diagnostic(suite, run, file, cluster),
                None => (None, scenario_diagnostic(suite, run, file)),
            };
            let (name, diagnostic) = file.file_of(&diagnostic);
            results.push(SarifResult {
                file: object_file.map_or(name, String::as_str).to_owned(),
                diagnostic,
                identity: identity(suite, run),
            });
        }
    }
    results
}

/// Returns a finding at each unknown input that no baseline accepts. An input that fails the check is an error.
pub(super) fn unknown(gated: &GatedCampaign, files: &[CheckedInput]) -> Vec<SarifResult> {
    let all = gated.campaign.unknown_inputs().into_iter();
    let unaccepted = all.filter(|(_, it)| !gated.gate.accepted.contains(&it.key));
    let results = unaccepted.map(|(file, input)| {
        let mut finding =
            Finding::warning("input-not-understood", &Path::root(), input.message.clone());
        if gated.gate.refused.contains(&input.key) {
            finding.severity = Severity::Error;
        }
        // The objects of a scenario belong to its manifest, which is another file.
        let nearest = files.iter().filter(|it| it.name == file).chain(files);
        let included = nearest
            .flat_map(|it| &it.included)
            .find(|it| it.name == input.file && it.is_on_disk());
        let (file, line) = included.map_or((file, 1), |it| (it.path.as_str(), input.line.max(1)));
        let span = TextSpan {
            line,
            column: 1,
            start: 0,
            end: 0,
        };
        SarifResult {
            file: file.to_owned(),
            diagnostic: Diagnostic { finding, span },
            identity: input.key.clone(),
        }
    });
    results.collect()
}

/// Returns a finding's stable identity: the scenario name and, for a search run, the kind of failure.
fn identity(suite: &ScenarioRuns, run: &RunOutcome) -> String {
    match FailureKind::of(run) {
        Some(kind) if suite.is_search => format!("{}: {}", suite.scenario, kind.expectation),
        _ => suite.scenario.clone(),
    }
}

/// Locates a failure of the standard suite at the part of the manifest that causes the outage. If that part is an
/// imported workload, the diagnostic points to its object, and the path of the object's file is returned too.
fn suite_diagnostic<'a>(
    suite: &ScenarioRuns,
    run: &RunOutcome,
    file: &'a CheckedInput,
    cluster: Option<&str>,
) -> (Option<&'a String>, Diagnostic) {
    let mut loaded = file.load(cluster);
    if let Some(manifest) = &mut loaded.manifest {
        include(manifest, &file.included);
    }
    let cause = run.diagnosis.cause.as_ref();
    let path = match (
        cause.and_then(|it| it.path.as_ref()),
        loaded.manifest.clone(),
    ) {
        (Some(path), _) => Path::root().field(path),
        (None, Some(manifest)) => {
            let is_down = |name: &str| run.diagnosis.affected.iter().any(|it| it.name == name);
            match manifest
                .spec
                .workloads
                .iter()
                .position(|it| is_down(&it.name))
            {
                Some(at) => Path::root().field("spec").field("workloads").index(at),
                None => failed_part(&Arc::new(manifest), &suite.scenario),
            }
        }
        (None, None) => Path::root(),
    };
    let mut diagnostic = loaded.locate(finding("failure-not-survived", &path, suite, run));
    let workload = (loaded.manifest.as_ref()).and_then(|it| workload_at(it, path.as_str()));
    let object_file = workload.and_then(|(_, workload)| {
        let object = workload.object.as_ref()?;
        let included = file
            .included
            .iter()
            .find(|it| it.name == object.file && it.is_on_disk())?;
        (diagnostic.span.line, diagnostic.span.column) = (object.line, 1);
        if let Some(template) = &object.template {
            diagnostic.finding.why = format!("Helm rendered this object from {template}");
        }
        Some(&included.path)
    });
    (object_file, diagnostic)
}

/// Locates a run with random faults at the whole `spec`, because no single part of the manifest explains it.
fn search_diagnostic(
    suite: &ScenarioRuns,
    run: &RunOutcome,
    file: &CheckedInput,
    cluster: Option<&str>,
) -> Diagnostic {
    let loaded = file.load(cluster);
    let path = Path::root().field("spec");
    loaded.locate(finding("random-run-failed", &path, suite, run))
}

/// Locates a scenario's failure at the expectation that failed.
fn scenario_diagnostic(suite: &ScenarioRuns, run: &RunOutcome, file: &CheckedInput) -> Diagnostic {
    let finding_at = |path: &Path| finding("expectation-failed", path, suite, run);
    let Ok(document) = document::read::<Scenario>(&file.bytes, &[]) else {
        // The file was replaced by a manifest after the shards ran.
        return file.load(None).locate(finding_at(&Path::root()));
    };
    let outcome = run.decisive();
    let index = outcome.and_then(|outcome| expectation_of(outcome, &document.value));
    let path = match index {
        Some(index) => Path::root().field("expect").index(index),
        None => Path::root().field("phases"),
    };
    document.locate(finding_at(&path))
}

fn finding(code: &'static str, path: &Path, suite: &ScenarioRuns, run: &RunOutcome) -> Finding {
    let message = format!("{}: {}", suite.heading(), failure_cause(run));
    Finding::error(code, path, message)
        .fix(format!("to replay the run: {}", suite.replay(run.seed)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::tests::run;
    use quorate_chaos::outcome::Verdict;
    use quorate_chaos::run::check;

    const MANIFEST: &str = include_str!("../../../../scenarios/manifests/three-clouds.yaml");

    #[test]
    fn search_has_a_finding_for_each_way_to_fail() {
        let failed = |seed: u64, name: &str| RunOutcome {
            verdict: Verdict::FailSlo,
            expectations: vec![check(name, Verdict::FailSlo, String::new())],
            ..run(seed)
        };
        let campaign = ChaosCampaign {
            suites: vec![ScenarioRuns {
                file: "shop.yaml".to_owned(),
                scenario: "swarm".to_owned(),
                is_search: true,
                runs: vec![
                    failed(1, "availability of web >= 99%"),
                    failed(2, "availability of web >= 99%"),
                    failed(3, "elections <= 3"),
                ],
                ..ScenarioRuns::default()
            }],
            ..ChaosCampaign::default()
        };
        let files = [CheckedInput::new(
            "shop.yaml".to_owned(),
            MANIFEST.as_bytes().to_vec(),
            Vec::new(),
        )];
        let found = failures(&campaign, &files, None);
        let identities = found.iter().map(|one| one.identity.as_str());
        let identities: Vec<&str> = identities.collect();
        assert_eq!(
            identities,
            ["swarm: availability of web", "swarm: elections"]
        );
        let spec = MANIFEST.lines().position(|line| line == "spec:");
        let lines = found.iter().map(|one| one.diagnostic.span.line - 1);
        assert!(lines.eq([spec.unwrap(); 2]));
    }
}
