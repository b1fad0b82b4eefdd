//! The page model: the content of a report, independent of the output format.
//!
//! Each output format has its own module, and this module depends on none of them.

mod chart;
mod table;

pub(crate) use chart::PARTS_MAX;
pub use chart::{
    ChartBar, ChartColor, ChartDrawing, ChartLevel, ChartRow, ChartTimeline, ChartTrack, MapDomain,
    PageChart,
};
pub use table::{PageTable, TableCell, TableColumn};

use std::borrow::Cow;
use std::collections::BTreeSet;

/// A whole report, ready to be written.
#[derive(Debug, Clone, PartialEq)]
pub struct Page {
    /// The kind of report, such as `Planning report` or `Chaos campaign`.
    pub kind: String,
    /// The page's title: the cluster's name, or the result in a few words.
    pub title: String,
    /// One line below the title.
    pub subtitle: String,
    /// The program's version.
    pub version: String,
    /// The report's inputs: manifests with their fingerprints, the seed, and the dates of the data.
    pub inputs: Vec<(String, String)>,
    /// The report's sections, in order.
    pub sections: Vec<PageSection>,
}

/// One section of a report.
#[derive(Debug, Clone, PartialEq)]
pub struct PageSection {
    /// A short name for links and file names, such as `failures` or `price`.
    pub id: Cow<'static, str>,
    /// The section's heading.
    pub title: String,
    /// The result, in one or two sentences.
    pub lead: String,
    /// How good the result is.
    pub tone: Tone,
    /// The section's content, in order.
    pub blocks: Vec<PageBlock>,
}

/// A part of a section.
#[derive(Debug, Clone, PartialEq)]
pub enum PageBlock {
    /// A heading inside the section.
    Heading(String),
    /// A paragraph.
    Text(String),
    /// A limitation that the reader must know to use the figures, such as a missing price or old data.
    Caution(String),
    /// Text to copy verbatim, such as a patch or a command.
    Code(String),
    /// A table.
    Table(PageTable),
    /// A chart.
    Chart(PageChart),
    /// A sequence in which each item depends on the next, or leads to it.
    Chain(Vec<ChainLink>),
    /// Content that few readers need: a title, and the blocks that an HTML page shows after a click.
    Details(String, Vec<PageBlock>),
}

/// One item of a chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainLink {
    /// How the previous item depends on this one, such as `calls`; empty for the first item.
    pub relation: String,
    /// The item's name.
    pub name: String,
    /// The evidence for the relation, or what happens to the item; may be empty.
    pub detail: String,
    /// Whether this item's failure stops the other items. Pages highlight such an item.
    pub is_cause: bool,
}

impl ChainLink {
    /// Returns the link as one line, for text formats.
    pub(crate) fn line(&self) -> String {
        let Self { relation, name, .. } = self;
        let line = if relation.is_empty() {
            name.clone()
        } else {
            format!("→ {relation} {name}")
        };
        if self.detail.is_empty() {
            line
        } else {
            format!("{line} ({})", self.detail)
        }
    }
}

/// How good a result is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Tone {
    /// Neither good nor bad.
    #[default]
    Plain,
    /// As it should be.
    Good,
    /// Working, but degraded.
    Warn,
    /// Not working.
    Bad,
    /// Not known.
    Unknown,
}

impl Page {
    /// The tables of all sections, in order.
    pub(crate) fn tables(&self) -> impl Iterator<Item = &PageTable> {
        self.sections.iter().flat_map(PageSection::tables)
    }

    /// The charts of all sections, in order.
    pub(crate) fn charts(&self) -> impl Iterator<Item = &PageChart> {
        let blocks = self
            .sections
            .iter()
            .flat_map(|section| flatten_details(&section.blocks));
        blocks.filter_map(|block| match block {
            PageBlock::Chart(chart) => Some(chart),
            _ => None,
        })
    }

    /// Asserts the invariants that every output format relies on.
    ///
    /// # Panics
    /// If an id is malformed or not unique, a row is incomplete, or a bar has too many parts.
    pub(crate) fn assert_valid(&self) {
        assert_unique_ids("section", self.sections.iter().map(|section| &*section.id));
        assert_unique_ids("table", self.tables().map(|table| &*table.id));
        assert_unique_ids("chart", self.charts().map(|chart| &*chart.id));
        for table in self.tables() {
            for row in &table.rows {
                table.assert_complete(row);
            }
        }
        for chart in self.charts() {
            if let ChartDrawing::Bars { parts, bars, .. } = &chart.drawing {
                let has_all_parts = bars.iter().all(|(_, values)| values.len() == parts.len());
                assert!(has_all_parts, "every bar of {} has all parts", chart.id);
                let has_enough_colours = parts.len() <= PARTS_MAX;
                assert!(
                    has_enough_colours,
                    "every part of {} has its own colour",
                    chart.id
                );
            }
        }
    }
}

/// Returns the blocks, with each `Details` replaced by its content.
fn flatten_details(blocks: &[PageBlock]) -> Vec<&PageBlock> {
    let mut flat = Vec::new();
    for block in blocks {
        match block {
            PageBlock::Details(_, inner) => flat.extend(flatten_details(inner)),
            other => flat.push(other),
        }
    }
    flat
}

/// Ids must be well-formed and unique, because they become links and file names.
fn assert_unique_ids<'a>(kind: &str, ids: impl Iterator<Item = &'a str>) {
    let mut seen = BTreeSet::new();
    for id in ids {
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        assert!(
            !id.is_empty() && id.chars().all(is_allowed),
            "the short name {id:?} of a {kind} has lower case, digits and hyphens only"
        );
        assert!(seen.insert(id), "the {kind} name {id} is unique");
    }
}

impl Tone {
    /// The sign that precedes the text; empty for [`Tone::Plain`].
    #[must_use]
    pub fn sign(self) -> &'static str {
        match self {
            Self::Plain => "",
            Self::Good => "✓",
            Self::Warn => "!",
            Self::Bad => "✗",
            Self::Unknown => "?",
        }
    }

    /// The word that replaces the sign for screen readers; empty for [`Tone::Plain`].
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::Plain => "",
            Self::Good => "good",
            Self::Warn => "warning",
            Self::Bad => "bad",
            Self::Unknown => "unknown",
        }
    }
}

impl PageSection {
    /// The section's tables, in order.
    pub fn tables(&self) -> impl Iterator<Item = &PageTable> {
        flatten_details(&self.blocks)
            .into_iter()
            .filter_map(|block| match block {
                PageBlock::Table(table) => Some(table),
                _ => None,
            })
    }

    /// A section without a tone.
    pub fn new(
        id: impl Into<Cow<'static, str>>,
        title: impl Into<String>,
        lead: impl Into<String>,
        blocks: Vec<PageBlock>,
    ) -> Self {
        Self {
            id: id.into(),
            title: title.into(),
            lead: lead.into(),
            tone: Tone::Plain,
            blocks,
        }
    }
}
