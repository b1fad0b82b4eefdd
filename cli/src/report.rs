//! `quorate report`: prints which failures a design survives and what it costs, and writes reports.

use crate::advised_file::{self, ManifestText};
use crate::args::ReportArgs as Args;
use crate::data;
use crate::diagnostics::{self, SeverityCounts};
use crate::exit::Exit;
use crate::input;
use crate::input::measured_data::{MeasuredData, rtt_file};
use crate::printing::{printed, section_text, unwritable};
use crate::terminal;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_manifest::manifest::Manifest;
use quorate_pages::{Page, Summary};
use quorate_planning::change::{ChangeForecast, forecast_change};
use quorate_planning::compare;
use quorate_planning::report::{
    PlanningReport, ReportDocument, ReportOptions, report, report_after_change,
};
use std::path::Path;
use std::sync::Arc;

/// Reports on a manifest, compares two, or forecasts the change from one to the other.
pub(crate) fn run(args: &Args) -> Exit {
    match report_options(args) {
        Ok(exit) | Err(exit) => exit,
    }
}

fn report_options(args: &Args) -> Result<Exit, Exit> {
    if args.change && args.files.len() != 2 {
        terminal::error("`--change` needs two manifests: the old one and the new one");
        return Err(Exit::Usage);
    }
    advised_file::check_new(args.write_advice.as_deref())?;
    let mut texts = Vec::new();
    let manifests = manifests(args, &mut texts)?;
    let data = data::load(args.data.as_deref())?;
    writable(args)?;
    let bar = bar(!args.no_progress && terminal::is_interactive());
    let mut progress = |what: &str, done: usize, all: usize| {
        bar.set_length(all as u64);
        bar.set_position(done as u64);
        bar.set_message(what.to_owned());
    };
    let options = ReportOptions {
        seed: args.seed,
        today: data::today(),
        advice: args.advice,
        simulate: args.simulate,
    };
    let mut reports = Vec::new();
    for (name, manifest) in &manifests {
        let made = match args.change && !reports.is_empty() {
            true => {
                report_after_change((&manifests[0].1, manifest), &data, &options, &mut progress)
            }
            false => report(manifest, &data, &options, &mut progress),
        };
        reports.push(made.map_err(|full| refused(&format!("{name}: {full}")))?);
    }
    let change = match args.change {
        false => None,
        true => {
            let (old, new) = (&manifests[0].1, &manifests[1].1);
            let made = forecast_change(old, new, &data, args.seeds, &mut progress);
            Some(made.map_err(|full| refused(&full.to_string()))?)
        }
    };
    bar.finish_and_clear();
    let copy = advised_file::add_diffs(&mut reports, &texts);
    let document = ReportDocument {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        reports,
        change,
    };
    let page = page(args, &manifests, &document);
    let html = || match (manifests.as_slice(), document.reports.as_slice()) {
        ([(file, manifest)], [report]) => {
            crate::opening::report_html(&page, report, file.as_str(), manifest, measured(args))
        }
        _ => quorate_pages::html(&page),
    };
    write_reports(args, &page, &document, &html)?;
    if let Some(path) = &args.write_advice {
        terminal::eprint(&match copy {
            Some(changed) => advised_file::write_copy(path, changed.as_ref())?,
            None => advised_file::without_advice(path),
        });
    }
    Ok(exit_code(args, &manifests, &document))
}

fn exit_code(
    args: &Args,
    manifests: &[(String, Arc<Manifest>)],
    document: &ReportDocument,
) -> Exit {
    let change = document.change.as_ref();
    let sound =
        change.is_none_or(|change| change.problems.is_empty() && change.trouble().is_none());
    // A change may be what mends the old design.
    let mut judged = document.reports.iter().skip(usize::from(args.change));
    let met = judged.all(PlanningReport::holds);
    let irreversible = change.map_or(0, |change| change.irreversible_steps().count());
    let is_forbidden = args.fail_on_irreversible && irreversible > 0;
    if is_forbidden {
        let steps = quorate_manifest::text::count_text(irreversible, "step");
        terminal::error(&format!("{steps} of the change cannot be undone"));
    }
    if !met || !sound || is_forbidden {
        return Exit::Failed;
    }
    let designs = manifests.iter().skip(usize::from(args.change));
    let unknown: usize = designs.map(|(_, it)| it.spec.unknowns().len()).sum();
    if args.fail_on_unknown && unknown > 0 {
        let inputs = quorate_manifest::text::count_text(unknown, "unknown input");
        terminal::error(&format!("the check fails because of {inputs}"));
        return Exit::Invalid;
    }
    Exit::Fine
}

/// The directory with measured round-trip times. The user's may have only tables of prices.
fn measured(args: &Args) -> Option<&Path> {
    args.data.as_deref().filter(|dir| rtt_file(dir).exists())
}

/// Reads the manifests, or prints their errors. A manifest that misses its objectives is accepted,
/// because the report shows by how much. Adds the text of each to `texts`.
fn manifests(
    args: &Args,
    texts: &mut Vec<Option<ManifestText>>,
) -> Result<Vec<(String, Arc<Manifest>)>, Exit> {
    let mut manifests = Vec::new();
    let mut bad = Vec::new();
    let measured = MeasuredData::read(measured(args)).unwrap_or_else(|wrong| {
        bad.push(wrong);
        MeasuredData::default()
    });
    for file in &args.files {
        match input::manifest(
            file,
            args.cluster.as_deref(),
            &measured,
            input::ManifestPurpose::Try,
        ) {
            Ok(input) => {
                let name = file.display().to_string();
                texts.push(ManifestText::of(&input.checked, args.cluster.as_deref()));
                manifests.push((name, Arc::new(input.manifest)));
            }
            Err(checked) => bad.push(checked),
        }
    }
    if bad.is_empty() {
        return Ok(manifests);
    }
    let mut text = diagnostics::rendered(&bad, terminal::stderr_coloured());
    text.push_str(&format!(
        "no report was made: {}\n",
        SeverityCounts::of(&bad)
    ));
    terminal::eprint(&text);
    Err(Exit::Failed)
}

fn page(args: &Args, manifests: &[(String, Arc<Manifest>)], document: &ReportDocument) -> Page {
    let (reports, change) = (document.reports.as_slice(), document.change.as_ref());
    let mut made_of: Vec<(String, String)> = Vec::new();
    for ((name, _), report) in manifests.iter().zip(reports) {
        made_of.push((name.clone(), report.fingerprint.clone()));
    }
    made_of.push(("seed".to_owned(), args.seed.to_string()));
    let data = args.data.as_ref().map(|dir| dir.display().to_string());
    made_of.push((
        "data".to_owned(),
        data.unwrap_or_else(|| "built in".to_owned()),
    ));
    let mut sections = Vec::new();
    let title = reports[0].cluster.clone();
    let subtitle = match (reports, change) {
        ([_], _) => "Which failures the design survives, and what it costs".to_owned(),
        (_, None) => format!(
            "{} compared with {}. The sections after the comparison describe the second design.",
            manifests[0].0, manifests[1].0
        ),
        (_, Some(_)) => format!(
            "From {} to {}. The sections after the comparison describe the new design.",
            manifests[0].0, manifests[1].0
        ),
    };
    if let [a, b] = reports {
        sections.extend(change.map(ChangeForecast::section));
        sections.push(compare::section(a, b, [&manifests[0].0, &manifests[1].0]));
    }
    // Of two designs, only the new one is shown in full: names of tables must be unique in a page.
    let last = reports.last().expect("a report for each manifest");
    sections.extend(last.sections());
    Page {
        kind: "Planning report".to_owned(),
        title,
        subtitle,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        made_of,
        sections,
    }
}

fn summary(args: &Args, document: &ReportDocument) -> Summary {
    let name = |at: usize| args.files[at].display().to_string();
    match (document.reports.as_slice(), &document.change) {
        ([before, after], Some(change)) => change.summary(before, after),
        ([a, b], None) => compare::summary(a, b, [&name(0), &name(1)]),
        (reports, _) => reports[0].summary(),
    }
}

fn comment(document: &ReportDocument) -> String {
    let change = document
        .change
        .as_ref()
        .expect("`--comment` requires `--change`");
    change.comment(&document.reports[0], &document.reports[1])
}

type ReportForm<'a> = &'a dyn Fn() -> String;

fn write_reports(
    args: &Args,
    page: &Page,
    document: &ReportDocument,
    html: ReportForm<'_>,
) -> Result<(), Exit> {
    let json = || {
        let text = serde_json::to_string_pretty(document).expect("a report is plain data");
        text + "\n"
    };
    let mut stdout_used = false;
    let forms: [(_, ReportForm<'_>); 4] = [
        (&args.html, html),
        (&args.md, &|| quorate_pages::markdown(page)),
        (&args.comment, &|| comment(document)),
        (&args.json, &json),
    ];
    for (path, form) in forms {
        let Some(path) = path else { continue };
        if path.as_os_str() == "-" {
            stdout_used = true;
            terminal::print(&form());
        } else {
            write(path, &form())?;
        }
    }
    if let Some(directory) = &args.csv {
        for (name, text) in quorate_pages::csv(page) {
            write(&directory.join(name), &text)?;
        }
    }
    let text = match args.section.as_deref() {
        None => printed(&summary(args, document), page, args.full),
        Some(id) => section_text(page, id)?,
    };
    match stdout_used {
        true => terminal::eprint(&text),
        false => terminal::print(&text),
    }
    Ok(())
}

/// Checks that the output files can be written, before the long calculation starts.
fn writable(args: &Args) -> Result<(), Exit> {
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

fn write(path: &Path, text: &str) -> Result<(), Exit> {
    std::fs::write(path, text).map_err(|error| unwritable(path, &error))
}

fn refused(text: &str) -> Exit {
    terminal::error(text);
    Exit::Failed
}

fn bar(shown: bool) -> ProgressBar {
    if !shown {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:24} {pos}/{len}  {wide_msg}");
    let style = style
        .expect("the template is well-formed")
        .progress_chars("━━─");
    ProgressBar::with_draw_target(Some(1), ProgressDrawTarget::stderr_with_hz(4)).with_style(style)
}
