//! Formats diagnostics as text: the position with its source line, the reason and the fix.

mod repeated;

pub(crate) use repeated::RepeatedFinding;

use crate::input::{CheckedInput, inline_secrets};
use annotate_snippets::{AnnotationKind, Group, Level, Origin, Renderer, Snippet};
use quorate_manifest::diagnostic::{Diagnostic, Severity};
use quorate_manifest::manifest::is_in_secret;
use quorate_manifest::text::count_text;
use quorate_manifest::text::plain;
use serde::Serialize;
use std::fmt;

/// Longer source lines are not shown, because a marker in them is hard to find.
const LINE_MAX: usize = 400;

/// The number of diagnostics of each severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub(crate) struct SeverityCounts {
    pub(crate) errors: usize,
    pub(crate) warnings: usize,
    pub(crate) notes: usize,
}

impl SeverityCounts {
    pub(crate) fn of(checked: &[CheckedInput]) -> Self {
        let mut counts = Self::default();
        for diagnostic in checked.iter().flat_map(|one| &one.diagnostics) {
            match diagnostic.finding.severity {
                Severity::Error => counts.errors += 1,
                Severity::Warning => counts.warnings += 1,
                Severity::Note => counts.notes += 1,
            }
        }
        counts
    }
}

/// Formats the counts as `3 errors, 1 warning`. Notes are mentioned only if there are any.
impl fmt::Display for SeverityCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counted = |count: usize, noun: &str| match count {
            0 => format!("no {noun}s"),
            _ => count_text(count, noun),
        };
        write!(
            f,
            "{}, {}",
            counted(self.errors, "error"),
            counted(self.warnings, "warning")
        )?;
        if self.notes > 0 {
            write!(f, ", {}", counted(self.notes, "note"))?;
        }
        Ok(())
    }
}

/// Renders all diagnostics of all files, errors first, each followed by an empty line.
pub(crate) fn render(checked: &[CheckedInput], coloured: bool) -> String {
    let files: Vec<_> = checked.iter().flat_map(CheckedInput::by_file).collect();
    let mut text = String::new();
    for chunk in by_severity(&files).chunk_by(|a, b| std::ptr::eq(a.0, b.0)) {
        let source = std::str::from_utf8(&chunk[0].0.bytes).unwrap_or_default();
        for (file, diagnostic) in chunk {
            text.push_str(
                &renderer(coloured).render(&[report_group(&file.name, source, diagnostic)]),
            );
            text.push_str("\n\n");
        }
    }
    text
}

fn by_severity(files: &[CheckedInput]) -> Vec<(&CheckedInput, &Diagnostic)> {
    let mut all = Vec::new();
    for file in files {
        all.extend(file.diagnostics.iter().map(|one| (file, one)));
    }
    all.sort_by_key(|(_, one)| one.finding.severity);
    all
}

fn renderer(coloured: bool) -> Renderer {
    if coloured {
        Renderer::styled()
    } else {
        Renderer::plain()
    }
}

fn report_group<'a>(file: &str, source: &'a str, diagnostic: &Diagnostic) -> Group<'a> {
    let finding = &diagnostic.finding;
    let level = match finding.severity {
        Severity::Error => Level::ERROR,
        Severity::Warning => Level::WARNING,
        Severity::Note => Level::NOTE,
    };
    let title = level
        .primary_title(plain(&finding.message))
        .id(finding.code);
    let file = plain(file);
    let mut group = match source_line(source, diagnostic) {
        Some((line, marked)) => title.element(
            Snippet::source(line)
                .path(file)
                .line_start(diagnostic.span.line)
                .annotation(AnnotationKind::Primary.span(marked)),
        ),
        None => title.element(
            Origin::path(file)
                .line(diagnostic.span.line)
                .char_column(diagnostic.span.column),
        ),
    };
    if !finding.why.is_empty() {
        group = group.element(Level::NOTE.message(plain(&finding.why)));
    }
    if !finding.fix.is_empty() {
        group = group.element(Level::HELP.message(plain(&finding.fix)));
    }
    group
}

/// Returns the line on which a diagnostic starts, and the byte range to mark in it. Returns `None` if the line is
/// empty, is too long or contains a secret, or if the position is outside the text.
fn source_line<'a>(
    source: &'a str,
    diagnostic: &Diagnostic,
) -> Option<(&'a str, std::ops::Range<usize>)> {
    let span = diagnostic.span;
    let before = source.get(..span.start)?;
    let line_start = before.rfind('\n').map_or(0, |at| at + 1);
    let rest = &source[line_start..];
    let line = rest.split(['\n', '\r']).next().unwrap_or_default();
    if line.trim().is_empty() || line.len() > LINE_MAX || is_in_secret(source, span.start) {
        return None;
    }
    if !inline_secrets(source, line_start..line_start + line.len()).is_empty() {
        return None;
    }
    let start = span.start - line_start;
    let end = (span.end.max(span.start) - line_start).min(line.len());
    // A position past the end of the line, such as that of a missing field, marks the line's end.
    if start > line.len() || !line.is_char_boundary(end) {
        return None;
    }
    Some((line, start..end.max(start)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::diagnostic::{Finding, Path, TextSpan};

    fn checked(text: &str, marked: &str) -> CheckedInput {
        let start = text.find(marked).unwrap();
        let line = text[..start].matches('\n').count() + 1;
        let column = text[..start]
            .chars()
            .rev()
            .take_while(|c| *c != '\n')
            .count()
            + 1;
        let end = start + marked.len();
        let finding = Finding::warning("two-providers-give-one", &Path::root(), "two are one")
            .why("one of them has a majority of the members")
            .fix("add a third provider");
        CheckedInput::new(
            "shop.yaml".to_owned(),
            text.as_bytes().to_vec(),
            vec![Diagnostic {
                finding,
                span: TextSpan {
                    line,
                    column,
                    start,
                    end,
                },
            }],
        )
    }

    fn render_plain(checked: CheckedInput) -> String {
        render(&[checked], false)
    }

    #[test]
    fn diagnostic_shows_place_line_reason_and_fix() {
        let text = "spec:\n  providers:\n    - name: größe\n    - name: b\n";
        insta::assert_snapshot!(render_plain(checked(text, "name: b")));
    }

    #[test]
    fn diagnostic_of_several_lines_marks_the_first() {
        let text = "a: 1\nb:\n  - c\n  - d\ne: 2\n";
        let shown = render_plain(checked(text, "b:\n  - c\n  - d"));
        assert!(shown.contains("2 | b:\n  | ^^\n"), "{shown}");
    }

    #[test]
    fn diagnostic_without_text_keeps_its_position() {
        let long = format!("a: {}x\n", "y".repeat(1_000_000));
        let text = render_plain(checked(&long, "x"));
        assert!(
            text.contains("shop.yaml:1:1000004") && text.len() < 500,
            "{text}"
        );
        let mut binary = checked("a: b", "b");
        binary.bytes = vec![0xff, 0xfe, 0x00];
        assert!(render_plain(binary).contains("shop.yaml:1:4"));
        let mut empty = checked("a: b", "b");
        empty.bytes.clear();
        assert!(render_plain(empty).contains("shop.yaml:1:4"));
    }

    #[test]
    fn control_characters_are_not_printed() {
        let mut hostile = checked("a: \x1b[31m\u{202e}red", "red");
        hostile.name = "evil\x1b[2J.yaml".to_owned();
        hostile.diagnostics[0].finding.message = "bad \x07 name".to_owned();
        let text = render_plain(hostile);
        assert!(
            text.chars().all(|c| c == '\n' || !c.is_control()),
            "{text:?}"
        );
        assert!(!text.contains('\u{202e}'), "{text:?}");
    }

    #[test]
    fn counts_are_sentences() {
        let counts = |errors, warnings, notes| {
            SeverityCounts {
                errors,
                warnings,
                notes,
            }
            .to_string()
        };
        assert_eq!(counts(0, 0, 0), "no errors, no warnings");
        assert_eq!(counts(3, 1, 0), "3 errors, 1 warning");
        assert_eq!(counts(1, 0, 2), "1 error, no warnings, 2 notes");
    }
}
