//! Groups findings that repeat, so that each is printed once, with its subjects.

use super::{group, renderer};
use crate::input::CheckedInput;
use annotate_snippets::Level;
use quorate_manifest::diagnostic::{Diagnostic, Severity};
use quorate_manifest::text::plain;
use std::collections::BTreeMap;

/// Up to so many errors with the same fix are each shown with their line.
const SEPARATE_ERRORS: usize = 3;

/// Subjects are listed until they fill so many columns. The rest is counted.
const SUBJECT_COLUMNS: usize = 240;

/// A diagnostic, and the file that it is in.
type Occurrence<'a> = (&'a CheckedInput, &'a Diagnostic);

/// One or more findings with the same code.
pub(crate) struct RepeatedFinding<'a>(Vec<Occurrence<'a>>);

impl<'a> RepeatedFinding<'a> {
    /// Errors, then warnings, then notes. The files are those of [`CheckedInput::by_file`].
    pub(crate) fn all(files: &'a [CheckedInput]) -> Vec<Self> {
        let mut alike: BTreeMap<_, Vec<(usize, Occurrence<'a>)>> = BTreeMap::new();
        for (at, one) in super::by_severity(files).into_iter().enumerate() {
            let finding = &one.1.finding;
            let fix = (finding.severity == Severity::Error).then_some(&finding.fix);
            let key = (finding.severity, finding.code, fix);
            alike.entry(key).or_default().push((at, one));
        }
        let mut ordered = BTreeMap::new();
        for ((severity, ..), all) in alike {
            let is_separate = severity == Severity::Error && all.len() <= SEPARATE_ERRORS;
            for some in all.chunks(if is_separate { 1 } else { all.len() }) {
                ordered.insert(some[0].0, Self(some.iter().map(|it| it.1).collect()));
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

    /// The code and the first message, on one line.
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

    /// The first finding with its reason and fix, and the subjects of the others. Only an error quotes its line.
    pub(crate) fn block(&self, coloured: bool) -> String {
        let (file, first) = self.0[0];
        let source = match self.severity() {
            Severity::Error => std::str::from_utf8(&file.bytes).unwrap_or_default(),
            Severity::Warning | Severity::Note => "",
        };
        let mut shown = group(&file.name, source, first);
        if self.count() > 1 {
            shown = shown.element(Level::NOTE.message(plain(&self.others())));
        }
        let text = renderer(coloured).render(&[shown]);
        // Without a quoted line, the renderer leaves no margin for its number.
        let margin = if source.is_empty() { "\n  " } else { "\n" };
        text.replace('\n', margin) + "\n"
    }

    fn others(&self) -> String {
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

    /// The first name in backquotes that differs from the first finding. Errors, and findings without such a name,
    /// have their place, and their message if it differs.
    fn subject(&self, (file, one): Occurrence<'_>) -> String {
        let (first_file, first) = self.0[0];
        let messages = [&one.finding.message, &first.finding.message];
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
            (None, true) => format!("line {}{message}", one.span.line),
            (None, false) => format!("{}:{}{message}", file.name, one.span.line),
        }
    }
}
