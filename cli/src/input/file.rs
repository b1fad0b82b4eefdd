//! Reads files and the standard input.
//!
//! Every file has a size limit, so that a very large or endless file cannot exhaust the memory.

use super::CheckedInput;
use quorate_manifest::diagnostic::{Finding, Path as Place};
use quorate_manifest::text::to_utf8;
use quorate_manifest::yaml;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

/// The file name that means the standard input.
const STDIN: &str = "-";

/// The name of the standard input in messages.
pub(crate) const STDIN_NAME: &str = "(standard input)";

/// Bytes that were read from pipes to detect their format. They are kept because a pipe can be read only once.
static PIPE_HEADS: Mutex<BTreeMap<PathBuf, Vec<u8>>> = Mutex::new(BTreeMap::new());

/// Why a file could not be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    #[error("{name} is larger than {} MiB", .limit >> 20)]
    TooLarge { name: String, limit: usize },
    #[error("{name} cannot be read: {source}")]
    Unreadable { name: String, source: io::Error },
}

/// Stores the first bytes of a pipe for its next reader.
pub(super) fn put_back(file: &Path, bytes: Vec<u8>) {
    let mut buffers = PIPE_HEADS.lock().expect("no thread panics with the lock");
    buffers.entry(file.to_owned()).or_default().extend(bytes);
}

/// Reads a manifest, a scenario or another file with the same size limit.
pub(super) fn read(file: &Path) -> Result<(String, Vec<u8>), CheckedInput> {
    let (name, bytes) = read_up_to(file, yaml::MAX_BYTES)?;
    // The author of a pull request could replace the manifest with a link to any file of the CI job.
    let text = String::from_utf8_lossy(&bytes);
    let has_api_version = ["quorate.dev/v", "claudie.io/v"]
        .iter()
        .any(|it| text.contains(it));
    let mut dirs = file.ancestors().skip(1).filter(|it| it.is_relative());
    let parent = file.parent().unwrap_or(file);
    let escapes = |dir| super::paths::is_out_of_bounds(dir, file);
    let is_link = || file.ancestors().any(Path::is_symlink);
    if !has_api_version && is_link() && (escapes(parent) || dirs.any(escapes)) {
        let message = format!(
            "{name} is a link to a file outside the Git repository, which is not a manifest"
        );
        let finding = Finding::error("not-a-manifest", &Place::root(), message);
        return Err(CheckedInput::failed(
            name,
            finding.fix("give the path of the manifest itself"),
        ));
    }
    Ok((name, bytes))
}

/// Reads a file whose errors are shown as findings.
pub(super) fn read_up_to(file: &Path, limit: usize) -> Result<(String, Vec<u8>), CheckedInput> {
    bytes_up_to(file, limit).map_err(|error| {
        let (root, message) = (Place::root(), error.to_string());
        match error {
            FileError::TooLarge { name, .. } => {
                let fix = "check the path: a manifest or scenario has only a few kilobytes";
                let finding = Finding::error("file-too-large", &root, message);
                CheckedInput::failed(name, finding.fix(fix))
            }
            FileError::Unreadable { name, source } => {
                let similar =
                    with_other_extension(file).filter(|_| source.kind() == io::ErrorKind::NotFound);
                let fix = similar.map_or(
                    "check the path and the permissions of the file".to_owned(),
                    |other| format!("use the full file name, `{other}`"),
                );
                let finding = Finding::error("file-unreadable", &root, message);
                CheckedInput::failed(name, finding.fix(fix))
            }
        }
    })
}

/// Reads a file, or the standard input, and returns its name and content. UTF-16 becomes UTF-8.
pub(super) fn bytes_up_to(file: &Path, limit: usize) -> Result<(String, Vec<u8>), FileError> {
    let is_stdin = file.as_os_str() == STDIN;
    let name = if is_stdin {
        STDIN_NAME.to_owned()
    } else {
        file.display().to_string()
    };
    let buffered = PIPE_HEADS
        .lock()
        .ok()
        .and_then(|mut buffered| buffered.remove(file));
    let head = buffered.as_deref().unwrap_or_default();
    let result = if buffered.is_some() && head.len() <= yaml::MAX_BYTES {
        // The whole pipe was already read. Opening a named pipe again would wait for another writer.
        read_bounded(head, limit)
    } else if is_stdin {
        read_bounded(head.chain(io::stdin().lock()), limit)
    } else {
        File::open(file).and_then(|opened| read_bounded(head.chain(opened), limit))
    };
    match result {
        Ok(Some(bytes)) => {
            let decoded = match to_utf8(&bytes) {
                Cow::Borrowed(_) => None,
                Cow::Owned(text) => Some(text),
            };
            Ok((name, decoded.unwrap_or(bytes)))
        }
        Ok(None) => Err(FileError::TooLarge { name, limit }),
        Err(source) => Err(FileError::Unreadable { name, source }),
    }
}

/// Reads all bytes, or returns `None` if there are more than `limit`. Reads at most one byte beyond the limit.
fn read_bounded(reader: impl Read, limit: usize) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    reader.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    Ok((bytes.len() <= limit).then_some(bytes))
}

/// Returns the name of an existing file that differs from a missing one only in its extension: Windows hides the `.txt`
/// of `shop.yaml.txt`, and YAML has two extensions.
fn with_other_extension(missing: &Path) -> Option<String> {
    let extension = missing.extension();
    if extension.is_some_and(|extension| extension != "yaml" && extension != "yml") {
        return None;
    }
    let extensions = ["yaml", "yml", "yaml.txt", "yml.txt"].into_iter();
    let mut others = extensions.map(|extension| missing.with_extension(extension));
    let found = others.find(|other| other.is_file())?;
    Some(found.file_name()?.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endless_standard_input_is_refused() {
        assert_eq!(read_bounded(io::repeat(b'x'), 1_000).unwrap(), None);
        assert_eq!(
            read_bounded(&b"four"[..], 4).unwrap().as_deref(),
            Some(&b"four"[..])
        );
        assert_eq!(read_bounded(&b"fives"[..], 4).unwrap(), None);
    }

    #[test]
    fn read_decodes_utf16() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("shop.yaml");
        let text = "\u{feff}kind: Cluster\r\n".encode_utf16();
        let bytes: Vec<u8> = text.flat_map(u16::to_le_bytes).collect();
        std::fs::write(&file, bytes).unwrap();
        assert_eq!(read(&file).unwrap().1, b"kind: Cluster\r\n");
    }

    #[test]
    fn read_suggests_a_file_with_another_extension() {
        let dir = tempfile::tempdir().unwrap();
        let fix = |name: &str| {
            let failed = read(&dir.path().join(name)).unwrap_err();
            failed.diagnostics[0].finding.fix.clone()
        };
        assert!(fix("shop.yaml").starts_with("check the path"));
        std::fs::write(dir.path().join("shop.yml.txt"), "").unwrap();
        assert!(fix("shop.yml").ends_with("`shop.yml.txt`"));
        assert!(fix("shop.yaml").ends_with("`shop.yml.txt`"));
        assert!(fix("shop.json").starts_with("check the path"));
    }
}
