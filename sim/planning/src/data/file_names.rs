//! Classifies the files in a user's data directory by name, without reading their content.

use super::DataTable;

/// The file of measured round-trip times, which may be in the same directory. Another module reads it.
const ROUND_TRIPS: &str = "rtt.csv";

/// Extensions of tables that were not saved as CSV, or whose real extension is hidden.
const OTHER_EXTENSIONS: [&str; 5] = [".txt", ".tsv", ".xls", ".xlsx", ".ods"];

/// How a file in a user's data directory is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileUse {
    /// The file has rows of this table.
    Table(DataTable),
    /// The file has measured round-trip times.
    RoundTrips,
    /// The file is clearly meant to be a table, but would not be read. This is an error.
    Misnamed,
    /// The file could be mistaken for a table, but is not read. This is a warning.
    Unread,
    /// The file is unrelated to tables.
    Other,
}

impl FileUse {
    /// Classifies the file `name` in a directory that contains the files `siblings`. Ignores case.
    #[must_use]
    pub fn of(name: &str, siblings: &[String]) -> Self {
        let name = name.to_ascii_lowercase();
        // Spreadsheet programs create a lock file, whose name starts with `.` or `~`, beside each open file.
        if name.starts_with(['.', '~']) || name.starts_with("readme") {
            return Self::Other;
        }
        if name == ROUND_TRIPS {
            return Self::RoundTrips;
        }
        if let Some(table) = DataTable::of_file(&name) {
            return Self::Table(table);
        }
        let looks_like_table = OTHER_EXTENSIONS.iter().any(|end| name.ends_with(end));
        let stem = name.split('.').next().unwrap_or_default();
        let csv_name = format!("{stem}.csv");
        let has_table_stem = csv_name == ROUND_TRIPS || DataTable::of_file(&csv_name).is_some();
        // A workbook may stay beside the table that was saved from it.
        let has_csv = siblings
            .iter()
            .any(|other| other.eq_ignore_ascii_case(&csv_name));
        if name.ends_with(".csv") || (looks_like_table && has_table_stem && !has_csv) {
            return Self::Misnamed;
        }
        let mentions_table = DataTable::ALL.iter().any(|one| name.contains(one.name()));
        if looks_like_table || mentions_table || name.contains("rtt") {
            Self::Unread
        } else {
            Self::Other
        }
    }
}

/// The file names that Quorate reads, for messages: `assumptions.csv, egress.csv, … or rtt.csv`.
#[must_use]
pub fn table_names() -> String {
    let names = DataTable::ALL.map(DataTable::file);
    format!("{} or {ROUND_TRIPS}", names.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_use_finds_misnamed_tables() {
        let all = ["Prices.csv".to_owned()];
        let cases = [
            ("machines.csv", FileUse::Table(DataTable::Machines)),
            ("MACHINES.CSV", FileUse::Table(DataTable::Machines)),
            ("machines.CSV", FileUse::Table(DataTable::Machines)),
            ("Rtt.csv", FileUse::RoundTrips),
            ("machines.csv.txt", FileUse::Misnamed),
            ("machines.xlsx", FileUse::Misnamed),
            ("rtt.txt", FileUse::Misnamed),
            ("machines (1).csv", FileUse::Misnamed),
            ("prizes.csv", FileUse::Misnamed),
            ("prices.xlsx", FileUse::Unread),
            ("old machines.bak", FileUse::Unread),
            ("notes.txt", FileUse::Unread),
            ("README.txt", FileUse::Other),
            ("LICENSE", FileUse::Other),
            (".machines.csv.swp", FileUse::Other),
            ("~$machines.xlsx", FileUse::Other),
        ];
        for (name, expected) in cases {
            assert_eq!(FileUse::of(name, &all), expected, "{name}");
        }
    }
}
