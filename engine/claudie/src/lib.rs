//! Reads Claudie's `InputManifest` (`claudie.io/v1beta1`) and translates it to a Quorate manifest.
//!
//! Input is an error if it violates Claudie's schema, its admission webhook, or a rule that Claudie implements but
//! never runs. Warnings are given for limits that only Claudie has, for input that Claudie accepts by mistake, and for
//! everything that Quorate ignores. Rules about the design of a cluster are in `quorate-validate`, which applies them
//! to both formats.

mod annotation;
mod collector;
mod context;
mod convert;
mod fixes;
mod hardware;
mod input;
mod load_balancers;
mod names;
mod pool_uses;
mod pools;
mod providers;
mod proxy;
mod rules;
mod translate;
mod unsupported;

pub use convert::converted;
pub use fixes::with_possible_fixes;

use collector::FindingCollector;
use input::InputManifest;
use quorate_manifest::diagnostic::{Diagnostic, Finding, Path, Severity, TextSpan};
use quorate_manifest::document;
use quorate_manifest::manifest::{ForeignFormat, Loaded, TranslatedCluster, load_with};
use quorate_manifest::yaml::{YamlNode, YamlStyle, YamlValue};

/// The port of API servers. Claudie identifies the load balancer role for the API by this target port.
const API_PORT: i32 = 6_443;

/// Claudie's format.
#[derive(Debug, Clone, Copy)]
pub struct Claudie;

/// Reads the manifest of one cluster, in Quorate's format or in Claudie's. If the input has several clusters, `cluster`
/// selects one by its name, ignoring case.
#[must_use]
pub fn load(bytes: &[u8], cluster: Option<&str>) -> Loaded {
    load_with(bytes, cluster, &[&Claudie])
}

impl ForeignFormat for Claudie {
    fn api_version(&self) -> &'static str {
        "claudie.io/v1beta1"
    }

    fn kind(&self) -> &'static str {
        "InputManifest"
    }

    fn clusters<'n>(&self, root: &'n YamlNode) -> Vec<(&'n str, TextSpan)> {
        let list = root
            .get("spec")
            .and_then(|n| n.get("kubernetes"))
            .and_then(|n| n.get("clusters"));
        let items = match list.map(|node| &node.value) {
            Some(YamlValue::Sequence(items)) => items.as_slice(),
            Some(YamlValue::Scalar { .. } | YamlValue::Mapping(_)) | None => &[],
        };
        let name_and_span = |item: &'n YamlNode| {
            let name = item.get("name")?;
            Some((name.text()?, name.head()))
        };
        items.iter().filter_map(name_and_span).collect()
    }

    fn no_cluster(&self, root: &YamlNode) -> Vec<Diagnostic> {
        let mut found = match document::read_node::<InputManifest>(root, &[]) {
            Ok((_, warnings)) => warnings,
            Err(errors) => errors,
        };
        let path = rules::clusters_path();
        let fix = "add a cluster with `name`, `version`, `network` and `pools`";
        let finding = Finding::error("claudie-no-cluster", &path, "there is no cluster").fix(fix);
        found.push(document::locate(root, finding));
        found
    }

    fn translate(&self, root: &YamlNode, cluster: &str) -> TranslatedCluster {
        translate_cluster(root, cluster)
    }

    fn ignored_kind(&self, kind: &str) -> Option<(&'static str, &'static str)> {
        (kind == "TemplateGitReference").then_some((
            "claudie-ignored-templates",
            "check what its templates change: Quorate creates machines without templates",
        ))
    }
}

/// Reads a document and translates the cluster with this name.
fn translate_cluster(root: &YamlNode, cluster: &str) -> TranslatedCluster {
    let mut result = TranslatedCluster::default();
    let input = match document::read_node::<InputManifest>(root, &[]) {
        Ok((input, warnings)) => {
            result.diagnostics = warnings;
            input
        }
        Err(errors) => {
            result.diagnostics = errors;
            return result;
        }
    };
    check_booleans(root, &mut result.diagnostics);
    let mut report = FindingCollector::new(root);
    let index = rules::ClaudieIndex::new(&input);
    rules::validate(&index, &mut report);
    let clusters = &input.spec.kubernetes.clusters;
    let position = clusters.iter().position(|it| it.name == cluster);
    let position = position.expect("the cluster was found in this document");
    unsupported::report_unsupported(&index, position, &mut report);
    let is_error = |finding: &Finding| finding.severity == Severity::Error;
    if !report.findings.iter().any(is_error) {
        let (manifest, spans) = translate::translate(&index, position, root, &mut report);
        result.manifest = Some(manifest);
        result.spans = spans;
    }
    for finding in report.findings {
        result.diagnostics.push(document::locate(root, finding));
    }
    result
}

/// Warns of unquoted words that are strings in YAML 1.2 but booleans in YAML 1.1, which kubectl uses
/// (<https://yaml.org/type/bool.html>).
fn check_booleans(node: &YamlNode, out: &mut Vec<Diagnostic>) {
    match &node.value {
        YamlValue::Scalar { text, style } => {
            let word = text.to_ascii_lowercase();
            let is_boolean = matches!(word.as_str(), "y" | "n" | "yes" | "no" | "on" | "off");
            if *style == YamlStyle::Plain && is_boolean && out.len() < document::MAX_DIAGNOSTICS {
                let message = format!(
                    "Quorate reads `{text}` as a string, but kubectl reads it as a boolean"
                );
                let finding = Finding::warning("claudie-old-boolean", &Path::root(), message);
                out.push(Diagnostic {
                    finding: finding.fix(format!("put it in quotes: \"{text}\"")),
                    span: node.span,
                });
            }
        }
        YamlValue::Sequence(items) => items.iter().for_each(|item| check_booleans(item, out)),
        YamlValue::Mapping(entries) => {
            for entry in entries {
                check_booleans(&entry.value, out);
            }
        }
    }
}

#[cfg(test)]
mod tests;
