//! Finds Quorate's files in a directory and its subdirectories.

use crate::input;
use quorate_manifest::yaml;
use std::fs;
use std::path::{Path, PathBuf};

/// The entries below a directory, sorted by name.
#[derive(Default)]
pub(super) struct DirectoryFiles {
    /// Manifests, scenarios and DNS files. Also includes unreadable entries, so that the check reports them.
    pub(super) to_check: Vec<PathBuf>,
    /// Other files, and directories that are skipped because they are hidden or are symbolic links.
    pub(super) other: Vec<PathBuf>,
}

impl DirectoryFiles {
    pub(super) fn below(directory: &Path) -> Self {
        let mut files = Self::default();
        files.add(directory);
        files
    }

    fn add(&mut self, directory: &Path) {
        let entries = fs::read_dir(directory).and_then(|all| all.collect::<Result<Vec<_>, _>>());
        let Ok(mut entries) = entries else {
            return self.to_check.push(directory.to_owned());
        };
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let is_hidden = entry.file_name().to_string_lossy().starts_with('.');
            let path = entry.path();
            if !is_hidden && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                self.add(&path);
            } else if !is_hidden && should_check(&path) {
                self.to_check.push(path);
            } else {
                self.other.push(path);
            }
        }
    }
}

fn should_check(file: &Path) -> bool {
    let extension = file.extension().unwrap_or_default();
    let is_document = ["yaml", "yml", "json"]
        .iter()
        .any(|it| extension.eq_ignore_ascii_case(it));
    // Reading a named pipe would block until it has a writer.
    if !is_document || (file.exists() && !file.is_file()) {
        return false;
    }
    match input::bytes(file) {
        #[cfg(feature = "live")]
        Ok((_, bytes)) if has_dns_zones(&bytes) => true,
        Ok((_, bytes)) => has_own_api_version(&bytes),
        Err(failed) => failed.diagnostics[0].finding.code == "file-unreadable",
    }
}

fn has_own_api_version(bytes: &[u8]) -> bool {
    let is_ours = |text: &str| text.contains("quorate.dev/") || text.contains("claudie.io/");
    let documents = yaml::parse(bytes).documents;
    if documents.is_empty() {
        // A syntax error must not exempt a manifest from the check.
        let text = String::from_utf8_lossy(bytes);
        return text
            .lines()
            .any(|line| line.contains("apiVersion") && is_ours(line));
    }
    documents
        .iter()
        .filter_map(|root| root.get("apiVersion")?.text())
        .any(is_ours)
}

/// Whether this is a DNS file. It has no `apiVersion`, and `zones` alone is not enough: Helm values can have that too.
#[cfg(feature = "live")]
fn has_dns_zones(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    text.contains("zones")
        && text.contains("records")
        && quorate_name_server::config::is_config(bytes)
}
