//! The output through which operations report to the user.

use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::text::plain;
use std::fmt::Display;

/// Receives progress, warnings and errors. The function gets complete lines, including their line breaks.
#[derive(Debug, Clone, Copy)]
pub struct Messages(pub fn(&str));

impl Messages {
    /// Writes text that is already safe to display.
    pub fn write(self, text: &str) {
        (self.0)(text);
    }

    /// Writes `text` as one line, replacing any control characters.
    pub fn line(self, text: &str) {
        self.write(&format!("{}\n", plain(text)));
    }

    /// Writes an error on one line.
    pub fn error(self, why: &(impl Display + ?Sized)) {
        self.line(&format!("error: {why}"));
    }

    /// Writes each note on one line.
    pub fn notes(self, notes: &[String]) {
        for note in notes {
            self.line(&format!("note: {note}"));
        }
    }

    /// Writes a problem that does not stop the operation, with its fix.
    pub(crate) fn warning(self, problem: &PreflightProblem) {
        self.write(&problem_text("warning", problem));
    }

    /// Writes each problem with its fix.
    pub fn problems(self, problems: &[PreflightProblem]) {
        for problem in problems {
            self.write(&problem_text("error", problem));
        }
    }
}

/// A provider's error message may already end with the fix, which is then printed only once.
fn problem_text(level: &str, PreflightProblem { what, fix }: &PreflightProblem) -> String {
    let what = what.strip_suffix(&format!("; {fix}")).unwrap_or(what);
    format!("{level}: {}\n  fix: {}\n", plain(what), plain(fix))
}

pub(crate) fn joined(items: impl IntoIterator<Item: Display>, separator: &str) -> String {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    items.join(separator)
}

/// Formats a number of bytes for a message, such as `12.3 MB`.
pub fn format_size(bytes: u64) -> String {
    let (unit_bytes, unit) = match bytes {
        0..1_000_000 => (1_000, "kB"),
        1_000_000..1_000_000_000 => (1_000_000, "MB"),
        _ => (1_000_000_000, "GB"),
    };
    format!(
        "{}.{} {unit}",
        bytes / unit_bytes,
        bytes % unit_bytes * 10 / unit_bytes
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problem_text_has_the_fix_once() {
        for what in ["htz answers 401", "htz answers 401; make a token"] {
            let (what, fix) = (what.to_owned(), "make a token".to_owned());
            let text = problem_text("error", &PreflightProblem { what, fix });
            assert_eq!(text, "error: htz answers 401\n  fix: make a token\n");
        }
    }
}
