//! Output that several commands have in common.

use crate::exit::Exit;
use crate::terminal;
use quorate_pages::{Page, Summary};
use std::path::{Path, PathBuf};

/// Prints that a report cannot be written, and returns the exit code for that.
pub(crate) fn unwritable(path: &Path, error: &std::io::Error) -> Exit {
    terminal::unwritable(path, error);
    Exit::Invalid
}

/// The path of a report, if the user requested it, and the function that renders the report.
pub(crate) type ReportOutput<'a> = (&'a Option<PathBuf>, &'a dyn Fn() -> String);

/// Writes the requested reports, and stops at the first error.
pub(crate) fn write_reports(outputs: &[ReportOutput<'_>]) -> Result<(), Exit> {
    for (path, render) in outputs {
        if let Some(path) = path {
            write_report(path, &render())?;
        }
    }
    Ok(())
}

/// Writes a report; `-` is the standard output.
pub(crate) fn write_report(path: &Path, text: &str) -> Result<(), Exit> {
    if path.as_os_str() == "-" {
        terminal::print(text);
        return Ok(());
    }
    std::fs::write(path, text).map_err(|error| unwritable(path, &error))
}

/// Prints a summary to the standard output, or to the standard error if a report goes to the standard output.
pub(crate) fn print_summary(text: &str, report_paths: &[&Option<PathBuf>]) {
    let mut paths = report_paths.iter().copied().flatten();
    if paths.any(|path| path.as_os_str() == "-") {
        terminal::eprint(text)
    } else {
        terminal::print(text)
    }
}

/// Renders a report's summary or, with `full`, its verdict and all its sections.
pub(crate) fn report_text(summary: &Summary, page: &Page, full: bool) -> String {
    if full {
        quorate_pages::terminal::full_report(&summary.verdict, page, terminal::width())
    } else {
        quorate_pages::terminal::summary(summary, terminal::width())
    }
}

/// Renders the section `id` in full, with its tables.
#[cfg(feature = "reports")]
pub(crate) fn section_text(page: &Page, id: &str) -> Result<String, Exit> {
    let found = page.sections.iter().find(|section| section.id == id);
    let text = |section| quorate_pages::terminal::section(section, terminal::width());
    found.map(text).ok_or_else(|| {
        let ids: Vec<&str> = page.sections.iter().map(|section| &*section.id).collect();
        terminal::error(&format!(
            "there is no section `{id}`: use one of {}",
            ids.join(", ")
        ));
        Exit::Failed
    })
}
