//! `quorate check`: validates files, and reports all errors in all of them.

mod directory;
mod summary;

use crate::args::CheckArgs;
use crate::diagnostics::{self, SeverityCounts};
use crate::exit::Exit;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, CheckedInput};
use crate::terminal;
use directory::DirectoryFiles;
use quorate_kubernetes::UNKNOWN_CODES;
use quorate_manifest::diagnostic::{Diagnostic, Finding, Path as Place};
use quorate_manifest::text::count_text;
use quorate_manifest::text::plain;
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

#[derive(Serialize)]
struct CheckReport<'a> {
    files: Vec<CheckedFile<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    skipped: Vec<String>,
    /// The messages of the diagnostics about input that is not understood.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unknown: Vec<&'a str>,
    #[serde(flatten)]
    counts: SeverityCounts,
}

#[derive(Serialize)]
struct CheckedFile<'a> {
    file: &'a str,
    diagnostics: &'a [Diagnostic],
}

/// Validates files and prints the diagnostics.
pub(crate) fn run(args: &CheckArgs) -> Exit {
    let (checked, skipped) = check_all(args);
    let counts = SeverityCounts::of(&checked);
    let by_file: Vec<_> = checked.iter().flat_map(CheckedInput::by_file).collect();
    let findings = by_file
        .iter()
        .flat_map(|it| &it.diagnostics)
        .map(|it| &it.finding);
    let unknown = findings.filter(|it| UNKNOWN_CODES.contains(&it.code));
    let unknown: Vec<&str> = unknown.map(|it| it.message.as_str()).collect();
    let exit = match counts.errors {
        0 if args.fail_on_unknown && !unknown.is_empty() => Exit::Invalid,
        0 => Exit::Fine,
        _ => Exit::Failed,
    };
    if args.json {
        let files = by_file.iter().map(|one| CheckedFile {
            file: &one.name,
            diagnostics: &one.diagnostics,
        });
        let report = CheckReport {
            files: files.collect(),
            skipped,
            unknown,
            counts,
        };
        let text = serde_json::to_string_pretty(&report).expect("a report is plain data");
        terminal::print(&format!("{text}\n"));
    } else {
        let mut verdict = verdict_text(exit, checked.len(), counts, skipped.len());
        if !unknown.is_empty() {
            let parts = count_text(unknown.len(), "part");
            verdict += &format!("Simulations and reports do not cover {parts} of the input.\n");
        }
        let (hints, coloured) = (hints(args, &checked), terminal::stdout_coloured());
        terminal::print(&if args.full {
            let mut text = verdict + "\n" + &diagnostics::render(&checked, coloured);
            text.extend(hints);
            text.extend(skipped.iter().map(|it| format!("skipped: {}\n", plain(it))));
            format!("{}\n", text.trim_end())
        } else {
            summary::render(&verdict, &by_file, &hints, coloured)
        });
    }
    exit
}

fn verdict_text(exit: Exit, files: usize, counts: SeverityCounts, skipped: usize) -> String {
    let result = if exit == Exit::Fine {
        "passed"
    } else {
        "failed"
    };
    let mut text = format!(
        "Validation {result}. {} checked: {counts}.\n",
        count_text(files, "file")
    );
    if skipped > 0 {
        text += &format!(
            "Skipped {} (hidden, or not a manifest, scenario or DNS file); --full lists them.\n",
            count_text(skipped, "path")
        );
    }
    text
}

/// Returns the checked files with their diagnostics, and the directory entries that were skipped.
fn check_all(args: &CheckArgs) -> (Vec<CheckedInput>, Vec<String>) {
    let mut checked: Vec<CheckedInput> = Vec::new();
    let data = MeasuredData::read(args.data.as_deref()).unwrap_or_else(|bad| {
        checked.push(bad);
        MeasuredData::default()
    });
    let check = |file: &Path| {
        let found = input::check(file, args.cluster.as_deref(), &data).into_iter();
        #[cfg(feature = "live")]
        let found = found.map(|one| recheck_if_dns_file(file, one));
        Vec::from_iter(found)
    };
    let (mut referenced, mut skipped_paths) = (Vec::new(), Vec::new());
    for path in &args.files {
        if path.as_os_str() == "-" || !path.is_dir() {
            checked.extend(check(path));
            continue;
        }
        let files = DirectoryFiles::below(path);
        if files.to_check.is_empty() {
            checked.push(nothing_to_check(path));
        }
        for file in &files.to_check {
            // A scenario's manifest may miss its objectives, so the manifest's own, stricter check comes first.
            for one in check(file) {
                if one.name == file.to_string_lossy() {
                    checked.push(one)
                } else {
                    referenced.push(one)
                }
            }
        }
        skipped_paths.extend(files.other);
    }
    checked.extend(referenced);
    // Show a shared manifest's diagnostics once, unless it has errors under one path and none under another.
    let (mut names, mut seen) = (BTreeSet::new(), BTreeSet::new());
    checked.retain(|one| {
        names.insert(one.name.clone()) && seen.insert((canonical(&one.name), one.has_errors()))
    });
    let parts = checked
        .iter()
        .flat_map(|one| one.bases.iter().chain(&one.included));
    let read_paths: BTreeSet<PathBuf> = parts
        .map(|it| &it.path)
        .chain(&names)
        .map(canonical)
        .collect();
    skipped_paths.retain(|path| !read_paths.contains(&canonical(path)));
    let skipped = skipped_paths.iter().map(|path| path.display().to_string());
    (checked, skipped.collect())
}

/// Returns the canonical path, or `path` itself if it cannot be resolved.
fn canonical(path: impl AsRef<Path>) -> PathBuf {
    let path = path.as_ref();
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

fn nothing_to_check(directory: &Path) -> CheckedInput {
    let name = directory.display().to_string();
    let message = format!("the directory {name} contains no manifest, scenario or DNS file");
    let finding = Finding::error("not-a-manifest", &Place::root(), message);
    CheckedInput::failed(
        name,
        finding.fix("check the path, or create a manifest with `quorate init`"),
    )
}

/// Returns hints about features that would help the manifests named on the command line.
fn hints(args: &CheckArgs, checked: &[CheckedInput]) -> Vec<String> {
    let is_named = |one: &CheckedInput| args.files.iter().any(|it| it.as_os_str() == &*one.name);
    let mut lines = Vec::new();
    for one in checked.iter().filter(|it| is_named(it) && !it.has_errors()) {
        let loaded = one.load(args.cluster.as_deref());
        // Claudie's format cannot express these fields.
        if loaded.document().is_none() {
            continue;
        }
        let hints = [
            quorate_validate::failover_hint,
            quorate_validate::volumes_hint,
            quorate_validate::locality_hint,
        ];
        let hints = hints
            .iter()
            .filter_map(|hint| hint(loaded.manifest.as_ref()?));
        lines.extend(hints.map(|hint| format!("hint: {}: {hint}\n", plain(&one.name))));
    }
    lines
}

/// If a file that failed as a manifest is a DNS file, replaces its diagnostics with those of the DNS file check. A file
/// that a scenario refers to must be a manifest, so it keeps its diagnostics.
#[cfg(feature = "live")]
fn recheck_if_dns_file(named_path: &Path, mut checked: CheckedInput) -> CheckedInput {
    let is_named =
        checked.name == input::STDIN_NAME || checked.name == named_path.display().to_string();
    if is_named && checked.has_errors() && quorate_name_server::config::is_config(&checked.bytes) {
        let loaded = quorate_name_server::config::load(&checked.bytes);
        checked.diagnostics = loaded.err().unwrap_or_default();
    }
    checked
}
