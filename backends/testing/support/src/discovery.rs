//! Validates requests and responses against Google's discovery documents, which are in `$QUORATE_SPECS/google`.

use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A discovery document.
pub struct Discovery {
    document: Value,
    methods: Vec<Value>,
}

/// A request to an API, or its response.
#[derive(Debug, Clone, Copy)]
pub struct Exchange<'a> {
    /// The HTTP method, such as `GET`.
    pub method: &'a str,
    /// The path relative to the API's service path, without a leading slash.
    pub path: &'a str,
    /// The names of the URL's parameters.
    pub query: &'a [&'a str],
    /// The JSON body, or null if there is none.
    pub body: &'a Value,
}

impl Discovery {
    /// Reads a document, which may be compressed. Without `$QUORATE_SPECS`, reports a skipped test and returns `None`.
    pub fn open(file: &str) -> Option<Self> {
        let Some(dir) = std::env::var_os("QUORATE_SPECS") else {
            crate::skip(crate::NO_SPECS);
            return None;
        };
        let document = read(&PathBuf::from(dir).join("google").join(file));
        let mut methods = Vec::new();
        collect_methods(&document, &mut methods);
        Some(Self { document, methods })
    }

    /// Returns the errors in a request.
    pub fn request_errors(&self, request: Exchange<'_>) -> Vec<String> {
        let Exchange { method, path, .. } = request;
        let Some(method_spec) = self.method(request) else {
            return vec![format!("there is no {method} {path}")];
        };
        let mut errors = Vec::new();
        for name in request.query {
            let parameter = &method_spec["parameters"][*name];
            if parameter["location"] != "query" && self.document["parameters"][*name].is_null() {
                errors.push(format!("{method} {path} knows no parameter {name}"));
            }
        }
        match (&method_spec["request"], request.body) {
            (Value::Null, Value::Null) => {}
            (Value::Null, _) => errors.push(format!("{method} {path} takes no body")),
            (schema, body) => {
                let validator = SchemaValidator {
                    document: &self.document,
                    method_id: method_spec["id"].as_str(),
                };
                validator.check_value(schema, body, "body", &mut errors);
            }
        }
        errors
    }

    /// Returns the errors in a response. `response` has the request's method and path, and the response's body.
    pub fn response_errors(&self, response: Exchange<'_>) -> Vec<String> {
        let Some(method_spec) = self.method(response) else {
            return vec![format!("there is no {} {}", response.method, response.path)];
        };
        let validator = SchemaValidator {
            document: &self.document,
            method_id: None,
        };
        let mut errors = Vec::new();
        validator.check_value(
            &method_spec["response"],
            response.body,
            "answer",
            &mut errors,
        );
        errors
    }

    fn method(&self, exchange: Exchange<'_>) -> Option<&Value> {
        let is_match = |method_spec: &&Value| {
            let template = method_spec["path"].as_str().unwrap_or_default();
            let (actual, expected) = (exchange.path.split('/'), template.split('/'));
            let segment_matches =
                |(actual, expected): (&str, &str)| actual == expected || expected.starts_with('{');
            method_spec["httpMethod"] == exchange.method
                && actual.clone().count() == expected.clone().count()
                && actual.zip(expected).all(segment_matches)
        };
        // Prefer the template with the fewest parameters, because a fixed segment is more specific.
        let parameter_count = |method_spec: &&Value| {
            method_spec["path"]
                .as_str()
                .map(|it| it.matches('{').count())
        };
        self.methods
            .iter()
            .filter(is_match)
            .min_by_key(parameter_count)
    }
}

fn read(path: &Path) -> Value {
    let bytes = if path.extension().is_some_and(|it| it == "gz") {
        let output = Command::new("gzip").arg("-dc").arg(path).output();
        output.expect("gzip is installed").stdout
    } else {
        std::fs::read(path).unwrap_or_default()
    };
    let document = serde_json::from_slice(&bytes);
    document.unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn collect_methods(resource: &Value, methods: &mut Vec<Value>) {
    let own = resource["methods"].as_object().into_iter().flatten();
    methods.extend(own.map(|(_, method)| method.clone()));
    for (_, child) in resource["resources"].as_object().into_iter().flatten() {
        collect_methods(child, methods);
    }
}

struct SchemaValidator<'a> {
    document: &'a Value,
    /// The ID of the method to which the value is sent; `None` for responses.
    method_id: Option<&'a str>,
}

impl SchemaValidator<'_> {
    fn check_value(&self, schema: &Value, value: &Value, path: &str, errors: &mut Vec<String>) {
        let schema = match schema["$ref"].as_str() {
            Some(name) => &self.document["schemas"][name],
            None => schema,
        };
        let is_64_bit = ["int64", "uint64"]
            .map(Value::from)
            .contains(&schema["format"]);
        match (schema["type"].as_str().unwrap_or_default(), value) {
            ("object", Value::Object(_)) => self.check_object(schema, value, path, errors),
            ("array", Value::Array(entries)) => {
                for (index, entry) in entries.iter().enumerate() {
                    self.check_value(&schema["items"], entry, &format!("{path}.{index}"), errors);
                }
            }
            ("string", Value::String(text)) => {
                let allowed = schema["enum"].as_array();
                if allowed.is_some_and(|allowed| !allowed.contains(value)) {
                    errors.push(format!("{path} cannot be {text}"));
                }
            }
            // 64-bit integers have the type `string`.
            ("string", Value::Number(_)) if is_64_bit => {}
            ("integer", Value::Number(number)) if !number.is_f64() => {}
            ("number", Value::Number(_)) | ("boolean", Value::Bool(_)) | ("any", _) => {}
            (kind, _) => errors.push(format!("{path} is no {kind}: {value}")),
        }
    }

    fn check_object(&self, schema: &Value, value: &Value, path: &str, errors: &mut Vec<String>) {
        let properties = &schema["properties"];
        for (name, field) in value.as_object().into_iter().flatten() {
            let field_schema = properties.get(name);
            let Some(field_schema) = field_schema.or_else(|| schema.get("additionalProperties"))
            else {
                errors.push(format!("{path} has no field {name}"));
                continue;
            };
            if self.method_id.is_some() && field_schema["readOnly"] == true {
                errors.push(format!("{path}.{name} is set by the vendor alone"));
            }
            self.check_value(field_schema, field, &format!("{path}.{name}"), errors);
        }
        let Some(method) = self.method_id else { return };
        for (name, field_schema) in properties.as_object().into_iter().flatten() {
            let required = field_schema["annotations"]["required"].as_array();
            let required = required.is_some_and(|all| all.iter().any(|it| *it == method));
            if required && value[name].is_null() {
                errors.push(format!("{path} needs the field {name}"));
            }
        }
    }
}
