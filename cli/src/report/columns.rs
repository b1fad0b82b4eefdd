//! Reports with a column for each file: a comparison of manifests and dumps, or the exit plan of `--move`.

use super::inputs::Inputs;
use crate::args::ReportArgs as Args;
use crate::exit::Exit;
use crate::terminal;
use quorate_pages::{Page, Summary};
use quorate_planning::compare::{Compared, Comparison};
use quorate_planning::data::PlanningData;
use quorate_planning::document::ReportDocument;
use quorate_planning::existing::{ExistingCluster, ExistingPrice};
use quorate_planning::exit_plan::{ExitPlan, Inventory, MoveOptions};
use std::collections::BTreeSet;

/// Refuses the flags that do not apply to these files.
pub(super) fn check_flags(args: &Args, inputs: &Inputs) -> Result<(), Exit> {
    if args.is_move && inputs.is_dump[1] {
        terminal::error("the second file of `--move` must be the manifest of the new cluster");
        return Err(Exit::Usage);
    }
    let (existing, only_dumps) = (&args.existing, inputs.manifests.is_empty());
    crate::existing::refuse_flags(&[
        ("--change", args.change),
        ("--simulate", args.simulate && only_dumps),
        ("--cluster", args.cluster.is_some() && only_dumps),
    ])?;
    let flags = [
        ("--advice", args.advice),
        ("--overlay", !existing.overlay.is_empty()),
        ("--save-dump", existing.save_dump.is_some()),
        ("--metrics", existing.metrics.is_some()),
        ("--push-metrics", existing.push_metrics.is_some()),
    ];
    let Some((flag, _)) = flags.into_iter().find(|it| it.1) else {
        return Ok(());
    };
    terminal::error(&format!(
        "`{flag}` applies to one cluster; pass its file on its own"
    ));
    Err(Exit::Usage)
}

/// Returns the file names, or the whole paths if two files have the same name.
fn headings(args: &Args) -> Vec<String> {
    let names = || args.files.iter().filter_map(|it| it.file_name());
    if names().collect::<BTreeSet<_>>().len() == args.files.len() {
        names()
            .map(|it| it.to_string_lossy().into_owned())
            .collect()
    } else {
        args.files
            .iter()
            .map(|it| it.display().to_string())
            .collect()
    }
}

/// Adds the dumps, the comparison and the exit plan to the document, and returns its page and summary.
pub(super) fn complete_document(
    args: &Args,
    inputs: &Inputs,
    data: &PlanningData,
    document: &mut ReportDocument,
) -> (Page, Summary) {
    let existing = inputs.dumps.iter().map(|it| ExistingCluster {
        price: ExistingPrice::of(&it.objects, data),
        cluster: it.assessment.clone(),
    });
    document.existing = existing.collect();
    let mut page_inputs = super::page_inputs(args, &inputs.manifests, document);
    page_inputs.extend(inputs.dumps.iter().map(|it| {
        (
            it.name.clone(),
            format!(
                "nodes: {}, pods: {}",
                it.assessment.nodes, it.assessment.pods
            ),
        )
    }));
    let names = headings(args);
    let (mut designs, mut dumps) = (document.reports.iter(), document.existing.iter());
    let contents = inputs.is_dump.iter().filter_map(|is_dump| {
        if *is_dump {
            dumps.next().map(Compared::Existing)
        } else {
            designs.next().map(Compared::Design)
        }
    });
    let columns = names.iter().map(String::as_str).zip(contents).collect();
    let comparison = Comparison { columns, data };
    document.comparison = comparison.figures();
    let target = inputs.manifests.last().zip(document.reports.last());
    let (kind, title, summary, sections) = match target.filter(|_| args.is_move) {
        None => (
            "Comparison",
            format!("{} clusters", names.len()),
            comparison.summary(),
            comparison.sections(),
        ),
        Some(((_, manifest), new)) => {
            let old = match inputs.dumps.first() {
                Some(dump) => Inventory::of_dump(&dump.objects, data),
                None => Inventory::of_manifest(&inputs.manifests[0].1),
            };
            let options = MoveOptions {
                copy_mbit_per_second: args.copy_rate,
                overlap_hours: args.overlap.0.as_secs() as f64 / 3600.0,
            };
            let plan = document
                .exit_plan
                .insert(ExitPlan::of(old, manifest, &comparison, options));
            page_inputs.push(("date".to_owned(), crate::data::today().0));
            (
                "Exit plan",
                format!("Move to {}", new.cluster),
                plan.summary(&comparison, new),
                plan.sections(&comparison, new),
            )
        }
    };
    let page = Page {
        kind: kind.to_owned(),
        title,
        subtitle: names.join(if args.is_move { " to " } else { ", " }),
        version: document.version.clone(),
        inputs: page_inputs,
        sections,
    };
    (page, summary)
}
