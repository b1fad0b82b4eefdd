//! Reads the files of `spec.addons`, and computes the digest of each add-on.

use super::file::{FileError, bytes_up_to};
use super::helm_ignore::is_ignored;
use super::object_files::{BYTES_MAX, ENTRIES_MAX, ObjectFilesError, files_below};
use super::opaque_files::opaque_file;
use super::paths::resolve;
use quorate_kubernetes::{ObjectId, ReadError, whole_objects};
use quorate_manifest::diagnostic::{Finding, Path as Place, Severity};
use quorate_manifest::manifest::{Addon, AddonContent, AddonFile, AddonFiles, Manifest};
use quorate_manifest::opaque::Opaque;
use quorate_model::graph::builtin::release_file;
use serde_json::json;
use sha2::{Digest as _, Sha256};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const HELM_IGNORE: &str = ".helmignore";

/// Why the files of an add-on cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum AddonFilesError {
    #[error(transparent)]
    Files(#[from] ObjectFilesError),
    #[error("{0}: {1}")]
    Objects(String, #[source] ReadError),
    #[error("its files contain no Kubernetes objects")]
    Empty,
    #[error("its files contain the {0} twice")]
    Duplicate(String),
    #[error("{0} has no Chart.yaml")]
    NoChart(PathBuf),
    #[error("`files` contains a URL, and Quorate reads only local files")]
    Url,
    #[error("{0} {1}")]
    Opaque(String, Opaque),
    #[error("the values file {0} does not exist")]
    NoValues(String),
}

/// Which files of a chart directory are read.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum ChartScope {
    /// The files that Helm loads.
    Loaded,
    /// All files, including those that Helm ignores.
    All,
}

impl From<FileError> for AddonFilesError {
    fn from(error: FileError) -> Self {
        Self::Files(error.into())
    }
}

pub(super) fn addon_path(at: usize) -> Place {
    Place::root().field("spec").field("addons").index(at)
}

/// Sets each add-on's content and digest. Inline values move into the content, so that they are never stored. Returns a
/// finding for each add-on that cannot be installed: only a warning for a missing secret file, which is common in CI.
pub(super) fn read_addons(manifest: &mut Manifest, dir: &Path) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (at, addon) in manifest.spec.addons.iter_mut().enumerate() {
        if let Err(error) = read_addon(addon, dir) {
            let message = format!("the add-on {} cannot be installed: {error}", addon.name);
            let (severity, fix) = match &error {
                AddonFilesError::Files(error) => (Severity::Error, error.fix()),
                AddonFilesError::Opaque(..) | AddonFilesError::NoValues(_) => (
                    Severity::Warning,
                    "provide the plain file before you run `quorate apply`".to_owned(),
                ),
                _ => (
                    Severity::Error,
                    "fix the file, or list only files that contain Kubernetes objects".to_owned(),
                ),
            };
            let finding = Finding::error("objects-unreadable", &addon_path(at), message).fix(fix);
            findings.push(Finding {
                severity,
                ..finding
            });
            addon.content = AddonContent::Unusable(error.to_string());
        }
        addon.values.clear();
    }
    findings
}

fn read_addon(addon: &mut Addon, dir: &Path) -> Result<(), AddonFilesError> {
    let files = files_of(addon, dir, ChartScope::Loaded)?;
    let chart = addon.chart.as_ref().and_then(|it| it.path.as_deref());
    if let Some((path, opaque)) = opaque_file(&files, chart.unwrap_or_default()) {
        return Err(AddonFilesError::Opaque(path, opaque));
    }
    let mut ids: Vec<ObjectId> = Vec::new();
    for file in &files.objects {
        let objects = whole_objects(&file.bytes);
        for object in objects.map_err(|it| AddonFilesError::Objects(file.name.clone(), it))? {
            let id = ObjectId::of(&object, addon.namespace());
            // Applying the second copy of an object would remove the fields of the first.
            if ids.contains(&id) {
                return Err(AddonFilesError::Duplicate(id.to_string()));
            }
            ids.push(id);
        }
    }
    if ids.is_empty() && addon.chart.is_none() {
        return Err(AddonFilesError::Empty);
    }
    addon.objects = ids.iter().map(ToString::to_string).collect();
    addon.digest = Some(digest(addon, &files));
    addon.legacy_digest = legacy_digest(addon, dir, &files);
    addon.content = AddonContent::Read(Arc::new(files));
    Ok(())
}

/// Computes [`Addon::legacy_digest`].
fn legacy_digest(addon: &Addon, dir: &Path, loaded: &AddonFiles) -> Option<String> {
    let chart = dir.join(addon.chart.as_ref()?.path.as_ref()?);
    let all_files = chart_files(&chart, ChartScope::All).ok()?;
    // Reading a pipe would block.
    if all_files.len() == loaded.chart.len() || all_files.iter().any(|it| !chart.join(it).is_file())
    {
        return None;
    }
    Some(digest(addon, &files_of(addon, dir, ChartScope::All).ok()?))
}

/// Sets the digest of each built-in add-on that names a file.
pub(super) fn digest_builtins(manifest: &mut Manifest) {
    let Some(kubernetes) = &mut manifest.spec.kubernetes else {
        return;
    };
    let builtins = [
        &mut kubernetes.network_policy,
        &mut kubernetes.local_storage,
        &mut kubernetes.metrics_server,
    ];
    for settings in builtins.into_iter().flatten() {
        settings.digest = settings.manifest.as_deref().and_then(file_digest);
        settings.unreadable = settings.manifest.is_some() && settings.digest.is_none();
    }
}

fn file_digest(path: &str) -> Option<String> {
    let path = Path::new(path);
    if !path.is_file() {
        return None;
    }
    let (_, bytes) = bytes_up_to(path, BYTES_MAX).ok()?;
    Some(format!("{:x}", Sha256::digest(bytes))[..16].to_owned())
}

/// Returns the concatenated digests, which change whenever a file of an add-on changes.
pub(super) fn digests(manifest: &Manifest, dir: &Path) -> String {
    let addons = manifest.spec.addons.iter();
    let builtins = manifest.spec.builtins();
    addons
        .filter_map(|it| Some(digest(it, &files_of(it, dir, ChartScope::Loaded).ok()?)))
        .chain(builtins.filter_map(|it| file_digest(release_file(manifest, it)?)))
        .collect()
}

/// Hashes an add-on's settings and files. Moving a file does not change the digest, except within a chart.
fn digest(addon: &Addon, files: &AddonFiles) -> String {
    let remote = addon.chart.as_ref().filter(|it| it.path.is_none());
    let names: Vec<&str> = files.chart.iter().map(|it| it.name.as_str()).collect();
    let mut hash = Sha256::new();
    hash.update(json!([addon.namespace(), remote, addon.prune, names]).to_string());
    for file in files
        .objects
        .iter()
        .chain(&files.chart)
        .chain(&files.values)
    {
        hash.update(Sha256::digest(&file.bytes));
    }
    format!("{:x}", hash.finalize())[..16].to_owned()
}

fn files_of(addon: &Addon, dir: &Path, scope: ChartScope) -> Result<AddonFiles, AddonFilesError> {
    let mut bytes_left = BYTES_MAX;
    let mut read = |path: &Path, name: &Path| -> Result<AddonFile, AddonFilesError> {
        let (_, bytes) = bytes_up_to(&resolve(dir, path), BYTES_MAX)?;
        bytes_left = bytes_left
            .checked_sub(bytes.len())
            .ok_or(ObjectFilesError::TooLarge)?;
        let name = name.display().to_string();
        Ok(AddonFile { name, bytes })
    };
    let mut files = AddonFiles::default();
    for listed_path in &addon.files {
        if listed_path.contains("://") {
            return Err(AddonFilesError::Url);
        }
        for path in files_below(dir, Path::new(listed_path))? {
            if files.objects.iter().all(|it| Path::new(&it.name) != path) {
                files.objects.push(read(&path, &path)?);
            }
        }
    }
    let chart = addon.chart.as_ref().and_then(|it| it.path.as_deref());
    match chart.map(Path::new) {
        Some(chart) if dir.join(chart).is_dir() => {
            for name in chart_files(&dir.join(chart), scope)? {
                files.chart.push(read(&chart.join(&name), &name)?);
            }
        }
        Some(archive) => files.chart.push(read(archive, Path::new(""))?),
        None => {}
    }
    for path in addon.values_files.iter().map(Path::new) {
        if resolve(dir, path).try_exists().is_ok_and(|exists| !exists) && path != Path::new("-") {
            return Err(AddonFilesError::NoValues(path.display().to_string()));
        }
        files.values.push(read(path, path)?);
    }
    if !addon.values.is_empty() {
        let (name, bytes) = (
            "values".to_owned(),
            json!(addon.values).to_string().into_bytes(),
        );
        files.values.push(AddonFile { name, bytes });
    }
    Ok(files)
}

/// Returns the sorted paths of a chart's files. Hidden top-level directories, such as `.git`, are excluded.
pub(super) fn chart_files(
    chart: &Path,
    scope: ChartScope,
) -> Result<Vec<PathBuf>, AddonFilesError> {
    if !chart.join("Chart.yaml").exists() {
        return Err(AddonFilesError::NoChart(chart.to_owned()));
    }
    let rules = match chart.join(HELM_IGNORE) {
        path if path.exists() => bytes_up_to(&path, BYTES_MAX)?.1,
        _ => Vec::new(),
    };
    let rules = String::from_utf8_lossy(&rules);
    let (mut files, mut dirs, mut visited) = (Vec::new(), vec![PathBuf::new()], 0);
    while let Some(dir) = dirs.pop() {
        let unreadable = |error| ObjectFilesError::Directory(chart.join(&dir), error);
        for entry in chart.join(&dir).read_dir().map_err(unreadable)? {
            let name = dir.join(entry.map_err(unreadable)?.file_name());
            let (path, is_directory) = (name.to_string_lossy(), chart.join(&name).is_dir());
            // Always pass `.helmignore` to Helm, so that it reports errors in the rules.
            if scope == ChartScope::Loaded
                && path != HELM_IGNORE
                && is_ignored(&rules, &path, is_directory)
            {
                continue;
            }
            visited += 1;
            if visited > ENTRIES_MAX {
                return Err(ObjectFilesError::TooMany(chart.to_owned()).into());
            } else if !is_directory {
                files.push(name);
            } else if !name.as_os_str().as_encoded_bytes().starts_with(b".") {
                dirs.push(name);
            }
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests;
