//! `--data DIR`: measured round-trip times, which replace those of the built-in catalog.
//!
//! The rows become part of the manifest, so that planner, simulator and journal use the same ones.

use crate::input::{self, CheckedInput};
use quorate_manifest::diagnostic::{Diagnostic, Finding, Path as Place, TextSpan};
use quorate_manifest::manifest::{Distance, Manifest};
use quorate_model::catalog::{BadRow, location_pair, read_distances};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The directory to which `quorate measure` writes by default.
pub(crate) const DIRECTORY: &str = "quorate-data";

/// Returns the path of the round-trip times in a data directory. An existing file may be called `RTT.CSV`.
pub(crate) fn rtt_file(directory: &Path) -> PathBuf {
    let default = directory.join("rtt.csv");
    if default.exists() {
        return default;
    }
    let mut entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let named = entries.find(|entry| entry.file_name().eq_ignore_ascii_case("rtt.csv"));
    named.map_or(default, |entry| entry.path())
}

/// The content of a data directory; empty if the user gave none.
#[derive(Debug, Clone, Default)]
pub(crate) struct MeasuredData {
    directory: Option<String>,
    distances: Vec<Distance>,
}

impl MeasuredData {
    /// Reads the round-trip times of a data directory.
    ///
    /// # Errors
    /// If the file is unreadable or has invalid rows. Each invalid row gets a diagnostic.
    pub(crate) fn read(directory: Option<&Path>) -> Result<Self, CheckedInput> {
        let Some(directory) = directory else {
            return Ok(Self::default());
        };
        let (name, bytes) = input::bytes(&rtt_file(directory)).map_err(|mut failure| {
            for one in &mut failure.diagnostics {
                one.finding.fix =
                    "create this file with `quorate measure rtt MANIFEST --data DIR`".to_owned();
            }
            failure
        })?;
        let text = String::from_utf8_lossy(&bytes);
        match read_distances(&text) {
            Ok(distances) => Ok(Self {
                directory: Some(directory.display().to_string()),
                distances,
            }),
            Err(bad_rows) => {
                let diagnostics = bad_rows.iter().map(|row| diagnostic(&text, row)).collect();
                Err(CheckedInput::new(name, bytes, diagnostics))
            }
        }
    }

    /// The directory, as the user gave it.
    pub(crate) fn directory(&self) -> Option<String> {
        self.directory.clone()
    }

    pub(crate) fn distances(&self) -> Vec<Distance> {
        self.distances.clone()
    }

    /// Adds the rows to a manifest, replacing its rows for the same pairs of locations.
    pub(crate) fn add_to(&self, manifest: &mut Manifest) {
        let pairs: BTreeSet<_> = self.distances.iter().map(location_pair).collect();
        let rows = &mut manifest.spec.distances;
        rows.retain(|row| !pairs.contains(&location_pair(row)));
        rows.extend(self.distances.iter().cloned());
    }
}

fn diagnostic(text: &str, row: &BadRow) -> Diagnostic {
    let mut start = 0;
    let mut lines = text.split_inclusive('\n');
    for line in lines.by_ref().take(row.line - 1) {
        start += line.len();
    }
    let length = lines.next().unwrap_or_default().trim_end().len();
    let finding = Finding::error("bad-distance", &Place::root(), row.what.clone());
    Diagnostic {
        finding: finding.fix(row.fix.clone()),
        span: TextSpan {
            line: row.line,
            column: 1,
            start,
            end: start + length,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::catalog::COLUMNS;

    #[test]
    fn bad_rows_are_shown_with_their_lines() {
        let dir = tempfile::tempdir().unwrap();
        let missing = MeasuredData::read(Some(dir.path())).unwrap_err();
        assert!(missing.diagnostics[0].finding.fix.contains("measure rtt"));
        let rows =
            "aws,a,aws,b,4,,p50,2026-11-22,measured,measured\naws,a,x,y,z\naws,,aws,b,0,,,,,";
        std::fs::write(rtt_file(dir.path()), format!("{COLUMNS}\n{rows}\n")).unwrap();
        let bad = MeasuredData::read(Some(dir.path())).unwrap_err();
        let text = crate::diagnostics::render(&[bad], false);
        assert!(
            text.contains("3 | aws,a,x,y,z\n  | ^^^^^^^^^^^\n"),
            "{text}"
        );
        assert!(text.contains("the region is missing"), "{text}");
        assert!(MeasuredData::read(None).unwrap().distances.is_empty());
    }
}
