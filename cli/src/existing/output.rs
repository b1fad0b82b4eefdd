//! Writes the results for an existing cluster to the terminal, to files and to a Pushgateway.

use crate::args::ExistingArgs;
use crate::exit::Exit;
#[cfg(feature = "live")]
use crate::live::existing::push_metrics;
use crate::printing::{ReportOutput, print_summary, write_reports};
use crate::sarif::{SarifResult, sarif};
use crate::terminal;
use quorate_impact::{ImpactReport, LossVerdict, PageUse, opening, page};
use quorate_kubernetes::Objects;
use quorate_manifest::diagnostic::{Diagnostic, Finding, Path, TextSpan};
use quorate_pages::html_with_opening;
use serde_json::json;
use std::time::UNIX_EPOCH;

pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Writes the reports, and prints the summary to whichever of stdout and stderr no report uses.
pub(super) fn write(
    summary: &str,
    args: &ExistingArgs,
    outputs: &[ReportOutput<'_>],
) -> Result<(), Exit> {
    let paths = outputs
        .iter()
        .map(|it| it.0)
        .chain([&args.metrics, &args.save_dump]);
    print_summary(summary, &Vec::from_iter(paths));
    write_reports(outputs)
}

/// Writes the Prometheus metrics for `--metrics`, and pushes them for `--push-metrics`.
pub(super) fn export_metrics(report: &ImpactReport<'_>, args: &ExistingArgs) -> Result<(), Exit> {
    let now = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    let text = || quorate_impact::metrics(report, now);
    match &args.metrics {
        Some(file) if file.as_os_str() == "-" => terminal::print(&text()),
        Some(file) => crate::gate::replace_file(file, &text())?,
        None => {}
    }
    args.push_metrics
        .as_ref()
        .map_or(Ok(()), |url| push_metrics(url, &text()))
}

#[cfg(not(feature = "live"))]
fn push_metrics(_: &str, _: &str) -> Result<(), Exit> {
    terminal::error("this build cannot connect to a Pushgateway; use `--metrics FILE` instead");
    Err(Exit::Usage)
}

pub(super) fn html(report: &ImpactReport<'_>) -> String {
    html_with_opening(&page(report, VERSION, PageUse::Web), &opening(report))
}

pub(super) fn json(report: &ImpactReport<'_>, price: Option<serde_json::Value>) -> String {
    let mut document = json!({
        "version": VERSION,
        "check": report.verdict(),
        "hosts": report.hosts,
        "workloads": report.workloads,
        "cluster": report.assessment,
    });
    if report.check.baseline.is_used() {
        document["baseline"] = json!(report.check.baseline);
    }
    if let Some(price) = price {
        document["price"] = price;
    }
    format!("{document:#}\n")
}

/// Renders SARIF: one result per workload and kind of failure that fails the check, and one per unknown input.
pub(super) fn sarif_report(report: &ImpactReport<'_>, objects: &Objects) -> String {
    let (mut results, root) = (Vec::new(), Path::root());
    let mut add = |finding: Finding, line: usize, identity: String| {
        let (file, line) = objects.position(line).unwrap_or((report.source, line));
        let span = TextSpan {
            line: line.max(1),
            column: 1,
            start: 0,
            end: 0,
        };
        results.push(SarifResult {
            file: file.to_owned(),
            diagnostic: Diagnostic { finding, span },
            identity,
        });
    };
    for workload in &report.workloads {
        for impact in workload.impacts.iter().filter(|it| it.fails_check()) {
            let message = impact.description();
            let finding = match impact.verdict {
                LossVerdict::Unknown => Finding::warning("failure-not-judged", &root, message),
                _ => Finding::error("failure-not-survived", &root, message)
                    .fix(workload.advice().join(" ")),
            };
            add(
                finding,
                impact.line,
                format!("{} {}", workload.subject, impact.kind.word()),
            );
        }
    }
    let unknowns = report.assessment.unknowns.iter();
    for unknown in unknowns.filter(|it| report.check.accepts_unknown(it).is_none()) {
        let finding = if report.check.fails_on(unknown) {
            Finding::warning("input-not-understood", &root, unknown.why.clone())
        } else {
            Finding::note("input-not-understood", &root, unknown.why.clone())
        };
        add(finding, unknown.line, unknown.subject.clone());
    }
    sarif(&results)
}
