//! Requests to Compute Engine: lists of all zones, creations with a request id, and operations.
//!
//! A creation answers before its work is done, and a missing quota or a sold-out zone is found during
//! the work. So it is followed by a request that the vendor answers when the operation has ended.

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

/// A page of a list of all zones or regions.
#[derive(Deserialize)]
struct AggregatedPage {
    #[serde(default, deserialize_with = "or_empty")]
    items: BTreeMap<String, Value>,
}

/// A collection in all zones or regions. If one of them does not answer, the list would lack its
/// objects: that is an error, unless no manifest of the cluster has machines in its region.
pub(super) async fn list_everywhere<T: DeserializeOwned>(
    cloud: &GoogleAdapter,
    collection: &str,
    query: &[(String, String)],
) -> Result<Vec<T>, ApiError> {
    let path = format!("/aggregated/{collection}");
    let mut all = Vec::new();
    // As `zones/europe-west3-a` or `regions/europe-west3`.
    let matters = |place: &str| {
        let region = match place.split_once('/') {
            Some(("zones", zone)) => region_of(zone),
            Some(("regions", region)) => region,
            _ => return true,
        };
        cloud.regions().is_empty() || cloud.regions().contains(region)
    };
    let unreadable = |error| cloud.api().unreadable(&path, error);
    for page in pages(cloud.api(), &path, query).await? {
        for (place, part) in typed::<AggregatedPage>(&page).map_err(unreadable)?.items {
            if part["warning"]["code"] == "UNREACHABLE" && matters(&place) {
                let detail = format!("Google Cloud: GET {path}: {place} does not respond");
                return Err(ApiError::new(ErrorClass::Retryable, detail));
            }
            all.extend(entries(&part, collection).map_err(unreadable)?);
        }
    }
    Ok(all)
}

/// Returns the client for a path, which either names its project or is below the provider's own project.
pub(super) fn client_for<'a>(cloud: &'a GoogleAdapter, path: &str) -> &'a ApiClient {
    if path.starts_with("/projects/") {
        &cloud.vendor().root
    } else {
        cloud.api()
    }
}

/// Reads one object; none if it does not exist.
pub(super) async fn read<T: DeserializeOwned>(
    api: &ApiClient,
    path: &str,
) -> Result<Option<T>, ApiError> {
    unless_missing(api.get_as(path, &[], None).await)
}

/// The work that a change has begun.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Operation {
    status: String,
    self_link: String,
}

impl Operation {
    fn of(response: &Value) -> Result<Self, ApiError> {
        typed(response).map_err(|error| error.of("an operation of Google Cloud").after_change())
    }

    fn is_done(&self) -> bool {
        self.status == "DONE"
    }
}

/// An object to create once, however often it is requested.
pub(super) struct NewObject<'a> {
    /// Its collection: `/zones/europe-west3-a/instances`.
    pub(super) collection: &'a str,
    /// Its name at the vendor.
    pub(super) name: &'a str,
    pub(super) body: &'a Value,
    /// The same for every repetition.
    pub(super) key: &'a str,
}

/// Creates an object and waits until that is done, or until the vendor answers that it takes longer.
pub(super) async fn create(cloud: &GoogleAdapter, new: NewObject<'_>) -> Result<Value, ApiError> {
    let path = format!("{}/{}", new.collection, new.name);
    let id = request_id(hash_name(new.key), hash_name(&path));
    let mut operation = post(cloud, &new, id).await?;
    if Operation::of(&operation)?.is_done() {
        // It is the operation of an earlier request with this id.
        if failed_operation(&operation).is_none()
            && let Some(made) = read(cloud.api(), &path).await?
        {
            return Ok(made);
        }
        // That one failed, or somebody deleted its object: only a new id makes another attempt.
        operation = post(cloud, &new, new_request_id()).await?;
    }
    let ended = finish(cloud, &operation).await?;
    match read::<Value>(cloud.api(), &path).await? {
        // A machine shows its progress itself.
        Some(made) if ended || made["status"].is_string() => Ok(made),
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

/// A POST without a body. The vendor refuses one that does not say how long it is.
pub(super) fn post_nothing(path: &str) -> HttpRequest<'_> {
    HttpRequest {
        headers: &[("content-length", "0")],
        ..HttpRequest::change(Method::POST, path)
    }
}

/// One request that is answered when the operation has ended, or after two minutes. Whether it has
/// ended.
pub(super) async fn finish(cloud: &GoogleAdapter, operation: &Value) -> Result<bool, ApiError> {
    let begun = Operation::of(operation)?;
    let path = format!("/{}/wait", relative_link(&begun.self_link));
    let ended = if begun.is_done() {
        operation.clone()
    } else {
        let request = HttpRequest {
            changes: false,
            ..post_nothing(&path)
        };
        cloud.vendor().patient.send(request).await?.body
    };
    match failed_operation(&ended) {
        Some((work, why)) => {
            let about = format!("Google Cloud: {work} failed");
            Err(cloud.api().action_error(&why, &about))
        }
        None => Ok(Operation::of(&ended)?.is_done()),
    }
}

/// Waits until an operation has succeeded.
pub(super) async fn complete(cloud: &GoogleAdapter, operation: &Value) -> Result<(), ApiError> {
    if finish(cloud, operation).await? {
        return Ok(());
    }
    let target = typed_field(operation, "targetLink").map_err(FieldError::after_change)?;
    let detail = format!("Google Cloud is still changing {}", path_of(target));
    Err(ApiError::new(ErrorClass::Busy, detail))
}

/// A UUID of version 4 as the vendor wants it.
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
