//! What a reader sees first, in a terminal and on a web page: the verdict, its causes, and what to do.

use crate::control_plane::CONTROL_PLANE;
use crate::notes::some_of;
use crate::page::{groups, size, tally, tone, verdict_cell, verdict_sentence, verdicts};
use crate::result::{Assessment, Hit, LossResult, LossVerdict};
use quorate_manifest::time::Span;
use quorate_report::{
    FirstStep, PageAnswer, PageBlock, PageOpening, Summary, count_text, first_blocks,
};
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The most failures, or workloads, that are explained.
const SHOWN: usize = 4;

/// The verdict, the failures that are not survived with their causes, and one line for the others.
#[must_use]
pub fn summary(found: &Assessment, source: &str) -> Summary {
    let mut failing = groups(found);
    failing.retain(|(_, loss)| loss.verdict != LossVerdict::Holds);
    let shown = &failing[..failing.len().min(SHOWN)];
    let table = (!shown.is_empty()).then(|| PageBlock::Table(verdicts(shown)));
    let causes = failing.iter().filter_map(|(_, loss)| {
        let (sign, cause) = (verdict_cell(loss).tone.sign(), &loss.cause()?.cause);
        Some(PageBlock::Text(format!("{sign} {}: {cause}.", loss.title)))
    });
    let mut notes = first_blocks(causes, SHOWN);
    notes.extend(cautions(found).into_iter().map(PageBlock::Caution));
    let survived = found
        .losses
        .iter()
        .filter(|it| it.verdict == LossVerdict::Holds);
    notes.extend(worst_hit(survived).map(|(_, hit)| {
        let (time, subject) = (Span::from_secs(hit.seconds()), &hit.subject);
        PageBlock::Text(format!(
            "✓ In the survived failures, the worst-case downtime is {time} ({subject})."
        ))
    }));
    let fails = found.verdict == LossVerdict::DoesNotHold;
    let remedy = fails.then(|| PageBlock::Text(remedy(found).to_owned()));
    let totals = vec![
        PageBlock::Text(format!("{source}: {}.", size(found))),
        PageBlock::Text(format!(
            "{} Use --full for details and assumptions.",
            tally(found)
        )),
    ];
    Summary {
        verdict: verdict_sentence(found),
        groups: vec![
            table.into_iter().collect(),
            notes,
            remedy.into_iter().collect(),
            totals,
        ],
    }
}

/// The beginning of the web page: two large figures, and each workload to fix, once.
#[must_use]
pub fn opening(found: &Assessment) -> PageOpening {
    let required = || found.losses.iter().filter(|it| it.required);
    let survived = required()
        .filter(|it| it.verdict == LossVerdict::Holds)
        .count();
    let mut answers = vec![PageAnswer {
        question: "Survives".to_owned(),
        figure: format!(
            "{survived} of {}",
            count_text(required().count(), "required failure")
        ),
        tone: tone(found.verdict),
        details: vec![tally(found)],
    }];
    answers.extend(worst_hit(required()).map(|(loss, hit)| PageAnswer {
        question: "Recovery time (worst case)".to_owned(),
        figure: match (hit.back_after_seconds, hit.verdict) {
            (Some(seconds), _) => Span::from_secs(seconds).to_string(),
            (None, LossVerdict::NotJudged) => "Unknown".to_owned(),
            (None, _) => "Does not recover".to_owned(),
        },
        tone: tone(hit.verdict),
        details: vec![format!("{}: {}.", loss.title, hit.subject)],
    }));
    let (mut steps, mut seen) = (Vec::new(), BTreeSet::new());
    for (loss, hit) in required().flat_map(|loss| loss.hits.iter().map(move |hit| (loss, hit))) {
        if hit.verdict == LossVerdict::DoesNotHold && seen.insert(&hit.subject) {
            steps.push(FirstStep {
                what: format!(
                    "Protect {} against the loss of a {}",
                    hit.subject,
                    loss.kind.word()
                ),
                why: format!("{}: {}.", loss.title, hit.cause),
                place: String::new(),
            });
        }
    }
    let about_steps = match steps.len() {
        0 => "No necessary change was found.".to_owned(),
        1..=SHOWN => remedy(found).to_owned(),
        all => format!("These are the first {SHOWN} of {all}. {}", remedy(found)),
    };
    steps.truncate(SHOWN);
    PageOpening {
        answers,
        cautions: cautions(found),
        steps,
        about_steps,
        ..PageOpening::default()
    }
}

fn worst_hit<'a>(
    losses: impl Iterator<Item = &'a LossResult>,
) -> Option<(&'a LossResult, &'a Hit)> {
    let hits = losses.filter_map(|loss| Some((loss, loss.hits.first()?)));
    hits.min_by_key(|(_, hit)| Reverse((hit.verdict, hit.seconds())))
}

fn cautions(found: &Assessment) -> Vec<String> {
    let mut cautions = found.cautions.clone();
    let budgets = some_of(found.blocked_drains.iter().map(|it| &*it.budget), 3);
    if !budgets.is_empty() {
        cautions.push(format!(
            "These PodDisruptionBudgets block node drains: {budgets}."
        ));
    }
    cautions
}

/// Without a control plane no pod is replaced, so that comes first.
fn remedy(found: &Assessment) -> &'static str {
    let required = found.losses.iter().filter(|it| it.required);
    let mut hits = required.flat_map(|it| &it.hits);
    if hits.any(|it| it.subject == CONTROL_PLANE && it.verdict == LossVerdict::DoesNotHold) {
        return "First spread the control plane nodes, so that an API server and a majority of the \
                etcd members run outside each failure domain.";
    }
    "Add replicas or spread them, so that enough pods run outside each failure domain. To accept \
     the downtime of a workload, use `--ignore NAMESPACE/NAME`."
}
