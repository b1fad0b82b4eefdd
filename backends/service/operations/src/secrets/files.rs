//! Finds a Secret in YAML and JSON files. Each search reads them again, so that the service notices
//! a new key.

use super::values::{SecretValues, problem};
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::{has_secret, list_items};
use quorate_manifest::text::to_utf8;
use quorate_manifest::yaml::{self, YamlNode};
use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

const NOT_FOUND_FIX: &str = "save the Secret in a YAML file there, set QUORATE_SECRETS to its file or \
     directory, or set QUORATE_SECRETS_CONTEXT to the kubeconfig context of the cluster that has it";

/// The files in which to search.
pub(super) struct SecretFiles {
    /// The manifest's file and its contents.
    manifest: Option<(PathBuf, Vec<u8>)>,
    /// A file or a directory.
    path: PathBuf,
}

/// One definition of the Secret in a file.
struct Definition {
    /// Whether the definition omits the namespace, and whether it is outside the manifest's file. The lowest rank wins.
    rank: (bool, bool),
    position: String,
    values: SecretValues,
}

/// The search for one Secret.
struct Search<'a> {
    namespace: &'a str,
    name: &'a str,
    found: Vec<Definition>,
    /// The reasons why files or Secrets were skipped.
    skipped: Vec<String>,
}

impl SecretFiles {
    pub(super) fn at_path(path: PathBuf) -> Self {
        let manifest = None;
        Self { manifest, path }
    }

    /// Searches the manifest and its directory. For a pipe, searches `contents` and the current directory.
    pub(super) fn near_manifest(file: &Path, contents: &[u8]) -> Self {
        let reread = read_limited(file).ok();
        let is_usable = |it: &&Path| reread.is_some() && !it.as_os_str().is_empty();
        let directory = file.parent().filter(is_usable).unwrap_or(Path::new("."));
        let contents = reread.unwrap_or_else(|| contents.to_vec());
        Self {
            manifest: Some((
                directory.join(file.file_name().unwrap_or_default()),
                contents,
            )),
            path: directory.to_owned(),
        }
    }

    pub(super) fn find(
        &self,
        namespace: &str,
        name: &str,
    ) -> Result<SecretValues, PreflightProblem> {
        let mut search = Search {
            namespace,
            name,
            found: Vec::new(),
            skipped: Vec::new(),
        };
        let mut other_files = files_at(&self.path);
        if let Some((file, contents)) = &self.manifest {
            search.read(file, contents, false);
            other_files.retain(|it| it != file);
        }
        for file in other_files {
            match read_limited(&file) {
                Ok(contents) => search.read(&file, &contents, true),
                Err(error) => search
                    .skipped
                    .push(format!("{} cannot be read: {error}", file.display())),
            }
        }
        search.result(&self.path)
    }
}

impl Search<'_> {
    fn read(&mut self, file: &Path, contents: &[u8], is_other_file: bool) {
        let (file, contents) = (file.display(), to_utf8(contents));
        let text = String::from_utf8_lossy(&contents);
        if !text.contains(self.name) || !has_secret(&text) {
            return;
        }
        let parsed = yaml::parse(&contents);
        let mut diagnostics = parsed.diagnostics.iter();
        if let Some(error) = diagnostics.find(|it| it.finding.severity == Severity::Error) {
            // The parser's message could quote a value.
            let (line, code) = (error.span.line, error.finding.code);
            self.skipped
                .push(format!("{file}:{line} cannot be parsed ({code})"));
            return;
        }
        for root in &parsed.documents {
            for item in list_items(root) {
                let metadata = |field: &str| item.get("metadata")?.get(field)?.text();
                // The API server omits the kind in the items of a SecretList.
                let kind = item
                    .get("kind")
                    .or(root.get("kind"))
                    .and_then(YamlNode::text);
                if !matches!(kind, Some("Secret" | "SecretList"))
                    || metadata("name") != Some(self.name)
                {
                    continue;
                }
                let position = format!("{file}:{}", item.span.line);
                match metadata("namespace").filter(|it| !it.is_empty()) {
                    Some(other) if other != self.namespace => {
                        self.skipped
                            .push(format!("{position} has the namespace {other}"));
                    }
                    _ if root.get("sops").is_some() => {
                        self.skipped
                            .push(format!("{position} is encrypted with SOPS"));
                    }
                    namespace => self.found.push(Definition {
                        rank: (namespace.is_none(), is_other_file),
                        position,
                        values: SecretValues::from_yaml(item),
                    }),
                }
            }
        }
    }

    /// Returns the best definition. Conflicting ones are refused, because they may belong to different accounts.
    fn result(self, path: &Path) -> Result<SecretValues, PreflightProblem> {
        let Some(best) = self.found.iter().min_by_key(|it| it.rank) else {
            let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
            let mut parts = vec![format!("was not found in {}", path.display())];
            parts.extend(self.skipped);
            return Err(problem(parts.join("; "), NOT_FOUND_FIX));
        };
        let mut definitions = self.found.iter();
        match definitions.find(|it| it.rank == best.rank && it.values != best.values) {
            None => Ok(best.values.clone()),
            Some(other) => Err(problem(
                format!(
                    "has different values in {} and {}",
                    best.position, other.position
                ),
                "remove one of them, or set QUORATE_SECRETS to the right file",
            )),
        }
    }
}

/// Returns the YAML and JSON files of a directory, or else the path itself.
fn files_at(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else {
        return vec![path.to_owned()];
    };
    let mut files: Vec<_> = entries.flatten().map(|it| it.path()).collect();
    files.retain(|file| {
        let extension = file.extension().unwrap_or_default();
        ["yaml", "yml", "json"]
            .iter()
            .any(|it| extension.eq_ignore_ascii_case(it))
    });
    files.sort();
    files
}

/// Reads at most one byte more than the parser accepts.
fn read_limited(file: &Path) -> io::Result<Vec<u8>> {
    // A pipe would wait for a writer, and could be read only once.
    if !fs::metadata(file)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut contents = Vec::new();
    fs::File::open(file)?
        .take(yaml::MAX_BYTES as u64 + 1)
        .read_to_end(&mut contents)?;
    Ok(contents)
}
