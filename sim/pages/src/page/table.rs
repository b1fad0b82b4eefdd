//! Tables: columns, rows and cells.

use super::Tone;
use std::borrow::Cow;

/// A table. Every row has as many cells as there are columns.
#[derive(Debug, Clone, PartialEq)]
pub struct PageTable {
    /// A short name, unique in the report: the name of its CSV file.
    pub id: Cow<'static, str>,
    /// What it shows, in one line.
    pub caption: String,
    /// Its columns.
    pub columns: Vec<TableColumn>,
    /// Its rows; the first cell of each names it.
    pub rows: Vec<Vec<TableCell>>,
    /// Words for good, warning and bad. With them a web page shows only the tone of each cell, and the texts of a
    /// row on demand.
    pub tone_words: Option<[&'static str; 3]>,
    /// On a phone, each row is a block with its cells below each other.
    pub is_stacked: bool,
}

/// A column of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableColumn {
    /// Its heading.
    pub title: String,
    /// Its cells are numbers: they are aligned to the right and never wrapped.
    pub numeric: bool,
    /// Its heading in CSV files, if that differs.
    pub csv_title: Option<String>,
}

/// A cell: its text, and the value by which rows are sorted.
#[derive(Debug, Clone, PartialEq)]
pub struct TableCell {
    /// The text, without a sign for its tone: each form adds its own.
    pub text: String,
    /// Rows are sorted by it, and a CSV file holds it; by default the text.
    pub value: Option<f64>,
    /// The value's unit or currency, for CSV files: they have the value without the text.
    pub unit: Option<Cow<'static, str>>,
    /// The value is a lower bound, because a part of it is not known. The text says `at least`.
    pub at_least: bool,
    /// How good it is. Never by colour alone: every form has a sign or a word for it.
    pub tone: Tone,
    /// Its text in CSV files, if that differs.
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

    /// The same with another heading for people. CSV files keep the first one, which programs rely on.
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
    /// Words.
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

    /// A number, and how it is written.
    pub fn figure(value: f64, text: impl Into<String>) -> Self {
        Self {
            value: Some(value),
            ..Self::text(text)
        }
    }

    /// A value that is not known: the cell says so, and is never zero.
    pub fn unknown(text: impl Into<String>) -> Self {
        Self::text(text).toned(Tone::Unknown)
    }

    /// The same with the unit or currency of its value.
    #[must_use]
    pub fn in_unit(self, unit: impl Into<Cow<'static, str>>) -> Self {
        Self {
            unit: Some(unit.into()),
            ..self
        }
    }

    /// The same as a lower bound, if a part of the value is not known.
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

    /// The same with another text for people. CSV files keep the first one, which programs rely on.
    #[must_use]
    pub fn shown_as(mut self, text: impl Into<String>) -> Self {
        self.csv_text = Some(std::mem::replace(&mut self.text, text.into()));
        self
    }

    /// The same with another tone.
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

    /// The same with numbers in these columns.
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
    /// If it has another number of cells than the table has columns.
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
