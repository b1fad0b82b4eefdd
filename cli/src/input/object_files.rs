//! Finds and reads the files that `spec.workloadsFrom` names.

use super::file::{FileError, bytes_up_to};
use super::paths::below;
use quorate_kubernetes::{ObjectFile, import};
use quorate_manifest::diagnostic::{Finding, Path as Place};
use quorate_manifest::manifest::{Addon, Manifest, NamespacedSource, WorkloadSource};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

/// The limit for all files together. The objects of large charts have a few megabytes.
pub(super) const ALL_BYTES: usize = 64 << 20;
/// The most files and folders that are looked at.
pub(super) const ENTRIES_MAX: usize = 10_000;

/// Files that mark a folder whose objects a tool has to render first, and the command for that.
pub(super) const NOT_RENDERED: [(&str, &str); 3] = [
    ("Chart.yaml", "helm template"),
    ("kustomization.yaml", "kubectl kustomize"),
    ("kustomization.yml", "kubectl kustomize"),
];

/// A file that a manifest names: one with objects, or one that it extends.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct IncludedFile {
    /// Its path from the manifest.
    pub(crate) name: String,
    /// Its path from the current folder. It is empty for the output of Helm.
    pub(crate) path: String,
    pub(crate) bytes: Vec<u8>,
}

impl IncludedFile {
    /// Whether it exists as a file, unlike the objects that Helm has rendered for an add-on.
    pub(crate) fn is_on_disk(&self) -> bool {
        !self.path.is_empty()
    }
}

/// What messages call the objects of an add-on's chart.
pub(super) fn rendered_name(addon: &Addon) -> String {
    format!("helm template {}", addon.name)
}

/// Why the files with workloads were not read.
#[derive(Debug, thiserror::Error)]
pub(super) enum ObjectFilesError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("these files total more than {} MiB", ALL_BYTES >> 20)]
    TooLarge,
    #[error("{folder} has a {mark}, so its files are not the final objects")]
    NotRendered {
        folder: PathBuf,
        mark: &'static str,
        command: &'static str,
    },
    #[error("{0} cannot be read: {1}")]
    Folder(PathBuf, #[source] io::Error),
    #[error("{0} has more than {ENTRIES_MAX} files")]
    TooMany(PathBuf),
}

impl ObjectFilesError {
    pub(super) fn fix(&self) -> String {
        match self {
            Self::File(_) => "check the path: it is relative to the manifest".to_owned(),
            Self::TooLarge => "list only the files that contain workloads".to_owned(),
            Self::NotRendered {
                folder, command, ..
            } => {
                let folder = folder.display();
                format!("save the output of `{command} {folder}`, and list that file instead")
            }
            Self::Folder(..) => "check its permissions".to_owned(),
            Self::TooMany(_) => "list only the directories that contain workloads".to_owned(),
        }
    }
}

/// Puts the workloads of these files into a manifest that names any.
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
    let (mut named, mut seen) = (Vec::new(), BTreeSet::new());
    for source in &sources {
        let namespace = source.namespace();
        let own = files.iter().filter(|file| {
            let rest = Path::new(&file.name).strip_prefix(source.path());
            rest.is_ok_and(|it| !it.starts_with("..")) && seen.insert((&file.name, namespace))
        });
        named.extend(own.map(|file| ObjectFile {
            name: &file.name,
            namespace,
            bytes: &file.bytes,
        }));
    }
    import(manifest, &named)
}

/// Reads the files of a manifest in this folder. Those of a named folder come in the order of their paths.
pub(super) fn read_all(
    manifest: &Manifest,
    folder: &Path,
) -> Result<Vec<IncludedFile>, Box<Finding>> {
    let (mut files, mut bytes_left) = (Vec::new(), ALL_BYTES);
    for (at, named) in manifest.spec.workloads_from.iter().enumerate() {
        let place = Place::root().field("spec").field("workloadsFrom").index(at);
        let fail = |error: ObjectFilesError| {
            let finding = Finding::error("objects-unreadable", &place, error.to_string());
            Box::new(finding.fix(error.fix()))
        };
        for name in files_below(folder, Path::new(named.path())).map_err(fail)? {
            let path = below(folder, &name);
            let (path, bytes) = bytes_up_to(&path, ALL_BYTES).map_err(|it| fail(it.into()))?;
            let left = bytes_left.checked_sub(bytes.len());
            bytes_left = left.ok_or_else(|| fail(ObjectFilesError::TooLarge))?;
            let name = name.display().to_string();
            files.push(IncludedFile { name, path, bytes });
        }
    }
    Ok(files)
}

/// The file itself, or all JSON and YAML in a folder and below it.
pub(super) fn files_below(base: &Path, named: &Path) -> Result<Vec<PathBuf>, ObjectFilesError> {
    if !base.join(named).is_dir() {
        return Ok(vec![named.to_owned()]);
    }
    let (mut files, mut folders, mut seen) = (Vec::new(), vec![named.to_owned()], 0);
    while let Some(folder) = folders.pop() {
        let path = base.join(&folder);
        if let Some(&(mark, command)) = NOT_RENDERED.iter().find(|it| path.join(it.0).exists()) {
            return Err(ObjectFilesError::NotRendered {
                folder,
                mark,
                command,
            });
        }
        let entries = path
            .read_dir()
            .and_then(Iterator::collect::<Result<Vec<_>, _>>);
        let entries = entries.map_err(|error| ObjectFilesError::Folder(folder.clone(), error))?;
        seen += entries.len();
        if seen > ENTRIES_MAX {
            return Err(ObjectFilesError::TooMany(named.to_owned()));
        }
        for entry in entries {
            let name = folder.join(entry.file_name());
            let ending = name.extension().unwrap_or_default().to_ascii_lowercase();
            if entry.file_name().as_encoded_bytes().starts_with(b".") {
                continue;
            } else if entry.path().is_dir() {
                folders.push(name);
            } else if ["yaml", "yml", "json"].iter().any(|it| ending == *it) {
                files.push(name);
            }
        }
    }
    files.sort();
    Ok(files)
}
