//! Finds an *opaque* file of an add-on: one that is still encrypted, or is only a placeholder.

use super::object_files::BYTES_MAX;
use flate2::read::GzDecoder;
use quorate_manifest::manifest::{AddonFile, AddonFiles};
use quorate_manifest::opaque::Opaque;
use std::io::Read as _;

/// The maximum nesting of archives: a chart, its dependency, and that dependency's dependency.
const ARCHIVE_DEPTH: usize = 3;

/// Returns the path and kind of the first opaque file that would be installed. `chart` is a local chart's path.
pub(super) fn opaque_file(files: &AddonFiles, chart: &str) -> Option<(String, Opaque)> {
    let mut listed = files.objects.iter().chain(&files.values);
    listed
        .find_map(|it| Some((it.name.clone(), Opaque::of(&it.bytes)?)))
        .or_else(|| in_chart(&files.chart, chart, ARCHIVE_DEPTH))
}

fn in_chart(files: &[AddonFile], chart: &str, depth_left: usize) -> Option<(String, Opaque)> {
    // A file that Helm does not read itself is installed only if a template uses `.Files`.
    let mut helm_files = files.iter().filter(|it| is_read_by_helm(&it.name));
    let uses_files = helm_files.any(|it| String::from_utf8_lossy(&it.bytes).contains(".Files"));
    files.iter().find_map(|AddonFile { name, bytes }| {
        let path = format!("{chart}/{name}").trim_end_matches('/').to_owned();
        let found = if is_read_by_helm(name) {
            Opaque::of(bytes)
        } else if uses_files {
            Opaque::of(bytes).filter(|it| !it.is_expected_at(name))
        } else {
            None
        };
        match found {
            None if is_chart_archive(name) => {
                in_chart(&unpacked(bytes)?, &path, depth_left.checked_sub(1)?)
            }
            found => Some((path, found?)),
        }
    })
}

fn is_chart_archive(name: &str) -> bool {
    name.is_empty() || (name.ends_with(".tgz") && name.rsplit('/').nth(1) == Some("charts"))
}

fn is_read_by_helm(name: &str) -> bool {
    let helm_names = [
        "Chart.yaml",
        "crds",
        "templates",
        "values.schema.json",
        "values.yaml",
    ];
    is_chart_archive(name) || name.split('/').any(|it| helm_names.contains(&it))
}

/// Returns the files of an archive. Reporting a damaged archive is left to Helm.
fn unpacked(bytes: &[u8]) -> Option<Vec<AddonFile>> {
    let mut archive = tar::Archive::new(GzDecoder::new(bytes).take(2 * BYTES_MAX as u64));
    let files = archive.entries().ok()?.map_while(|entry| {
        let (mut entry, mut bytes) = (entry.ok()?, Vec::new());
        entry.read_to_end(&mut bytes).ok()?;
        let name = entry.path().ok()?.display().to_string();
        Some(AddonFile { name, bytes })
    });
    Some(files.collect())
}
