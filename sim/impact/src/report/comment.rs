//! Renders the report as a pull request comment.

use super::ImpactReport;
use super::hosts::worst_hosts;
use super::page::{assumptions, baseline, fix_blocks, shorten, unknowns};
use super::summary::worst_workloads;
use super::words::{cautions, headline, remedy, size_text, unknown_names, verdict_counts_text};
use quorate_pages::{PageBlock, PageSection, markdown_comment};

/// The maximum number of rows in a table, and of fixes.
const COMMENT_ROWS: usize = 15;

/// Renders the report as Markdown for a pull request. It is one line if nothing differs from the baseline.
#[must_use]
pub fn comment(report: &ImpactReport<'_>) -> String {
    let assessment = report.assessment;
    if report.check.baseline.is_unchanged() {
        let mut sentences = vec![headline(report)];
        sentences.extend(unknown_names(assessment));
        sentences.extend_from_slice(&assessment.unmatched);
        return markdown_comment(&sentences.join(" "), &[]);
    }
    let mut blocks = worst_hosts(&report.hosts, COMMENT_ROWS);
    blocks.extend(worst_workloads(report, COMMENT_ROWS));
    blocks.extend(report.check.baseline.blocks());
    blocks.extend(cautions(report).into_iter().map(PageBlock::Caution));
    let failing: Vec<_> = report.failing().collect();
    let causes = PageSection::new(
        "fixes",
        "Causes and fixes",
        "",
        fix_blocks(&failing, COMMENT_ROWS),
    );
    let sections = [causes, unknowns(report)]
        .into_iter()
        .chain(baseline(report))
        .chain([assumptions(assessment)]);
    for mut section in sections.filter(|it| !it.blocks.is_empty()) {
        shorten(&mut section, COMMENT_ROWS);
        blocks.push(PageBlock::Details(section.title, section.blocks));
    }
    blocks.extend(remedy(report).map(|it| PageBlock::Text(it.to_owned())));
    blocks.push(PageBlock::Text(format!(
        "{}: {}. {}",
        report.source,
        size_text(assessment),
        verdict_counts_text(assessment)
    )));
    markdown_comment(&headline(report), &blocks)
}
