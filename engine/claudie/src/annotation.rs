//! Reads the Kubernetes settings that Claudie's format does not have, such as registry mirrors, from an annotation.

use super::collector::FindingCollector;
use super::input::InputManifest;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::document;
use quorate_manifest::manifest::Kubernetes;
use quorate_manifest::yaml;
use serde_json::{Map, Value};

/// The annotation's value is YAML with fields of `spec.kubernetes`. Claudie ignores the annotation.
const KEY: &str = "quorate.dev/kubernetes";

pub(super) fn annotation(input: &InputManifest) -> Option<&Value> {
    input.metadata.get("annotations")?.get(KEY)
}

/// Applies the annotation to `translated`. Each of its fields replaces the translated one, and `null` removes it.
pub(super) fn with_annotation(
    translated: Kubernetes,
    input: &InputManifest,
    report: &mut FindingCollector<'_>,
) -> Kubernetes {
    let Some(value) = annotation(input) else {
        return translated;
    };
    let path = Path::root().field("metadata").field("annotations");
    let Some(overrides) = value.as_str().and_then(parse_mapping) else {
        let message = format!("the annotation `{KEY}` is not a string with a YAML mapping");
        let fix =
            "write `|` after its name, and fields of `spec.kubernetes` on the following lines";
        report.error("wrong-type", &path, message, fix);
        return translated;
    };
    let mut fields = document::shortest(&translated);
    fields.extend(overrides);
    fields.retain(|_, value| !value.is_null());
    let merged = yaml::parse(Value::Object(fields).to_string().as_bytes());
    let decoded = merged
        .documents
        .first()
        .map(|root| document::read_node::<Kubernetes>(root, &[]));
    let (settings, diagnostics) = decoded
        .unwrap_or(Err(merged.diagnostics))
        .unwrap_or_else(|errors| (translated, errors));
    report
        .findings
        .extend(diagnostics.into_iter().map(|it| Finding {
            path: path.clone(),
            message: format!("in `{KEY}`, {}", it.finding.message),
            ..it.finding
        }));
    settings
}

fn parse_mapping(text: &str) -> Option<Map<String, Value>> {
    let parsed = yaml::parse(text.as_bytes());
    match parsed.documents.as_slice() {
        [root] if parsed.diagnostics.is_empty() => yaml::decode(root).ok(),
        _ => None,
    }
}
