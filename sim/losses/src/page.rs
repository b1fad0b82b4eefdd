//! The results for people: a page, and a summary for a terminal.

use crate::domain::DomainKind;
use crate::notes::some_of;
use crate::result::{Assessment, LossResult, LossVerdict};
use quorate_manifest::time::Span;
use quorate_report::terminal::{self, Width};
use quorate_report::{Page, PageBlock, PageSection, PageTable, Tone, count_text, plain};
use std::collections::BTreeMap;

/// The most rows of the summary, and of a table of the page. JSON has all.
const SUMMARY_ROWS: usize = 20;
const PAGE_ROWS: usize = 500;

/// The losses with their titles; nodes with equal results are one.
fn groups(found: &Assessment) -> Vec<(String, &LossResult)> {
    let (mut groups, mut numbers) = (Vec::<(usize, &LossResult)>::new(), BTreeMap::new());
    for loss in &found.losses {
        let own = Some(&loss.name).filter(|_| loss.kind != DomainKind::Node);
        let key = (
            own,
            loss.cause().map(|hit| &hit.cause),
            loss.hits.is_empty(),
        );
        let number = *numbers.entry(key).or_insert(groups.len());
        groups.resize(numbers.len(), (0, loss));
        groups[number].0 += 1;
    }
    let titled = groups.into_iter().map(|(count, loss)| match count {
        1 => (loss.title.clone(), loss),
        _ => (format!("{} (and {} like it)", loss.title, count - 1), loss),
    });
    titled.collect()
}

fn tone(verdict: LossVerdict) -> Tone {
    match verdict {
        LossVerdict::Holds => Tone::Good,
        LossVerdict::NotJudged => Tone::Unknown,
        LossVerdict::DoesNotHold => Tone::Bad,
    }
}

fn verdicts(groups: &[(String, &LossResult)]) -> PageTable {
    let rows = groups.iter().map(|(title, loss)| {
        let holds = match (loss.verdict, loss.required) {
            (LossVerdict::Holds, _) => "yes",
            (LossVerdict::NotJudged, _) => "not judged",
            (LossVerdict::DoesNotHold, true) => "no",
            (LossVerdict::DoesNotHold, false) => "no, not required",
        };
        let back = loss
            .hits
            .first()
            .map(|hit| match (hit.back_after_seconds, hit.verdict) {
                (Some(seconds), _) => Span::from_secs(seconds).to_string(),
                (None, LossVerdict::NotJudged) => "not known".to_owned(),
                (None, _) => "never".to_owned(),
            });
        let down = some_of(loss.hits.iter().map(|it| &*it.subject), 1);
        [
            title.clone(),
            holds.to_owned(),
            down,
            back.unwrap_or_default(),
        ]
    });
    let mut table = PageTable::of_words(["failure", "holds", "down", "back after"], rows);
    for (row, (_, loss)) in table.rows.iter_mut().zip(groups) {
        let is_excused = !loss.required && loss.verdict == LossVerdict::DoesNotHold;
        row[1].tone = if is_excused {
            Tone::Warn
        } else {
            tone(loss.verdict)
        };
    }
    table
}

fn tally(found: &Assessment) -> String {
    let count = |is: fn(&LossResult) -> bool| found.losses.iter().filter(|it| is(it)).count();
    let counts = [
        ("holding", count(|it| it.verdict == LossVerdict::Holds)),
        (
            "not holding",
            count(|it| it.required && it.verdict == LossVerdict::DoesNotHold),
        ),
        (
            "not judged",
            count(|it| it.verdict == LossVerdict::NotJudged),
        ),
        (
            "not holding but not required to",
            count(|it| !it.required && it.verdict == LossVerdict::DoesNotHold),
        ),
    ];
    let parts = counts
        .iter()
        .filter(|it| it.1 > 0)
        .map(|(what, count)| format!("{count} {what}"));
    let (all, parts) = (
        count_text(found.losses.len(), "failure"),
        parts.collect::<Vec<_>>(),
    );
    format!("{all}: {}.", parts.join(", "))
}

fn size(found: &Assessment) -> String {
    let (nodes, pods) = (
        count_text(found.nodes, "node"),
        count_text(found.pods, "pod"),
    );
    format!(
        "{nodes}, {pods}; all has to be back in {}",
        Span::from_secs(found.rto_seconds)
    )
}

/// The verdicts and their causes. Ends with a line break.
#[must_use]
pub fn summary(found: &Assessment, source: &str, width: Width) -> String {
    let groups = groups(found);
    let (shown, hidden) = groups.split_at(groups.len().min(SUMMARY_ROWS));
    let mut text = format!("{}: {}\n\n", plain(source), size(found));
    text += &terminal::table(&verdicts(shown), width);
    if !hidden.is_empty() {
        text += &format!(
            "and {}, which `--json` has\n",
            count_text(hidden.len(), "more row")
        );
    }
    let causes = shown
        .iter()
        .filter_map(|(_, it)| Some(format!("{}: {}.", it.title, it.cause()?.cause)));
    let drains = found.blocked_drains.iter().map(|it| &*it.budget);
    let drains = Some(some_of(drains, 3)).filter(|it| !it.is_empty());
    let drains = drains.map(|it| format!("Budgets that block drains: {it}."));
    let notes = causes.chain(drains).chain(found.cautions.iter().cloned());
    let section = PageSection::new("causes", "", "", notes.map(PageBlock::Text).collect());
    let notes = terminal::section(&section, width);
    let notes = notes.lines().filter(|it| !it.trim().is_empty());
    let notes: String = notes.flat_map(|line| [line, "\n"]).collect();
    format!("{text}\n{notes}\n{}\n", tally(found))
}

fn listed<const N: usize>(
    id: &'static str,
    title: &str,
    columns: [&str; N],
    rows: Vec<[String; N]>,
) -> PageSection {
    let Some(first) = rows.first() else {
        return PageSection::new(id, title, "None.", Vec::new());
    };
    let more = Some(rows.len() - 1).filter(|it| *it > 0);
    let more = more
        .map(|it| format!(" {it} more: `--section {id}`."))
        .unwrap_or_default();
    let lead = format!("{}.{more}", first.join(": "));
    let cut = (rows.len() > PAGE_ROWS)
        .then(|| format!("These are the first {PAGE_ROWS}; `--json` has all."));
    let mut table = PageTable::of_words(columns, rows.into_iter().take(PAGE_ROWS));
    table.id = id.into();
    let blocks = [PageBlock::Table(table)]
        .into_iter()
        .chain(cut.map(PageBlock::Text));
    PageSection::new(id, title, lead, blocks.collect())
}

/// All results as a page.
#[must_use]
pub fn page(found: &Assessment, source: &str, version: &str) -> Page {
    let mut table = verdicts(&groups(found));
    table.id = "failures".into();
    let cautions = found.cautions.iter().cloned().map(PageBlock::Caution);
    let blocks = [PageBlock::Table(table)]
        .into_iter()
        .chain(cautions)
        .collect();
    let mut failures = PageSection::new("failures", "Failures", tally(found), blocks);
    failures.tone = tone(found.verdict);
    let (mut down, mut waiting, mut claims, mut hooks) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for loss in &found.losses {
        let row = |text: &String| [loss.title.clone(), text.clone()];
        down.extend(
            loss.hits
                .iter()
                .take(SUMMARY_ROWS)
                .map(|hit| row(&hit.cause)),
        );
        waiting.extend(loss.waiting.iter().map(|it| {
            let pods = format!("{} of {}", count_text(it.pods, "pod"), it.workload);
            [loss.title.clone(), pods, it.why.clone()]
        }));
        claims.extend(loss.stranded_claims.iter().map(row));
        hooks.extend(loss.lost_webhooks.iter().map(row));
    }
    let drains = found.blocked_drains.iter().map(|it| {
        [
            it.budget.clone(),
            some_of(it.nodes.iter().map(String::as_str), 3),
            it.why.clone(),
        ]
    });
    let (first, others) = found
        .assumptions
        .split_first()
        .expect("there are assumptions");
    let lead = format!("{first} {} more: `--section assumptions`.", others.len());
    let others = others.iter().cloned().map(PageBlock::Text).collect();
    Page {
        kind: "Existing cluster".to_owned(),
        title: source.to_owned(),
        subtitle: size(found),
        version: version.to_owned(),
        made_of: vec![("objects of".to_owned(), source.to_owned())],
        sections: vec![
            failures,
            listed("down", "What goes down", ["failure", "cause"], down),
            listed(
                "waiting",
                "Waiting pods",
                ["failure", "pods", "why"],
                waiting,
            ),
            listed("volumes", "Stranded volumes", ["failure", "claim"], claims),
            listed("webhooks", "Lost webhooks", ["failure", "what"], hooks),
            listed(
                "drains",
                "Blocked drains",
                ["budget", "nodes", "why"],
                drains.collect(),
            ),
            PageSection::new("assumptions", "Assumptions", lead, others),
        ],
    }
}
