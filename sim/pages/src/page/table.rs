//! Tables: columns, rows and cells.

use super::Tone;
use std::borrow::Cow;

/// A table. Every row has as many cells as there are columns.
#[derive(Debug, Clone, PartialEq)]
pub struct PageTable {
    /// A short name, unique in the report: the name of its CSV file.
    pub id: Cow<'static, str>,
    /// A one-line description.
    pub caption: String,
    /// The columns, from left to right.
    pub columns: Vec<TableColumn>,
    /// The rows. The first cell of each row is its name.
    pub rows: Vec<Vec<TableCell>>,
    /// Labels for the tones good, warning and bad. If they are set, an HTML page shows only the label of each cell, and
    /// a row's full texts on demand.
    pub tone_words: Option<[&'static str; 3]>,
    /// Whether a narrow screen shows each row as a block of stacked cells.
    pub is_stacked: bool,
}

/// A column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableColumn {
    /// The column's heading.
    pub title: String,
    /// Whether the cells are numbers, which are aligned to the right. A terminal never wraps them.
    pub numeric: bool,
    /// The heading in CSV files, if it differs from `title`.
    pub csv_title: Option<String>,
}

/// A cell: its text, and the value by which rows are sorted.
#[derive(Debug, Clone, PartialEq)]
pub struct TableCell {
    /// The text, without the sign for its tone, which each output format adds.
    pub text: String,
    /// The value for sorting rows and for CSV files. If it is `None`, the text is used.
    pub value: Option<f64>,
    /// The value's unit or currency. CSV files need it, because they have the value without the text.
    pub unit: Option<Cow<'static, str>>,
    /// Whether the value is only a lower bound, because a part is unknown. The text then says `at least`.
    pub at_least: bool,
    /// How good the value is. Every format shows this with a sign or a word, never by colour alone.
    pub tone: Tone,
    /// The text in CSV files, if it differs from `text`.
    pub csv_text: Option<String>,
}

impl TableColumn {
    /// A column of words.
    pub fn words(title: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            numeric: false,
            csv_title: None,
        }
    }

    /// A column of numbers.
    pub fn figures(title: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            numeric: true,
            csv_title: None,
        }
    }

    /// Sets a different heading for display. CSV files keep the original, which programs rely on.
    #[must_use]
    pub fn shown_as(self, title: impl Into<String>) -> Self {
        Self {
            title: title.into(),
            numeric: self.numeric,
            csv_title: Some(self.title),
        }
    }
}

impl TableCell {
    /// Creates a text cell.
    pub fn text(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            value: None,
            unit: None,
            at_least: false,
            tone: Tone::Plain,
            csv_text: None,
        }
    }

    /// Creates a numeric cell from a value and its formatted text.
    pub fn figure(value: f64, text: impl Into<String>) -> Self {
        Self {
            value: Some(value),
            ..Self::text(text)
        }
    }

    /// Creates a cell for an unknown value, which is shown as unknown and never as zero.
    pub fn unknown(text: impl Into<String>) -> Self {
        Self::text(text).toned(Tone::Unknown)
    }

    /// Sets the unit or currency of the value.
    #[must_use]
    pub fn in_unit(self, unit: impl Into<Cow<'static, str>>) -> Self {
        Self {
            unit: Some(unit.into()),
            ..self
        }
    }

    /// Marks the value as a lower bound if it is `incomplete`.
    #[must_use]
    pub fn at_least_if(self, incomplete: bool) -> Self {
        if !incomplete {
            return self;
        }
        Self {
            text: format!("at least {}", self.text),
            at_least: true,
            ..self
        }
    }

    /// Sets a different text for display. CSV files keep the original, which programs rely on.
    #[must_use]
    pub fn shown_as(mut self, text: impl Into<String>) -> Self {
        self.csv_text = Some(std::mem::replace(&mut self.text, text.into()));
        self
    }

    /// Sets the tone.
    #[must_use]
    pub fn toned(self, tone: Tone) -> Self {
        Self { tone, ..self }
    }
}

impl PageTable {
    /// A table without rows.
    pub fn new(
        id: impl Into<Cow<'static, str>>,
        caption: impl Into<String>,
        columns: Vec<TableColumn>,
    ) -> Self {
        Self {
            id: id.into(),
            caption: caption.into(),
            columns,
            rows: Vec::new(),
            tone_words: None,
            is_stacked: false,
        }
    }

    /// A table of words without a caption, for a terminal.
    pub fn of_words<const N: usize>(
        titles: [&str; N],
        rows: impl IntoIterator<Item = [String; N]>,
    ) -> Self {
        let mut table = Self::new("table", "", titles.map(TableColumn::words).to_vec());
        for row in rows {
            table.push(row.map(TableCell::text).to_vec());
        }
        table
    }

    /// Marks these columns as numeric.
    #[must_use]
    pub fn with_numbers(mut self, columns: &[usize]) -> Self {
        for at in columns {
            self.columns[*at].numeric = true;
        }
        self
    }

    /// Adds a row.
    ///
    /// # Panics
    /// If the row does not have exactly one cell per column.
    pub fn push(&mut self, row: Vec<TableCell>) {
        self.assert_complete(&row);
        self.rows.push(row);
    }

    pub(super) fn assert_complete(&self, row: &[TableCell]) {
        let (cells, columns) = (row.len(), self.columns.len());
        assert_eq!(
            cells, columns,
            "a row of {} has a cell for each column",
            self.id
        );
    }
}
