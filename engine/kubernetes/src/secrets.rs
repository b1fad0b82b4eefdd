//! Finds the values in Kubernetes objects and add-ons that may be secret, so that no message quotes them.

use crate::addon::whole_objects;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use quorate_manifest::manifest::{Addon, AddonContent, has_secret};
use quorate_manifest::redaction::{is_secret_name, named_secrets};
use quorate_manifest::yaml::{self, YamlNode};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Common values that are not secret, and that messages need.
const PUBLIC: [&str; 8] = [
    "DaemonSet",
    "Deployment",
    "StatefulSet",
    "default",
    "false",
    "kube-system",
    "null",
    "true",
];

/// All values that the user gives to a chart, the passwords in a local chart, and the secrets of objects.
#[must_use]
pub fn addon_secrets(addon: &Addon) -> BTreeSet<String> {
    let mut secrets = BTreeSet::new();
    let AddonContent::Read(files) = &addon.content else {
        return secrets;
    };
    secrets.extend(files.values.iter().flat_map(|it| helm_values(&it.bytes)));
    secrets.extend(
        files
            .objects
            .iter()
            .flat_map(|it| object_secrets(&it.bytes)),
    );
    let sources = files.chart.iter().filter(|it| it.name.ends_with(".yaml"));
    let texts = sources.filter_map(|it| str::from_utf8(&it.bytes).ok());
    secrets.extend(texts.flat_map(named_secrets).map(str::to_owned));
    let decode = |it: &String| String::from_utf8(BASE64_STANDARD.decode(it).ok()?).ok();
    let decoded: Vec<_> = secrets.iter().filter_map(decode).collect();
    secrets.extend(decoded);
    // A template can split a value into its lines.
    let lines: Vec<_> = secrets
        .iter()
        .flat_map(|it| it.lines())
        .map(str::to_owned)
        .collect();
    secrets.extend(lines);
    secrets.retain(|it| {
        *it != addon.name && it != addon.namespace() && !PUBLIC.contains(&it.as_str())
    });
    secrets
}

fn helm_values(bytes: &[u8]) -> Vec<String> {
    let documents = yaml::parse(bytes).documents;
    let scalars = documents.iter().flat_map(YamlNode::scalars);
    let mut values: Vec<_> = scalars
        .filter_map(YamlNode::text)
        .map(str::to_owned)
        .collect();
    // If the YAML is invalid, Helm's error can quote a password that it has mistaken for an alias or a tag.
    if yaml::mappings(bytes).is_none() {
        let text = String::from_utf8_lossy(bytes);
        let lines = text.lines().filter(|it| !it.trim_start().starts_with('#'));
        for value in lines.map(|line| line.split_once(':').map_or(line, |it| it.1)) {
            let words = value.split(|it: char| !it.is_alphanumeric());
            values.extend(words.chain([value]).map(str::to_owned));
        }
    }
    values
}

/// The data of the Secrets in a file, embedded Helm values, and fields or variables that are named like secrets.
#[must_use]
pub fn object_secrets(bytes: &[u8]) -> Vec<String> {
    let mut found = Vec::new();
    for object in whole_objects(bytes).unwrap_or_default() {
        collect_secrets(&object, false, &mut found);
    }
    found
}

/// Reduces the Secrets in a file to their names. Other documents keep their text and their line numbers.
#[must_use]
pub fn without_secret_data(text: &str) -> String {
    let documents = text.split("\n---").enumerate().map(|(at, document)| {
        let objects = has_secret(document).then(|| whole_objects(document.as_bytes()).ok());
        let mut objects = objects.flatten().unwrap_or_default();
        if objects.iter().all(|it| it["kind"] != "Secret") {
            return document.to_owned();
        }
        for object in objects.iter_mut().filter(|it| it["kind"] == "Secret") {
            let metadata = json!({"name": object["metadata"]["name"], "namespace": object["metadata"]["namespace"]});
            *object = json!({"apiVersion": object["apiVersion"], "kind": "Secret", "metadata": metadata});
        }
        let marker = if at == 0 { "---" } else { "" };
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        format!("{marker} {list}{}", "\n".repeat(document.matches('\n').count()))
    });
    Vec::from_iter(documents).join("\n---")
}

fn collect_secrets(value: &Value, is_secret: bool, found: &mut Vec<String>) {
    match value {
        Value::String(text) if is_secret => found.push(text.clone()),
        Value::String(text) => found.extend(named_secrets(text).into_iter().map(str::to_owned)),
        Value::Number(number) if is_secret => found.push(number.to_string()),
        Value::Array(items) => items
            .iter()
            .for_each(|it| collect_secrets(it, is_secret, found)),
        Value::Object(fields) => {
            for (name, field) in fields {
                let has_secret = match name.as_str() {
                    "data" | "stringData" => value["kind"] == "Secret",
                    "value" => value["name"].as_str().is_some_and(is_secret_name),
                    "values" => field.is_object(),
                    name => is_secret_name(name) && !field.is_object(),
                };
                collect_secrets(field, is_secret || has_secret, found);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
