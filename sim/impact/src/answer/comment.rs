//! The answer as a comment for a pull request.

use super::Answer;
use super::hosts::worst_hosts;
use super::page::{assumptions, baseline, fix_blocks, shorten, unknowns};
use super::summary::worst_workloads;
use super::words::{cautions, headline, remedy, size, tally, unknown_names};
use quorate_pages::{PageBlock, PageSection, markdown_comment};

/// The most rows of a table, and the most fixes.
const COMMENT_ROWS: usize = 15;

/// Markdown for a pull request. It is one line if nothing differs from the baseline.
#[must_use]
pub fn comment(answer: &Answer<'_>) -> String {
    let found = answer.found;
    if answer.check.baseline.is_unchanged() {
        let mut sentences = vec![headline(answer)];
        sentences.extend(unknown_names(found));
        sentences.extend_from_slice(&found.unmatched);
        return markdown_comment(&sentences.join(" "), &[]);
    }
    let mut blocks = worst_hosts(&answer.hosts, COMMENT_ROWS);
    blocks.extend(worst_workloads(answer, COMMENT_ROWS));
    blocks.extend(answer.check.baseline.blocks());
    blocks.extend(cautions(answer).into_iter().map(PageBlock::Caution));
    let failing: Vec<_> = answer.failing().collect();
    let causes = PageSection::new(
        "fixes",
        "Causes and fixes",
        "",
        fix_blocks(&failing, COMMENT_ROWS),
    );
    let sections = [causes, unknowns(answer)]
        .into_iter()
        .chain(baseline(answer))
        .chain([assumptions(found)]);
    for mut section in sections.filter(|it| !it.blocks.is_empty()) {
        shorten(&mut section, COMMENT_ROWS);
        blocks.push(PageBlock::Details(section.title, section.blocks));
    }
    blocks.extend(remedy(answer).map(|it| PageBlock::Text(it.to_owned())));
    blocks.push(PageBlock::Text(format!(
        "{}: {}. {}",
        answer.source,
        size(found),
        tally(found)
    )));
    markdown_comment(&headline(answer), &blocks)
}
