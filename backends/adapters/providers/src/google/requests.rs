//! Requests to Compute Engine: aggregated lists, creations with a request ID, and operations.
//!
//! A creation responds before its work is done, and an exhausted quota or a sold-out zone is only detected during that
//! work. So each creation is followed by a request that waits for its operation to finish.

use super::GoogleAdapter;
use super::names::{path_of, region_of, relative_link};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::random::{hash_name, mix};
use quorate_vendor_http::google::{entries, failed_operation, pages};
use quorate_vendor_http::http::{
    ApiBody, ApiClient, FieldError, HttpRequest, or_empty, typed, typed_field, unless_missing,
};
use reqwest::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;

/// A page of a list that covers all zones or regions.
#[derive(Deserialize)]
struct AggregatedPage {
    #[serde(default, deserialize_with = "or_empty")]
    items: BTreeMap<String, Value>,
}

/// Lists a collection in all zones or regions. An unreachable location would make the list incomplete, which is an
/// error unless no manifest of the cluster has machines in its region.
pub(super) async fn list_everywhere<T: DeserializeOwned>(
    cloud: &GoogleAdapter,
    collection: &str,
    query: &[(String, String)],
) -> Result<Vec<T>, ApiError> {
    let path = format!("/aggregated/{collection}");
    let mut objects = Vec::new();
    // `scope` looks like `zones/europe-west3-a` or `regions/europe-west3`.
    let is_used = |scope: &str| {
        let region = match scope.split_once('/') {
            Some(("zones", zone)) => region_of(zone),
            Some(("regions", region)) => region,
            _ => return true,
        };
        cloud.regions().is_empty() || cloud.regions().contains(region)
    };
    let unreadable = |error| cloud.api().unreadable(&path, error);
    for page in pages(cloud.api(), &path, query).await? {
        for (scope, part) in typed::<AggregatedPage>(&page).map_err(unreadable)?.items {
            if part["warning"]["code"] == "UNREACHABLE" && is_used(&scope) {
                let detail = format!("Google Cloud: GET {path}: {scope} does not respond");
                return Err(ApiError::new(ErrorClass::Retryable, detail));
            }
            objects.extend(entries(&part, collection).map_err(unreadable)?);
        }
    }
    Ok(objects)
}

/// Returns the client for a path, which either includes its project or is relative to the provider's project.
pub(super) fn client_for<'a>(cloud: &'a GoogleAdapter, path: &str) -> &'a ApiClient {
    if path.starts_with("/projects/") {
        &cloud.vendor().root_client
    } else {
        cloud.api()
    }
}

/// Reads one object. Returns `None` if it does not exist.
pub(super) async fn read<T: DeserializeOwned>(
    api: &ApiClient,
    path: &str,
) -> Result<Option<T>, ApiError> {
    unless_missing(api.get_as(path, &[], None).await)
}

/// The asynchronous work that a change has started.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Operation {
    status: String,
    self_link: String,
}

impl Operation {
    fn parse(response: &Value) -> Result<Self, ApiError> {
        typed(response).map_err(|error| error.within("an operation of Google Cloud").after_change())
    }

    fn is_done(&self) -> bool {
        self.status == "DONE"
    }
}

/// An object that must be created only once, however often it is requested.
pub(super) struct NewObject<'a> {
    /// Its collection: `/zones/europe-west3-a/instances`.
    pub(super) collection: &'a str,
    /// Its name at the vendor.
    pub(super) name: &'a str,
    pub(super) body: &'a Value,
    /// The idempotency key, which is the same for every retry.
    pub(super) key: &'a str,
}

/// Creates an object and waits for its operation to finish, or for the vendor's wait to time out.
pub(super) async fn create(cloud: &GoogleAdapter, new: NewObject<'_>) -> Result<Value, ApiError> {
    let path = format!("{}/{}", new.collection, new.name);
    let id = request_id(hash_name(new.key), hash_name(&path));
    let mut operation = post(cloud, &new, id).await?;
    if Operation::parse(&operation)?.is_done() {
        // An operation that is already done belongs to an earlier request with this ID.
        if failed_operation(&operation).is_none()
            && let Some(object) = read(cloud.api(), &path).await?
        {
            return Ok(object);
        }
        // That request failed, or somebody deleted its object. Only a new ID starts another attempt.
        operation = post(cloud, &new, new_request_id()).await?;
    }
    let is_done = wait_for_operation(cloud, &operation).await?;
    match read::<Value>(cloud.api(), &path).await? {
        // A machine reports its progress in its own status.
        Some(object) if is_done || object["status"].is_string() => Ok(object),
        _ => {
            let detail = format!("Google Cloud is still creating {path}");
            Err(ApiError::new(ErrorClass::Busy, detail))
        }
    }
}

async fn post(cloud: &GoogleAdapter, new: &NewObject<'_>, id: String) -> Result<Value, ApiError> {
    let query = [("requestId".to_owned(), id)];
    let request = HttpRequest {
        query: &query,
        body: ApiBody::Json(new.body),
        ..HttpRequest::change(Method::POST, new.collection)
    };
    Ok(cloud.api().send(request).await?.body)
}

/// Returns a POST without a body. The vendor rejects a POST that has no `Content-Length` header.
pub(super) fn empty_post(path: &str) -> HttpRequest<'_> {
    HttpRequest {
        headers: &[("content-length", "0")],
        ..HttpRequest::change(Method::POST, path)
    }
}

/// Waits for an operation with one request, which takes at most two minutes. Returns whether the operation has
/// finished.
pub(super) async fn wait_for_operation(
    cloud: &GoogleAdapter,
    operation: &Value,
) -> Result<bool, ApiError> {
    let started = Operation::parse(operation)?;
    let path = format!("/{}/wait", relative_link(&started.self_link));
    let latest = if started.is_done() {
        operation.clone()
    } else {
        let request = HttpRequest {
            mutates: false,
            ..empty_post(&path)
        };
        cloud.vendor().long_poll_client.send(request).await?.body
    };
    match failed_operation(&latest) {
        Some((action, why)) => {
            let context = format!("Google Cloud: {action} failed");
            Err(cloud.api().action_error(&why, &context))
        }
        None => Ok(Operation::parse(&latest)?.is_done()),
    }
}

/// Waits until an operation has succeeded.
pub(super) async fn wait_for_success(
    cloud: &GoogleAdapter,
    operation: &Value,
) -> Result<(), ApiError> {
    if wait_for_operation(cloud, operation).await? {
        return Ok(());
    }
    let target = typed_field(operation, "targetLink").map_err(FieldError::after_change)?;
    let detail = format!("Google Cloud is still changing {}", path_of(target));
    Err(ApiError::new(ErrorClass::Busy, detail))
}

/// Formats a request ID as a version 4 UUID, as the vendor requires.
fn request_id(high: u64, low: u64) -> String {
    let (high, low) = (mix(high ^ mix(low)), mix(low ^ mix(high)));
    format!(
        "{:08x}-{:04x}-4{:03x}-8{:03x}-{:012x}",
        high >> 32,
        (high >> 16) & 0xffff,
        high & 0xfff,
        low >> 52,
        low & 0xffff_ffff_ffff,
    )
}

fn new_request_id() -> String {
    let mut random = [0; 16];
    getrandom::fill(&mut random).expect("the operating system gives entropy");
    let number = u128::from_ne_bytes(random);
    request_id((number >> 64) as u64, number as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_ids_are_uuids_and_differ() {
        let id = request_id(1, 2);
        let lengths: Vec<_> = id.split('-').map(str::len).collect();
        assert_eq!(lengths, [8, 4, 4, 4, 12]);
        assert_eq!(id, request_id(1, 2));
        assert_ne!(id, request_id(2, 1));
        assert_ne!(new_request_id(), new_request_id());
    }
}
