//! Creates, merges and serializes the documents of a kubeadm configuration.

use serde_json::{Map, Value, json};

pub(super) fn new_document(api_version: &str, kind: &str) -> Map<String, Value> {
    let mut document = Map::new();
    document.insert("apiVersion".into(), json!(api_version));
    document.insert("kind".into(), json!(kind));
    document
}

/// Creates a document from Quorate's `defaults` and the manifest's `overrides`.
pub(super) fn merged<'a>(
    (api_version, kind): (&str, &str),
    defaults: Value,
    overrides: impl IntoIterator<Item = (&'a String, &'a Value)>,
) -> Map<String, Value> {
    let mut document = new_document(api_version, kind);
    let Value::Object(defaults) = defaults else {
        unreachable!("our defaults are an object")
    };
    document.extend(defaults);
    for (name, value) in overrides {
        merge_into(document.entry(name.clone()).or_insert(Value::Null), value);
    }
    document
}

/// Merges objects; other values are replaced.
fn merge_into(base: &mut Value, overlay: &Value) {
    if let (Value::Object(base), Value::Object(overlay)) = (&mut *base, overlay) {
        for (name, value) in overlay {
            merge_into(base.entry(name.clone()).or_insert(Value::Null), value);
        }
    } else {
        *base = overlay.clone();
    }
}

pub(super) fn to_text(documents: impl IntoIterator<Item = Map<String, Value>>) -> String {
    let texts: Vec<_> = documents
        .into_iter()
        .map(|document| serde_json::to_string_pretty(&document).expect("plain data"))
        .collect();
    texts.join("\n---\n") + "\n"
}
