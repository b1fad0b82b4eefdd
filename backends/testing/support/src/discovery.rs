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
        collect(&document, &mut methods);
        Some(Self { document, methods })
    }

    /// Returns the errors in a request.
    pub fn request_errors(&self, request: Exchange<'_>) -> Vec<String> {
        let Exchange { method, path, .. } = request;
        let Some(known) = self.method(request) else {
            return vec![format!("there is no {method} {path}")];
        };
        let mut found = Vec::new();
        for name in request.query {
            let own = &known["parameters"][*name];
            if own["location"] != "query" && self.document["parameters"][*name].is_null() {
                found.push(format!("{method} {path} knows no parameter {name}"));
            }
        }
        match (&known["request"], request.body) {
            (Value::Null, Value::Null) => {}
            (Value::Null, _) => found.push(format!("{method} {path} takes no body")),
            (schema, body) => {
                let check = SchemaValidator {
                    document: &self.document,
                    method_id: known["id"].as_str(),
                };
                check.check_value(schema, body, "body", &mut found);
            }
        }
        found
    }

    /// Returns the errors in a response, which is given as the request with the response's body.
    pub fn response_errors(&self, response: Exchange<'_>) -> Vec<String> {
        let Some(known) = self.method(response) else {
            return vec![format!("there is no {} {}", response.method, response.path)];
        };
        let check = SchemaValidator {
            document: &self.document,
            method_id: None,
        };
        let mut found = Vec::new();
        check.check_value(&known["response"], response.body, "answer", &mut found);
        found
    }

    fn method(&self, exchange: Exchange<'_>) -> Option<&Value> {
        let fits = |known: &&Value| {
            let template = known["path"].as_str().unwrap_or_default();
            let (ours, theirs) = (exchange.path.split('/'), template.split('/'));
            let same = |(ours, theirs): (&str, &str)| ours == theirs || theirs.starts_with('{');
            known["httpMethod"] == exchange.method
                && ours.clone().count() == theirs.clone().count()
                && ours.zip(theirs).all(same)
        };
        // Prefer the template with the fewest parameters, because a fixed segment is more specific.
        let parameter_count =
            |known: &&Value| known["path"].as_str().map(|it| it.matches('{').count());
        self.methods.iter().filter(fits).min_by_key(parameter_count)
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

fn collect(resource: &Value, methods: &mut Vec<Value>) {
    let own = resource["methods"].as_object().into_iter().flatten();
    methods.extend(own.map(|(_, method)| method.clone()));
    for (_, child) in resource["resources"].as_object().into_iter().flatten() {
        collect(child, methods);
    }
}

struct SchemaValidator<'a> {
    document: &'a Value,
    /// The ID of the method to which the value is sent; `None` for responses.
    method_id: Option<&'a str>,
}

impl SchemaValidator<'_> {
    fn check_value(&self, schema: &Value, value: &Value, path: &str, found: &mut Vec<String>) {
        let schema = match schema["$ref"].as_str() {
            Some(name) => &self.document["schemas"][name],
            None => schema,
        };
        let long = ["int64", "uint64"]
            .map(Value::from)
            .contains(&schema["format"]);
        match (schema["type"].as_str().unwrap_or_default(), value) {
            ("object", Value::Object(_)) => self.check_object(schema, value, path, found),
            ("array", Value::Array(entries)) => {
                for (index, entry) in entries.iter().enumerate() {
                    self.check_value(&schema["items"], entry, &format!("{path}.{index}"), found);
                }
            }
            ("string", Value::String(text)) => {
                let known = schema["enum"].as_array();
                if known.is_some_and(|known| !known.contains(value)) {
                    found.push(format!("{path} cannot be {text}"));
                }
            }
            // 64-bit integers have the type `string`.
            ("string", Value::Number(_)) if long => {}
            ("integer", Value::Number(number)) if !number.is_f64() => {}
            ("number", Value::Number(_)) | ("boolean", Value::Bool(_)) | ("any", _) => {}
            (kind, _) => found.push(format!("{path} is no {kind}: {value}")),
        }
    }

    fn check_object(&self, schema: &Value, value: &Value, path: &str, found: &mut Vec<String>) {
        let properties = &schema["properties"];
        for (name, field) in value.as_object().into_iter().flatten() {
            let known = properties.get(name);
            let Some(known) = known.or_else(|| schema.get("additionalProperties")) else {
                found.push(format!("{path} has no field {name}"));
                continue;
            };
            if self.method_id.is_some() && known["readOnly"] == true {
                found.push(format!("{path}.{name} is set by the vendor alone"));
            }
            self.check_value(known, field, &format!("{path}.{name}"), found);
        }
        let Some(method) = self.method_id else { return };
        for (name, known) in properties.as_object().into_iter().flatten() {
            let required = known["annotations"]["required"].as_array();
            let required = required.is_some_and(|all| all.iter().any(|it| *it == method));
            if required && value[name].is_null() {
                found.push(format!("{path} needs the field {name}"));
            }
        }
    }
}
