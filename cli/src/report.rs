//! `quorate report`: prints which failures a design survives and what it costs, and writes reports.

mod columns;
mod inputs;
mod output;

use crate::args::ReportArgs as Args;
use crate::exit::Exit;
use crate::{advised_file, data, existing, terminal};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use inputs::{Inputs, are_separate, measured_dir};
use quorate_impact::LossVerdict;
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::count_text;
use quorate_pages::{Page, Summary};
use quorate_planning::change::{ChangeForecast, forecast_change};
use quorate_planning::compare;
use quorate_planning::data::PlanningData;
use quorate_planning::document::ReportDocument;
use quorate_planning::exit_plan::ExitPlan;
use quorate_planning::report::{PlanningReport, ReportOptions, report, report_after_change};
use std::sync::Arc;

/// Reports on a manifest or a dump, compares several, or plans a manifest change or a move to a new cluster.
pub(crate) fn run(args: &Args) -> Exit {
    let is_separate = are_separate(args);
    if !is_separate && let Some(exit) = existing::report(args) {
        return exit;
    }
    report_files(args, is_separate).unwrap_or_else(|exit| exit)
}

fn check_file_count(args: &Args) -> Result<(), Exit> {
    terminal::error(match args.files.len() {
        2 => return Ok(()),
        _ if args.change => "`--change` needs two manifests: the old one and the new one",
        _ if args.is_move => {
            "`--move` needs two files: a dump or manifest of the old cluster, and the new manifest"
        }
        0 | 1 if args.compare => "`--compare` needs at least two files",
        _ => return Ok(()),
    });
    Err(Exit::Usage)
}

fn report_files(args: &Args, can_have_dumps: bool) -> Result<Exit, Exit> {
    check_file_count(args)?;
    advised_file::check_copy_is_new(args.write_advice.as_deref())?;
    let inputs = Inputs::read(args, can_have_dumps)?;
    let manifests = inputs.manifests.as_slice();
    let has_columns =
        args.compare || args.is_move || manifests.len() > 2 || !inputs.dumps.is_empty();
    if has_columns {
        columns::check_flags(args, &inputs)?;
    }
    let data = data::load_with(args.data.as_deref(), &args.terms)?;
    output::check_writable(args)?;
    let mut document = evaluate(args, manifests, &data)?;
    let advised_copy = advised_file::add_diffs(&mut document.reports, &inputs.texts);
    let (page, summary) = if has_columns {
        columns::complete_document(args, &inputs, &data, &mut document)
    } else {
        (page(args, manifests, &document), summary(args, &document))
    };
    let html = || match (manifests, document.reports.as_slice()) {
        ([(file, manifest)], [report]) if !has_columns => {
            crate::opening::report_html(&page, report, file.as_str(), manifest, measured_dir(args))
        }
        _ if args.is_move => quorate_pages::html_without_glance(&page),
        _ => quorate_pages::html(&page),
    };
    output::write_reports(args, &page, &summary, &document, &html)?;
    if let Some(path) = &args.write_advice {
        terminal::eprint(&match advised_copy {
            Some(changed) => advised_file::write_copy(path, changed.as_ref())?,
            None => advised_file::no_advice_message(path),
        });
    }
    Ok(exit_code(args, manifests, &document))
}

/// Calculates the report of each manifest, and the change if `--change` is set.
fn evaluate(
    args: &Args,
    manifests: &[(String, Arc<Manifest>)],
    data: &PlanningData,
) -> Result<ReportDocument, Exit> {
    let bar = progress_bar(!args.no_progress && terminal::is_interactive());
    let mut progress = |task: &str, done: usize, total: usize| {
        bar.set_length(total as u64);
        bar.set_position(done as u64);
        bar.set_message(task.to_owned());
    };
    let options = ReportOptions {
        seed: args.seed,
        today: data::today(),
        advice: args.advice,
        simulate: args.simulate,
    };
    let mut reports = Vec::new();
    for (name, manifest) in manifests {
        let result = if args.change && !reports.is_empty() {
            report_after_change((&manifests[0].1, manifest), data, &options, &mut progress)
        } else {
            report(manifest, data, &options, &mut progress)
        };
        reports.push(result.map_err(|error| report_error(&format!("{name}: {error}")))?);
    }
    let change = if args.change {
        let (old, new) = (&manifests[0].1, &manifests[1].1);
        let result = forecast_change(old, new, data, args.seeds, &mut progress);
        Some(result.map_err(|error| report_error(&error.to_string()))?)
    } else {
        None
    };
    bar.finish_and_clear();
    Ok(ReportDocument {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        reports,
        change,
        existing: Vec::new(),
        comparison: Vec::new(),
        exit_plan: None,
    })
}

fn exit_code(
    args: &Args,
    manifests: &[(String, Arc<Manifest>)],
    document: &ReportDocument,
) -> Exit {
    let change = document.change.as_ref();
    let is_change_valid = change
        .is_none_or(|change| change.problems.is_empty() && change.simulation_problem().is_none());
    // For a change or a move, only the new design has to meet its objectives.
    let first_checked = if args.change || args.is_move {
        manifests.len() - 1
    } else {
        0
    };
    // A dump counts only if the user has set an objective for it.
    let checks_dumps =
        !args.is_move && (args.existing.objective_flag().is_some() || args.fail_on_unknown);
    let dumps = || document.existing.iter().map(|it| &it.cluster);
    let worst = dumps().map(|it| it.verdict).max().filter(|_| checks_dumps);
    let plan = document.exit_plan.as_ref();
    let objectives_met = document.reports[first_checked..]
        .iter()
        .all(PlanningReport::meets_objectives)
        && worst != Some(LossVerdict::DoesNotSurvive)
        && plan.is_none_or(ExitPlan::passed);
    let irreversible = change.map_or(0, |change| change.irreversible_steps().count());
    let is_forbidden = args.fail_on_irreversible && irreversible > 0;
    if is_forbidden {
        let steps = count_text(irreversible, "step");
        terminal::error(&format!("{steps} of the change cannot be undone"));
    }
    if !objectives_met || !is_change_valid || is_forbidden {
        return Exit::Failed;
    }
    let unknown_counts = manifests[first_checked..]
        .iter()
        .map(|(_, it)| it.spec.unknowns().len());
    let unknown: usize = unknown_counts
        .chain(dumps().map(|it| it.unknowns.len()))
        .sum();
    let uncovered = plan.map_or(0, |it| it.uncovered().count());
    let cause = match (unknown, uncovered) {
        (1.., _) if args.fail_on_unknown => count_text(unknown, "unknown input"),
        (_, 1..) if args.fail_on_unknown => format!(
            "{} whose volumes no step moves",
            count_text(uncovered, "workload")
        ),
        _ if args.fail_on_unknown && plan.is_some_and(|it| !it.placeholders.is_empty()) => {
            "placeholders among the commands of the data sets".to_owned()
        }
        _ if worst == Some(LossVerdict::Unknown) => "a dump with an unknown verdict".to_owned(),
        _ => return Exit::Fine,
    };
    terminal::error(&format!("the check fails because of {cause}"));
    Exit::Invalid
}

/// Lists the inputs from which a page was generated.
fn page_inputs(
    args: &Args,
    manifests: &[(String, Arc<Manifest>)],
    document: &ReportDocument,
) -> Vec<(String, String)> {
    let mut inputs: Vec<(String, String)> = Vec::new();
    for ((name, _), report) in manifests.iter().zip(&document.reports) {
        inputs.push((name.clone(), report.fingerprint.clone()));
    }
    inputs.push(("seed".to_owned(), args.seed.to_string()));
    let data = args.data.as_ref().map(|dir| dir.display().to_string());
    inputs.push((
        "data".to_owned(),
        data.unwrap_or_else(|| "built in".to_owned()),
    ));
    inputs
}

/// Returns the page for one or two manifests.
fn page(args: &Args, manifests: &[(String, Arc<Manifest>)], document: &ReportDocument) -> Page {
    let (reports, change) = (document.reports.as_slice(), document.change.as_ref());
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
    // Only the second of two designs is shown in full, because table names must be unique within a page.
    let last = reports.last().expect("a report for each manifest");
    sections.extend(last.sections());
    Page {
        kind: "Planning report".to_owned(),
        title,
        subtitle,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        inputs: page_inputs(args, manifests, document),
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

fn report_error(text: &str) -> Exit {
    terminal::error(text);
    Exit::Failed
}

fn progress_bar(is_visible: bool) -> ProgressBar {
    if !is_visible {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{bar:24} {pos}/{len}  {wide_msg}");
    let style = style
        .expect("the template is well-formed")
        .progress_chars("━━─");
    ProgressBar::with_draw_target(Some(1), ProgressDrawTarget::stderr_with_hz(4)).with_style(style)
}
