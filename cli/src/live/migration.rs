//! `quorate traffic shift`, `switchover` and `status`: a migration from another cluster.

use super::apply::ask;
use crate::args::{
    ClusterArgs, MigrationArgs, ShiftArgs, SwitchoverArgs, SwitchoverTarget, TrafficStatusArgs,
};
use crate::exit::Exit;
use crate::live::unfinished::UnfinishedReport;
use crate::live::{exit_of, fail, read_context};
use crate::terminal;
use quorate_manifest::manifest::Migration;
use quorate_manifest::text::{count_text, list_names, plain};
use quorate_model::traffic::{ClusterSide, SideTraffic};
use quorate_operations::migration::{self, MigrationStatus};
use quorate_reconcile::migration::MigrationGoal;
use std::path::Path;

/// The maximum number of status lines without `--full`.
const MAX_LINES: usize = 25;

pub(super) fn shift(args: &ShiftArgs) -> Exit {
    exit_of(run(&args.migration, MigrationGoal::Share(args.percent)))
}

pub(super) fn switchover(args: &SwitchoverArgs) -> Exit {
    let side = match args.to {
        SwitchoverTarget::Old => ClusterSide::Old,
        SwitchoverTarget::New => ClusterSide::New,
    };
    exit_of(run(&args.migration, MigrationGoal::Data(side)))
}

fn manifest_dir(args: &ClusterArgs) -> &Path {
    let parent = args.file.parent().filter(|it| !it.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

fn run(args: &MigrationArgs, goal: MigrationGoal) -> Result<(), Exit> {
    let context = read_context(&args.wanted)?;
    let settings = context.manifest.spec.migration.clone().unwrap_or_default();
    let confirm = || {
        terminal::eprint(&intent(&settings, goal));
        args.yes || ask::confirm_reversible("Continue?")
    };
    let result = migration::run(
        &context,
        manifest_dir(&args.wanted),
        goal,
        args.accept_changed_commands,
        confirm,
    );
    if goal == MigrationGoal::Share(0) {
        // A rollback does not resume a switchover. Report any unfinished switchover only now, so that reading
        // the state cannot delay the rollback.
        let report = UnfinishedReport {
            args: &args.wanted,
            manifest: &context.manifest,
            uses_stdout: false,
        };
        drop(report.recorded());
    }
    result.map_err(fail)?;
    terminal::print(&match goal {
        MigrationGoal::Share(percent) => {
            format!("The new cluster gets {percent}% of new connections.\n")
        }
        MigrationGoal::Data(_) if settings.data_sets.is_empty() => {
            "The removed data sets were left as they are. Check that they are writable.\n"
                .to_owned()
        }
        MigrationGoal::Data(side) => format!(
            "All data sets are writable only in the {} cluster.\n",
            side.name()
        ),
    });
    if goal == MigrationGoal::Share(0) && !settings.data_sets.is_empty() {
        let command = plain(&args.wanted.command("traffic switchover"));
        terminal::print(&format!(
            "No data was switched back. To do that, run `{command} --to old`.\n"
        ));
    }
    Ok(())
}

/// Describes the action that the user is asked to confirm.
fn intent(settings: &Migration, goal: MigrationGoal) -> String {
    let names = plain(&list_names(
        &settings
            .data_sets
            .iter()
            .map(|it| it.name.clone())
            .collect(),
    ));
    let switchover_text = |side: &str| {
        format!(
            "Quorate will switch {names} over to the {side} cluster where needed, which pauses writes.\n"
        )
    };
    match goal {
        MigrationGoal::Data(side) => switchover_text(side.name()),
        MigrationGoal::Share(percent) => format!(
            "{}The share of the new cluster will change to {percent}%, with {} of health checks after each step.\n",
            if names.is_empty() {
                String::new()
            } else {
                switchover_text("new")
            },
            settings.interval
        ),
    }
}

pub(super) fn status(args: &TrafficStatusArgs) -> Exit {
    let context = read_context(&args.wanted);
    let status = match context.and_then(|it| {
        migration::status(&it, manifest_dir(&args.wanted), &|name| {
            args.wanted.command(name)
        })
        .map_err(fail)
    }) {
        Ok(status) => status,
        Err(exit) => return exit,
    };
    if args.json {
        let text = serde_json::to_string_pretty(&status).expect("a status is plain data");
        terminal::print(&(text + "\n"));
    } else {
        let mut lines = status_lines(&status);
        if !args.full && lines.len() > MAX_LINES {
            let more = count_text(lines.len() - MAX_LINES, "more line");
            lines.truncate(MAX_LINES);
            lines.push(format!("`--full` shows {more}."));
        }
        terminal::print(&lines.iter().map(|it| plain(it) + "\n").collect::<String>());
    }
    if status.problems.is_empty() {
        Exit::Fine
    } else {
        Exit::Changes
    }
}

fn status_lines(status: &MigrationStatus) -> Vec<String> {
    let mut lines = vec![match status.problems.len() {
        0 => "The migration has no problems.".to_owned(),
        count => format!("The migration has {}:", count_text(count, "problem")),
    }];
    lines.extend(status.problems.iter().map(|it| format!("  {it}")));
    let access = |writable: Option<bool>| match writable {
        Some(true) => "writable",
        Some(false) => "read-only",
        None => "unknown",
    };
    for set in &status.data_sets {
        let (old, new) = (access(set.old), access(set.new));
        lines.push(format!(
            "{}: {old} in the old cluster, {new} in the new cluster",
            set.name
        ));
    }
    if !status.listeners.is_empty() {
        lines.push(format!(
            "The share of the new cluster is {}%.",
            status.share
        ));
    }
    let traffic_text = |it: SideTraffic| {
        format!(
            "{}, {}/{} healthy",
            count_text(it.connections as usize, "connection"),
            it.healthy,
            it.servers
        )
    };
    for it in &status.listeners {
        lines.push(format!(
            "  {}: old {}; new {}",
            it.name,
            traffic_text(it.old),
            traffic_text(it.new)
        ));
    }
    lines
}
