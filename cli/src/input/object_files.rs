//! Finds and reads the files that `spec.workloadsFrom` names.

use super::file::{FileError, bytes_up_to};
use super::paths::resolve;
use quorate_kubernetes::{ObjectFile, import};
use quorate_manifest::diagnostic::{Finding, Path as Place};
use quorate_manifest::manifest::{Addon, Manifest, NamespacedSource, WorkloadSource};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

/// The total size limit of all files. The objects of a large chart take a few megabytes.
pub(super) const BYTES_MAX: usize = 64 << 20;
/// The maximum number of files and directories that are examined.
pub(super) const ENTRIES_MAX: usize = 10_000;

/// Files that mark a directory whose objects must be rendered first, each with the command that renders them.
pub(super) const NOT_RENDERED: [(&str, &str); 3] = [
    ("Chart.yaml", "helm template"),
    ("kustomization.yaml", "kubectl kustomize"),
    ("kustomization.yml", "kubectl kustomize"),
];

/// A file that a manifest refers to: a file with objects, or a base file that it extends.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct IncludedFile {
    /// The path relative to the manifest.
    pub(crate) name: String,
    /// The path relative to the current directory. It is empty for the output of Helm.
    pub(crate) path: String,
    pub(crate) bytes: Vec<u8>,
}

impl IncludedFile {
    /// Whether it exists as a file, unlike the objects that Helm has rendered for an add-on.
    pub(crate) fn is_on_disk(&self) -> bool {
        !self.path.is_empty()
    }
}

/// Returns the name that messages use for the rendered objects of an add-on's chart.
pub(super) fn rendered_name(addon: &Addon) -> String {
    format!("helm template {}", addon.name)
}

/// Why the files with workloads could not be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum ObjectFilesError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("these files total more than {} MiB", BYTES_MAX >> 20)]
    TooLarge,
    #[error("{dir} has a {marker}, so its files are not the final objects")]
    NotRendered {
        dir: PathBuf,
        marker: &'static str,
        command: &'static str,
    },
    #[error("{0} cannot be read: {1}")]
    Directory(PathBuf, #[source] io::Error),
    #[error("{0} has more than {ENTRIES_MAX} files")]
    TooMany(PathBuf),
}

impl ObjectFilesError {
    pub(super) fn fix(&self) -> String {
        match self {
            Self::File(_) => "check the path: it is relative to the manifest".to_owned(),
            Self::TooLarge => "list only the files that contain workloads".to_owned(),
            Self::NotRendered { dir, command, .. } => {
                let dir = dir.display();
                format!("save the output of `{command} {dir}`, and list that file instead")
            }
            Self::Directory(..) => "check its permissions".to_owned(),
            Self::TooMany(_) => "list only the directories that contain workloads".to_owned(),
        }
    }
}

/// Imports the workloads of these files into a manifest, if it has `workloadsFrom` or add-ons.
pub(crate) fn include(manifest: &mut Manifest, files: &[IncludedFile]) -> Vec<Finding> {
    let mut sources = manifest.spec.workloads_from.clone();
    for addon in &manifest.spec.addons {
        for path in addon.files.iter().cloned().chain([rendered_name(addon)]) {
            let namespace = addon.namespace.clone();
            sources.push(WorkloadSource::Namespaced(NamespacedSource {
                path,
                namespace,
            }));
        }
    }
    if sources.is_empty() {
        return Vec::new();
    }
    let (mut object_files, mut seen) = (Vec::new(), BTreeSet::new());
    for source in &sources {
        let namespace = source.namespace();
        let matching = files.iter().filter(|file| {
            let relative = Path::new(&file.name).strip_prefix(source.path());
            relative.is_ok_and(|it| !it.starts_with("..")) && seen.insert((&file.name, namespace))
        });
        object_files.extend(matching.map(|file| ObjectFile {
            name: &file.name,
            namespace,
            bytes: &file.bytes,
        }));
    }
    import(manifest, &object_files)
}

/// Reads the `workloadsFrom` files of a manifest in `dir`. The files of a listed directory are sorted by path.
pub(super) fn read_all(manifest: &Manifest, dir: &Path) -> Result<Vec<IncludedFile>, Box<Finding>> {
    let (mut files, mut bytes_left) = (Vec::new(), BYTES_MAX);
    for (at, source) in manifest.spec.workloads_from.iter().enumerate() {
        let place = Place::root().field("spec").field("workloadsFrom").index(at);
        let fail = |error: ObjectFilesError| {
            let finding = Finding::error("objects-unreadable", &place, error.to_string());
            Box::new(finding.fix(error.fix()))
        };
        for name in files_below(dir, Path::new(source.path())).map_err(fail)? {
            let path = resolve(dir, &name);
            let (path, bytes) = bytes_up_to(&path, BYTES_MAX).map_err(|it| fail(it.into()))?;
            let left = bytes_left.checked_sub(bytes.len());
            bytes_left = left.ok_or_else(|| fail(ObjectFilesError::TooLarge))?;
            let name = name.display().to_string();
            files.push(IncludedFile { name, path, bytes });
        }
    }
    Ok(files)
}

/// Returns the file itself, or all JSON and YAML files in a directory and its subdirectories.
pub(super) fn files_below(base: &Path, start: &Path) -> Result<Vec<PathBuf>, ObjectFilesError> {
    if !base.join(start).is_dir() {
        return Ok(vec![start.to_owned()]);
    }
    let (mut files, mut dirs, mut visited) = (Vec::new(), vec![start.to_owned()], 0);
    while let Some(dir) = dirs.pop() {
        let path = base.join(&dir);
        if let Some(&(marker, command)) = NOT_RENDERED.iter().find(|it| path.join(it.0).exists()) {
            return Err(ObjectFilesError::NotRendered {
                dir,
                marker,
                command,
            });
        }
        let entries = path
            .read_dir()
            .and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let entries = entries.map_err(|error| ObjectFilesError::Directory(dir.clone(), error))?;
        visited += entries.len();
        if visited > ENTRIES_MAX {
            return Err(ObjectFilesError::TooMany(start.to_owned()));
        }
        for entry in entries {
            let name = dir.join(entry.file_name());
            let extension = name.extension().unwrap_or_default().to_ascii_lowercase();
            if entry.file_name().as_encoded_bytes().starts_with(b".") {
                continue;
            } else if entry.path().is_dir() {
                dirs.push(name);
            } else if ["yaml", "yml", "json"].iter().any(|it| extension == *it) {
                files.push(name);
            }
        }
    }
    files.sort();
    Ok(files)
}
