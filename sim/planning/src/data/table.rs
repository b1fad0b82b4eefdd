//! The data tables: their files, columns and keys, and a row as text. `values` interprets the cells.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The tables.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "Table")]
pub enum DataTable {
    /// Parameters of estimates.
    Assumptions,
    /// Prices of traffic.
    Egress,
    /// Published outages.
    Incidents,
    /// Prices of machines.
    Machines,
    /// Prices of addresses, disks and zones.
    Prices,
    /// Exchange rates.
    Rates,
}

impl DataTable {
    /// All tables, by name.
    pub const ALL: [Self; 6] = [
        Self::Assumptions,
        Self::Egress,
        Self::Incidents,
        Self::Machines,
        Self::Prices,
        Self::Rates,
    ];

    /// The name of the table's file without `.csv`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Assumptions => "assumptions",
            Self::Egress => "egress",
            Self::Incidents => "incidents",
            Self::Machines => "machines",
            Self::Prices => "prices",
            Self::Rates => "rates",
        }
    }

    /// The name of the table's file.
    #[must_use]
    pub fn file(self) -> String {
        format!("{}.csv", self.name())
    }

    /// The table with this name or file name. Ignores case.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let name = name.to_ascii_lowercase();
        let name = name.strip_suffix(".csv").unwrap_or(&name);
        Self::ALL.into_iter().find(|table| table.name() == name)
    }

    /// The table of the file at `path`. Ignores case.
    #[must_use]
    pub fn of_file(path: &str) -> Option<Self> {
        let name = path.rsplit('/').next().unwrap_or(path);
        let mut tables = Self::ALL.into_iter();
        tables.find(|table| table.file().eq_ignore_ascii_case(name))
    }

    /// The table's columns, in the order in which files are written.
    #[must_use]
    pub fn columns(self) -> &'static [&'static str] {
        match self {
            Self::Assumptions => &[
                "key", "value", "low", "high", "unit", "meaning", "date", "source", "evidence",
            ],
            Self::Egress => &[
                "provider",
                "from",
                "to",
                "to_region",
                "tier_from",
                "tier_to",
                "tiers_per",
                "price",
                "currency",
                "per",
                "notes",
                "date",
                "source",
                "evidence",
            ],
            Self::Incidents => &[
                "start",
                "minutes",
                "provider",
                "scope_kind",
                "scope",
                "fault_class",
                "control_plane_impact",
                "data_plane_impact",
                "notes",
                "source",
                "evidence",
            ],
            Self::Machines => &[
                "provider",
                "region",
                "machine_type",
                "price",
                "per",
                "spot_price",
                "currency",
                "date",
                "source",
                "evidence",
            ],
            Self::Prices => &[
                "provider", "region", "item", "price", "per", "currency", "notes", "date",
                "source", "evidence",
            ],
            Self::Rates => &["base", "quote", "rate", "date", "source", "evidence"],
        }
    }

    pub(super) fn numeric_columns(self) -> &'static [&'static str] {
        match self {
            Self::Assumptions => &["value", "low", "high"],
            Self::Egress => &["tier_from", "tier_to", "price"],
            Self::Incidents => &["minutes"],
            Self::Machines => &["price", "spot_price"],
            Self::Prices => &["price"],
            Self::Rates => &["rate"],
        }
    }

    /// The columns that identify a row.
    pub(super) fn key(self) -> &'static [&'static str] {
        match self {
            Self::Assumptions => &["key"],
            Self::Egress => &["provider", "from", "to", "to_region", "tier_from"],
            Self::Incidents => &["start", "provider", "scope"],
            Self::Machines => &["provider", "region", "machine_type"],
            Self::Prices => &["provider", "region", "item"],
            Self::Rates => &["base", "quote"],
        }
    }

    /// The number of leading key columns that identify a group of rows that is replaced as a whole, such as all tiers
    /// of a tariff.
    fn group_key_len(self) -> usize {
        match self {
            Self::Egress => 4,
            Self::Assumptions | Self::Incidents | Self::Machines | Self::Prices | Self::Rates => {
                self.key().len()
            }
        }
    }

    /// The position of a column.
    ///
    /// # Panics
    /// If there is no such column.
    #[must_use]
    pub fn column(self, name: &str) -> usize {
        let at = self.columns().iter().position(|column| *column == name);
        at.unwrap_or_else(|| panic!("{} has a column `{name}`", self.file()))
    }

    /// The CSV text of the built-in rows. Machine prices are in the module `machines` instead.
    pub(super) fn built_in_csv(self) -> Option<&'static str> {
        Some(match self {
            Self::Assumptions => include_str!("../../data/assumptions.csv"),
            Self::Egress => include_str!("../../data/egress.csv"),
            Self::Incidents => include_str!("../../data/incidents.csv"),
            Self::Machines => return None,
            Self::Prices => include_str!("../../data/prices.csv"),
            Self::Rates => include_str!("../../data/rates.csv"),
        })
    }
}

/// A row of a table, as text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DataRow {
    /// The cells, in the order of [`DataTable::columns`].
    pub cells: Vec<String>,
    /// The file that contains the row, as the user named it.
    pub file: String,
    /// The row's line number in that file, starting at 1.
    pub line: u64,
    /// The cells in the user's extra columns, with their headings.
    pub remarks: Vec<(String, String)>,
}

impl DataRow {
    /// A row without remarks.
    #[must_use]
    pub fn new(cells: &[&str], file: &str, line: u64) -> Self {
        Self {
            cells: cells.iter().map(|cell| (*cell).to_owned()).collect(),
            file: file.to_owned(),
            line,
            remarks: Vec::new(),
        }
    }

    /// The cells that identify the row, in lower case.
    #[must_use]
    pub fn key(&self, table: DataTable) -> Vec<String> {
        let cell = |name: &&str| self.cells[table.column(name)].to_ascii_lowercase();
        table.key().iter().map(cell).collect()
    }

    /// The key of the group of rows that is replaced together with this row.
    pub(super) fn group(&self, table: DataTable) -> Vec<String> {
        let mut key = self.key(table);
        key.truncate(table.group_key_len());
        key
    }
}

/// An error in a data file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema, thiserror::Error)]
#[error("{file}:{line}{}: {message}; {fix}", .column.as_ref().map(|c| format!(", {c}")).unwrap_or_default())]
#[schemars(rename = "Mistake")]
pub struct DataError {
    /// The file, as the user named it.
    pub file: String,
    /// The line, from 1.
    pub line: u64,
    /// The column's heading; none: the whole row or file.
    pub column: Option<String>,
    /// What is wrong.
    pub message: String,
    /// What to do about it.
    pub fix: String,
}
