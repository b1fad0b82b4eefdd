//! Reads the manifest for a command, and prints its errors and warnings.

use crate::args::ClusterArgs;
use crate::diagnostics::{self, RepeatedFinding};
use crate::exit::Exit;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, CheckedInput, ManifestPurpose};
use crate::terminal;
use quorate_chaos::results::shell_word;
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::Manifest;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// A manifest's warnings, one line per finding code. Dropping this value prints any that are still unprinted.
#[derive(Debug, Default)]
pub(crate) struct ManifestWarnings {
    text: String,
    is_printed: AtomicBool,
}

impl ManifestWarnings {
    /// Prints the warnings to stderr, at most once.
    pub(crate) fn print(&self) {
        if !self.is_printed.swap(true, Relaxed) {
            terminal::eprint(&self.text);
        }
    }
}

impl Drop for ManifestWarnings {
    fn drop(&mut self) {
        self.print();
    }
}

/// Reads the manifest that the command line names.
pub(crate) fn read_manifest_of(args: &ClusterArgs) -> Result<Arc<Manifest>, Exit> {
    let (cluster, data) = (args.cluster.as_deref(), args.live.data.as_deref());
    read_manifest(&args.file, cluster, data)
}

/// Like [`read_manifest_of`], but prints nothing, for a command that reads the manifest again. `None` if it has errors.
#[cfg(all(feature = "live", feature = "reports"))]
pub(crate) fn read_manifest_quietly(args: &ClusterArgs) -> Option<Arc<Manifest>> {
    quorate_operations::secrets::set_manifest_file(&args.file, &[]);
    let data = MeasuredData::read(args.live.data.as_deref()).ok()?;
    let input = input::manifest(
        &args.file,
        args.cluster.as_deref(),
        &data,
        ManifestPurpose::Build,
    );
    Some(Arc::new(input.ok()?.manifest))
}

/// Reads a manifest and prints its errors and warnings. Only `quorate check` prints notes.
pub(crate) fn read_manifest(
    file: &Path,
    cluster: Option<&str>,
    data: Option<&Path>,
) -> Result<Arc<Manifest>, Exit> {
    read_manifest_for(file, cluster, data, ManifestPurpose::Build)
}

/// Like [`read_manifest`], for a purpose other than building the cluster.
pub(crate) fn read_manifest_for(
    file: &Path,
    cluster: Option<&str>,
    data: Option<&Path>,
    purpose: ManifestPurpose,
) -> Result<Arc<Manifest>, Exit> {
    let (manifest, warnings) = read(file, cluster, data, purpose)?;
    warnings.print();
    Ok(manifest)
}

/// Reads a manifest for a command that prints its verdict before the warnings.
pub(crate) fn read_manifest_and_warnings(
    file: &Path,
    cluster: Option<&str>,
    data: Option<&Path>,
) -> Result<(Arc<Manifest>, ManifestWarnings), Exit> {
    read(file, cluster, data, ManifestPurpose::Build)
}

fn read(
    file: &Path,
    cluster: Option<&str>,
    data: Option<&Path>,
    purpose: ManifestPurpose,
) -> Result<(Arc<Manifest>, ManifestWarnings), Exit> {
    let coloured = terminal::stderr_coloured();
    let report_errors = |checked: CheckedInput| {
        terminal::eprint(&diagnostics::render(&[checked], coloured));
        Exit::Failed
    };
    let data = MeasuredData::read(data).map_err(report_errors)?;
    let input = input::manifest(file, cluster, &data, purpose).map_err(report_errors)?;
    #[cfg(feature = "live")]
    quorate_operations::secrets::set_manifest_file(file, &input.checked.bytes);
    let files = input.checked.by_file();
    let mut warnings = RepeatedFinding::all(&files);
    warnings.retain(|one| one.severity() == Severity::Warning);
    let mut text: String = warnings.iter().map(RepeatedFinding::line).collect();
    if !text.is_empty() {
        let mut arguments = shell_word(&file.to_string_lossy());
        for (flag, value) in [("cluster", cluster), ("data", data.directory().as_deref())] {
            arguments.extend(value.map(|it| format!(" --{flag} {}", shell_word(it))));
        }
        text += &format!("For details, run `quorate check {arguments}`.\n");
    }
    let is_printed = AtomicBool::new(false);
    Ok((
        Arc::new(input.manifest),
        ManifestWarnings { text, is_printed },
    ))
}
