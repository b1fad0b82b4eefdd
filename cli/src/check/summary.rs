//! The findings of `quorate check` on one screen. Only warnings and notes are shortened to fit it.

use crate::diagnostics::RepeatedFinding;
use crate::input::CheckedInput;
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::text::count_text;
use quorate_pages::terminal::fits_screen;

/// Renders the verdict, followed by as much detail as fits.
pub(super) fn render(
    verdict: &str,
    files: &[CheckedInput],
    hints: &[String],
    coloured: bool,
) -> String {
    let findings = RepeatedFinding::all(files);
    let count = |severity| {
        findings
            .iter()
            .filter(|it| it.severity() == severity)
            .count()
    };
    let (errors, warnings) = (count(Severity::Error), count(Severity::Warning));
    let page = |layout, coloured| verdict.to_owned() + &body(&findings, hints, layout, coloured);
    let block_counts = (errors..=errors + warnings).rev();
    let mut layouts = block_counts.flat_map(|detailed| {
        [true, false].map(|has_notes| SummaryLayout {
            detailed,
            has_notes,
        })
    });
    let fitting = layouts.find(|layout| fits_screen(&page(*layout, false)));
    let shortest = SummaryLayout {
        detailed: errors,
        has_notes: false,
    };
    page(fitting.unwrap_or(shortest), coloured)
}

#[derive(Clone, Copy)]
struct SummaryLayout {
    /// The number of findings that are shown with their reason and fix. The others take one line each.
    detailed: usize,
    /// Whether notes and hints are listed, or only counted.
    has_notes: bool,
}

fn body(
    findings: &[RepeatedFinding<'_>],
    hints: &[String],
    layout: SummaryLayout,
    coloured: bool,
) -> String {
    let (detailed, brief) = findings.split_at(layout.detailed);
    let mut parts: Vec<String> = detailed.iter().map(|it| it.block(coloured)).collect();
    let (mut lines, mut notes) = (String::new(), 0);
    for one in brief {
        if layout.has_notes || one.severity() != Severity::Note {
            lines += &one.line()
        } else {
            notes += one.count()
        }
    }
    let (shown, hidden) = hints.split_at(if layout.has_notes { hints.len() } else { 0 });
    lines += &shown.concat();
    let omitted = [(notes, "note"), (hidden.len(), "hint")]
        .into_iter()
        .filter(|it| it.0 > 0);
    let omitted: Vec<String> = omitted
        .map(|(count, what)| count_text(count, what))
        .collect();
    if !omitted.is_empty() {
        lines += &format!("Not shown: {}. ", omitted.join(" and "));
    }
    if !omitted.is_empty() || !brief.is_empty() || detailed.iter().any(|it| it.count() > 1) {
        lines += "Use --full to see each finding with its location and fix.\n";
    }
    parts.extend(Some(lines).filter(|it| !it.is_empty()));
    parts
        .iter()
        .flat_map(|part| ["\n", part.as_str()])
        .collect()
}
