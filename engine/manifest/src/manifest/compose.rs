//! Composes one document from several files and from variables: `extends`, `variables`, and `x-` keys.
//!
//! This module works on YAML trees, so every value keeps its source position. It depends on no field below `spec`
//! except `workloadsFrom` and `addons`, whose paths are relative to their file.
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

/// The error for a file that cannot be read, with a sentence that gives the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadableFile(pub String);

/// The external inputs of a manifest: files and environment variables.
#[derive(Clone, Copy)]
pub struct ManifestSources<'a> {
    /// Reads a file by its path relative to the manifest's directory.
    pub file: &'a dyn Fn(&str) -> Result<Vec<u8>, UnreadableFile>,
    /// Reads an environment variable.
    pub environment: &'a dyn Fn(&str) -> Option<String>,
}

impl ManifestSources<'_> {
    /// No files and no environment variables, for a standalone manifest.
    pub const NONE: ManifestSources<'static> = ManifestSources {
        file: &|path| Err(UnreadableFile(format!("{path} cannot be read here"))),
        environment: &|_| None,
    };
}

/// A document with its base files merged and its variables substituted.
pub(super) struct ComposedDocument {
    /// `None` if there are errors.
    pub(super) document: Option<YamlNode>,
    pub(super) bases: Vec<BaseFile>,
    pub(super) diagnostics: Vec<Diagnostic>,
}

/// The manifest or one of its base files.
struct Layer {
    /// The path relative to the manifest's directory. Empty for the manifest itself.
    path: String,
    root: YamlNode,
}

#[derive(Default)]
struct Findings(Vec<Diagnostic>);

impl Findings {
    fn add(&mut self, finding: Finding, span: TextSpan) {
        // The first error is always kept, even if warnings have reached the limit.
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

/// The fields that identify a file's cluster. They are never inherited: a staging cluster with the production cluster's
/// name would take over its state and its machines.
const IDENTITY_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

pub(super) fn compose(root: &YamlNode, sources: ManifestSources<'_>) -> ComposedDocument {
    let mut findings = Findings::default();
    let (layers, bases) = bases::layers(root.clone(), sources, &mut findings);
    let document = merge_layers(layers, sources, &mut findings);
    ComposedDocument {
        document: document.filter(|_| !findings.has_errors()),
        bases,
        diagnostics: findings.0,
    }
}

/// Substitutes variables, resolves aliases and merges the layers. Stops after the first stage that has errors, because
/// they would only cause more errors in the next stage.
fn merge_layers(
    mut layers: Vec<Layer>,
    sources: ManifestSources<'_>,
    findings: &mut Findings,
) -> Option<YamlNode> {
    let is_composed = layers.len() > 1;
    let manifest = &layers.last()?.root;
    if is_composed && manifest.get("metadata").is_none() {
        let message = "`metadata` is missing, and it is never inherited from a base file";
        let finding = Finding::error("missing-field", &Path::root(), message)
            .why("two manifests with one name would change the same cluster")
            .fix("add `metadata: { name: NAME }`");
        findings.add(finding, manifest.head());
    }
    for layer in &mut layers {
        drop_extensions(&mut layer.root);
    }
    if findings.has_errors() {
        return None;
    }
    Variables::substitute(&mut layers, sources, findings);
    for layer in &mut layers {
        for Diagnostic { finding, span } in resolve_aliases::<Manifest>(&mut layer.root) {
            findings.add(finding, span);
        }
    }
    if findings.has_errors() {
        return None;
    }
    let roots = layers.into_iter().map(bases::prepare_layer);
    let mut document = roots.reduce(|base, next| merge::merge_node(Some(base), next, findings))?;
    if is_composed && let YamlValue::Mapping(entries) = &mut document.value {
        entries.sort_by_key(|entry| !IDENTITY_FIELDS.contains(&entry.key.as_str()));
    }
    Some(document)
}

#[cfg(test)]
mod tests;
