//! The results for people, as a page.

use crate::domain::DomainKind;
use crate::notes::some_of;
use crate::result::{Assessment, LossResult, LossVerdict};
use quorate_manifest::time::Span;
use quorate_report::{
    Page, PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone, count_text,
};
use std::collections::BTreeMap;

/// The most rows for one loss, and of a table. JSON has all.
const LOSS_ROWS: usize = 20;
const PAGE_ROWS: usize = 500;

/// The losses with their titles; nodes with equal results are one.
pub(crate) fn groups(found: &Assessment) -> Vec<(String, &LossResult)> {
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
        _ => (format!("{} (and {} similar)", loss.title, count - 1), loss),
    });
    titled.collect()
}

pub(crate) fn tone(verdict: LossVerdict) -> Tone {
    match verdict {
        LossVerdict::Holds => Tone::Good,
        LossVerdict::NotJudged => Tone::Unknown,
        LossVerdict::DoesNotHold => Tone::Bad,
    }
}

/// A failure that need not be survived is only a warning.
pub(crate) fn verdict_cell(loss: &LossResult) -> TableCell {
    match (loss.verdict, loss.required) {
        (LossVerdict::Holds, _) => TableCell::text("yes").toned(Tone::Good),
        (LossVerdict::NotJudged, _) => TableCell::unknown("not judged").shown_as("unknown"),
        (LossVerdict::DoesNotHold, true) => TableCell::text("no").toned(Tone::Bad),
        (LossVerdict::DoesNotHold, false) => TableCell::text("no, not required").toned(Tone::Warn),
    }
}

pub(crate) fn verdicts(groups: &[(String, &LossResult)]) -> PageTable {
    let columns = vec![
        TableColumn::words("failure"),
        TableColumn::words("holds").shown_as("survived"),
        TableColumn::words("down").shown_as("unavailable"),
        TableColumn::words("back after").shown_as("recovery"),
    ];
    let mut table = PageTable::new("failures", "", columns);
    for (title, loss) in groups {
        let back = match loss
            .hits
            .first()
            .map(|hit| (hit.back_after_seconds, hit.verdict))
        {
            None => TableCell::text(""),
            Some((Some(seconds), _)) => TableCell::text(Span::from_secs(seconds).to_string()),
            Some((None, LossVerdict::NotJudged)) => {
                TableCell::text("not known").shown_as("unknown")
            }
            Some((None, _)) => TableCell::text("never"),
        };
        let down = TableCell::text(some_of(loss.hits.iter().map(|it| &*it.subject), 1));
        table.push(vec![TableCell::text(title), verdict_cell(loss), down, back]);
    }
    table
}

/// The answer for the whole cluster.
pub(crate) fn verdict_sentence(found: &Assessment) -> String {
    let required = || found.losses.iter().filter(|it| it.required);
    let such = required().filter(|it| it.verdict == found.verdict).count();
    let all = count_text(required().count(), "required failure");
    match (found.verdict, such) {
        (LossVerdict::Holds, 0) => {
            "The cluster is not required to survive the selected failures.".to_owned()
        }
        (LossVerdict::Holds, 1) => "The cluster survives the required failure.".to_owned(),
        (LossVerdict::Holds, _) => format!("The cluster survives all {all}."),
        (LossVerdict::NotJudged, 0) => {
            "The verdict is unknown: some required failures could not be evaluated.".to_owned()
        }
        (LossVerdict::NotJudged, _) => format!("The verdict is unknown for {such} of {all}."),
        (LossVerdict::DoesNotHold, _) => format!("The cluster does not survive {such} of {all}."),
    }
}

pub(crate) fn tally(found: &Assessment) -> String {
    let count = |is: fn(&LossResult) -> bool| found.losses.iter().filter(|it| is(it)).count();
    let counts = [
        ("survived", count(|it| it.verdict == LossVerdict::Holds)),
        (
            "not survived",
            count(|it| it.required && it.verdict == LossVerdict::DoesNotHold),
        ),
        ("unknown", count(|it| it.verdict == LossVerdict::NotJudged)),
        (
            "not survived but not required",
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

pub(crate) fn size(found: &Assessment) -> String {
    let (nodes, pods) = (
        count_text(found.nodes, "node"),
        count_text(found.pods, "pod"),
    );
    format!(
        "{nodes}, {pods}; workloads must recover within {}",
        Span::from_secs(found.rto_seconds)
    )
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
        .map(|it| format!(" The table has {it} more."))
        .unwrap_or_default();
    let lead = format!("{}.{more}", first.join(": "));
    let cut = (rows.len() > PAGE_ROWS)
        .then(|| format!("Only the first {PAGE_ROWS} rows are shown. Use `--json` for all rows."));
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
    let table = verdicts(&groups(found));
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
        down.extend(loss.hits.iter().take(LOSS_ROWS).map(|hit| row(&hit.cause)));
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
    let lead = format!(
        "The results depend on {}.",
        count_text(found.assumptions.len(), "assumption")
    );
    let assumptions = found.assumptions.iter().cloned().map(PageBlock::Text);
    Page {
        kind: "Existing cluster".to_owned(),
        title: verdict_sentence(found),
        subtitle: format!("{source}: {}", size(found)),
        version: version.to_owned(),
        made_of: vec![("source".to_owned(), source.to_owned())],
        sections: vec![
            failures,
            listed("down", "Outages", ["failure", "cause"], down),
            listed(
                "waiting",
                "Pending pods",
                ["failure", "pods", "why"],
                waiting,
            ),
            listed("volumes", "Stranded volumes", ["failure", "claim"], claims),
            listed(
                "webhooks",
                "Unavailable webhooks",
                ["failure", "what"],
                hooks,
            ),
            listed(
                "drains",
                "Blocked drains",
                ["budget", "nodes", "why"],
                drains.collect(),
            ),
            PageSection::new("assumptions", "Assumptions", lead, assumptions.collect()),
        ],
    }
}
