//! The login, errors and asynchronous operations of Exoscale's API v2.

mod config;
mod key;
#[cfg(test)]
mod tests;

pub use config::credentials;
pub use key::ExoscaleKey;

use crate::http::{
    ApiClient, ApiDialect, ApiRefusal, ApiTimeouts, FieldError, RateLimitReset, RefusalMeaning,
    ResponseFormat, typed_field,
};
use quorate_adapter_contract::{PreflightProblem, ProviderInstance, Secret};
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::Method;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;

/// The default address of the API.
pub const ENDPOINT: &str = "https://api-ch-gva-2.exoscale.com/v2";

/// Zones that are known to have an API endpoint. Used only to choose an endpoint, not to validate zones.
const ZONES: &str = "at-vie-1 at-vie-2 bg-sof-1 ch-dk-2 ch-gva-2 de-fra-1 de-muc-1 hr-zag-1";

/// The vendor does not document its out-of-capacity message, so these phrases are assumptions.
const OUT_OF_CAPACITY: [&str; 3] = ["enough capacity", "insufficient capacity", "no capacity"];

/// How many times an operation is polled, which takes about four minutes in total.
const MAX_POLLS: u64 = 84;

/// How Exoscale reports errors.
pub const DIALECT: ApiDialect = ApiDialect {
    vendor: "Exoscale",
    token_fix: "create an API key in the portal (IAM, Keys), and set `KEY:SECRET` in the provider's \
         `credentials`; without that field, set EXOSCALE_API_KEY and EXOSCALE_API_SECRET, or run `exo config`",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page: |_| None,
    reset: RateLimitReset::BucketFull,
};

/// Reads an error response or a failed operation.
fn refusal(body: &Value) -> Option<ApiRefusal> {
    let mut fields = ["message", "detail", "title", "error", "reason"].into_iter();
    Some(ApiRefusal {
        code: body["reason"].as_str().unwrap_or("error").to_owned(),
        message: fields.find_map(|name| body[name].as_str())?.to_owned(),
    })
}

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    let message = refusal.message.to_lowercase();
    Some(RefusalMeaning::Class(match refusal.code.as_str() {
        _ if message.contains("usage of resource") => ErrorClass::Quota,
        _ if OUT_OF_CAPACITY.iter().any(|it| message.contains(it)) => ErrorClass::Capacity,
        _ if message.contains("already exists") => ErrorClass::Exists,
        "busy" | "conflict" => ErrorClass::Busy,
        "forbidden" => ErrorClass::Auth,
        "incorrect" | "unsupported" => ErrorClass::Invalid,
        _ => return None,
    }))
}

/// Returns the provider's key, and a client for resources that belong to no zone. By default, the client uses one of
/// the cluster's zones, so that an outage in another zone has no effect.
///
/// # Errors
/// The credentials are missing or malformed, or the endpoint is not a URL.
pub fn connect(
    instance: &ProviderInstance,
    endpoint: Option<String>,
    timeouts: ApiTimeouts,
) -> Result<(Arc<ExoscaleKey>, ApiClient), PreflightProblem> {
    let text = instance.secret.as_ref().map_or("", Secret::reveal);
    let key = ExoscaleKey::parse(text).map_err(|cause| PreflightProblem {
        what: format!("{}: {cause}", instance.provider.name),
        fix: DIALECT.token_fix.to_owned(),
    })?;
    let zone = ZONES.split(' ').find(|it| instance.regions.contains(*it));
    let endpoint = endpoint.or_else(|| key.endpoint.clone());
    let endpoint = endpoint.or_else(|| Some(format!("https://api-{}.exoscale.com/v2", zone?)));
    let (key, endpoint) = (Arc::new(key), endpoint.as_deref().unwrap_or(ENDPOINT));
    let api = ApiClient::authorized(endpoint, key.clone(), DIALECT, timeouts)?;
    Ok((key, api))
}

/// Sends a change, waits for its operation to succeed, and returns the operation. A null body is not sent.
///
/// # Errors
/// The request or the operation failed. The class is `Unknown` if the result cannot be read.
pub async fn run_operation(
    api: &ApiClient,
    method: Method,
    path: &str,
    body: &Value,
) -> Result<Value, ApiError> {
    let context = format!("Exoscale: {method} {path} did not complete");
    let body = Some(body).filter(|it| !it.is_null());
    let mut operation = api.change(method, path, body).await?;
    for poll in 0..MAX_POLLS {
        if operation["state"] != "pending" {
            break;
        }
        tokio::time::sleep(Duration::from_millis(500 * poll.min(6))).await;
        let id: String = typed_field(&operation, "id").map_err(FieldError::after_change)?;
        let polled = api.get(&format!("/operation/{id}"), &[]).await;
        let class = ErrorClass::Unknown;
        operation = polled.map_err(|error| ApiError { class, ..error })?;
    }
    match refusal(&operation) {
        _ if operation["state"] == "success" => Ok(operation),
        Some(cause) if operation["state"] == "failure" => Err(api.action_error(&cause, &context)),
        _ => Err(ApiError::new(ErrorClass::Unknown, context)),
    }
}
