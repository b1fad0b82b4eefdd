//! Groups findings that repeat, so that each is printed once, with its subjects: the names or lines that it concerns.

use super::{renderer, report_group};
use crate::input::CheckedInput;
use annotate_snippets::Level;
use quorate_manifest::diagnostic::{Diagnostic, Severity};
use quorate_manifest::text::plain;
use std::collections::BTreeMap;

/// Up to this many errors with the same fix are shown separately, each with its source line.
const SEPARATE_ERRORS: usize = 3;

/// Subjects are listed until they fill this many columns. The rest are only counted.
const SUBJECT_COLUMNS: usize = 240;

/// A diagnostic, and the file that it is in.
type Occurrence<'a> = (&'a CheckedInput, &'a Diagnostic);

/// One or more findings with the same code.
pub(crate) struct RepeatedFinding<'a>(Vec<Occurrence<'a>>);

impl<'a> RepeatedFinding<'a> {
    /// Groups the findings by code, most severe first. `files` must come from [`CheckedInput::by_file`].
    pub(crate) fn all(files: &'a [CheckedInput]) -> Vec<Self> {
        let mut groups: BTreeMap<_, Vec<(usize, Occurrence<'a>)>> = BTreeMap::new();
        for (at, one) in super::by_severity(files).into_iter().enumerate() {
            let finding = &one.1.finding;
            let fix = (finding.severity == Severity::Error).then_some(&finding.fix);
            let key = (finding.severity, finding.code, fix);
            groups.entry(key).or_default().push((at, one));
        }
        let mut ordered = BTreeMap::new();
        for ((severity, ..), members) in groups {
            let is_separate = severity == Severity::Error && members.len() <= SEPARATE_ERRORS;
            for chunk in members.chunks(if is_separate { 1 } else { members.len() }) {
                ordered.insert(chunk[0].0, Self(chunk.iter().map(|it| it.1).collect()));
            }
        }
        ordered.into_values().collect()
    }

    pub(crate) fn severity(&self) -> Severity {
        self.0[0].1.finding.severity
    }

    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// Formats the code and the first message on one line.
    pub(crate) fn line(&self) -> String {
        let finding = &self.0[0].1.finding;
        let severity = match finding.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
            Severity::Note => "note",
        };
        let more = match self.count() - 1 {
            0 => String::new(),
            more => format!(" (and {more} more)"),
        };
        format!(
            "{severity}[{}]: {}{more}\n",
            finding.code,
            plain(&finding.message)
        )
    }

    /// Renders the first finding with its reason and fix, and the other subjects. Only errors quote their line.
    pub(crate) fn block(&self, coloured: bool) -> String {
        let (file, first) = self.0[0];
        let source = match self.severity() {
            Severity::Error => std::str::from_utf8(&file.bytes).unwrap_or_default(),
            Severity::Warning | Severity::Note => "",
        };
        let mut report = report_group(&file.name, source, first);
        if self.count() > 1 {
            report = report.element(Level::NOTE.message(plain(&self.other_subjects())));
        }
        let text = renderer(coloured).render(&[report]);
        // Without a quoted line, the renderer leaves no margin for the line number.
        let margin = if source.is_empty() { "\n  " } else { "\n" };
        text.replace('\n', margin) + "\n"
    }

    fn other_subjects(&self) -> String {
        let mut text = "also applies to ".to_owned();
        for (at, one) in self.0.iter().enumerate().skip(1) {
            if text.len() > SUBJECT_COLUMNS {
                return format!("{text} and {} more", self.count() - at);
            }
            text += if at > 1 { ", " } else { "" };
            text += &self.subject(*one);
        }
        text
    }

    /// Returns the first backquoted name that differs from the first finding's. For errors, and for findings without
    /// such a name, returns the position instead, with the message if it differs.
    fn subject(&self, (file, other): Occurrence<'_>) -> String {
        let (first_file, first) = self.0[0];
        let messages = [&other.finding.message, &first.finding.message];
        let [names, first_names] = messages.map(|text| text.split('`').skip(1).step_by(2));
        let name = names.zip(first_names).find(|(a, b)| a != b);
        let name = name.filter(|_| self.severity() != Severity::Error);
        let message = if messages[0] == messages[1] {
            String::new()
        } else {
            format!(" ({})", messages[0])
        };
        match (name, file.name == first_file.name) {
            (Some((name, _)), true) => format!("`{name}`"),
            (Some((name, _)), false) => format!("`{name}` in {}", file.name),
            (None, true) => format!("line {}{message}", other.span.line),
            (None, false) => format!("{}:{}{message}", file.name, other.span.line),
        }
    }
}
