//! The conventions of Verda's API: errors, lists, IDs, numbers and names.

use quorate_adapter_contract::Owner;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::random::hash_name;
use quorate_vendor_http::http::{
    ApiBody, ApiClient, ApiDialect, ApiRefusal, ApiRequestLimit, ApiResponse, FieldError,
    HttpRequest, RateLimitReset, RefusalMeaning, ResponseFormat, typed, typed_field,
};
use reqwest::Method;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

pub(super) const ENDPOINT: &str = "https://api.verda.com/v1";

pub(super) const INSTANCES: &str = "/instances";

pub(super) const DIALECT: ApiDialect = ApiDialect {
    vendor: "Verda",
    token_fix: "create Cloud API credentials in Verda's console, and set them in the provider's \
         `credentials`, in VERDA_CLIENT_ID and VERDA_CLIENT_SECRET, or in ~/.verda/credentials; \
         Quorate uses only the first of these",
    response_format: ResponseFormat::JsonOrId,
    refusal,
    meaning,
    next_page: |_| None,
    reset: RateLimitReset::BucketFull,
};

fn refusal(body: &Value) -> Option<ApiRefusal> {
    Some(ApiRefusal {
        code: body["code"].as_str()?.to_owned(),
        message: body["message"].as_str().unwrap_or_default().to_owned(),
    })
}

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    let top_up = "top up the project's balance in Verda's console";
    match refusal.code.as_str() {
        "insufficient_funds" => Some(RefusalMeaning::Fix(ErrorClass::Quota, top_up)),
        "unauthorized_request" => Some(RefusalMeaning::Class(ErrorClass::Auth)),
        _ => None,
    }
}

/// Verda allows 60 requests a minute for each method and path. This limit stays below that in any minute.
pub(super) fn rate_limit<'a>(request: &HttpRequest<'a>) -> ApiRequestLimit<'a> {
    // All objects of a collection share one bucket. Writes get their own, whose key omits the leading slash.
    let path = request.path;
    let end = path.rfind('/').filter(|at| *at > 0);
    let path = end.map_or(path, |at| &path[..=at]);
    ApiRequestLimit {
        bucket: &path[usize::from(request.mutates)..],
        ..ApiRequestLimit::global(28, Duration::from_secs(2))
    }
}

/// Reads all pages of a list. A paginated list reports its total length in a header.
pub(super) async fn list<T: DeserializeOwned>(
    api: &ApiClient,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Vec<T>, ApiError> {
    let (pages, items) = (AtomicUsize::new(0), AtomicUsize::new(0));
    let next_page = |page: &ApiResponse| {
        let total = page.headers.get("x-total-count")?.to_str().ok()?;
        let length = page.body.as_array()?.len();
        let items_read = items.fetch_add(length, Ordering::Relaxed) + length;
        let next = pages.fetch_add(1, Ordering::Relaxed) + 2;
        let has_more = length > 0 && items_read < total.parse::<usize>().ok()?;
        has_more.then(|| vec![("page".to_owned(), next.to_string())])
    };
    api.list_with(path, query, "", next_page).await
}

/// Creates an object and returns its ID. The response is the ID alone, or the object.
pub(super) async fn create(api: &ApiClient, path: &str, body: &Value) -> Result<String, ApiError> {
    let request = HttpRequest {
        body: ApiBody::Json(body),
        // This code means that the instance type is sold out, but only when an instance is created.
        capacity_code: (path == INSTANCES).then_some("service_unavailable"),
        ..HttpRequest::change(Method::POST, path)
    };
    let response = api.send(request).await?.body;
    let id = typed::<String>(&response).or_else(|_| typed_field(&response, "id"));
    id.map_err(FieldError::after_change)
}

/// An amount of money, which the API writes as a number or as a string.
#[derive(Clone, Copy)]
pub(super) struct Amount(pub(super) f64);

impl<'de> Deserialize<'de> for Amount {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let number = match Value::deserialize(deserializer)? {
            Value::String(text) => text.parse::<f64>().ok(),
            other => other.as_f64(),
        };
        number
            .map(Self)
            .ok_or_else(|| D::Error::custom("expected a number"))
    }
}

/// Returns the prefix of the names of an owner's scripts, keys and volumes.
pub(super) fn owner_prefix(owner: &Owner) -> String {
    let identity = format!("{} {} {}", owner.cluster, owner.uid, owner.provider);
    format!("quorate-{:016x}-", hash_name(&identity))
}

/// Returns a short name that is derived from `owner` and `key`, such as a host name.
pub(super) fn owned_name(owner: &Owner, key: &str) -> String {
    format!("{}{:016x}", owner_prefix(owner), hash_name(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_counts_by_collection_and_admits_at_most_60_requests_a_minute() {
        let read = |path| rate_limit(&HttpRequest::read(path));
        let change = |path| rate_limit(&HttpRequest::change(Method::DELETE, path));
        assert_eq!(change("/scripts/a").bucket, change("/scripts/b").bucket);
        assert_ne!(read("/scripts").bucket, read("/scripts/a").bucket);
        assert_ne!(read("/scripts").bucket, change("/scripts").bucket);
        let limit = read(INSTANCES);
        assert!(u64::from(limit.burst) + 60 / limit.interval.as_secs() <= 60);
    }
}
