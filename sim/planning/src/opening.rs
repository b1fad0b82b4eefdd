//! The beginning of a web page about one manifest: the answer, what to do first, and runs for the picture.
//!
//! This file has the opening of a standard suite; that of a report is in `report/opening.rs`. Reading order: `run`
//! (a failure with its verdict), `items` (a recording as parts of the picture), `steps`, `cost`.

mod cost;
mod items;
mod run;
mod steps;

pub(crate) use cost::cost_answer;
pub(crate) use run::picture_runs;
pub use run::{RecordedFailure, seed_to_record};
pub(crate) use steps::{first_steps, step};

use crate::data::PlanningData;
use crate::design::Design;
use crate::price::{PriceOptions, price};
use crate::unknowns;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::count_text;
use quorate_pages::{PageAnswer, PageOpening, Tone};
use quorate_world::recording::SUCCESS_WINDOW_S;
use std::sync::Arc;

/// The first question.
pub(crate) const SURVIVES: &str = "Survives";

/// The answer to a question that the runs or tables cannot decide.
pub(crate) const NOT_JUDGED: &str = "Unknown";

/// The opening for the runs of a standard suite. Without `data` the price is not known.
#[must_use]
pub fn suite_opening(
    manifest: &Arc<Manifest>,
    data: Option<&PlanningData>,
    mut failures: Vec<RecordedFailure<'_>>,
) -> PageOpening {
    failures.sort_by_key(|failure| failure.impact.rank());
    let design = Design::of(manifest).ok();
    let priced =
        (design.zip(data)).map(|(it, data)| (price(&it, data, &PriceOptions::of(data)), data));
    let answers = [survival(&failures), downtime(&failures)];
    let mut answers = answers.map(|it| doubted(it, manifest)).to_vec();
    answers.push(cost_answer(priced.as_ref().map(|(it, data)| (it, *data))));
    let steps = first_steps(manifest, &failures, None, None);
    PageOpening {
        chains: Vec::new(),
        answers,
        objectives: Vec::new(),
        about_steps: about_steps(steps.is_empty(), "chaos"),
        steps,
        runs: picture_runs(manifest, &failures, |_| None),
        about_runs: format!(
            "Verdicts and times cover all runs of a failure; the diagram and the events show its \
             worst run. {}",
            about_strips()
        ),
        cautions: unknowns::cautions(manifest),
        is_calculated: false,
    }
}

/// A good answer is not known to be so while some input has no verdict.
pub(crate) fn doubted(mut answer: PageAnswer, manifest: &Manifest) -> PageAnswer {
    if answer.tone == Tone::Good
        && let Some(unknown) = unknowns::without_verdict(manifest)
    {
        answer.tone = Tone::Unknown;
        answer
            .details
            .push(format!("The verdict is unknown for {unknown}."));
    }
    answer
}

/// What stands below the steps. `command` can search for advice.
pub(crate) fn about_steps(is_empty: bool, command: &str) -> String {
    if is_empty {
        "No necessary change was found.".to_owned()
    } else {
        format!(
            "`quorate {command} --advice` searches for changes that help, tests them, and gives their price."
        )
    }
}

/// How to read the strips.
pub(crate) fn about_strips() -> String {
    format!(
        "Each bar shows the requests of a run in intervals of {SUCCESS_WINDOW_S} seconds: \
         successful requests are blue, and failed requests are orange."
    )
}

/// `a; b; and 3 more`.
pub(crate) fn some_of(names: &[impl AsRef<str>]) -> String {
    const NAMED: usize = 3;
    let named: Vec<&str> = names.iter().take(NAMED).map(AsRef::as_ref).collect();
    match names.len() - named.len() {
        0 => named.join("; "),
        more => format!("{}; and {more} more", named.join("; ")),
    }
}

/// A text with a capital first letter.
pub(crate) fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(letters).collect()
}

/// A text as a sentence of its own.
pub(crate) fn sentence(text: &str) -> String {
    format!("{}.", capitalised(text))
}

fn survival(failures: &[RecordedFailure<'_>]) -> PageAnswer {
    let titles = |is_such: fn(&RecordedFailure<'_>) -> bool| -> Vec<&str> {
        let such = failures.iter().filter(|it| is_such(it));
        such.map(|it| it.runs.heading()).collect()
    };
    let open = titles(|it| !it.is_judged());
    let failed = titles(|it| it.is_judged() && !it.impact.verdict.is_acceptable());
    let unasked = titles(|it| it.impact.verdict.is_acceptable() && !it.impact.holds);
    let lists = [
        ("Not survived", &failed),
        ("Unknown", &open),
        ("Not survived, but not required", &unasked),
    ];
    let lists = lists.into_iter().filter(|(_, titles)| !titles.is_empty());
    let held = titles(|it| it.impact.holds).len();
    PageAnswer {
        question: SURVIVES.to_owned(),
        figure: if open.len() == failures.len() {
            NOT_JUDGED.to_owned()
        } else {
            format!("{held} of {}", count_text(failures.len(), "failure"))
        },
        tone: match (failed.is_empty(), open.is_empty(), unasked.is_empty()) {
            (false, _, _) => Tone::Bad,
            (_, false, _) => Tone::Unknown,
            (_, _, false) => Tone::Warn,
            (true, true, true) => Tone::Good,
        },
        details: lists
            .map(|(what, titles)| format!("{what}: {}.", some_of(titles)))
            .collect(),
    }
}

/// The longest time with failed requests in a failure that has to be survived.
fn downtime(failures: &[RecordedFailure<'_>]) -> PageAnswer {
    let answer = |figure: String, tone, details| PageAnswer {
        question: "Downtime after a failure (worst run)".to_owned(),
        figure,
        tone,
        details,
    };
    let asked = || failures.iter().filter(|it| it.impact.asked);
    let times = asked().filter(|it| it.is_judged());
    let times = times.filter_map(|it| Some((it, it.errors_ms()?)));
    let Some((worst, ms)) = times.min_by_key(|(_, ms)| std::cmp::Reverse(*ms)) else {
        let why =
            "No valid run has measured the requests in a failure that the cluster has to survive.";
        return answer(NOT_JUDGED.to_owned(), Tone::Unknown, vec![why.to_owned()]);
    };
    let mut details = vec![match ms {
        0 => "No request fails during any required failure.".to_owned(),
        _ => format!(
            "The longest time with failed requests: {}.",
            worst.runs.heading()
        ),
    }];
    if failures
        .iter()
        .any(|it| !it.impact.asked && !it.impact.holds)
    {
        details.push("Only required failures are counted.".to_owned());
    }
    let tone = if ms > worst.impact.within_ms {
        Tone::Bad
    } else if asked().any(|it| !it.is_judged()) {
        details.push("The verdict is unknown for some failures.".to_owned());
        Tone::Unknown
    } else if asked().any(|it| !it.impact.holds) {
        details.push("The cluster does not survive some failures for another reason.".to_owned());
        Tone::Warn
    } else {
        Tone::Good
    };
    answer(capitalised(&worst.time_text(ms)), tone, details)
}
