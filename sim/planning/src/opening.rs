//! The opening (the top part) of an HTML page about one manifest: headline figures, first steps, and a picture that
//! replays runs.
//!
//! This file builds the opening of a standard suite; `report/opening.rs` builds that of a report. Reading order: `run`
//! (a failure with its verdict), `items` (a recording as items of the picture), `steps`, `cost`.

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

/// The title of the first headline figure.
pub(crate) const SURVIVES: &str = "Survives";

/// The figure that is shown if the runs or tables cannot decide a question.
pub(crate) const UNKNOWN: &str = "Unknown";

/// Builds the opening for the runs of a standard suite. Without `data`, the price is unknown.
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
    let answers = [survival_answer(&failures), downtime_answer(&failures)];
    let mut answers = answers.map(|it| with_uncertainty(it, manifest)).to_vec();
    answers.push(cost_answer(priced.as_ref().map(|(it, data)| (it, *data))));
    let steps = first_steps(manifest, &failures, None, None);
    PageOpening {
        chains: Vec::new(),
        answers,
        objectives: Vec::new(),
        about_steps: advice_sentence(steps.is_empty(), "chaos"),
        steps,
        runs: picture_runs(manifest, &failures, |_| None),
        about_runs: format!(
            "Verdicts and times cover all runs of a failure; the diagram and the events show its \
             worst run. {}",
            success_bars_sentence()
        ),
        cautions: unknowns::cautions(manifest),
        is_calculated: false,
    }
}

/// Downgrades a good headline figure to unknown if some part of the manifest cannot be evaluated.
pub(crate) fn with_uncertainty(mut answer: PageAnswer, manifest: &Manifest) -> PageAnswer {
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

/// The sentence below the recommended first steps. `command` is the subcommand that can search for advice.
pub(crate) fn advice_sentence(is_empty: bool, command: &str) -> String {
    if is_empty {
        "No necessary change was found.".to_owned()
    } else {
        format!(
            "`quorate {command} --advice` searches for changes that help, tests them, and gives their price."
        )
    }
}

/// The sentence that explains the bars of request success rates.
pub(crate) fn success_bars_sentence() -> String {
    format!(
        "Each bar shows the requests of a run in intervals of {SUCCESS_WINDOW_S} seconds: \
         successful requests are blue, and failed requests are orange."
    )
}

/// Lists the first names and counts the rest: `a; b; c; and 3 more`.
pub(crate) fn short_list(names: &[impl AsRef<str>]) -> String {
    const MAX_NAMED: usize = 3;
    let named: Vec<&str> = names.iter().take(MAX_NAMED).map(AsRef::as_ref).collect();
    match names.len() - named.len() {
        0 => named.join("; "),
        more => format!("{}; and {more} more", named.join("; ")),
    }
}

/// Capitalises the first letter of a text.
pub(crate) fn capitalised(text: &str) -> String {
    let mut letters = text.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(letters).collect()
}

/// Turns a text into a sentence, with a capital letter and a full stop.
pub(crate) fn sentence(text: &str) -> String {
    format!("{}.", capitalised(text))
}

fn survival_answer(failures: &[RecordedFailure<'_>]) -> PageAnswer {
    let titles = |is_included: fn(&RecordedFailure<'_>) -> bool| -> Vec<&str> {
        let matching = failures.iter().filter(|it| is_included(it));
        matching.map(|it| it.runs.heading()).collect()
    };
    let unknown = titles(|it| !it.is_conclusive());
    let failed = titles(|it| it.is_conclusive() && !it.impact.verdict.is_acceptable());
    let not_required = titles(|it| it.impact.verdict.is_acceptable() && !it.impact.survives);
    let lists = [
        ("Not survived", &failed),
        ("Unknown", &unknown),
        ("Not survived, but not required", &not_required),
    ];
    let lists = lists.into_iter().filter(|(_, titles)| !titles.is_empty());
    let survived = titles(|it| it.impact.survives).len();
    PageAnswer {
        question: SURVIVES.to_owned(),
        figure: if unknown.len() == failures.len() {
            UNKNOWN.to_owned()
        } else {
            format!("{survived} of {}", count_text(failures.len(), "failure"))
        },
        tone: match (
            failed.is_empty(),
            unknown.is_empty(),
            not_required.is_empty(),
        ) {
            (false, _, _) => Tone::Bad,
            (_, false, _) => Tone::Unknown,
            (_, _, false) => Tone::Warn,
            (true, true, true) => Tone::Good,
        },
        details: lists
            .map(|(what, titles)| format!("{what}: {}.", short_list(titles)))
            .collect(),
    }
}

/// The longest time with failed requests in a failure that has to be survived.
fn downtime_answer(failures: &[RecordedFailure<'_>]) -> PageAnswer {
    let answer = |figure: String, tone, details| PageAnswer {
        question: "Downtime after a failure (worst run)".to_owned(),
        figure,
        tone,
        details,
    };
    let required = || failures.iter().filter(|it| it.impact.is_required);
    let times = required().filter(|it| it.is_conclusive());
    let times = times.filter_map(|it| Some((it, it.downtime_ms()?)));
    let Some((worst, ms)) = times.min_by_key(|(_, ms)| std::cmp::Reverse(*ms)) else {
        let why =
            "No valid run has measured the requests in a failure that the cluster has to survive.";
        return answer(UNKNOWN.to_owned(), Tone::Unknown, vec![why.to_owned()]);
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
        .any(|it| !it.impact.is_required && !it.impact.survives)
    {
        details.push("Only required failures are counted.".to_owned());
    }
    let tone = if ms > worst.impact.within_ms {
        Tone::Bad
    } else if required().any(|it| !it.is_conclusive()) {
        details.push("The verdict is unknown for some failures.".to_owned());
        Tone::Unknown
    } else if required().any(|it| !it.impact.survives) {
        details.push("The cluster does not survive some failures for another reason.".to_owned());
        Tone::Warn
    } else {
        Tone::Good
    };
    answer(capitalised(&worst.time_text(ms)), tone, details)
}
