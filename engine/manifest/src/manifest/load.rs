//! Loads one manifest from the bytes of a file: finds the documents and chooses one cluster.
//!
//! This module implements only Quorate's own format. The caller provides other formats as [`ForeignFormat`]s.

use super::compose::{BaseFile, ManifestSources, compose};
use super::secrets::{list_items, redact_secrets};
use super::{API_VERSION, KIND, Manifest};
use crate::diagnostic::{Diagnostic, Finding, Path, Severity, TextSpan, nearest, sort_diagnostics};
use crate::document;
use crate::yaml::{self, YamlNode, quote};
use std::collections::BTreeMap;

/// The manifest of an input, with all its diagnostics.
#[derive(Debug, Clone, PartialEq)]
pub struct Loaded {
    /// The manifest, or `None` if there are errors.
    pub manifest: Option<Manifest>,
    /// The diagnostics, in text order.
    pub diagnostics: Vec<Diagnostic>,
    /// The `apiVersion` of the input's format, or `None` if no cluster was found.
    pub format: Option<&'static str>,
    /// The files that the manifest extends. [`TextSpan::file`] numbers them from 1.
    pub bases: Vec<BaseFile>,
    spans: ManifestSpans,
}

/// Where each part of a manifest is in the text.
#[derive(Debug, Clone, PartialEq)]
enum ManifestSpans {
    /// The composed document, in which a part is found by its path.
    Document(Box<YamlNode>),
    /// The span of each part, by its path after translation.
    Translated(BTreeMap<Path, TextSpan>),
}

/// A format other than Quorate's, whose clusters can be translated.
pub trait ForeignFormat {
    /// The `apiVersion` of the format's documents.
    fn api_version(&self) -> &'static str;

    /// The `kind` of the format's documents.
    fn kind(&self) -> &'static str;

    /// The names of the clusters in a document, as far as they can be determined before validation.
    fn clusters<'n>(&self, root: &'n YamlNode) -> Vec<(&'n str, TextSpan)>;

    /// The errors for a document that has no cluster. Never empty.
    fn no_cluster(&self, root: &YamlNode) -> Vec<Diagnostic>;

    /// Translates the cluster that has this name in the document.
    fn translate(&self, root: &YamlNode, cluster: &str) -> TranslatedCluster;

    /// The code and fix of the warning for an ignored document with the same `apiVersion` but another `kind`. Returns
    /// `None` if the generic warning is enough.
    fn ignored_kind(&self, kind: &str) -> Option<(&'static str, &'static str)>;
}

/// A cluster of a [`ForeignFormat`], translated.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TranslatedCluster {
    /// The manifest, or `None` if there are errors.
    pub manifest: Option<Manifest>,
    /// The diagnostics, unsorted.
    pub diagnostics: Vec<Diagnostic>,
    /// Where the parts of the translated manifest come from.
    pub spans: BTreeMap<Path, TextSpan>,
}

impl Loaded {
    fn failed(diagnostics: Vec<Diagnostic>) -> Self {
        Self {
            manifest: None,
            diagnostics: sort_diagnostics(diagnostics),
            format: None,
            bases: Vec::new(),
            spans: ManifestSpans::Translated(BTreeMap::new()),
        }
    }

    /// The composed document. `None` for a foreign format, or if the base files or variables have errors.
    #[must_use]
    pub fn document(&self) -> Option<&YamlNode> {
        match &self.spans {
            ManifestSpans::Document(root) => Some(root),
            ManifestSpans::Translated(_) => None,
        }
    }

    /// Adds the position in the text to a finding about the manifest: the position of its path, or of the nearest
    /// enclosing node.
    #[must_use]
    pub fn locate(&self, finding: Finding) -> Diagnostic {
        let spans = match &self.spans {
            ManifestSpans::Document(root) => return document::locate(root, finding),
            ManifestSpans::Translated(spans) => spans,
        };
        let mut path = Some(finding.path.clone());
        let mut span = TextSpan {
            line: 1,
            column: 1,
            start: 0,
            end: 0,
        };
        while let Some(current) = path {
            if let Some(found) = spans.get(&current) {
                span = *found;
                break;
            }
            path = current.parent();
        }
        Diagnostic { finding, span }
    }

    /// Adds the findings of semantic validation.
    #[must_use]
    pub fn with_findings(mut self, findings: Vec<Finding>) -> Self {
        let located: Vec<_> = findings.into_iter().map(|f| self.locate(f)).collect();
        self.diagnostics.extend(located);
        self.diagnostics = sort_diagnostics(self.diagnostics);
        self
    }

    /// Whether any of the diagnostics is an error.
    #[must_use]
    pub fn has_errors(&self) -> bool {
        has_errors(&self.diagnostics)
    }
}

fn has_errors(diagnostics: &[Diagnostic]) -> bool {
    diagnostics
        .iter()
        .any(|d| d.finding.severity == Severity::Error)
}

const MAX_LISTED: usize = 20;

/// A cluster in the input. `format` is `None` for Quorate's own format.
struct Candidate<'n> {
    name: String,
    span: TextSpan,
    format: Option<&'n dyn ForeignFormat>,
    root: &'n YamlNode,
}

/// Reads the manifest of one cluster in Quorate's format. If the input has several clusters, `cluster` selects one by
/// name, ignoring case. Never panics on any input, and always returns a manifest or an error.
#[must_use]
pub fn load(bytes: &[u8], cluster: Option<&str>) -> Loaded {
    load_with(bytes, cluster, &[])
}

/// Like [`load`], but also reads foreign formats.
#[must_use]
pub fn load_with(bytes: &[u8], cluster: Option<&str>, formats: &[&dyn ForeignFormat]) -> Loaded {
    load_from(bytes, cluster, formats, ManifestSources::NONE)
}

/// Like [`load_with`], for a manifest that may extend other files and take variables from the environment.
#[must_use]
pub fn load_from(
    bytes: &[u8],
    cluster: Option<&str>,
    formats: &[&dyn ForeignFormat],
    sources: ManifestSources<'_>,
) -> Loaded {
    let parsed = yaml::parse(bytes);
    let mut diagnostics = parsed.diagnostics;
    redact_secrets(bytes, &mut diagnostics);
    let mut candidates = Vec::new();
    let mut others = Vec::new();
    for root in parsed.documents.iter().flat_map(|it| objects(it, formats)) {
        let (version, kind) = version_and_kind(root);
        let mut foreign = formats.iter().copied();
        let is_match = |format: &&dyn ForeignFormat| {
            (version, kind) == (Some(format.api_version()), Some(format.kind()))
        };
        // A `kind` in the wrong case is refused later, with a message that gives the correct spelling.
        let is_our_kind = kind.is_some_and(|kind| kind.eq_ignore_ascii_case(KIND));
        if is_our_kind && version == Some(API_VERSION) {
            candidates.push(quorate_candidate(root));
        } else if let Some(format) = foreign.find(is_match) {
            let clusters = format.clusters(root);
            if clusters.is_empty() {
                diagnostics.extend(format.no_cluster(root));
            }
            candidates.extend(clusters.into_iter().map(|(name, span)| Candidate {
                name: name.to_owned(),
                span,
                format: Some(format),
                root,
            }));
        } else {
            others.push(root);
        }
    }
    if candidates.is_empty() {
        if !has_errors(&diagnostics) {
            diagnostics.extend(others.iter().map(|root| not_a_manifest(root, formats)));
        }
        return Loaded::failed(diagnostics);
    }
    diagnostics.extend(others.iter().map(|root| ignored_document(root, formats)));
    let chosen = match choose_cluster(&candidates, cluster) {
        Ok(chosen) => chosen,
        Err(error) => {
            diagnostics.push(*error);
            return Loaded::failed(diagnostics);
        }
    };
    let mut loaded = match chosen.format {
        Some(format) => load_foreign(chosen, format),
        None => load_native(chosen.root, sources),
    };
    if loaded
        .manifest
        .as_ref()
        .is_none_or(Manifest::refers_to_secrets)
    {
        diagnostics.retain(|it| it.finding.code != "ignored-secret");
    }
    diagnostics.append(&mut loaded.diagnostics);
    Loaded {
        manifest: loaded.manifest.filter(|_| !has_errors(&diagnostics)),
        diagnostics: sort_diagnostics(diagnostics),
        ..loaded
    }
}

/// Unpacks a list of Secrets and foreign objects, as `kubectl get` prints it. Other lists stay whole.
fn objects<'n>(root: &'n YamlNode, formats: &[&dyn ForeignFormat]) -> &'n [YamlNode] {
    let is_known = |item: &YamlNode| {
        let (version, kind) = version_and_kind(item);
        kind == Some("Secret") || formats.iter().any(|it| version == Some(it.api_version()))
    };
    match list_items(root) {
        items if !items.is_empty() && items.iter().all(is_known) => items,
        _ => std::slice::from_ref(root),
    }
}

fn load_foreign(chosen: &Candidate<'_>, format: &dyn ForeignFormat) -> Loaded {
    let translated = format.translate(chosen.root, &chosen.name);
    Loaded {
        manifest: translated.manifest,
        diagnostics: translated.diagnostics,
        format: Some(format.api_version()),
        bases: Vec::new(),
        spans: ManifestSpans::Translated(translated.spans),
    }
}

fn load_native(root: &YamlNode, sources: ManifestSources<'_>) -> Loaded {
    let composed = compose(root, sources);
    let mut loaded = Loaded {
        format: Some(API_VERSION),
        bases: composed.bases,
        ..Loaded::failed(composed.diagnostics)
    };
    let Some(root) = composed.document else {
        return loaded;
    };
    match document::read_node::<Manifest>(&root, &[]) {
        Ok((manifest, warnings)) => {
            loaded.manifest = Some(manifest.under_previous_names());
            loaded.diagnostics.extend(warnings);
        }
        Err(errors) => loaded.diagnostics.extend(errors),
    }
    loaded.spans = ManifestSpans::Document(Box::new(root));
    loaded
}

fn version_and_kind(root: &YamlNode) -> (Option<&str>, Option<&str>) {
    let text = |name| root.get(name).and_then(YamlNode::text);
    (text("apiVersion"), text("kind"))
}

fn quorate_candidate(root: &YamlNode) -> Candidate<'_> {
    let name = root
        .get("metadata")
        .and_then(|metadata| metadata.get("name"));
    Candidate {
        name: name.and_then(YamlNode::text).unwrap_or_default().to_owned(),
        span: name.map_or(root.head(), YamlNode::head),
        format: None,
        root,
    }
}

fn choose_cluster<'c, 'n>(
    candidates: &'c [Candidate<'n>],
    requested: Option<&str>,
) -> Result<&'c Candidate<'n>, Box<Diagnostic>> {
    let names: Vec<&str> = candidates.iter().map(|c| c.name.as_str()).collect();
    let mut list = names
        .iter()
        .take(MAX_LISTED)
        .map(|name| quote(name))
        .collect::<Vec<_>>()
        .join(", ");
    if names.len() > MAX_LISTED {
        list += &format!(" and {} more", names.len() - MAX_LISTED);
    }
    let fail = |code, message: String, fix: String| {
        let finding = Finding::error(code, &Path::root(), message).fix(fix);
        let span = candidates[0].span;
        Err(Box::new(Diagnostic { finding, span }))
    };
    match (candidates, requested) {
        ([only], None) => Ok(only),
        (_, None) => {
            let message = format!("the input has {} clusters: {list}", names.len());
            fail(
                "several-clusters",
                message,
                "choose one with `--cluster NAME`".to_owned(),
            )
        }
        (_, Some(requested)) => {
            let exact = candidates.iter().find(|c| c.name == requested);
            let ignoring_case = || {
                candidates
                    .iter()
                    .find(|c| c.name.eq_ignore_ascii_case(requested))
            };
            if let Some(found) = exact.or_else(ignoring_case) {
                return Ok(found);
            }
            let message = format!("there is no cluster {} in the input", quote(requested));
            let near = nearest(requested, names.iter().copied());
            let fix = near.map_or(format!("choose one of {list}"), |n| format!("choose `{n}`"));
            fail("no-such-cluster", message, fix)
        }
    }
}

/// The warning for a document in a manifest's file that Quorate does not read.
fn ignored_document(root: &YamlNode, formats: &[&dyn ForeignFormat]) -> Diagnostic {
    let name = root.get("metadata").and_then(|m| m.get("name"));
    let name = name
        .and_then(YamlNode::text)
        .map(|name| format!(" {}", quote(name)))
        .unwrap_or_default();
    let (version, kind) = version_and_kind(root);
    let advice = kind.and_then(|kind| {
        let format = formats.iter().find(|f| version == Some(f.api_version()))?;
        Some((kind, format.ignored_kind(kind)?))
    });
    let (code, message, fix) = match (advice, version, kind) {
        (Some((kind, (code, fix))), _, _) => {
            (code, format!("Quorate ignores the {kind}{name}"), fix)
        }
        (None, Some("v1"), Some("Secret")) => (
            "ignored-secret",
            format!("Quorate does not read the Secret{name}, because nothing refers to it"),
            "remove it, or refer to it with `credentials: { secret: NAMESPACE/NAME }`",
        ),
        (None, _, kind) => (
            "ignored-document",
            format!(
                "Quorate ignores this {}{name}",
                quote(kind.unwrap_or("document"))
            ),
            "remove it, or move it to another file",
        ),
    };
    let finding = Finding::warning(code, &Path::root(), message).fix(fix);
    document::locate(root, finding)
}

/// The error for a document in an input that has no manifest. The message says what the document is.
fn not_a_manifest(root: &YamlNode, formats: &[&dyn ForeignFormat]) -> Diagnostic {
    let (version, kind) = version_and_kind(root);
    let message = match (version, kind) {
        (None, None) => "this document has neither `apiVersion` nor `kind`".to_owned(),
        (None, Some(kind)) => format!("this document is a {} without `apiVersion`", quote(kind)),
        (Some(version), None) => {
            format!(
                "this document has `apiVersion` {} and no `kind`",
                quote(version)
            )
        }
        (Some(version), Some(kind)) => format!(
            "this document is a {} of {}, which is not a Quorate manifest",
            quote(kind),
            quote(version)
        ),
    };
    let others = formats.iter().map(|f| (f.api_version(), f.kind()));
    let accepted: Vec<_> = std::iter::once((API_VERSION, KIND)).chain(others).collect();
    let known_version = accepted.iter().any(|(known, _)| version == Some(*known));
    let wrong_kind = version.is_none() || (known_version && kind.is_some());
    let path = Path::root().field(if wrong_kind { "kind" } else { "apiVersion" });
    let kind = kind.unwrap_or_default().trim_end_matches('.');
    let intended = accepted
        .iter()
        .find(|(known, word)| version == Some(*known) && kind.eq_ignore_ascii_case(word));
    let headers = accepted
        .iter()
        .map(|(version, kind)| format!("`apiVersion: {version}` and `kind: {kind}`"));
    let headers: Vec<String> = headers.collect();
    let fix = match intended {
        Some((_, word)) => format!("write `kind: {word}`"),
        None => format!("begin the manifest with {}", headers.join(", or with ")),
    };
    document::locate(
        root,
        Finding::error("not-a-manifest", &path, message).fix(fix),
    )
}

#[cfg(test)]
mod tests;
