//! Lists of the fake API server: in one namespace or in all, with selectors.

use super::api::{FakeObjects, status};
use axum::response::{IntoResponse as _, Json, Response};
use serde_json::{Value, json};

/// The collections that every API server has.
const BUILT_IN: [&str; 6] = [
    "configmaps",
    "deployments",
    "nodes",
    "persistentvolumes",
    "poddisruptionbudgets",
    "pods",
];

pub(super) fn list(store: &FakeObjects, path: &str, query: &str) -> Response {
    let (parent, kind) = path.rsplit_once('/').unwrap_or_default();
    let group = path
        .strip_prefix("/apis/")
        .and_then(|it| it.split('/').next());
    let is_known = match group.filter(|group| group.contains('.')) {
        Some(custom) => store.groups.contains(&custom),
        None => BUILT_IN.contains(&kind),
    };
    if !is_known {
        return status(404, "NotFound", path);
    }
    if store.broken.contains(&kind) {
        return status(500, "InternalError", "etcdserver: request timed out");
    }
    let selects = |object: &Value| {
        let on_node = |selector: &String| {
            let node = selector.strip_prefix("spec.nodeName=");
            node.is_none_or(|node| object["spec"]["nodeName"] == node)
        };
        let labels = &object["metadata"]["labels"];
        let has_label = |selector: &String| {
            if let Some((key, values)) = selector.split_once(" in (") {
                let mut values = values.trim_end_matches(')').split(',');
                return values.any(|value| labels[key] == value);
            }
            match selector.split_once('=') {
                Some((key, value)) => labels[key] == value,
                None => labels[selector].is_string(),
            }
        };
        parameter(query, "fieldSelector").iter().all(on_node)
            && parameter(query, "labelSelector").iter().all(has_label)
    };
    let objects = store.objects.iter();
    let items: Vec<_> = objects
        .filter(|(at, _)| at.starts_with(parent) && at.rsplit('/').nth(1) == Some(kind))
        .map(|(_, object)| object)
        .filter(|object| selects(object))
        .collect();
    Json(json!({"kind": "List", "apiVersion": "v1", "metadata": {}, "items": items}))
        .into_response()
}

/// All values of a parameter in a query.
pub(super) fn parameter(query: &str, name: &str) -> Vec<String> {
    let url = reqwest::Url::parse(&format!("https://kubernetes/?{query}")).unwrap();
    let named = url.query_pairs().filter(|(key, _)| key == name);
    named.map(|(_, value)| value.into_owned()).collect()
}
