//! The page model: what a report shows, in any form.
//!
//! Knows no form: each has a file of its own.

mod chart;
mod table;

pub(crate) use chart::PARTS_MAX;
pub use chart::{
    ChartBar, ChartColor, ChartDrawing, ChartLevel, ChartRow, ChartTimeline, ChartTrack, MapPlace,
    PageChart,
};
pub use table::{PageTable, TableCell, TableColumn};

use std::borrow::Cow;
use std::collections::BTreeSet;

/// A whole report, ready to be written.
#[derive(Debug, Clone, PartialEq)]
pub struct Page {
    /// What kind of report it is: `Planning report`, `Chaos campaign`.
    pub kind: String,
    /// What it is about: the cluster's name, or the result in a few words.
    pub title: String,
    /// One line below the title.
    pub subtitle: String,
    /// The program's version.
    pub version: String,
    /// What the report was made from: manifests with their fingerprints, the seed, dates of the data.
    pub made_of: Vec<(String, String)>,
    /// Its sections, in order.
    pub sections: Vec<PageSection>,
}

/// One section of a report.
#[derive(Debug, Clone, PartialEq)]
pub struct PageSection {
    /// A short name that links and files use: `failures`, `price`.
    pub id: Cow<'static, str>,
    /// Its heading.
    pub title: String,
    /// The result, in one or two sentences.
    pub lead: String,
    /// How good the result is.
    pub tone: Tone,
    /// What it shows, in order.
    pub blocks: Vec<PageBlock>,
}

/// A part of a section.
#[derive(Debug, Clone, PartialEq)]
pub enum PageBlock {
    /// A heading inside the section.
    Heading(String),
    /// A paragraph.
    Text(String),
    /// What the reader has to know to use the figures: a limit, a missing price, old data.
    Caution(String),
    /// Something to copy as it is: a patch, a command.
    Code(String),
    /// A table.
    Table(PageTable),
    /// A chart.
    Chart(PageChart),
    /// Items of which each depends on the next, or leads to it.
    Chain(Vec<ChainLink>),
    /// Something few readers need: its name, and what a page shows after a click.
    Details(String, Vec<PageBlock>),
}

/// One item of a chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChainLink {
    /// How the item before it depends on it, such as `calls`; empty for the first.
    pub relation: String,
    /// Its name.
    pub name: String,
    /// The evidence for the relation, or what happens to the item; may be empty.
    pub detail: String,
    /// Whether its failure stops the other items. Pages highlight it.
    pub is_cause: bool,
}

impl ChainLink {
    /// The link as one line, for forms without pictures.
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
    /// It works, with less than there should be.
    Warn,
    /// It does not work.
    Bad,
    /// Not known.
    Unknown,
}

impl Page {
    /// Its tables, in order.
    pub(crate) fn tables(&self) -> impl Iterator<Item = &PageTable> {
        self.sections.iter().flat_map(PageSection::tables)
    }

    /// Its charts, in order.
    pub(crate) fn charts(&self) -> impl Iterator<Item = &PageChart> {
        let blocks = self
            .sections
            .iter()
            .flat_map(|section| all(&section.blocks));
        blocks.filter_map(|block| match block {
            PageBlock::Chart(chart) => Some(chart),
            _ => None,
        })
    }

    /// Every form relies on this.
    ///
    /// # Panics
    /// If a short name is malformed or not unique, a row is incomplete, or a bar has too many parts.
    pub(crate) fn assert_sound(&self) {
        unique("section", self.sections.iter().map(|section| &*section.id));
        unique("table", self.tables().map(|table| &*table.id));
        unique("chart", self.charts().map(|chart| &*chart.id));
        for table in self.tables() {
            for row in &table.rows {
                table.assert_complete(row);
            }
        }
        for chart in self.charts() {
            if let ChartDrawing::Bars { parts, bars, .. } = &chart.drawing {
                let complete = bars.iter().all(|(_, values)| values.len() == parts.len());
                assert!(complete, "every bar of {} has all parts", chart.id);
                let coloured = parts.len() <= PARTS_MAX;
                assert!(coloured, "every part of {} has its own colour", chart.id);
            }
        }
    }
}

/// Blocks with those inside of details.
fn all(blocks: &[PageBlock]) -> Vec<&PageBlock> {
    let mut found = Vec::new();
    for block in blocks {
        match block {
            PageBlock::Details(_, inner) => found.extend(all(inner)),
            other => found.push(other),
        }
    }
    found
}

/// Short names become links and names of files.
fn unique<'a>(what: &str, ids: impl Iterator<Item = &'a str>) {
    let mut seen = BTreeSet::new();
    for id in ids {
        let short = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        assert!(
            !id.is_empty() && id.chars().all(short),
            "the short name {id:?} of a {what} has lower case, digits and hyphens only"
        );
        assert!(seen.insert(id), "the {what} name {id} is unique");
    }
}

impl Tone {
    /// Stands before the text; empty for [`Tone::Plain`].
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

    /// The same for screen readers; empty for [`Tone::Plain`].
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
    /// Its tables, in order.
    pub fn tables(&self) -> impl Iterator<Item = &PageTable> {
        all(&self.blocks)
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
