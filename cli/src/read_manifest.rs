//! Reads the manifest for a command, and prints its errors and warnings.

use crate::args::ClusterArgs;
use crate::diagnostics;
use crate::exit::Exit;
use crate::input::{self, CheckedInput, ManifestPurpose};
use crate::measured_data::MeasuredData;
use crate::terminal;
use quorate_engine::diagnostic::Severity;
use quorate_engine::manifest::Manifest;
use std::path::Path;
use std::sync::Arc;

/// Reads the manifest that the command line names.
pub(crate) fn read_manifest_of(args: &ClusterArgs) -> Result<Arc<Manifest>, Exit> {
    let (cluster, data) = (args.cluster.as_deref(), args.live.data.as_deref());
    read_manifest(&args.file, cluster, data)
}

/// The same without output, for a command that reads the manifest again. None if it has errors.
#[cfg(all(feature = "live", feature = "reports"))]
pub(crate) fn read_manifest_quietly(args: &ClusterArgs) -> Option<Arc<Manifest>> {
    let data = MeasuredData::read(args.live.data.as_deref()).ok()?;
    let input = input::manifest(
        &args.file,
        args.cluster.as_deref(),
        &data,
        ManifestPurpose::Build,
    );
    Some(Arc::new(input.ok()?.manifest))
}

/// Reads a manifest and prints its errors and warnings. Notes are for `quorate check`.
pub(crate) fn read_manifest(
    file: &Path,
    cluster: Option<&str>,
    data: Option<&Path>,
) -> Result<Arc<Manifest>, Exit> {
    read_manifest_for(file, (cluster, data), ManifestPurpose::Build)
}

/// The same for another purpose than to build the cluster.
pub(crate) fn read_manifest_for(
    file: &Path,
    (cluster, data): (Option<&str>, Option<&Path>),
    purpose: ManifestPurpose,
) -> Result<Arc<Manifest>, Exit> {
    let coloured = terminal::stderr_coloured();
    let failed = |checked: CheckedInput| {
        terminal::eprint(&diagnostics::rendered(&[checked], coloured));
        Exit::Failed
    };
    let data = MeasuredData::read(data).map_err(failed)?;
    let mut input = input::manifest(file, cluster, &data, purpose).map_err(failed)?;
    let diagnostics = &mut input.checked.diagnostics;
    diagnostics.retain(|one| one.finding.severity != Severity::Note);
    terminal::eprint(&diagnostics::rendered(&[input.checked], coloured));
    Ok(Arc::new(input.manifest))
}
