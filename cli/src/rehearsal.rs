//! `quorate chaos --migration`: rehearses the migration of a manifest in the simulator.

use crate::args::ChaosArgs;
use crate::exit::Exit;
use crate::input::ManifestPurpose;
use crate::read_manifest::read_manifest_for;
use crate::terminal;
use quorate_chaos::rehearsal::{Rehearsal, rehearse};
use quorate_manifest::text::plain;
use quorate_manifest::time::Span;

/// The maximum number of failed runs that are listed without `--full`.
const MAX_FAILED_SHOWN: usize = 5;

pub(crate) fn run(args: &ChaosArgs) -> Exit {
    let [file] = &args.files[..] else {
        terminal::error("`--migration` takes one manifest");
        return Exit::Usage;
    };
    let Ok(manifest) = read_manifest_for(
        file,
        args.cluster.as_deref(),
        args.data.as_deref(),
        ManifestPurpose::Evaluate,
    ) else {
        return Exit::Invalid;
    };
    let Some(rehearsal) = rehearse(&manifest) else {
        terminal::error(
            "there is nothing to rehearse: add `spec.migration.dataSets`, or `oldCluster` to a listener",
        );
        return Exit::Invalid;
    };
    terminal::print(&text(&rehearsal, args.full));
    if rehearsal.passed() {
        Exit::Fine
    } else {
        Exit::Failed
    }
}

fn text(rehearsal: &Rehearsal, full: bool) -> String {
    let mut lines = vec![rehearsal.verdict(), String::new()];
    lines.push(format!(
        "{:48} runs  failed  longest pause of writes",
        "failure"
    ));
    for (failure, runs, failed, pause) in rehearsal.by_failure() {
        lines.push(format!(
            "{failure:48}{runs:5}{failed:8}  {}",
            Span::from_ms(pause)
        ));
    }
    lines.push(String::new());
    let listed = rehearsal
        .runs
        .iter()
        .filter(|it| full || it.violation.is_some());
    for run in listed.take(if full { usize::MAX } else { MAX_FAILED_SHOWN }) {
        let result = run.violation.as_deref().unwrap_or("passed");
        lines.push(plain(&format!("{} ({}): {result}", run.failure, run.step)));
    }
    lines.push(Rehearsal::LIMITS.replace(". ", ".\n"));
    if !full {
        lines.push("`--full` lists every run.".to_owned());
    }
    lines.join("\n") + "\n"
}
