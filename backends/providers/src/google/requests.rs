//! Requests to Compute Engine: lists of all zones, creations with a request id, and operations.
//!
//! A creation answers before its work is done, and a missing quota or a sold-out zone is found during
//! the work. So it is followed by a request that the vendor answers when the operation has ended.

use super::GoogleAdapter;
use super::answers::{failed_operation, next_page};
use super::names::{path_of, region_of};
use crate::http::{ApiBody, ApiClient, ApiRequest, QueryPairs, unless_missing};
use quorate_engine::random::{hash_name, mix};
use quorate_engine::seam::{ApiError, ErrorClass};
use reqwest::Method;
use serde_json::Value;

/// More pages than any list of one project has.
const PAGES_MAX: usize = 1_000;

async fn pages(
    api: &ApiClient,
    path: &str,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let mut pages = Vec::new();
    let mut next = QueryPairs::new();
    while pages.len() < PAGES_MAX {
        let pairs = query.iter().chain(&next);
        let pairs: Vec<_> = pairs.map(|(name, value)| (&**name, &**value)).collect();
        let page = api.get(path, &pairs).await?;
        let token = next_page(&page);
        pages.push(page);
        match token {
            Some(token) => next = token,
            None => return Ok(pages),
        }
    }
    let detail = format!("Google Cloud: GET {path} has no last page");
    Err(ApiError::new(ErrorClass::Invalid, detail))
}

/// Reads a list with all its pages: `field` of every page. Google leaves out the field of an empty list.
///
/// # Errors
/// Every class except unknown; invalid if the list has no end.
pub async fn list(
    api: &ApiClient,
    path: &str,
    query: &[(String, String)],
    field: &str,
) -> Result<Vec<Value>, ApiError> {
    let mut all = Vec::new();
    for mut page in pages(api, path, query).await? {
        if let Value::Array(entries) = page[field].take() {
            all.extend(entries);
        }
    }
    Ok(all)
}

/// A collection in all zones or regions. If one of them does not answer, the list would lack its
/// objects: that is an error, unless no manifest of the cluster has machines in its region.
pub(super) async fn list_everywhere(
    cloud: &GoogleAdapter,
    collection: &str,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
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
    for mut page in pages(cloud.api(), &path, query).await? {
        let Value::Object(places) = page["items"].take() else {
            continue;
        };
        for (place, mut part) in places {
            if part["warning"]["code"] == "UNREACHABLE" && matters(&place) {
                let detail = format!("Google Cloud: GET {path}: {place} does not answer");
                return Err(ApiError::new(ErrorClass::Retryable, detail));
            }
            if let Value::Array(entries) = part[collection].take() {
                all.extend(entries);
            }
        }
    }
    Ok(all)
}

/// Reads one object; none if it does not exist.
pub(super) async fn read(api: &ApiClient, path: &str) -> Result<Option<Value>, ApiError> {
    unless_missing(api.get(path, &[]).await)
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
    if operation["status"] == "DONE" {
        // It is the operation of an earlier request with this id.
        if operation["error"].is_null()
            && let Some(made) = read(cloud.api(), &path).await?
        {
            return Ok(made);
        }
        // That one failed, or somebody deleted its object: only a new id makes another attempt.
        operation = post(cloud, &new, new_request_id()).await?;
    }
    let ended = finish(cloud, &operation).await?;
    match read(cloud.api(), &path).await? {
        // A machine shows its progress itself.
        Some(made) if ended || made["status"].is_string() => Ok(made),
        _ => {
            let detail = format!("Google Cloud still creates {path}");
            Err(ApiError::new(ErrorClass::Busy, detail))
        }
    }
}

async fn post(cloud: &GoogleAdapter, new: &NewObject<'_>, id: String) -> Result<Value, ApiError> {
    let query = [("requestId".to_owned(), id)];
    let request = ApiRequest {
        query: &query,
        body: ApiBody::Json(new.body),
        ..ApiRequest::change(Method::POST, new.collection)
    };
    Ok(cloud.api().send(request).await?.body)
}

/// A POST without a body. The vendor refuses one that does not say how long it is.
pub(super) fn post_nothing(path: &str) -> ApiRequest<'_> {
    ApiRequest {
        headers: &[("content-length", "0")],
        ..ApiRequest::change(Method::POST, path)
    }
}

/// One request that is answered when the operation has ended, or after two minutes. Whether it has
/// ended.
pub(super) async fn finish(cloud: &GoogleAdapter, operation: &Value) -> Result<bool, ApiError> {
    let path = format!("{}/wait", path_of(&operation["selfLink"]));
    let ended = match operation["status"] == "DONE" {
        true => operation.clone(),
        false => {
            let request = ApiRequest {
                changes: false,
                ..post_nothing(&path)
            };
            cloud.vendor().patient.send(request).await?.body
        }
    };
    match failed_operation(&ended) {
        Some((work, why)) => {
            let about = format!("Google Cloud: {work} failed");
            Err(cloud.api().action_error(&why, &about))
        }
        None => Ok(ended["status"] == "DONE"),
    }
}

/// Waits until an operation has succeeded.
pub(super) async fn complete(cloud: &GoogleAdapter, operation: &Value) -> Result<(), ApiError> {
    if finish(cloud, operation).await? {
        return Ok(());
    }
    let detail = format!(
        "Google Cloud still changes {}",
        path_of(&operation["targetLink"])
    );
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
