//! `extends`: reads a manifest's base files, and puts them in merge order.

use super::{Findings, IDENTITY_FIELDS, Layer, ManifestSources};
use crate::diagnostic::{Diagnostic, TextSpan};
use crate::manifest::{API_VERSION, KIND};
use crate::text::plain;
use crate::yaml::{self, ParsedYaml, YamlNode, YamlScalar, YamlValue, quote};

const MAX_BASES: usize = 32;

/// A file that a manifest extends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BaseFile {
    /// The path relative to the manifest's directory.
    pub path: String,
    /// The file's content.
    pub bytes: Vec<u8>,
}

struct BaseReader<'a> {
    sources: ManifestSources<'a>,
    findings: &'a mut Findings,
    /// The base files, in the order in which they were read.
    files: Vec<BaseFile>,
    /// Each layer comes after the layers that it extends.
    layers: Vec<Layer>,
    /// The number of YAML elements in all files so far.
    elements: usize,
}

/// Returns all layers in merge order, with the manifest last, and the contents of the base files. A file that is named
/// several times is merged at its first position.
pub(super) fn layers(
    root: YamlNode,
    sources: ManifestSources<'_>,
    findings: &mut Findings,
) -> (Vec<Layer>, Vec<BaseFile>) {
    let mut reader = BaseReader {
        sources,
        findings,
        files: Vec::new(),
        layers: Vec::new(),
        elements: 0,
    };
    reader.add(String::new(), root);
    (reader.layers, reader.files)
}

impl BaseReader<'_> {
    fn add(&mut self, path: String, mut root: YamlNode) {
        if let Some(entry) = root.take("extends") {
            let base_nodes = match &entry.value.value {
                YamlValue::Sequence(items) => items.iter().map(|it| (it, it.head())).collect(),
                _ => vec![(&entry.value, entry.head())],
            };
            for (node, span) in base_nodes {
                match node.scalar() {
                    Some(YamlScalar::Text(name)) if !name.is_empty() && !name.contains("${") => {
                        self.extend(resolve_path(&path, name), span);
                    }
                    _ => self.findings.error(
                        "extends-form",
                        span,
                        "`extends` takes paths of files, without variables",
                        "write `extends: base.yaml` or `extends: [base.yaml, europe.yaml]`",
                    ),
                }
            }
        }
        self.layers.push(Layer { path, root });
    }

    fn extend(&mut self, path: String, span: TextSpan) {
        if self.elements > yaml::MAX_NODES || self.layers.iter().any(|layer| layer.path == path) {
            return;
        }
        if self.files.iter().any(|file| file.path == path) {
            let message = format!("{} would extend itself", quote(&path));
            let fix = "remove `extends` from the file that the others build on";
            return self.findings.error("extends-cycle", span, &message, fix);
        }
        if self.files.len() == MAX_BASES {
            let message = format!("a manifest may extend at most {MAX_BASES} files");
            return (self.findings).error("extends-too-many", span, &message, "join some of them");
        }
        let bytes = match (self.sources.file)(&path) {
            Ok(bytes) => bytes,
            Err(super::UnreadableFile(why)) => {
                let fix = "check the path: it is relative to this file";
                return (self.findings).error("extends-unreadable", span, &plain(&why), fix);
            }
        };
        let parsed = yaml::parse(&bytes);
        // A file that is not part of a manifest could contain secrets. It is not kept, so that no diagnostic quotes it.
        if !is_part_of_a_manifest(&bytes, parsed.documents.first()) {
            let message = format!(
                "{} is not a Quorate manifest or a part of one",
                quote(&path)
            );
            let fix =
                "begin it with `spec:`, or with `apiVersion: quorate.dev/v1` and `kind: Cluster`";
            return self.findings.error("not-a-manifest", span, &message, fix);
        }
        self.elements += parsed.documents.iter().map(count_elements).sum::<usize>();
        if self.elements > yaml::MAX_NODES {
            let limit = yaml::MAX_NODES;
            let message = format!("the extended files have more than {limit} elements together");
            return (self.findings).error(
                "extends-too-many",
                span,
                &message,
                "extend smaller files",
            );
        }
        let root = self.document(parsed, self.files.len() + 1);
        self.files.push(BaseFile {
            path: path.clone(),
            bytes,
        });
        let empty = YamlNode {
            span,
            value: YamlValue::Mapping(Vec::new()),
        };
        self.add(path, root.unwrap_or(empty));
    }

    /// Returns a file's only document, with its spans moved to the file with this index.
    fn document(&mut self, parsed: ParsedYaml, index: usize) -> Option<YamlNode> {
        for Diagnostic { finding, span } in parsed.diagnostics {
            self.findings.add(finding, span.in_file(index));
        }
        let mut documents = parsed.documents.into_iter();
        let mut root = documents.next()?;
        set_file(&mut root, index);
        if let Some(second) = documents.next() {
            let message = "a file in `extends` has one document, and a second one begins here";
            let (span, fix) = (second.head().in_file(index), "keep one document per file");
            self.findings.error("second-document", span, message, fix);
        }
        Some(root)
    }
}

/// Whether a file has a top-level manifest field, and is not of another kind. `root` is `None` for invalid YAML.
fn is_part_of_a_manifest(bytes: &[u8], root: Option<&YamlNode>) -> bool {
    let is_our_key =
        |key: &str| ["spec", "variables", "extends"].contains(&key) || key.starts_with("x-");
    let Some(root) = root else {
        let text = String::from_utf8_lossy(bytes);
        let mut lines = text.trim_start_matches('\u{feff}').lines();
        let has_our_key = |line: &str| line.split_once(':').is_some_and(|(key, _)| is_our_key(key));
        return text.trim().is_empty() || text.contains(API_VERSION) || lines.any(has_our_key);
    };
    let YamlValue::Mapping(entries) = &root.value else {
        return false;
    };
    let field_is = |name, expected| root.get(name).map(|it| it.text() == Some(expected));
    let identity = [field_is("apiVersion", API_VERSION), field_is("kind", KIND)];
    let mut keys = entries.iter().map(|it| it.key.as_str());
    !identity.contains(&Some(false))
        && (keys.clone().all(|it| IDENTITY_FIELDS.contains(&it))
            || identity[0].is_some()
            || keys.any(is_our_key))
}

fn count_elements(node: &YamlNode) -> usize {
    1 + match &node.value {
        YamlValue::Scalar { .. } => 0,
        YamlValue::Sequence(items) => items.iter().map(count_elements).sum(),
        YamlValue::Mapping(entries) => entries.iter().map(|it| count_elements(&it.value)).sum(),
    }
}

fn set_file(node: &mut YamlNode, index: usize) {
    node.span = node.span.in_file(index);
    match &mut node.value {
        YamlValue::Scalar { .. } => {}
        YamlValue::Sequence(items) => items.iter_mut().for_each(|item| set_file(item, index)),
        YamlValue::Mapping(entries) => {
            for entry in entries {
                entry.key_span = entry.key_span.in_file(index);
                set_file(&mut entry.value, index);
            }
        }
    }
}

/// Prepares a layer for merging: removes a base file's identity, and makes its paths relative to the manifest.
pub(super) fn prepare_layer(Layer { path, mut root }: Layer) -> YamlNode {
    if path.is_empty() {
        return root;
    }
    for name in IDENTITY_FIELDS {
        root.take(name);
    }
    let paths: [&[&str]; 5] = [
        &["spec", "workloadsFrom"],
        &["spec", "workloadsFrom", "path"],
        &["spec", "addons", "files"],
        &["spec", "addons", "valuesFiles"],
        &["spec", "addons", "chart", "path"],
    ];
    for fields in paths {
        rebase(&mut root, fields, &path);
    }
    root
}

/// Makes the paths under `fields` in `file` relative to the manifest. Descends into every item of a list.
fn rebase(node: &mut YamlNode, fields: &[&str], file: &str) {
    if let YamlValue::Sequence(items) = &mut node.value {
        items.iter_mut().for_each(|item| rebase(item, fields, file));
    } else if let [field, rest @ ..] = fields {
        if let Some(inner) = node.get_mut(field) {
            rebase(inner, rest, file);
        }
    } else if node.scalar() != Some(YamlScalar::Null)
        && let YamlValue::Scalar { text, .. } = &mut node.value
    {
        *text = resolve_path(file, text);
    }
}

/// Resolves `target`, a path that is written in `file`. The result has no `.`, and has `..` only at the start.
fn resolve_path(file: &str, target: &str) -> String {
    let joined = match file.rsplit_once('/') {
        Some((dir, _)) if !target.starts_with('/') => format!("{dir}/{target}"),
        _ => target.to_owned(),
    };
    let mut parts: Vec<&str> = Vec::new();
    for part in joined.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => {
                parts.pop();
            }
            _ => parts.push(part),
        }
    }
    match (joined.starts_with('/'), parts.is_empty()) {
        (true, _) => format!("/{}", parts.join("/")),
        (false, true) => ".".to_owned(),
        (false, false) => parts.join("/"),
    }
}
