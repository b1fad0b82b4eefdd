//! The short form of a report: its verdict and its most important findings.

use crate::page::PageBlock;

/// What a command prints without `--full`.
#[derive(Debug, Clone, PartialEq)]
pub struct Summary {
    /// The overall result, in one sentence.
    pub verdict: String,
    /// The content after the verdict, most important first. A terminal shows an empty line between groups.
    pub groups: Vec<Vec<PageBlock>>,
}

/// Returns the first `limit` blocks, followed by the number of omitted blocks, if any.
#[must_use]
pub fn first_blocks(blocks: impl IntoIterator<Item = PageBlock>, limit: usize) -> Vec<PageBlock> {
    let mut blocks: Vec<PageBlock> = blocks.into_iter().collect();
    if let more @ 1.. = blocks.len().saturating_sub(limit) {
        blocks.truncate(limit);
        blocks.push(PageBlock::Text(format!("and {more} more; use --full")));
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_blocks_counts_what_it_leaves_out() {
        let text = |text: &str| PageBlock::Text(text.to_owned());
        let all = ["a", "b", "c"].map(text);
        assert_eq!(first_blocks(all.clone(), 3), all);
        assert_eq!(
            first_blocks(all, 1),
            ["a", "and 2 more; use --full"].map(text)
        );
    }
}
