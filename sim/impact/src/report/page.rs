//! Renders all results as a page.

use super::hosts::{dependencies_section, hosts_section};
use super::impact::Urgency;
use super::tables::{WorkloadRow, failure_table, other_case_note, workload_sheet, workload_table};
use super::words::{headline, size_text, tone, unknown_names, verdict_counts_text};
use super::{ImpactReport, WorkloadReport};
use crate::notes::short_list;
use crate::result::Assessment;
use quorate_manifest::text::count_text;
use quorate_pages::{Page, PageBlock, PageSection, PageTable, Tone};

/// The maximum number of rows in a table, and of fixes, on a web page.
const PAGE_ROWS: usize = 200;

/// The number of rows that a web page shows before it collapses the rest.
const OPEN_ROWS: usize = 10;

/// The output for which a page is rendered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PageUse {
    /// HTML or Markdown, whose size is bounded.
    Web,
    /// A terminal, which gets all rows.
    Terminal,
    /// CSV files, which get all rows.
    Sheets,
}

/// Renders all results as a page.
#[must_use]
pub fn page(report: &ImpactReport<'_>, version: &str, purpose: PageUse) -> Page {
    let assessment = report.assessment;
    let mut blocks = vec![PageBlock::Table(failure_table(assessment))];
    blocks.extend(assessment.cautions.iter().cloned().map(PageBlock::Caution));
    let mut failures = PageSection::new(
        "failures",
        "Failures",
        verdict_counts_text(assessment),
        blocks,
    );
    failures.tone = tone(assessment.verdict);
    let max_chains = match purpose {
        PageUse::Web => PAGE_ROWS,
        PageUse::Terminal => report.hosts.len(),
        PageUse::Sheets => 0,
    };
    let mut sections = Vec::from_iter(hosts_section(&report.hosts, max_chains));
    sections.extend([workloads(report, purpose), fixes(report, purpose)]);
    sections.extend(baseline(report));
    sections.extend([unknowns(report), failures]);
    sections.extend(details(assessment));
    sections.extend(dependencies_section(assessment));
    sections.push(assumptions(assessment));
    if purpose == PageUse::Web {
        sections.retain(|it| !it.blocks.is_empty() || it.id == "workloads");
        for section in &mut sections {
            shorten(section, PAGE_ROWS);
            fold(section);
        }
    }
    Page {
        kind: "Existing cluster".to_owned(),
        title: headline(report),
        subtitle: format!("{}: {}", report.source, size_text(assessment)),
        version: version.to_owned(),
        inputs: vec![("source".to_owned(), report.source.to_owned())],
        sections,
    }
}

/// Truncates the first table of a section to `limit` rows, and stacks it for narrow screens.
pub(super) fn shorten(section: &mut PageSection, limit: usize) {
    if let Some(PageBlock::Table(table)) = section.blocks.first_mut() {
        let total = table.rows.len();
        table.rows.truncate(limit);
        table.is_stacked = true;
        section.blocks.extend(truncation_note(limit, total));
    }
}

/// Moves the rows after `OPEN_ROWS` in the first table of a section into a collapsed block.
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

fn truncation_note(limit: usize, total: usize) -> Option<PageBlock> {
    (total > limit).then(|| {
        PageBlock::Text(format!(
            "These are the first {limit} of {total}. Use `--full` or `--json-file` for all."
        ))
    })
}

fn workloads(report: &ImpactReport<'_>, purpose: PageUse) -> PageSection {
    let rows = report.workloads.iter().flat_map(|workload| {
        let (subject, impacts) = (workload.subject, workload.impacts.iter());
        impacts.map(move |impact| WorkloadRow {
            subject,
            impact,
            failures: impact.failures.len(),
        })
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|it| std::cmp::Reverse(it.impact.urgency()));
    let legend = "Each row has the worst failure of its kind, and (+2) stands for two more with the same verdict.";
    let mut blocks = match purpose {
        PageUse::Sheets => vec![PageBlock::Table(workload_sheet(&rows))],
        _ if rows.is_empty() => Vec::new(),
        _ => vec![
            PageBlock::Table(workload_table(&rows)),
            PageBlock::Text(legend.to_owned()),
        ],
    };
    blocks.extend(other_case_note(&rows));
    let intro = format!(
        "Failures affect {}, with {} failing the check.",
        count_text(report.workloads.len(), "workload"),
        report.failing().count()
    );
    let mut section = PageSection::new("workloads", "Workloads", intro, blocks);
    section.tone = tone(report.verdict());
    section
}

fn fixes(report: &ImpactReport<'_>, purpose: PageUse) -> PageSection {
    let workloads: Vec<_> = report
        .workloads
        .iter()
        .filter(|it| it.worst().urgency() >= Urgency::Accepted)
        .chain(report.fragile_with_fix())
        .collect();
    let patched = workloads
        .iter()
        .filter(|it| !it.commands().is_empty())
        .count();
    let intro = match workloads.len() {
        0 => "None.".to_owned(),
        _ if patched == 0 => "Quorate found no patch that helps.".to_owned(),
        workloads => format!(
            "Quorate found a patch for {patched} of {}, and tried the patches together on a copy of the objects.",
            count_text(workloads, "workload")
        ),
    };
    let blocks = match purpose {
        PageUse::Sheets => {
            let rows = workloads.iter().filter_map(|it| {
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
        PageUse::Web => fix_blocks(&workloads, PAGE_ROWS),
        PageUse::Terminal => fix_blocks(&workloads, workloads.len()),
    };
    PageSection::new("fixes", "Causes and fixes", intro, blocks)
}

pub(super) fn fix_blocks(workloads: &[&WorkloadReport<'_>], limit: usize) -> Vec<PageBlock> {
    let blocks = workloads.iter().take(limit).map(|workload| {
        let min_urgency = workload.worst().urgency().min(Urgency::Accepted);
        let impacts = workload
            .impacts
            .iter()
            .filter(|it| it.urgency() >= min_urgency);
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
    blocks
        .chain(truncation_note(limit, workloads.len()))
        .collect()
}

pub(super) fn baseline(report: &ImpactReport<'_>) -> Option<PageSection> {
    let baseline = &report.check.baseline;
    let table = Some(baseline.table()).filter(|it| !it.rows.is_empty())?;
    Some(PageSection::new(
        "baseline",
        "Baseline",
        baseline.headline(),
        vec![PageBlock::Table(table)],
    ))
}

pub(super) fn unknowns(report: &ImpactReport<'_>) -> PageSection {
    let rows = report.assessment.unknowns.iter().map(|it| {
        let fails = if report.check.fails_on(it) {
            "yes"
        } else {
            "no"
        };
        [it.subject.clone(), it.why.clone(), fails.to_owned()]
    });
    let mut section = table_section(
        "unknowns",
        "Not understood",
        ["subject", "why", "fails the check"],
        rows.collect(),
    );
    if let Some(names) = unknown_names(report.assessment) {
        (section.lead, section.tone) = (names, Tone::Unknown);
    }
    section
}

pub(super) fn assumptions(assessment: &Assessment) -> PageSection {
    let intro = format!(
        "The results depend on {}.",
        count_text(assessment.assumptions.len(), "assumption")
    );
    let blocks = assessment.assumptions.iter().cloned().map(PageBlock::Text);
    PageSection::new("assumptions", "Assumptions", intro, blocks.collect())
}

/// Returns the sections that list the effects of each failure.
fn details(assessment: &Assessment) -> [PageSection; 5] {
    let (mut down, mut waiting, mut claims, mut webhooks) =
        (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for loss in &assessment.losses {
        let row = |text: &String| [loss.title.clone(), text.clone()];
        down.extend(loss.hits.iter().map(|hit| row(&hit.cause)));
        waiting.extend(loss.waiting.iter().map(|it| {
            let pods = format!("{} of {}", count_text(it.pods, "pod"), it.workload);
            [loss.title.clone(), pods, it.why.clone()]
        }));
        claims.extend(loss.stranded_claims.iter().map(row));
        webhooks.extend(loss.lost_webhooks.iter().map(row));
    }
    let drains = assessment.blocked_drains.iter().map(|it| {
        [
            it.budget.clone(),
            short_list(it.nodes.iter().map(String::as_str), 3),
            it.why.clone(),
        ]
    });
    [
        table_section("down", "Outages", ["failure", "cause"], down),
        table_section(
            "waiting",
            "Pending pods",
            ["failure", "pods", "why"],
            waiting,
        ),
        table_section("volumes", "Stranded volumes", ["failure", "claim"], claims),
        table_section(
            "webhooks",
            "Unavailable webhooks",
            ["failure", "what"],
            webhooks,
        ),
        table_section(
            "drains",
            "Blocked drains",
            ["budget", "nodes", "why"],
            drains.collect(),
        ),
    ]
}

/// Returns a section with one table, whose first sentence names the values of the first column.
fn table_section<const N: usize>(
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
    let intro = format!("Caused by {count}: {}.", short_list(names.into_iter(), 2));
    let mut table = PageTable::of_words(columns, rows);
    table.id = id.into();
    PageSection::new(id, title, intro, vec![PageBlock::Table(table)])
}
