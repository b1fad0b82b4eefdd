//! Log entries for requests: one line at `debug`, bodies without secrets at `trace`.

use super::ApiClient;
use quorate_model::call::ApiError;
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::time::Instant;
use tracing::{Level, debug, enabled, trace};

/// The request and response fields that hold secrets, in lower case and without separators. User data is among them
/// because the cloud-init configuration contains the private host key.
const SECRET_FIELDS: [&str; 17] = [
    "userdata",
    "customdata",
    "cloudinitcommands",
    "script",
    "jupytertoken",
    "rootpassword",
    "adminpassword",
    "adminpass",
    "password",
    "secret",
    "clientsecret",
    "accesstoken",
    "refreshtoken",
    "idtoken",
    "subjecttoken",
    "assertion",
    "clientassertion",
];

/// Writes the log entries of one request.
pub(super) struct RequestLog<'a> {
    client: &'a ApiClient,
    request: String,
    started: Instant,
}

impl<'a> RequestLog<'a> {
    pub(super) fn start(client: &'a ApiClient, name: &str, query: Option<&str>) -> Self {
        let request = query.map_or_else(|| name.to_owned(), |query| format!("{name}?{query}"));
        Self {
            client,
            request,
            started: Instant::now(),
        }
    }

    fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    pub(super) fn responded(&self, status: StatusCode, body: &Value) {
        let (vendor, request) = (self.client.dialect.vendor, self.request.as_str());
        debug!(
            vendor,
            request,
            status = status.as_u16(),
            ms = self.elapsed_ms(),
            "answered"
        );
        self.log_body("answer", body);
    }

    /// Logs a failure. `status` is `None` if there was no response.
    pub(super) fn failed(&self, status: Option<StatusCode>, error: &ApiError) {
        let (vendor, request) = (self.client.dialect.vendor, self.request.as_str());
        let (status, error) = (status.map(|status| status.as_u16()), error.detail.as_str());
        debug!(
            vendor,
            request,
            status,
            ms = self.elapsed_ms(),
            error,
            "failed"
        );
    }

    /// Logs a body. `of` is `"request"` or `"answer"`.
    pub(super) fn log_body(&self, of: &str, body: &Value) {
        if enabled!(Level::TRACE) {
            let (request, body) = (self.request.as_str(), without_secrets(self.client, body));
            trace!(request, of, %body, "body");
        }
    }
}

/// Renders a body as JSON without secrets or control characters, some of which serde_json does not escape.
fn without_secrets(client: &ApiClient, body: &Value) -> String {
    let mut body = body.clone();
    hide_fields(&mut body);
    let text = client.redact(&body.to_string());
    text.replace(char::is_control, "\u{fffd}")
}

fn is_secret(name: &str) -> bool {
    let normalized = name.replace(['_', '-'], "").to_ascii_lowercase();
    SECRET_FIELDS.contains(&normalized.as_str())
}

fn hide_fields(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            // Some vendors list names and values: {"key": "user-data", "value": "..."}.
            let has_secret_key = fields.get("key").and_then(Value::as_str);
            let has_secret_key = has_secret_key.is_some_and(is_secret);
            for (name, value) in fields {
                if is_secret(name) || (has_secret_key && name == "value") {
                    *value = json!("(hidden)")
                } else {
                    hide_fields(value)
                }
            }
        }
        Value::Array(values) => values.iter_mut().for_each(hide_fields),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{SECRET, client_at};
    use super::*;

    #[test]
    fn without_secrets_hides_tokens_passwords_and_user_data() {
        let client = client_at("http://127.0.0.1:1");
        let server = json!({"name": "a", "user_data": "hunter3", "root_password": "hunter4"});
        let shown = without_secrets(&client, &json!({ "servers": [server] }));
        assert!(
            shown.contains("\"a\"") && !shown.contains("hunter"),
            "{shown}"
        );
        let items = json!([{"key": "user-data", "value": "hunter3"}, {"UserData": "hunter4"}]);
        let shown = without_secrets(&client, &json!({"metadata": {"items": items}}));
        assert!(!shown.contains("hunter"), "{shown}");
        let echo = without_secrets(&client, &json!({ "echo": SECRET }));
        assert_eq!(echo, r#"{"echo":"(token)"}"#);
    }

    #[test]
    fn without_secrets_leaves_no_control_character() {
        let client = client_at("http://127.0.0.1:1");
        let shown = without_secrets(&client, &json!("\u{1b}[2J\n\u{9b}2J"));
        assert_eq!(shown, "\"\\u001b[2J\\n\u{fffd}2J\"");
    }
}
