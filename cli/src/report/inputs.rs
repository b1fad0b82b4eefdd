//! Reads the manifests and dumps of a report.

use crate::advised_file::ManifestText;
use crate::args::ReportArgs as Args;
use crate::diagnostics::{self, SeverityCounts};
use crate::existing::{self, Dump};
use crate::exit::Exit;
use crate::input;
use crate::input::measured_data::{MeasuredData, rtt_file};
use crate::terminal;
use quorate_kubernetes::{Objects, are_objects, is_own_file};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::yaml::MAX_BYTES;
use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The parsed input files from the command line.
#[derive(Default)]
pub(super) struct Inputs {
    pub(super) manifests: Vec<(String, Arc<Manifest>)>,
    /// The text of each manifest.
    pub(super) texts: Vec<Option<ManifestText>>,
    pub(super) dumps: Vec<Dump>,
    /// Whether each file is a dump.
    pub(super) is_dump: Vec<bool>,
}

/// Returns whether each file describes its own cluster. Otherwise, the files can be parts of one dump.
pub(super) fn are_separate(args: &Args) -> bool {
    let files = &args.files;
    args.compare
        || args.is_move
        || (files.len() > 1
            && (files.iter().any(|it| is_manifest(it)) || are_different_clusters(files)))
}

/// Returns `false` for a pipe, because a pipe can be read only once.
fn is_manifest(path: &Path) -> bool {
    let mut text = Vec::new();
    let read = |file: std::fs::File| file.take(MAX_BYTES as u64).read_to_end(&mut text);
    if !path.is_file() || std::fs::File::open(path).and_then(read).is_err() {
        return false;
    }
    let is_own_json =
        || String::from_utf8_lossy(&text).contains("\"quorate.dev/v1\"") && !are_objects(&text);
    is_own_file(&text) || is_own_json()
}

/// Returns whether every file has nodes with pods, and no two files have a node in common.
fn are_different_clusters(files: &[PathBuf]) -> bool {
    let mut seen = BTreeSet::new();
    files.iter().all(|it| it.is_file() || it.is_dir())
        && files
            .chunks(1)
            .all(|file| match input::dump(file, Objects::default()) {
                Some((_, Ok(objects))) => {
                    existing::is_running(&objects)
                        && objects.nodes.into_keys().all(|it| seen.insert(it))
                }
                _ => false,
            })
}

/// Returns the data directory if it has measured round-trip times. It may contain only price tables.
pub(super) fn measured_dir(args: &Args) -> Option<&Path> {
    args.data.as_deref().filter(|dir| rtt_file(dir).exists())
}

impl Inputs {
    /// Reads the files, or prints their errors. A manifest that misses its objectives is accepted,
    /// because the report shows by how much.
    pub(super) fn read(args: &Args, can_have_dumps: bool) -> Result<Self, Exit> {
        let (mut inputs, mut invalid) = (Self::default(), Vec::new());
        let measured = MeasuredData::read(measured_dir(args)).unwrap_or_else(|wrong| {
            invalid.push(wrong);
            MeasuredData::default()
        });
        let cluster = args.cluster.as_deref();
        for file in &args.files {
            if can_have_dumps && let Some(dump) = existing::compared_dump(file, args)? {
                inputs.dumps.push(dump);
                inputs.is_dump.push(true);
                continue;
            }
            inputs.is_dump.push(false);
            match input::manifest(file, cluster, &measured, input::ManifestPurpose::Evaluate) {
                Ok(input) => {
                    inputs.texts.push(ManifestText::of(&input.checked, cluster));
                    inputs
                        .manifests
                        .push((file.display().to_string(), Arc::new(input.manifest)));
                }
                Err(checked) => invalid.push(checked),
            }
        }
        if inputs.dumps.is_empty() {
            existing::refuse_dump_flags(&args.files, &args.existing)?;
        }
        if invalid.is_empty() {
            return Ok(inputs);
        }
        let mut text = diagnostics::render(&invalid, terminal::stderr_coloured());
        text.push_str(&format!(
            "no report was made: {}\n",
            SeverityCounts::of(&invalid)
        ));
        terminal::eprint(&text);
        Err(Exit::Failed)
    }
}
