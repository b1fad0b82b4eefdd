//! Requests to Azure Resource Manager. The API version depends on the path, and an object's path is its ID.

use quorate_model::call::ApiError;
use quorate_vendor_http::http::{
    ApiBody, ApiClient, ApiRequestLimit, HttpRequest, typed, unless_missing,
};
use reqwest::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::time::Duration;

/// API versions by a lowercase fragment of the path. The first match is used.
const VERSIONS: [(&str, &str); 8] = [
    ("/microsoft.authorization/", "2022-04-01"),
    ("/microsoft.policyinsights/", "2024-10-01"),
    // Disks and disk encryption sets.
    ("/microsoft.compute/disk", "2026-03-02"),
    ("/microsoft.compute/galleries/", "2026-03-03"),
    ("/microsoft.compute/skus", "2021-07-01"),
    ("/microsoft.compute/", "2026-04-01"),
    ("/microsoft.network/", "2026-03-01"),
    ("/locations", "2022-12-01"),
];

/// The API version for resource groups.
const GROUPS_VERSION: &str = "2025-04-01";

pub(super) fn version(path: &str) -> &'static str {
    let path = path.to_ascii_lowercase();
    let mut all = VERSIONS.iter();
    let found = all.find(|(fragment, _)| path.contains(fragment));
    found.map_or(GROUPS_VERSION, |(_, version)| *version)
}

/// Returns the subscription's token bucket for requests with this method. Source: "Understand how Azure Resource
/// Manager throttles requests".
pub(super) fn limit(method: &Method) -> ApiRequestLimit<'static> {
    let (bucket, burst, interval_ms) = match *method {
        Method::GET => ("reads", 250, 40),
        Method::DELETE => ("deletions", 200, 100),
        _ => ("writes", 200, 100),
    };
    ApiRequestLimit {
        bucket,
        ..ApiRequestLimit::global(burst, Duration::from_millis(interval_ms))
    }
}

/// Converts an object's ID to lowercase. IDs are case-insensitive, and lists use different capitalization than
/// responses for a single object.
fn with_lowercase_id(mut object: Value) -> Value {
    let id = object["id"].as_str().map(str::to_ascii_lowercase);
    if let Some(id) = id {
        object["id"] = Value::String(id);
    }
    object
}

/// Lists all objects below a path.
pub(super) async fn list<T: DeserializeOwned>(
    api: &ApiClient,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Vec<T>, ApiError> {
    let mut query = query.to_vec();
    query.push(("api-version", version(path)));
    let found: Vec<Value> = api.list(path, &query, "value").await?;
    found
        .into_iter()
        .map(|object| decode(api, path, object))
        .collect()
}

fn decode<T: DeserializeOwned>(api: &ApiClient, path: &str, object: Value) -> Result<T, ApiError> {
    typed(&with_lowercase_id(object)).map_err(|error| api.unreadable(path, error))
}

/// An object whose data is in its `properties` field.
#[derive(Deserialize)]
pub(super) struct ArmObject<P> {
    pub(super) properties: P,
}

/// An object of any type, as listed in a resource group.
#[derive(Deserialize)]
pub(super) struct ListedResource {
    pub(super) id: String,
    pub(super) name: String,
    #[serde(rename = "type")]
    pub(super) kind: String,
}

/// Reads the object at a path. Returns `None` if it does not exist.
pub(super) async fn read<T: DeserializeOwned>(
    api: &ApiClient,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Option<T>, ApiError> {
    let mut query = query.to_vec();
    query.push(("api-version", version(path)));
    let found = unless_missing(api.get(path, &query).await)?;
    found.map(|object| decode(api, path, object)).transpose()
}

/// Changes the object at this path. `headers` are the request's preconditions.
pub(super) async fn change(
    api: &ApiClient,
    method: Method,
    path: &str,
    body: &Value,
    headers: &[(&'static str, &str)],
) -> Result<Value, ApiError> {
    let query = [("api-version".to_owned(), version(path).to_owned())];
    let request = HttpRequest {
        query: &query,
        headers,
        body: match body {
            Value::Null => ApiBody::Empty,
            body => ApiBody::Json(body),
        },
        ..HttpRequest::change(method, path)
    };
    Ok(with_lowercase_id(api.send(request).await?.body))
}

/// Returns the path of the resource group that contains this object.
pub(super) fn group_of(id: &str) -> &str {
    id.split_once("/providers/").map_or(id, |(group, _)| group)
}

/// Whether two ids name the same object.
pub(super) fn same_id(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

/// Whether an object is being deleted.
pub(super) fn is_deleting(object: &Value) -> bool {
    object["properties"]["provisioningState"] == "Deleting"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_service_has_its_own_version() {
        let of = |rest: &str| version(&format!("/subscriptions/s{rest}"));
        assert_eq!(of("/resourcegroups/a"), GROUPS_VERSION);
        assert_eq!(of("/locations"), "2022-12-01");
        assert_eq!(of("/providers/Microsoft.Compute/skus"), "2021-07-01");
        let usages = "/providers/Microsoft.Compute/locations/westeurope/usages";
        assert_eq!(of(usages), "2026-04-01");
        let disk = "/resourcegroups/a/providers/Microsoft.Compute/disks/a";
        assert_eq!(of(disk), "2026-03-02");
        let network = "/resourcegroups/a/providers/microsoft.network/virtualnetworks/a";
        assert_eq!(of(network), "2026-03-01");
        assert_eq!(group_of(&format!("/s{network}")), "/s/resourcegroups/a");
    }
}
