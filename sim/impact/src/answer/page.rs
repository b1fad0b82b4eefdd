//! All results as a page.

use super::hosts::{dependencies_section, hosts_section};
use super::impact::Urgency;
use super::tables::{WorkloadRow, failure_table, other_case_note, workload_sheet, workload_table};
use super::words::{headline, size, tally, tone, unknown_names};
use super::{Answer, WorkloadAnswer};
use crate::notes::some_of;
use crate::result::Assessment;
use quorate_manifest::text::count_text;
use quorate_pages::{Page, PageBlock, PageSection, PageTable, Tone};

/// The most rows of a table, and the most fixes on a web page.
const PAGE_ROWS: usize = 200;

/// Later rows are folded on a web page.
const OPEN_ROWS: usize = 10;

/// What a page is made for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PageUse {
    /// HTML or Markdown, whose size is bounded.
    Web,
    /// A terminal, which gets all rows.
    Terminal,
    /// CSV files, which get all rows.
    Sheets,
}

/// All results as a page.
#[must_use]
pub fn page(answer: &Answer<'_>, version: &str, purpose: PageUse) -> Page {
    let found = answer.found;
    let mut blocks = vec![PageBlock::Table(failure_table(found))];
    blocks.extend(found.cautions.iter().cloned().map(PageBlock::Caution));
    let mut failures = PageSection::new("failures", "Failures", tally(found), blocks);
    failures.tone = tone(found.verdict);
    let chains = match purpose {
        PageUse::Web => PAGE_ROWS,
        PageUse::Terminal => answer.hosts.len(),
        PageUse::Sheets => 0,
    };
    let mut sections = Vec::from_iter(hosts_section(&answer.hosts, chains));
    sections.extend([workloads(answer, purpose), fixes(answer, purpose)]);
    sections.extend(baseline(answer));
    sections.extend([unknowns(answer), failures]);
    sections.extend(details(found));
    sections.extend(dependencies_section(found));
    sections.push(assumptions(found));
    if purpose == PageUse::Web {
        sections.retain(|it| !it.blocks.is_empty() || it.id == "workloads");
        for section in &mut sections {
            shorten(section, PAGE_ROWS);
            fold(section);
        }
    }
    Page {
        kind: "Existing cluster".to_owned(),
        title: headline(answer),
        subtitle: format!("{}: {}", answer.source, size(found)),
        version: version.to_owned(),
        made_of: vec![("source".to_owned(), answer.source.to_owned())],
        sections,
    }
}

/// Cuts the table at the beginning of a section, and fits it for narrow screens.
pub(super) fn shorten(section: &mut PageSection, most: usize) {
    if let Some(PageBlock::Table(table)) = section.blocks.first_mut() {
        let all = table.rows.len();
        table.rows.truncate(most);
        table.is_stacked = true;
        section.blocks.extend(cut_note(most, all));
    }
}

/// Folds the later rows of the table at the beginning of a section.
fn fold(section: &mut PageSection) {
    if let Some(PageBlock::Table(table)) = section.blocks.first_mut()
        && table.rows.len() > OPEN_ROWS
    {
        let rows = table.rows.split_off(OPEN_ROWS);
        let name = count_text(rows.len(), "more row");
        let rest = PageTable {
            id: format!("{}-more", table.id).into(),
            rows,
            ..table.clone()
        };
        section
            .blocks
            .insert(1, PageBlock::Details(name, vec![PageBlock::Table(rest)]));
    }
}

fn cut_note(most: usize, all: usize) -> Option<PageBlock> {
    (all > most).then(|| {
        PageBlock::Text(format!(
            "These are the first {most} of {all}. Use `--full` or `--json-file` for all."
        ))
    })
}

fn workloads(answer: &Answer<'_>, purpose: PageUse) -> PageSection {
    let rows = answer.workloads.iter().flat_map(|workload| {
        let (subject, impacts) = (workload.subject, workload.impacts.iter());
        impacts.map(move |impact| WorkloadRow {
            subject,
            impact,
            failures: impact.failures.len(),
        })
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|it| std::cmp::Reverse(it.impact.urgency()));
    let key = "Each row has the worst failure of its kind, and (+2) stands for two more with the same verdict.";
    let mut blocks = match purpose {
        PageUse::Sheets => vec![PageBlock::Table(workload_sheet(&rows))],
        _ if rows.is_empty() => Vec::new(),
        _ => vec![
            PageBlock::Table(workload_table(&rows)),
            PageBlock::Text(key.to_owned()),
        ],
    };
    blocks.extend(other_case_note(&rows));
    let lead = format!(
        "Failures affect {}, with {} failing the check.",
        count_text(answer.workloads.len(), "workload"),
        answer.failing().count()
    );
    let mut section = PageSection::new("workloads", "Workloads", lead, blocks);
    section.tone = tone(answer.verdict());
    section
}

fn fixes(answer: &Answer<'_>, purpose: PageUse) -> PageSection {
    let all: Vec<_> = answer
        .workloads
        .iter()
        .filter(|it| it.worst().urgency() >= Urgency::Accepted)
        .chain(answer.shared())
        .collect();
    let patched = all.iter().filter(|it| !it.commands().is_empty()).count();
    let lead = match all.len() {
        0 => "None.".to_owned(),
        _ if patched == 0 => "Quorate found no patch that helps.".to_owned(),
        all => format!(
            "Quorate found a patch for {patched} of {}, and tried the patches together on a copy of the objects.",
            count_text(all, "workload")
        ),
    };
    let blocks = match purpose {
        PageUse::Sheets => {
            let rows = all.iter().filter_map(|it| {
                Some([
                    it.subject.to_owned(),
                    it.fix?.summary.clone(),
                    it.commands().join(" && "),
                ])
            });
            let mut table = PageTable::of_words(["workload", "fix", "command"], rows);
            table.id = "fixes".into();
            vec![PageBlock::Table(table)]
        }
        PageUse::Web => fix_blocks(&all, PAGE_ROWS),
        PageUse::Terminal => fix_blocks(&all, all.len()),
    };
    PageSection::new("fixes", "Causes and fixes", lead, blocks)
}

pub(super) fn fix_blocks(workloads: &[&WorkloadAnswer<'_>], most: usize) -> Vec<PageBlock> {
    let blocks = workloads.iter().take(most).map(|workload| {
        let least = workload.worst().urgency().min(Urgency::Accepted);
        let impacts = workload.impacts.iter().filter(|it| it.urgency() >= least);
        let texts = impacts
            .map(|it| it.description())
            .chain(workload.fix.map(|_| workload.fix_text()));
        let commands = workload
            .yaml()
            .into_iter()
            .chain(workload.commands())
            .map(PageBlock::Code);
        PageBlock::Details(
            workload.subject.to_owned(),
            texts.map(PageBlock::Text).chain(commands).collect(),
        )
    });
    blocks.chain(cut_note(most, workloads.len())).collect()
}

pub(super) fn baseline(answer: &Answer<'_>) -> Option<PageSection> {
    let baseline = &answer.check.baseline;
    let table = Some(baseline.table()).filter(|it| !it.rows.is_empty())?;
    Some(PageSection::new(
        "baseline",
        "Baseline",
        baseline.headline(),
        vec![PageBlock::Table(table)],
    ))
}

pub(super) fn unknowns(answer: &Answer<'_>) -> PageSection {
    let rows = answer.found.unknowns.iter().map(|it| {
        let fails = if answer.check.fails_on(it) {
            "yes"
        } else {
            "no"
        };
        [it.subject.clone(), it.why.clone(), fails.to_owned()]
    });
    let mut section = listed(
        "unknowns",
        "Not understood",
        ["subject", "why", "fails the check"],
        rows.collect(),
    );
    if let Some(names) = unknown_names(answer.found) {
        (section.lead, section.tone) = (names, Tone::Unknown);
    }
    section
}

pub(super) fn assumptions(found: &Assessment) -> PageSection {
    let lead = format!(
        "The results depend on {}.",
        count_text(found.assumptions.len(), "assumption")
    );
    let blocks = found.assumptions.iter().cloned().map(PageBlock::Text);
    PageSection::new("assumptions", "Assumptions", lead, blocks.collect())
}

/// What each failure does.
fn details(found: &Assessment) -> [PageSection; 5] {
    let (mut down, mut waiting, mut claims, mut hooks) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for loss in &found.losses {
        let row = |text: &String| [loss.title.clone(), text.clone()];
        down.extend(loss.hits.iter().map(|hit| row(&hit.cause)));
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
    [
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
    ]
}

/// A section whose lead names the values of the first column.
fn listed<const N: usize>(
    id: &'static str,
    title: &str,
    columns: [&str; N],
    rows: Vec<[String; N]>,
) -> PageSection {
    if rows.is_empty() {
        return PageSection::new(id, title, "None.", Vec::new());
    }
    let mut names: Vec<&str> = rows.iter().map(|it| &*it[0]).collect();
    names.dedup();
    let count = count_text(names.len(), columns[0]);
    let lead = format!("Caused by {count}: {}.", some_of(names.into_iter(), 2));
    let mut table = PageTable::of_words(columns, rows);
    table.id = id.into();
    PageSection::new(id, title, lead, vec![PageBlock::Table(table)])
}
