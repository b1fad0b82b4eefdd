//! Requests to Azure Resource Manager: every path has its own version of the API, and every object the
//! path as its id.

use crate::http::{ApiBody, ApiClient, ApiRequest, RequestLimit, unless_missing};
use quorate_engine::seam::ApiError;
use reqwest::Method;
use serde_json::Value;
use std::time::Duration;

/// The versions for paths with these words, in lower case. The first one that fits counts.
const VERSIONS: [(&str, &str); 6] = [
    ("/microsoft.authorization/", "2022-04-01"),
    ("/microsoft.compute/galleries/", "2026-03-03"),
    ("/microsoft.compute/skus", "2021-07-01"),
    ("/microsoft.compute/", "2026-04-01"),
    ("/microsoft.network/", "2026-03-01"),
    ("/locations", "2022-12-01"),
];

/// The version for resource groups.
const GROUPS_VERSION: &str = "2025-04-01";

fn version(path: &str) -> &'static str {
    let path = path.to_ascii_lowercase();
    let mut all = VERSIONS.iter();
    let found = all.find(|(words, _)| path.contains(words));
    found.map_or(GROUPS_VERSION, |(_, version)| *version)
}

/// The bucket of a subscription that counts requests with this method. Source: "Understand how Azure Resource Manager
/// throttles requests".
pub(super) fn limit(method: &Method) -> RequestLimit<'static> {
    let (counted, at_once, interval_ms) = match *method {
        Method::GET => ("reads", 250, 40),
        Method::DELETE => ("deletions", 200, 100),
        _ => ("writes", 200, 100),
    };
    RequestLimit {
        counted,
        ..RequestLimit::of_all(at_once, Duration::from_millis(interval_ms))
    }
}

/// Ids are the same in all letters, and lists write them in others than single answers.
fn with_plain_id(mut object: Value) -> Value {
    let id = object["id"].as_str().map(str::to_ascii_lowercase);
    if let Some(id) = id {
        object["id"] = Value::String(id);
    }
    object
}

/// All objects below a path.
pub(super) async fn list(
    api: &ApiClient,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Vec<Value>, ApiError> {
    let mut query = query.to_vec();
    query.push(("api-version", version(path)));
    let found: Vec<Value> = api.list(path, &query, "value").await?;
    Ok(found.into_iter().map(with_plain_id).collect())
}

/// What a path answers; `None` if there is nothing.
pub(super) async fn read(
    api: &ApiClient,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Option<Value>, ApiError> {
    let mut query = query.to_vec();
    query.push(("api-version", version(path)));
    let found = unless_missing(api.get(path, &query).await)?;
    Ok(found.map(with_plain_id))
}

/// Changes the object with this path. `headers` are conditions.
pub(super) async fn change(
    api: &ApiClient,
    method: Method,
    path: &str,
    body: &Value,
    headers: &[(&'static str, &str)],
) -> Result<Value, ApiError> {
    let query = [("api-version".to_owned(), version(path).to_owned())];
    let request = ApiRequest {
        query: &query,
        headers,
        body: match body {
            Value::Null => ApiBody::Empty,
            body => ApiBody::Json(body),
        },
        ..ApiRequest::change(method, path)
    };
    Ok(with_plain_id(api.send(request).await?.body))
}

/// The path of the resource group that has this object.
pub(super) fn group_of(id: &str) -> &str {
    id.split_once("/providers/").map_or(id, |(group, _)| group)
}

/// Whether two ids name the same object.
pub(super) fn same_id(one: &Value, other: &Value) -> bool {
    let (one, other) = (one.as_str(), other.as_str());
    one.zip(other)
        .is_some_and(|(one, other)| one.eq_ignore_ascii_case(other))
}

/// Whether an object is about to disappear.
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
        let network = "/resourcegroups/a/providers/microsoft.network/virtualnetworks/a";
        assert_eq!(of(network), "2026-03-01");
        assert_eq!(group_of(&format!("/s{network}")), "/s/resourcegroups/a");
    }
}
