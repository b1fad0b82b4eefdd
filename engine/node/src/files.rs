//! A node's files, as far as they have been read, and changes to them.

use std::collections::BTreeMap;
use std::ops::Bound;

/// A change to a node's files. All changes are atomic except [`Self::MoveData`] and the removal of a directory. Missing
/// parent directories are created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileChange {
    /// Writes a file.
    Write {
        /// Its path.
        path: String,
        /// Its content, which may be secret.
        text: String,
        /// Whether users other than root may read it.
        is_public: bool,
    },
    /// Copies the first file to the second.
    Copy(String, String),
    /// Renames the first file or directory to the second.
    Move(String, String),
    /// Moves a directory, possibly to another file system. An interruption may leave both copies.
    MoveData(String, String),
    /// Makes the first path a symbolic link to the second.
    Link(String, String),
    /// Creates a directory that only root may access, if it is missing.
    CreateDir(String),
    /// Removes a file or a directory, if it exists.
    Remove(String),
    /// Waits until all changes so far are on the disk.
    Sync,
}

impl FileChange {
    /// Writes a file that only root may read.
    pub fn write(path: impl Into<String>, text: impl Into<String>) -> Self {
        Self::Write {
            path: path.into(),
            text: text.into(),
            is_public: false,
        }
    }
}

/// Files by their paths.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeFiles {
    /// The files whose content is known.
    pub texts: BTreeMap<String, String>,
    /// Other files and directories that exist, with the target of each symbolic link.
    pub names: BTreeMap<String, Option<String>>,
}

/// If `path` is `root` or lies below it, returns the remainder, which is empty or starts with a slash.
fn below<'a>(path: &'a str, root: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(root);
    rest.filter(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn with_prefix<'a, T>(
    entries: &'a BTreeMap<String, T>,
    prefix: &'a str,
) -> impl Iterator<Item = (&'a String, &'a T)> {
    let from = entries.range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
    from.take_while(move |(path, _)| path.starts_with(prefix))
}

fn has_below<T>(entries: &BTreeMap<String, T>, root: &str) -> bool {
    with_prefix(entries, root).any(|(path, _)| below(path, root).is_some())
}

/// The part of a pattern before its first `*`.
fn fixed_part(pattern: &str) -> &str {
    pattern.split('*').next().unwrap_or_default()
}

fn remove_matching<T>(entries: &mut BTreeMap<String, T>, pattern: &str) {
    if pattern.contains('*') {
        let prefix = fixed_part(pattern);
        entries.retain(|path, _| {
            !(path.starts_with(prefix) && NodeFiles::matches_glob(pattern, path))
        });
    } else {
        entries.remove(pattern);
    }
}

impl NodeFiles {
    /// Whether a path matches a shell glob pattern that has at most one `*` in each segment.
    fn matches_glob(pattern: &str, path: &str) -> bool {
        let is_match = |(pattern, name): (&str, &str)| match pattern.split_once('*') {
            Some((prefix, suffix)) => {
                let rest = name.strip_prefix(prefix);
                rest.is_some_and(|rest| rest.ends_with(suffix)) && !name.starts_with('.')
            }
            None => pattern == name,
        };
        let (patterns, names) = (pattern.split('/'), path.split('/'));
        patterns.clone().count() == names.clone().count() && patterns.zip(names).all(is_match)
    }

    /// The content of a file, or `None` if it is missing or empty.
    #[must_use]
    pub fn text(&self, path: &str) -> Option<&str> {
        let text = self.texts.get(path)?;
        (!text.is_empty()).then_some(text)
    }

    /// Returns the content of a file without trailing newlines; empty if the file is missing.
    #[must_use]
    pub fn trimmed_text(&self, path: &str) -> &str {
        self.text(path).unwrap_or_default().trim_end_matches('\n')
    }

    /// Whether the file or directory exists.
    #[must_use]
    pub fn exists(&self, path: &str) -> bool {
        has_below(&self.texts, path) || has_below(&self.names, path)
    }

    /// Returns the paths of all files and directories.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        let all = self.texts.keys().chain(self.names.keys());
        all.map(String::as_str)
    }

    /// Returns the relative paths and contents of all files below a directory.
    pub fn texts_in<'a>(&'a self, dir: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        with_prefix(&self.texts, dir).filter_map(move |(path, text)| {
            Some((below(path, dir)?.strip_prefix('/')?, text.as_str()))
        })
    }

    /// Replaces all entries that match `patterns` with those that were just `read`.
    pub(crate) fn update<'a>(&mut self, patterns: impl Iterator<Item = &'a String>, read: Self) {
        if *self == Self::default() {
            *self = read;
            return;
        }
        for pattern in patterns {
            remove_matching(&mut self.texts, pattern);
            remove_matching(&mut self.names, pattern);
        }
        self.texts.extend(read.texts);
        self.names.extend(read.names);
    }

    /// Returns what [`crate::NodeStep::Read`] would find among these files, given its two lists of glob patterns.
    #[must_use]
    pub fn select(&self, texts: &[String], names: &[String]) -> Self {
        let mut found = Self::default();
        for pattern in texts {
            let all = with_prefix(&self.texts, fixed_part(pattern));
            let matching =
                all.filter(|(path, _)| *path == pattern || Self::matches_glob(pattern, path));
            let copies = matching.map(|(path, text)| (path.clone(), text.clone()));
            found.texts.extend(copies);
        }
        for pattern in names {
            let prefix = fixed_part(pattern);
            let files = with_prefix(&self.texts, prefix).map(|it| it.0);
            for path in files.chain(with_prefix(&self.names, prefix).map(|it| it.0)) {
                // A directory exists if it contains files.
                let end = path.match_indices('/').nth(pattern.matches('/').count());
                let ancestor = end.map_or(&path[..], |(at, _)| &path[..at]);
                if ancestor == pattern || Self::matches_glob(pattern, ancestor) {
                    let target = self.names.get(ancestor).cloned().flatten();
                    found.names.insert(ancestor.to_owned(), target);
                }
            }
        }
        found
    }

    /// Applies a change in memory.
    pub fn apply(&mut self, change: &FileChange) {
        match change {
            FileChange::Write { path, text, .. } => {
                drop(self.texts.insert(path.clone(), text.clone()))
            }
            FileChange::Copy(from, to) => {
                self.take(to);
                match self.texts.get(from).cloned() {
                    Some(text) => drop(self.texts.insert(to.clone(), text)),
                    None => drop(self.names.insert(to.clone(), None)),
                }
            }
            FileChange::Move(from, to) | FileChange::MoveData(from, to) => {
                self.take(to);
                let moved = self.take(from);
                let new_path = |path: String| format!("{to}{}", &path[from.len()..]);
                let texts = moved.texts.into_iter();
                self.texts
                    .extend(texts.map(|(path, it)| (new_path(path), it)));
                let names = moved.names.into_iter();
                self.names
                    .extend(names.map(|(path, it)| (new_path(path), it)));
            }
            FileChange::Link(path, target) => {
                self.take(path);
                self.names.insert(path.clone(), Some(target.clone()));
            }
            FileChange::CreateDir(path) => drop(self.names.insert(path.clone(), None)),
            FileChange::Remove(path) => drop(self.take(path)),
            FileChange::Sync => {}
        }
    }

    /// Removes a file or directory, and returns the removed entries.
    fn take(&mut self, root: &str) -> Self {
        let is_taken = |path: &String| below(path, root).is_some();
        Self {
            texts: self.texts.extract_if(.., |it, _| is_taken(it)).collect(),
            names: self.names.extract_if(.., |it, _| is_taken(it)).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_as_in_the_shell() {
        for (pattern, path, fits) in [
            ("/a/*.crt", "/a/ca.crt", true),
            ("/a/*.crt", "/a/etcd/ca.crt", false),
            ("/a/*", "/a/.ca.crt.new", false),
            ("/a/*/bin/kube*", "/a/1.35.2/bin/kubelet", true),
            ("/a/ab*ba", "/a/aba", false),
            ("/a/b", "/a/bc", false),
        ] {
            assert_eq!(
                NodeFiles::matches_glob(pattern, path),
                fits,
                "{pattern} {path}"
            );
        }
    }

    #[test]
    fn a_directory_moves_with_its_files_and_without_its_neighbours() {
        let mut files = NodeFiles::default();
        for path in ["/next.part/a", "/next.partly", "/next/old"] {
            files.apply(&FileChange::write(path, "x"));
        }
        files.apply(&FileChange::Move("/next.part".into(), "/next".into()));
        assert!(files.paths().eq(["/next.partly", "/next/a"]));
        assert!(files.exists("/next") && !files.exists("/next.part"));
    }
}
