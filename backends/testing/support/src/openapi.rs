//! Validates the adapters' requests against the vendors' OpenAPI 3.0 documents, which are in `$QUORATE_SPECS`.
//!
//! The documents allow unknown fields. In an adapter's request they would be errors, so this module refuses them.

use crate::fake_server::ReceivedRequest;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

/// Returns the directory of a vendor's files. Without `$QUORATE_SPECS`, reports a skipped test and returns `None`.
pub fn specs_dir(vendor: &str) -> Option<PathBuf> {
    let dir = std::env::var_os("QUORATE_SPECS");
    if dir.is_none() {
        crate::skip(crate::NO_SPECS);
    }
    Some(PathBuf::from(dir?).join(vendor))
}

/// Reads a JSON file, and panics if that fails.
pub fn read(path: &Path) -> Value {
    let text = std::fs::read_to_string(path);
    let text = text.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_str(&text).unwrap()
}

/// Returns whether a path segment is an ID, a UUID, a slug, a tag or a domain, rather than a fixed segment.
fn is_id(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit()) || text.contains(['-', ':', '.'])
}

/// Converts an OpenAPI schema to a JSON Schema that refuses unknown fields.
fn to_strict_schema(schema: &Value, document: &Value) -> Value {
    let mut out = to_json_schema(schema, document);
    if let Value::Object(map) = &mut out
        && ["properties", "allOf", "anyOf", "oneOf"]
            .iter()
            .any(|word| map.contains_key(*word))
        && !map.contains_key("additionalProperties")
    {
        map.insert("unevaluatedProperties".to_owned(), json!(false));
    }
    out
}

/// Follows a `$ref`, and returns any other value unchanged.
pub fn resolved<'a>(value: &'a Value, document: &'a Value) -> &'a Value {
    let Some(reference) = value["$ref"].as_str() else {
        return value;
    };
    let target = document.pointer(reference.trim_start_matches('#'));
    resolved(target.unwrap_or_else(|| panic!("{reference}")), document)
}

/// Converts an OpenAPI schema to JSON Schema. Only its nested schemas refuse unknown fields.
pub fn to_json_schema(schema: &Value, document: &Value) -> Value {
    let schema = resolved(schema, document);
    let Value::Object(map) = schema else {
        return schema.clone();
    };
    let mut out = serde_json::Map::new();
    for (name, value) in map {
        let value = match name.as_str() {
            "example" | "default" | "deprecated" | "nullable" | "format" | "title" => continue,
            "properties" => {
                let fields = value.as_object().unwrap().iter();
                let fields =
                    fields.map(|(name, it)| (name.clone(), to_strict_schema(it, document)));
                Value::Object(fields.collect())
            }
            "items" | "additionalProperties" => to_strict_schema(value, document),
            "allOf" | "anyOf" | "oneOf" => {
                let all = value.as_array().unwrap().iter();
                all.map(|it| to_json_schema(it, document)).collect()
            }
            _ => value.clone(),
        };
        out.insert(name.clone(), value);
    }
    if schema["nullable"] == true {
        json!({"anyOf": [Value::Object(out), {"type": "null"}]})
    } else {
        Value::Object(out)
    }
}

/// Returns the schema violations in a request to a [`crate::fake_server::FakeHttpServer`].
pub fn violations(request: &ReceivedRequest, document: &Value) -> Vec<String> {
    let path = request
        .path
        .strip_prefix("/v1")
        .expect("the version stands first");
    let matches_template = |template: &str| {
        let (actual, expected) = (path.split('/'), template.split('/'));
        actual.clone().count() == expected.clone().count()
            && actual.zip(expected).all(|(segment, pattern)| {
                segment == pattern
                    || pattern.starts_with("{rr_")
                    || pattern.starts_with('{') && is_id(segment)
            })
    };
    let method = request.method.to_ascii_lowercase();
    let paths = document["paths"].as_object().unwrap().iter();
    let mut path_items = paths.filter(|(template, _)| matches_template(template));
    let operation = path_items.find_map(|(_, item)| item.get(&method));
    let Some(operation) = operation else {
        return vec![format!("there is no {method} {path}")];
    };
    let mut found = Vec::new();
    let parameters = operation["parameters"].as_array();
    for name in request.query.keys() {
        let listed = parameters.into_iter().flatten();
        let listed = listed.map(|it| resolved(it, document));
        let mut listed = listed.filter(|it| it["in"] == "query" && it["name"] == **name);
        if listed.next().is_none() {
            found.push(format!("{method} {path} knows no parameter {name}"));
        }
    }
    let body = resolved(&operation["requestBody"], document);
    let schema = &body["content"]["application/json"]["schema"];
    match (schema, &request.body) {
        (Value::Null, Value::Null) => {}
        (Value::Null, _) => found.push(format!("{method} {path} takes no body")),
        (schema, body) => {
            let validator = jsonschema::validator_for(&to_strict_schema(schema, document)).unwrap();
            let errors = validator.iter_errors(body);
            found.extend(errors.map(|e| format!("{method} {path}: {} {e}", e.instance_path())));
        }
    }
    found
}
