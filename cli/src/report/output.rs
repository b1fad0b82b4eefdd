//! Writes a report to the terminal and to files.

use crate::args::ReportArgs as Args;
use crate::exit::Exit;
use crate::printing::{
    self, ReportOutput, print_summary, report_text, section_text, unwritable, write_report,
};
use quorate_pages::{Page, Summary};
use quorate_planning::document::ReportDocument;

fn comment(document: &ReportDocument) -> String {
    let change = document
        .change
        .as_ref()
        .expect("`--comment` requires `--change`");
    change.comment(&document.reports[0], &document.reports[1])
}

type RenderReport<'a> = &'a dyn Fn() -> String;

pub(super) fn write_reports(
    args: &Args,
    page: &Page,
    summary: &Summary,
    document: &ReportDocument,
    html: RenderReport<'_>,
) -> Result<(), Exit> {
    let json = || {
        let text = serde_json::to_string_pretty(document).expect("a report is plain data");
        text + "\n"
    };
    let outputs: [ReportOutput<'_>; 4] = [
        (&args.html, html),
        (&args.md, &|| quorate_pages::markdown(page)),
        (&args.comment, &|| comment(document)),
        (&args.json, &json),
    ];
    printing::write_reports(&outputs)?;
    if let Some(directory) = &args.csv {
        for (name, text) in quorate_pages::csv(page) {
            write_report(&directory.join(name), &text)?;
        }
    }
    let text = match args.section.as_deref() {
        None => report_text(summary, page, args.full),
        Some(id) => section_text(page, id)?,
    };
    print_summary(&text, &outputs.map(|(path, _)| path));
    Ok(())
}

/// Checks that the output files can be written, before the long calculation starts.
pub(super) fn check_writable(args: &Args) -> Result<(), Exit> {
    if let Some(directory) = &args.csv {
        std::fs::create_dir_all(directory).map_err(|error| unwritable(directory, &error))?;
    }
    let files = [&args.html, &args.md, &args.comment, &args.json];
    for path in files.into_iter().flatten() {
        if path.as_os_str() != "-" {
            let file = std::fs::OpenOptions::new()
                .create(true)
                .append(true)
                .open(path);
            file.map_err(|error| unwritable(path, &error))?;
        }
    }
    Ok(())
}
