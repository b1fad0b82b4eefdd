//! Lists the local files that a manifest or a scenario refers to. Errors are left to the command that reads them.

use super::addon_files::{ChartScope, chart_files};
use super::bases::load_files;
use super::file::read;
use super::paths::directory;
use super::scenario::references;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::document;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// The fields of a manifest that can name a local file.
const FILE_FIELDS: [&str; 8] = [
    "ca",
    "file",
    "files",
    "from",
    "manifest",
    "path",
    "valuesFiles",
    "workloadsFrom",
];

/// Returns `file` and the paths that it refers to, directly or indirectly. Some of them may not exist.
pub(crate) fn named_files(file: &Path, cluster: Option<&str>) -> Vec<PathBuf> {
    let scenario =
        read_regular(file).and_then(|(_, bytes)| document::read::<Scenario>(&bytes, &[]).ok());
    let manifests = scenario.iter().flat_map(|it| references(&it.value));
    let mut files = vec![file.to_owned()];
    files.extend(manifests.map(|(_, path)| directory(file).join(path)));
    let indirect = files.iter().flat_map(|it| files_of_manifest(it, cluster));
    [indirect.collect(), files].concat()
}

/// Reads a regular file. Pipes are skipped, because they can be read only once.
fn read_regular(file: &Path) -> Option<(String, Vec<u8>)> {
    file.is_file().then(|| read(file).ok())?
}

fn files_of_manifest(file: &Path, cluster: Option<&str>) -> Vec<PathBuf> {
    let Some((name, bytes)) = read_regular(file) else {
        return Vec::new();
    };
    let (loaded, bases) = load_files(&name, &bytes, cluster);
    let mut files: Vec<PathBuf> = bases.into_iter().map(|it| it.path.into()).collect();
    let Some(manifest) = loaded.manifest else {
        return files;
    };
    let (spec, dir) = (manifest.spec, directory(file));
    let environment = spec
        .standbys
        .as_ref()
        .map(|it| format!("{}/environment", it.home));
    for path in paths_in(&json!(spec), false)
        .into_iter()
        .chain(environment.as_deref())
    {
        // Some fields are relative to the manifest, and others to the current directory.
        let in_home = std::env::home_dir().zip(path.strip_prefix("~/"));
        let candidates = [dir.join(path), path.into()]
            .into_iter()
            .chain(in_home.map(|(home, rest)| home.join(rest)));
        files.extend(candidates.filter(|it| it.is_file()));
    }
    for chart in spec
        .addons
        .iter()
        .filter_map(|it| it.chart.as_ref()?.path.as_ref())
    {
        let chart = dir.join(chart);
        files.extend(
            chart_files(&chart, ChartScope::All)
                .or_else(|_| chart_files(&chart, ChartScope::Loaded))
                .iter()
                .flatten()
                .map(|it| chart.join(it)),
        );
    }
    files
}

/// Returns the strings of all [`FILE_FIELDS`] in `value`. `is_path` is true if `value` itself is such a field.
fn paths_in(value: &Value, is_path: bool) -> Vec<&str> {
    match value {
        Value::String(path) if is_path => vec![path],
        Value::Array(items) => items.iter().flat_map(|it| paths_in(it, is_path)).collect(),
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, it)| paths_in(it, FILE_FIELDS.contains(&name.as_str())))
            .collect(),
        _ => Vec::new(),
    }
}
