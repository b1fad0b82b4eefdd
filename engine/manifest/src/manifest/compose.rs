//! One document from several files and from variables: `extends`, `variables`, and `x-` keys.
//!
//! Works on trees, so every value keeps the place where it was written. Knows no field below `spec` but
//! `workloadsFrom` and `addons`, whose paths are relative to their file.
//!
//! `metadata` is never inherited, because two manifests with the same name would change the same cluster. In an
//! environment variable, `3` is a number, and `"3"` with its quotes is a string.

mod bases;
mod merge;
mod references;
mod variables;

pub use bases::BaseFile;

use super::Manifest;
use crate::diagnostic::{Diagnostic, Finding, Path, Severity, TextSpan};
use crate::document::{MAX_DIAGNOSTICS, drop_extensions, resolve_aliases};
use crate::yaml::{YamlNode, YamlValue};
use variables::Variables;

/// A file that cannot be read, with the sentence that says why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadableFile(pub String);

/// What a manifest gets from outside of its own text.
#[derive(Clone, Copy)]
pub struct ManifestSources<'a> {
    /// The content of a file by its path from the manifest's folder, or why it cannot be read.
    pub file: &'a dyn Fn(&str) -> Result<Vec<u8>, UnreadableFile>,
    /// The value of an environment variable.
    pub environment: &'a dyn Fn(&str) -> Option<String>,
}

impl ManifestSources<'_> {
    /// For a text that stands alone.
    pub const NONE: ManifestSources<'static> = ManifestSources {
        file: &|path| Err(UnreadableFile(format!("{path} cannot be read here"))),
        environment: &|_| None,
    };
}

/// A document with its bases and variables in it.
pub(super) struct Composed {
    /// None if there are errors.
    pub(super) document: Option<YamlNode>,
    pub(super) bases: Vec<BaseFile>,
    pub(super) diagnostics: Vec<Diagnostic>,
}

/// One of the files.
struct Layer {
    /// Its path from the manifest's folder; empty for the manifest itself.
    path: String,
    root: YamlNode,
}

/// What was found so far.
#[derive(Default)]
struct Findings(Vec<Diagnostic>);

impl Findings {
    fn add(&mut self, finding: Finding, span: TextSpan) {
        // The first error is never left out for warnings.
        let is_first = || finding.severity == Severity::Error && !self.has_errors();
        if self.0.len() < MAX_DIAGNOSTICS || is_first() {
            self.0.push(Diagnostic { finding, span });
        }
    }

    fn error(&mut self, code: &'static str, span: TextSpan, message: &str, fix: &str) {
        self.add(Finding::error(code, &Path::root(), message).fix(fix), span);
    }

    fn has_errors(&self) -> bool {
        let mut all = self.0.iter().rev();
        all.any(|one| one.finding.severity == Severity::Error)
    }
}

/// The fields that say which cluster a file describes. They are never inherited: a staging cluster with the
/// name of production would get its state and its machines.
const IDENTITY: [&str; 3] = ["apiVersion", "kind", "metadata"];

pub(super) fn compose(root: &YamlNode, sources: ManifestSources<'_>) -> Composed {
    let mut found = Findings::default();
    let (layers, bases) = bases::layers(root.clone(), sources, &mut found);
    let document = merged(layers, sources, &mut found);
    Composed {
        document: document.filter(|_| !found.has_errors()),
        bases,
        diagnostics: found.0,
    }
}

/// Each step stops at its errors: they would only cause others in the next.
fn merged(
    mut layers: Vec<Layer>,
    sources: ManifestSources<'_>,
    found: &mut Findings,
) -> Option<YamlNode> {
    let is_composed = layers.len() > 1;
    let own = &layers.last()?.root;
    if is_composed && own.get("metadata").is_none() {
        let message = "`metadata` is missing, and it is never inherited from a base file";
        let finding = Finding::error("missing-field", &Path::root(), message)
            .why("two manifests with one name would change the same cluster")
            .fix("add `metadata: { name: NAME }`");
        found.add(finding, own.head());
    }
    for layer in &mut layers {
        drop_extensions(&mut layer.root);
    }
    if found.has_errors() {
        return None;
    }
    Variables::put_into(&mut layers, sources, found);
    for layer in &mut layers {
        for Diagnostic { finding, span } in resolve_aliases::<Manifest>(&mut layer.root) {
            found.add(finding, span);
        }
    }
    if found.has_errors() {
        return None;
    }
    let roots = layers.into_iter().map(bases::as_seen_from_the_manifest);
    let mut document = roots.reduce(|base, next| merge::merged(Some(base), next, found))?;
    if is_composed && let YamlValue::Mapping(entries) = &mut document.value {
        entries.sort_by_key(|entry| !IDENTITY.contains(&entry.key.as_str()));
    }
    Some(document)
}

#[cfg(test)]
mod tests;
