//! Reads the objects in a directory or an archive, such as a support bundle, and skips its logs and other files.

use super::{Cause, Stream};
use crate::input::object_files::NOT_RENDERED;
use quorate_kubernetes::{InputFile, Kind, Objects, Unknown, UnknownReason, is_own_file};
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Component, Path};

pub(super) struct Bundle<'a> {
    objects: &'a mut Objects,
    source: InputFile<'a>,
}

impl<'a> Bundle<'a> {
    pub(super) fn new(objects: &'a mut Objects, source: InputFile<'a>) -> Self {
        Self { objects, source }
    }

    /// Reads the files in the order of their paths.
    pub(super) fn read_directory(&mut self, root: &Path) -> Result<(), Cause> {
        let (mut files, mut directories) = (Vec::new(), vec![root.to_owned()]);
        while let Some(directory) = directories.pop() {
            for entry in directory.read_dir()? {
                let entry = entry?;
                let (path, name) = (entry.path(), entry.file_name());
                if let Some((_, command)) = NOT_RENDERED.iter().find(|it| name == it.0) {
                    return Err(Cause::NotRendered(command));
                } else if is_hidden(&name) {
                    continue;
                } else if entry.file_type()?.is_dir() {
                    directories.push(path);
                } else if may_have_objects(&path) || path.is_dir() {
                    files.push(path);
                }
            }
        }
        if files.is_empty() {
            self.skip(self.source.name, "it contains no JSON or YAML file");
        }
        files.sort();
        for path in files {
            let input = if path.is_file() {
                File::open(&path)
            } else {
                Err(io::Error::other("it is not a regular file"))
            };
            self.read_member(path.strip_prefix(root).unwrap_or(&path), input);
        }
        Ok(())
    }

    /// Reads a tar archive without extracting it to disk.
    pub(super) fn read_archive(&mut self, input: impl Read) -> Result<(), Cause> {
        let mut archive = tar::Archive::new(input);
        for entry in archive.entries()? {
            let entry = entry?;
            let path = entry.path()?.into_owned();
            let mut parts = path.components();
            let hidden = parts.any(|it| matches!(it, Component::Normal(name) if is_hidden(name)));
            if entry.header().entry_type().is_file() && may_have_objects(&path) && !hidden {
                self.read_member(&path, Ok(entry));
            }
        }
        // Read to the end, where gzip has its checksum.
        io::copy(&mut archive.into_inner(), &mut io::sink())?;
        Ok(())
    }

    fn read_member(&mut self, path: &Path, input: io::Result<impl Read>) {
        let name = Path::new(self.source.name).join(path).display().to_string();
        let stream = match input.and_then(Stream::new).and_then(Stream::decompressed) {
            Ok(stream) => stream,
            Err(error) => return self.skip(&name, &error.to_string()),
        };
        let text = String::from_utf8_lossy(&stream.head);
        // This is how troubleshoot.sh records that it could not list a kind.
        if let Some(kind) = stem(path).strip_suffix("-errors").and_then(Kind::named) {
            if text.contains('"') {
                self.objects.record_denied(kind);
            }
            return;
        }
        let kind = kind_of(path);
        let has_objects = kind.is_some() || text.lines().any(|it| it.starts_with("kind:"));
        if is_own_file(&stream.head) {
            return self.skip_other_content(&name);
        }
        let file = InputFile {
            name: &name,
            kind,
            ..self.source
        };
        match self.objects.read_file(&file, &mut stream.into_reader()) {
            Ok(()) => {}
            Err(error) if error.is_other_content() && !has_objects => {
                self.skip_other_content(&name)
            }
            Err(error) => self.skip(&name, &error.to_string()),
        }
    }

    fn skip(&mut self, name: &str, cause: &str) {
        let unknown = Unknown::new(UnknownReason::UnreadableFile, name, cause);
        self.objects.add_unknown(unknown);
    }

    fn skip_other_content(&mut self, name: &str) {
        let subject = "files without Kubernetes objects";
        self.objects.add_unknown(Unknown {
            changes_verdict: false,
            ..Unknown::new(UnknownReason::UnreadableFile, subject, name)
        });
    }
}

fn is_hidden(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b".")
}

fn may_have_objects(path: &Path) -> bool {
    let name = path.to_string_lossy().to_lowercase();
    let name = name.trim_end_matches(".gz").trim_end_matches(".txt");
    [".json", ".yaml", ".yml"]
        .iter()
        .any(|it| name.ends_with(it))
        // Sonobuoy lists its tests under `items`, so its results would look like a truncated List.
        && !path.ends_with("sonobuoy_results.yaml")
}

fn stem(path: &Path) -> &str {
    path.file_stem().and_then(OsStr::to_str).unwrap_or_default()
}

/// Infers the kind from a path such as `pods/NAMESPACE.json`, `NAMESPACE/pods.json` or `pod/NAMESPACE/NAME.json`.
pub(super) fn kind_of(path: &Path) -> Option<Kind> {
    let directory = |level| path.ancestors().nth(level)?.file_name()?.to_str();
    // A directory named `namespaces` contains objects of all kinds.
    let directory_kind = |level| Kind::named(directory(level)?).filter(|it| *it != Kind::Namespace);
    let nearest = directory_kind(1).or_else(|| Kind::named(stem(path)));
    nearest.or_else(|| directory_kind(2).filter(|it| it.is_namespaced()))
}
