//! The format of CloudRift's requests and errors. Every request is a POST, even if it only reads.

use crate::cloud::ApiChange;
use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::UserEnvironment;
use quorate_vendor_http::http::{
    ApiBody, ApiClient, ApiDialect, ApiRefusal, FieldError, HttpRequest, RateLimitReset,
    RefusalMeaning, ResponseFormat, typed_field,
};
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::LazyLock;

pub(super) const ENDPOINT: &str = "https://api.cloudrift.ai";

/// The default protocol version. With a dated version, an incompatible server rejects requests. With the alias
/// `~upcoming`, the meaning of requests could change.
const DEFAULT_VERSION: &str = "2026-10-12";

/// The protocol version of this process.
pub(super) static VERSION: LazyLock<String> =
    LazyLock::new(|| version_in(&UserEnvironment::of_process()));

/// CloudRift retires versions faster than users upgrade Quorate, so the environment can select another version.
pub(super) fn version_in(user: &UserEnvironment) -> String {
    let version = user.first_var(&["CLOUDRIFT_API_VERSION"]);
    version.map_or_else(|| DEFAULT_VERSION.to_owned(), |it| it.trim().to_owned())
}

/// Refuses a version that is not a date.
pub(super) fn check_version(version: &str) -> Result<(), PreflightProblem> {
    let shape = version.replace(|it: char| it.is_ascii_digit(), "0");
    (shape == "0000-00-00")
        .then_some(())
        .ok_or_else(|| PreflightProblem {
            what: format!("CLOUDRIFT_API_VERSION is `{version}`, which is not a date"),
            fix: format!("set it to a date such as {DEFAULT_VERSION}, or unset it"),
        })
}

pub(super) const DIALECT: ApiDialect = ApiDialect {
    vendor: "CloudRift",
    token_fix: "create an API key in CloudRift's console (Settings, API Keys), and set it in the \
         provider's `credentials` or, without that field, in CLOUDRIFT_API_KEY",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page: |_| None,
    reset: RateLimitReset::OldestExpires,
};

/// Parses an error, which is plain text. Drops long words, which may be the encoded boot script with the host key.
fn refusal(body: &Value) -> Option<ApiRefusal> {
    let words = body.as_str()?.split_whitespace();
    let words: Vec<_> = words.filter(|word| word.len() < 300).collect();
    (!words.is_empty()).then(|| ApiRefusal {
        code: "error".to_owned(),
        message: words.join(" "),
    })
}

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    let fix = "CloudRift has changed its API: upgrade Quorate, or set CLOUDRIFT_API_VERSION to the \
         date of its current protocol version";
    let outdated = refusal
        .message
        .to_lowercase()
        .contains("unsupported version");
    outdated.then_some(RefusalMeaning::Fix(ErrorClass::Invalid, fix))
}

/// Returns the body of a request. The server needs `version` before `data`.
pub(super) fn envelope(data: &Value) -> Value {
    json!({"version": *VERSION, "data": data})
}

/// Sends a request that changes nothing, and returns one field of the response's data.
pub(super) async fn read<T: DeserializeOwned>(
    api: &ApiClient,
    path: &str,
    data: Option<&Value>,
    field: &str,
) -> Result<T, ApiError> {
    let response = read_data(api, path, data).await?;
    Ok(typed_field(&response, field).map_err(|error| error.within(path))?)
}

/// Sends a request that changes nothing, and returns the response's data.
pub(super) async fn read_data(
    api: &ApiClient,
    path: &str,
    data: Option<&Value>,
) -> Result<Value, ApiError> {
    let body = data.map(envelope);
    let request = HttpRequest {
        body: body.as_ref().map_or(ApiBody::Empty, ApiBody::Json),
        mutates: false,
        ..HttpRequest::change(Method::POST, path)
    };
    let response = api.send(request).await?.body;
    Ok(typed_field(&response, "data").map_err(|error| error.within(path))?)
}

/// Returns a request that acts on exactly one machine. The API accepts other selectors here, and
/// one of them can terminate every machine of the account.
pub(super) fn single_machine_request(action: &str, id: &str) -> Result<ApiChange, FieldError> {
    if id.trim().is_empty() {
        return Err(FieldError::missing("id"));
    }
    let path = format!("/api/v1/{action}");
    let body = envelope(&json!({"selector": {"ById": [id]}}));
    Ok(ApiChange::post(path, body))
}
