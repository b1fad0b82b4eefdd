//! Finds inline secrets in a manifest, so that no output quotes them and none is stored without a warning.

use super::ambiguous_values::written_addons;
use quorate_manifest::diagnostic::{Finding, Path as Place};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::redaction::{REMOVED, is_secret_name, named_secrets, redact};
use quorate_manifest::yaml::{self, YamlNode};
use serde_json::{Value, json};
use std::ops::Range;

/// Returns the secrets in this byte range of a file: chart values, and those that [`named_secrets`] finds.
pub(crate) fn inline_secrets(source: &str, range: Range<usize>) -> Vec<String> {
    let named = named_secrets(source.get(range.clone()).unwrap_or_default());
    let mut secrets: Vec<_> = named.into_iter().map(str::to_owned).collect();
    if source.contains("addons") {
        let documents = yaml::parse(source.as_bytes()).documents;
        if documents.is_empty() && source.get(..range.end).is_some_and(ends_in_values) {
            secrets.extend(source.get(range.clone()).map(str::to_owned));
        }
        let values = documents
            .iter()
            .flat_map(written_addons)
            .filter_map(|it| it.get("values"));
        let inside = values
            .flat_map(YamlNode::scalars)
            .filter(|it| it.span.start < range.end && range.start < it.span.end);
        secrets.extend(inside.filter_map(YamlNode::text).map(str::to_owned));
    }
    secrets
}

/// Whether the last line of an invalid YAML text seems to belong to `values`, based on its indentation.
fn ends_in_values(text: &str) -> bool {
    let mut min_indent = usize::MAX;
    let lines = text
        .lines()
        .rev()
        .map(|it| (it.len() - it.trim_start().len(), it.trim_start()));
    lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        .any(|(indentation, line)| {
            let encloses = indentation < min_indent;
            min_indent = min_indent.min(indentation);
            encloses && line.contains("values:")
        })
}

/// Removes secrets from the texts of a finding.
pub(super) fn redact_finding(finding: &mut Finding, secrets: &[String]) {
    for text in [&mut finding.message, &mut finding.why, &mut finding.fix] {
        *text = redact(text, secrets, REMOVED);
    }
}

/// Returns a warning for each field that would put a secret into the state.
pub(super) fn stored_secrets(manifest: &Manifest) -> Vec<Finding> {
    let (mut spec, mut findings) = (json!(manifest.spec), Vec::new());
    // The values of add-ons are not stored, and validation refuses a secret in the endpoint of a provider.
    for field in ["addons", "providers"] {
        spec[field] = Value::Null;
    }
    find_stored(&spec, &Place::root().field("spec"), &mut findings);
    findings
}

fn find_stored(value: &Value, place: &Place, findings: &mut Vec<Finding>) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                find_stored(field, &place.field(name), findings);
            }
        }
        Value::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                find_stored(item, &place.index(at), findings);
            }
        }
        Value::String(text) => {
            let path = place.as_str();
            let is_flag = path.contains(".extraArgs.") && is_secret_name(path);
            if is_flag || text.contains("PRIVATE KEY-----") || !named_secrets(text).is_empty() {
                let message = format!("`{path}` seems to contain a secret");
                findings.push(
                    Finding::warning("secret-in-manifest", place, message)
                        .why("the manifest is stored in the state, which is not encrypted")
                        .fix("remove the secret: a command can read an environment variable, and a pool's file can use `from`"),
                );
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
