//! JUnit XML, for the test views of CI systems: a suite is a scenario, a case is a seed and an
//! expectation.
//!
//! There is no standard; this follows what Jenkins and GitLab read. `time` is left out: runs take
//! simulated time, which these views would add up as real time.

use super::json::fingerprint;
use super::{CampaignGate, ChaosCampaign, ScenarioRuns, plain, unknown};
use crate::outcome::{ExpectationOutcome, MeasureUnit, RunOutcome, Verdict};
use crate::run::check;
use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event};
use std::io;

/// The result of a case, as JUnit names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum JunitResult {
    Passed,
    Skipped,
    Failed,
    /// The run itself is invalid.
    Broken,
}

fn junit_result(verdict: Verdict) -> JunitResult {
    match verdict {
        Verdict::Pass | Verdict::UnavailableByDesign => JunitResult::Passed,
        Verdict::Skipped => JunitResult::Skipped,
        Verdict::FailSlo | Verdict::FailLiveness | Verdict::FailSafety => JunitResult::Failed,
        Verdict::Invalid | Verdict::Nondeterministic => JunitResult::Broken,
    }
}

/// A campaign as JUnit XML. Ends with a line break.
#[must_use]
pub fn junit(campaign: &ChaosCampaign) -> String {
    gated_junit(campaign, &CampaignGate::default())
}

/// The same for a gate: what it accepts is skipped, and unknown input that it refuses is an error.
///
/// # Panics
/// Never: writing to memory does not fail, and what is written is UTF-8.
#[must_use]
pub fn gated_junit(campaign: &ChaosCampaign, gate: &CampaignGate) -> String {
    let mut writer = Writer::new_with_indent(Vec::new(), b' ', 2);
    report(
        &mut writer,
        gate.decisive(campaign),
        &uncovered(campaign, gate),
    )
    .expect("writing to memory does not fail");
    let mut text = String::from_utf8(writer.into_inner()).expect("only text was written");
    text.push('\n');
    text
}

/// The cases of a run. A bad verdict without an expectation of its own gets a case, and so does a
/// workload that is not judged.
fn cases(run: &RunOutcome) -> Vec<ExpectationOutcome> {
    let mut cases = run.expectations.clone();
    let missed = cases.iter_mut().find(|case| Some(&**case) == run.missed());
    if let Some((case, cause)) = missed.zip(run.diagnosis.cause.as_ref()) {
        case.detail = match case.detail.as_str() {
            "" => cause.text.clone(),
            detail => format!("{} ({detail})", cause.text),
        };
    }
    let told = cases.iter().any(|held| held.verdict == run.verdict);
    if cases.is_empty() || (!told && !run.verdict.is_acceptable()) {
        cases.push(ExpectationOutcome {
            name: "the run as a whole".to_owned(),
            verdict: run.verdict,
            detail: String::new(),
            value: None,
            unit: MeasureUnit::None,
        });
    }
    cases.extend(
        run.diagnosis
            .not_judged
            .iter()
            .map(|why| ExpectationOutcome {
                name: why.clone(),
                verdict: Verdict::Skipped,
                detail: why.clone(),
                value: None,
                unit: MeasureUnit::None,
            }),
    );
    cases
}

/// A case for each unknown input, and for each failure that was not tested.
fn uncovered(campaign: &ChaosCampaign, gate: &CampaignGate) -> Vec<ExpectationOutcome> {
    // Each run already has a skipped case for these.
    let workloads = unknown::workloads(campaign);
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

type XmlWriter = Writer<Vec<u8>>;

fn uncovered_suite(out: &mut XmlWriter, cases: &[ExpectationOutcome]) -> io::Result<()> {
    if cases.is_empty() {
        return Ok(());
    }
    let counts = counts(cases);
    out.create_element("testsuite")
        .with_attribute(("name", "unknown"))
        .with_attributes(counts.iter().map(|(name, count)| (*name, count.as_str())))
        .write_inner_content(|out| {
            for case in cases {
                let element = if case.verdict.is_acceptable() {
                    "skipped"
                } else {
                    "error"
                };
                out.create_element("testcase")
                    .with_attribute(("classname", "unknown"))
                    .with_attribute(("name", plain(&case.name).as_str()))
                    .write_inner_content(|out| failure_element(out, element, case, ""))?;
            }
            Ok(())
        })?;
    Ok(())
}

fn report(
    out: &mut XmlWriter,
    campaign: &ChaosCampaign,
    uncovered: &[ExpectationOutcome],
) -> io::Result<()> {
    out.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    let all: Vec<ExpectationOutcome> = campaign
        .suites
        .iter()
        .flat_map(|suite| suite.runs.iter().flat_map(cases))
        .chain(uncovered.iter().cloned())
        .collect();
    let counts = counts(&all);
    out.create_element("testsuites")
        .with_attribute(("name", "quorate chaos"))
        .with_attributes(counts.iter().map(|(name, count)| (*name, count.as_str())))
        .write_inner_content(|out| {
            campaign
                .suites
                .iter()
                .try_for_each(|one| suite(out, &campaign.version, one))?;
            uncovered_suite(out, uncovered)
        })?;
    Ok(())
}

fn counts(cases: &[ExpectationOutcome]) -> [(&'static str, String); 4] {
    let count = |wanted: JunitResult| {
        let like = cases
            .iter()
            .filter(|held| junit_result(held.verdict) == wanted);
        like.count().to_string()
    };
    [
        ("tests", cases.len().to_string()),
        ("failures", count(JunitResult::Failed)),
        ("errors", count(JunitResult::Broken)),
        ("skipped", count(JunitResult::Skipped)),
    ]
}

fn suite(out: &mut XmlWriter, version: &str, suite: &ScenarioRuns) -> io::Result<()> {
    let all: Vec<ExpectationOutcome> = suite.runs.iter().flat_map(cases).collect();
    let counts = counts(&all);
    out.create_element("testsuite")
        .with_attribute(("name", plain(&suite.scenario).as_str()))
        .with_attributes(counts.iter().map(|(name, count)| (*name, count.as_str())))
        .write_inner_content(|out| {
            for run in &suite.runs {
                for held in cases(run) {
                    case(out, version, suite, run, &held)?;
                }
            }
            Ok(())
        })?;
    Ok(())
}

fn case(
    out: &mut XmlWriter,
    version: &str,
    suite: &ScenarioRuns,
    run: &RunOutcome,
    held: &ExpectationOutcome,
) -> io::Result<()> {
    let seed = run.seed.to_string();
    let name = format!("seed {seed}: {}", plain(&held.name));
    let properties = [
        ("seed", seed),
        ("version", plain(version)),
        ("manifest", fingerprint(suite)),
        ("trace_hash", plain(&run.trace_hash)),
    ];
    out.create_element("testcase")
        .with_attribute(("classname", plain(&suite.scenario).as_str()))
        .with_attribute(("name", name.as_str()))
        .write_inner_content(|out| {
            out.create_element("properties")
                .write_inner_content(|out| {
                    for (name, value) in &properties {
                        out.create_element("property")
                            .with_attribute(("name", *name))
                            .with_attribute(("value", value.as_str()))
                            .write_empty()?;
                    }
                    Ok(())
                })?;
            let element = match junit_result(held.verdict) {
                JunitResult::Passed => return detail(out, held),
                JunitResult::Skipped => "skipped",
                JunitResult::Failed => "failure",
                JunitResult::Broken => "error",
            };
            failure_element(out, element, held, &suite.replay(run.seed))
        })?;
    Ok(())
}

/// What was measured, also for passed cases.
fn detail(out: &mut XmlWriter, held: &ExpectationOutcome) -> io::Result<()> {
    if !held.detail.is_empty() {
        let text = plain(&held.detail);
        out.create_element("system-out")
            .write_text_content(BytesText::new(&text))?;
    }
    Ok(())
}

/// The text ends with the command that shows the run again.
fn failure_element(
    out: &mut XmlWriter,
    element: &str,
    held: &ExpectationOutcome,
    replay: &str,
) -> io::Result<()> {
    let message = match held.detail.as_str() {
        "" => held.verdict.to_string(),
        detail => format!("{}: {}", held.verdict, plain(detail)),
    };
    let text = format!("{message}\n{replay}");
    let verdict = held.verdict.to_string();
    out.create_element(element)
        .with_attribute(("type", verdict.as_str()))
        .with_attribute(("message", message.as_str()))
        .write_text_content(BytesText::new(&text))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::sample;
    use quick_xml::{Reader, XmlVersion};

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
