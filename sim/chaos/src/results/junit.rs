//! JUnit XML, for the test views of CI systems. Each scenario is a suite, and each expectation of each seed is a case.

use super::json::fingerprint;
use super::{CampaignGate, ChaosCampaign, ScenarioRuns, unknown};
use crate::outcome::{ExpectationOutcome, RunOutcome, Verdict};
use crate::run::check;
use quorate_pages::junit::{JunitCase, JunitLayout, JunitResult, JunitSuite, junit_xml};

fn junit_result(verdict: Verdict) -> JunitResult {
    match verdict {
        Verdict::Pass | Verdict::UnavailableByDesign => JunitResult::Passed,
        Verdict::Skipped => JunitResult::Skipped,
        Verdict::FailSlo | Verdict::FailLiveness | Verdict::FailSafety => JunitResult::Failed,
        Verdict::Invalid | Verdict::Nondeterministic => JunitResult::Error,
    }
}

/// A campaign as JUnit XML, with a trailing newline.
#[must_use]
pub fn junit(campaign: &ChaosCampaign) -> String {
    gated_junit(campaign, &CampaignGate::default())
}

/// Like `junit`, with a [`CampaignGate`]: accepted failures are skipped, and refused unknown input is an error.
#[must_use]
pub fn gated_junit(campaign: &ChaosCampaign, gate: &CampaignGate) -> String {
    let decisive = gate.decisive(campaign);
    let scenarios = decisive.suites.iter();
    let mut suites: Vec<_> = scenarios
        .map(|it| scenario_suite(&decisive.version, it))
        .collect();
    let uncovered = uncovered(campaign, gate);
    if !uncovered.is_empty() {
        let cases = uncovered.iter().map(|it| junit_case("unknown", it, ""));
        suites.push(JunitSuite {
            name: "unknown".to_owned(),
            cases: cases.collect(),
        });
    }
    junit_xml(&suites, JunitLayout::LinePerElement)
}

/// The cases of a run. A failing verdict that no expectation explains gets an extra case, and so does each workload
/// that is not evaluated.
fn cases(run: &RunOutcome) -> Vec<ExpectationOutcome> {
    let mut cases = run.expectations.clone();
    let missed = cases.iter_mut().find(|case| Some(&**case) == run.missed());
    if let Some((case, cause)) = missed.zip(run.diagnosis.cause.as_ref()) {
        case.detail = match case.detail.as_str() {
            "" => cause.text.clone(),
            detail => format!("{} ({detail})", cause.text),
        };
    }
    let is_explained = cases.iter().any(|case| case.verdict == run.verdict);
    if cases.is_empty() || (!is_explained && !run.verdict.is_acceptable()) {
        cases.push(check("the run as a whole", run.verdict, String::new()));
    }
    let not_evaluated = run.diagnosis.not_evaluated.iter();
    cases.extend(not_evaluated.map(|why| check(why, Verdict::Skipped, why.clone())));
    cases
}

/// A case for each unknown input (one that Quorate does not understand), and for each failure that was not tested.
fn uncovered(campaign: &ChaosCampaign, gate: &CampaignGate) -> Vec<ExpectationOutcome> {
    // Each run already has a skipped case for these workloads.
    let workloads = unknown::unknown_workloads(campaign);
    let mut inputs = campaign.unknown_inputs();
    inputs.retain(|(_, it)| gate.refused.contains(&it.key) || !workloads.contains(&it.message));
    let inputs = inputs.into_iter().map(|(_, it)| {
        let is_refused = gate.refused.contains(&it.key);
        let verdict = if is_refused {
            Verdict::Invalid
        } else {
            Verdict::Skipped
        };
        check(&it.key, verdict, it.message.clone())
    });
    let omitted = unknown::not_tested(campaign).into_iter();
    let omitted = omitted.map(|it| check(it, Verdict::Skipped, unknown::NOT_TESTED.to_owned()));
    inputs.chain(omitted).collect()
}

fn scenario_suite(version: &str, scenario: &ScenarioRuns) -> JunitSuite {
    let mut junit_cases = Vec::new();
    for run in &scenario.runs {
        let replay = scenario.replay(run.seed);
        junit_cases.extend(cases(run).iter().map(|outcome| JunitCase {
            name: format!("seed {}: {}", run.seed, outcome.name),
            properties: vec![
                ("seed", run.seed.to_string()),
                ("version", version.to_owned()),
                ("manifest", fingerprint(scenario)),
                ("trace_hash", run.trace_hash.clone()),
            ],
            ..junit_case(&scenario.scenario, outcome, &replay)
        }));
    }
    JunitSuite {
        name: scenario.scenario.clone(),
        cases: junit_cases,
    }
}

/// A case that passed shows what was measured. Any other case ends with the command that replays its run.
fn junit_case(class: &str, outcome: &ExpectationOutcome, replay: &str) -> JunitCase {
    let result = junit_result(outcome.verdict);
    let message = match outcome.detail.as_str() {
        "" => outcome.verdict.to_string(),
        detail => format!("{}: {detail}", outcome.verdict),
    };
    let lines = match result {
        JunitResult::Passed if outcome.detail.is_empty() => Vec::new(),
        JunitResult::Passed => vec![outcome.detail.clone()],
        _ => vec![message.clone(), replay.to_owned()],
    };
    JunitCase {
        class: class.to_owned(),
        name: outcome.name.clone(),
        properties: Vec::new(),
        result,
        kind: Some(outcome.verdict.to_string()),
        message,
        lines,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::sample;
    use quick_xml::events::Event;
    use quick_xml::{Reader, XmlVersion};
    use quorate_manifest::text::plain;

    #[test]
    fn a_case_is_a_seed_and_an_expectation() {
        insta::assert_snapshot!(junit(&sample::campaign()));
    }

    #[test]
    fn invalid_run_is_an_error_case() {
        let suite = ScenarioRuns {
            runs: vec![
                sample::bare(4, Verdict::Invalid),
                sample::bare(5, Verdict::Pass),
            ],
            ..ScenarioRuns::default()
        };
        let text = junit(&ChaosCampaign {
            suites: vec![suite],
            ..ChaosCampaign::default()
        });
        assert!(
            text.contains(r#"tests="2" failures="0" errors="1" skipped="0""#),
            "{text}"
        );
        assert!(text.contains("--seed 4</error>"), "{text}");
    }

    #[test]
    fn junit_escapes_hostile_names() {
        let campaign = sample::hostile();
        let text = junit(&campaign);
        let allowed = |c: char| c == '\n' || !c.is_control();
        assert!(
            text.chars().all(allowed),
            "XML 1.0 has no such characters: {text:?}"
        );
        let mut reader = Reader::from_str(&text);
        let mut names = Vec::new();
        loop {
            match reader.read_event().unwrap() {
                Event::Eof => break,
                Event::Start(tag) if tag.name().as_ref() == "testcase" => {
                    let name = tag.try_get_attribute("name").unwrap().unwrap();
                    names.push(
                        name.normalized_value(XmlVersion::Implicit1_0)
                            .unwrap()
                            .into_owned(),
                    );
                }
                _ => {}
            }
        }
        let hostile = &campaign.suites[0].runs[0].expectations[1].name;
        assert_eq!(names[1], format!("seed 9: {}", plain(hostile)));
    }
}
