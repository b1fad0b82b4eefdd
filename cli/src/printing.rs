//! Output that several commands have in common.

use crate::exit::Exit;
use crate::terminal;
use quorate_pages::{Page, Summary};
use std::path::Path;

/// Prints that a report cannot be written, and returns the exit code for that.
pub(crate) fn unwritable(path: &Path, error: &std::io::Error) -> Exit {
    terminal::unwritable(path, error);
    Exit::Invalid
}

/// The summary of a report; with `full`, its verdict and all its sections.
pub(crate) fn printed(summary: &Summary, page: &Page, full: bool) -> String {
    if full {
        quorate_pages::terminal::whole(&summary.verdict, page, terminal::width())
    } else {
        quorate_pages::terminal::summary(summary, terminal::width())
    }
}

/// One complete section, with its tables.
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
