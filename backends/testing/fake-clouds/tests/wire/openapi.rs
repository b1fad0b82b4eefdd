//! Validates responses against the vendors' OpenAPI documents.
//!
//! The environment variable QUORATE_SPECS names the directory of the documents.

use crate::client::VendorReply;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// An OpenAPI document, converted to JSON Schema.
pub(crate) struct OpenApiContract {
    document: Value,
    /// The method, path and status of each validated response.
    pub(crate) checked: BTreeSet<String>,
}

impl OpenApiContract {
    /// Reads an OpenAPI document, and a JSON Patch with later changes of the API. Reports a skipped test and returns
    /// `None` if QUORATE_SPECS is not set.
    pub(crate) fn read(document: &str, drift: Option<&str>) -> Option<Self> {
        let Some(specs) = std::env::var_os("QUORATE_SPECS") else {
            quorate_testing::skip(quorate_testing::NO_SPECS);
            return None;
        };
        let read = |name: &str| -> Value {
            let path = Path::new(&specs).join(name);
            let text = fs::read(&path).unwrap_or_else(|e| panic!("{}: {e}", path.display()));
            serde_json::from_slice(&text).expect("it is JSON")
        };
        let mut document = read(document);
        if let Some(drift) = drift {
            let patch: json_patch::Patch = serde_json::from_value(read(drift)).expect("a patch");
            json_patch::patch(&mut document, &patch).expect("the patch applies");
        }
        to_json_schema(&mut document);
        let checked = BTreeSet::new();
        Some(Self { document, checked })
    }

    /// The path template with the fewest parameters that matches the path.
    fn template(&self, path: &str) -> &str {
        let path = path.split('?').next().unwrap_or_default();
        let parts: Vec<&str> = path.split('/').collect();
        let fits = |template: &&String| {
            let theirs: Vec<&str> = template.split('/').collect();
            let mut pairs = theirs.iter().zip(&parts);
            theirs.len() == parts.len() && pairs.all(|(t, p)| t.starts_with('{') || t == p)
        };
        let all = self.document["paths"].as_object().expect("paths");
        let found = all
            .keys()
            .filter(fits)
            .min_by_key(|t| t.matches('{').count());
        found.unwrap_or_else(|| panic!("{path} is not in the document"))
    }

    /// Panics if a response does not match the document.
    pub(crate) fn check(&mut self, method: &str, path: &str, reply: &VendorReply) {
        let template = self.template(path).to_owned();
        let verb = method.to_lowercase();
        let responses = &self.document["paths"][&template][&verb]["responses"];
        let label = format!("{method} {template} -> {}", reply.status);
        let (exact, class) = (reply.status.to_string(), reply.status / 100);
        let names = [exact, format!("{class}xx"), "default".to_owned()];
        let found = names.iter().find_map(|name| responses.get(name));
        let response = found.unwrap_or_else(|| panic!("{label} is not described"));
        let response = match response["$ref"].as_str() {
            Some(to) => self.document.pointer(to.trim_start_matches('#')),
            None => Some(response),
        };
        let response = response.expect("references lead somewhere");
        let schema = &response["content"]["application/json"]["schema"];
        if schema.is_null() {
            assert_eq!(reply.body, Value::Null, "{label} has no body");
        } else {
            let root = json!({"allOf": [schema], "components": self.document["components"]});
            let validator = jsonschema::draft202012::new(&root).expect("a sound schema");
            let errors = validator.iter_errors(&reply.body);
            let errors: Vec<String> = errors
                .map(|error| format!("{}: {error}", error.instance_path()))
                .collect();
            assert!(errors.is_empty(), "{label}: {errors:#?}\n{:#}", reply.body);
        }
        self.checked.insert(label);
    }
}

/// Converts OpenAPI 3.0 to JSON Schema: `nullable` becomes the type `null`, and a member of the enumeration.
fn to_json_schema(value: &mut Value) {
    match value {
        Value::Array(all) => all.iter_mut().for_each(to_json_schema),
        Value::Object(map) => {
            map.values_mut().for_each(to_json_schema);
            for bound in ["exclusiveMinimum", "exclusiveMaximum"] {
                if map.get(bound).is_some_and(Value::is_boolean) {
                    map.remove(bound);
                }
            }
            if map.get("nullable") == Some(&Value::Bool(true)) {
                allow_null(map);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn allow_null(map: &mut Map<String, Value>) {
    map.remove("nullable");
    let wrapped = ["$ref", "allOf", "oneOf", "anyOf"];
    if wrapped.iter().any(|word| map.contains_key(*word)) {
        let inner = Value::Object(std::mem::take(map));
        map.insert("anyOf".to_owned(), json!([inner, {"type": "null"}]));
        return;
    }
    if let Some(Value::Array(all)) = map.get_mut("enum") {
        all.push(Value::Null);
    }
    if let Some(kind) = map.remove("type") {
        map.insert("type".to_owned(), json!([kind, "null"]));
    }
}
