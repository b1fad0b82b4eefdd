//! The file of measured round trips, in the format of this crate's `rtt.csv`.
//!
//! This module parses text into rows and reports all errors at once. It reads no file and measures nothing.

mod fields;
mod header;
mod row;

use super::location_pair;
use fields::{quoted, split_fields};
use header::Header;
use quorate_manifest::manifest::Distance;
use quorate_manifest::time::Span;
use row::parse_row;
use std::collections::BTreeMap;
use std::fmt;

/// The columns, as in `data/rtt.csv`.
pub const COLUMNS: &str =
    "a_provider,a_region,b_provider,b_region,rtt_ms,jitter_ms,statistic,date,source,evidence";

/// Formats a row as a line that [`read_distances`] can parse.
#[must_use]
pub fn csv_line(row: &Distance) -> String {
    let [a, b] = &row.between;
    let jitter = row
        .jitter
        .map_or_else(String::new, |jitter| format_ms(jitter.0));
    [
        a.kind.to_string(),
        a.region.clone(),
        b.kind.to_string(),
        b.region.clone(),
        format_ms(row.rtt.0),
        jitter,
        row.statistic.clone(),
        row.date.clone(),
        row.source.clone(),
        "measured".to_owned(),
    ]
    .map(|field| quoted(&field))
    .join(",")
}

/// Formats a span in milliseconds, such as `12.345`.
fn format_ms(span: Span) -> String {
    let us = span.0 / 1_000;
    format!("{}.{:03}", us / 1_000, us % 1_000)
}

/// A row that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BadRow {
    /// The line number, counted from 1 and including the header.
    pub line: usize,
    /// The error message.
    pub what: String,
    /// The advice on how to correct the row.
    pub fix: String,
}

impl fmt::Display for BadRow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.what)
    }
}

/// Parses the text of a file with the columns of `rtt.csv`.
///
/// # Errors
/// Every bad row, each with its line and its fix.
pub fn read_distances(text: &str) -> Result<Vec<Distance>, Vec<BadRow>> {
    let (mut rows, mut errors) = (Vec::new(), Vec::new());
    let mut line_by_pair = BTreeMap::new();
    let mut lines = (1..).zip(text.lines().map(|line| line.trim_end_matches('\r')));
    let header = Header::read(&mut lines)?;
    let separator = header.separator;
    for (line, text) in lines {
        let fields = split_fields(text, separator);
        if fields.iter().all(|field| field.is_empty()) {
            continue;
        }
        match parse_row(&header.reorder(fields), separator) {
            Ok(row) => match line_by_pair.insert(location_pair(&row), line) {
                None => rows.push(row),
                Some(earlier) => errors.push(BadRow {
                    line,
                    what: format!("the same two locations are already in line {earlier}"),
                    fix: "keep one of the two lines: a pair of locations has one round-trip time"
                        .to_owned(),
                }),
            },
            Err(problems) => {
                errors.extend(
                    problems
                        .into_iter()
                        .map(|(what, fix)| BadRow { line, what, fix }),
                )
            }
        }
    }
    if errors.is_empty() {
        Ok(rows)
    } else {
        Err(errors)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "hetzner,fsn1,aws,eu-central-1,7.250,0.310,p50,2026-11-22,measured,measured";

    fn file(rows: &[&str]) -> String {
        [&[COLUMNS], rows, &[""]].concat().join("\n")
    }

    #[test]
    fn csv_line_writes_what_was_read() {
        let rows = read_distances(&file(&[GOOD])).unwrap();
        assert_eq!(csv_line(&rows[0]), GOOD);
        let without = "aws,eu-central-1,aws,eu-central-1,0.080,,p50,2026-11-22,x,measured";
        assert_eq!(
            csv_line(&read_distances(&file(&[without])).unwrap()[0]),
            without
        );
    }

    #[test]
    fn csv_line_puts_quotes_around_a_comma() {
        let mut row = read_distances(&file(&[GOOD])).unwrap().remove(0);
        row.source = "ping, from \"rack 7\"".to_owned();
        let line = csv_line(&row);
        assert!(
            line.ends_with(r#","ping, from ""rack 7""",measured"#),
            "{line}"
        );
        assert_eq!(read_distances(&file(&[&line])), Ok(vec![row.clone()]));
        row.source = "two\r\nlines".to_owned();
        let read = read_distances(&file(&[&csv_line(&row)])).unwrap();
        assert_eq!(read[0].source, "two  lines");
    }

    #[test]
    fn read_distances_reads_files_of_spreadsheets() {
        let expected = read_distances(&file(&[GOOD])).unwrap();
        let tabs = file(&[GOOD]).replace(',', "\t");
        let german = file(&[GOOD]).replace(',', ";").replace('.', ",");
        let title_case = file(&[GOOD]).replace("a_provider", "A_Provider");
        let quoted = format!("\"{}\"", file(&[GOOD]).trim_end().replace(',', "\",\""));
        let quoted = quoted.replace('\n', "\"\n\"");
        let emptied = file(&[GOOD, ",,,,,,,,,"]).replace('\n', ",\n");
        let windows = german.replace('\n', "\r\n");
        let reversed = [COLUMNS, GOOD].map(|line| line.rsplit(',').collect::<Vec<_>>().join(","));
        let for_excel = format!("sep=;\n{german}");
        let words = file(&[GOOD]).replace("a_provider", "A Provider");
        let others = [reversed.join("\n"), for_excel, words];
        let all = [tabs, windows, german, title_case, quoted, emptied];
        for text in all.into_iter().chain(others) {
            assert_eq!(read_distances(&text), Ok(expected.clone()), "{text}");
        }
    }

    #[test]
    fn read_distances_says_what_is_wrong_with_a_header() {
        let good = file(&[GOOD]);
        for (text, expected) in [
            (
                good.replace(",date", ""),
                "line 1: there is no column `date`",
            ),
            (
                format!("sep=,\n{}", good.replace("evidence", "evidence,Remarks")),
                "line 2: the column `remarks` is unknown",
            ),
            (
                good.replace("evidence", "evidence,date"),
                "line 1: a column appears twice",
            ),
            (
                good.replace('\n', "\r"),
                "line 1: the file has classic Mac OS line endings (CR)",
            ),
            (
                format!("Round trips\n{good}"),
                "line 1: the first line does not name the columns",
            ),
        ] {
            let bad = read_distances(&text).unwrap_err();
            let bad: Vec<String> = bad.iter().map(ToString::to_string).collect();
            assert_eq!(bad, [expected]);
        }
    }

    #[test]
    fn read_distances_reads_the_catalog_file() {
        let own = include_str!("../../data/rtt.csv");
        assert_eq!(read_distances(own).map(|rows| rows.len()), Ok(480));
    }

    #[test]
    fn read_distances_reports_every_bad_row() {
        let text = file(&[
            GOOD,
            "hetzner,fsn1,aws",
            "hetnzer,fsn1,aws,,-1,x,p50,22.11.2026,measured,measured",
            "aws,eu-central-1,hetzner,FSN1,8,,p50,2026-11-22,measured,measured",
            "aws,a,aws,b,0,,p50,2026-13-01,measured,guessed",
            "aws,a,aws,b,5001,nan,p50,2026-12-01,measured,measured",
        ]);
        let bad = read_distances(&text).unwrap_err();
        let messages: Vec<_> = bad.iter().map(ToString::to_string).collect();
        let expected = [
            "line 3: the row has 3 fields, but needs 10",
            "line 4: `hetnzer` is not a provider",
            "line 4: the region is missing",
            "line 4: rtt_ms is `-1`",
            "line 4: jitter_ms is `x`",
            "line 4: date is `22.11.2026`",
            "line 5: the same two locations are already in line 2",
            "line 6: the round-trip time is 0 ms",
            "line 6: date is `2026-13-01`",
            "line 6: evidence is `guessed`",
            "line 7: rtt_ms is `5001`",
            "line 7: jitter_ms is `nan`",
        ];
        assert_eq!(messages, expected);
        assert!(bad.iter().all(|row| !row.fix.is_empty()));
        let none = read_distances("").unwrap_err();
        assert_eq!(none[0].line, 1);
    }
}
