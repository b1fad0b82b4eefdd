//! The fake API server's lists: in one namespace or in all, with selectors and pagination.

use super::{FakeObjects, status};
use axum::http::request::Parts;
use axum::response::{IntoResponse as _, Json, Response};
use serde_json::{Value, json};

/// The collections that every API server has.
const BUILT_IN: [&str; 9] = [
    "configmaps",
    "deployments",
    "namespaces",
    "nodes",
    "persistentvolumeclaims",
    "persistentvolumes",
    "poddisruptionbudgets",
    "pods",
    "statefulsets",
];

pub(super) fn list(store: &FakeObjects, path: &str, query: &str) -> Response {
    let (parent, kind) = path.rsplit_once('/').unwrap_or_default();
    let group = path
        .strip_prefix("/apis/")
        .and_then(|it| it.split('/').next());
    let is_known = match group.filter(|group| group.contains('.')) {
        Some(custom) => kind == "storageclasses" || store.groups.contains(&custom),
        None => BUILT_IN.contains(&kind),
    };
    if !is_known {
        return status(404, "NotFound", path);
    }
    if store.unlistable.contains(&kind) {
        return status(500, "InternalError", "etcdserver: request timed out");
    }
    let selects = |object: &Value| {
        let has_field = |selector: &String| {
            let (field, value) = selector.split_once('=').unwrap_or_default();
            object.pointer(&format!("/{}", field.replace('.', "/"))) == Some(&json!(value))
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
        parameter(query, "fieldSelector").iter().all(has_field)
            && parameter(query, "labelSelector").iter().all(has_label)
    };
    let continue_token = parameter(query, "continue").pop().unwrap_or_default();
    let limit = parameter(query, "limit")
        .pop()
        .map_or(usize::MAX, |it| it.parse().unwrap());
    let mut found = (store.objects.range(continue_token..))
        .filter(|(object_path, _)| {
            object_path.starts_with(parent) && object_path.rsplit('/').nth(1) == Some(kind)
        })
        .filter(|(_, object)| selects(object));
    let items: Vec<_> = found
        .by_ref()
        .take(limit)
        .map(|(_, object)| object)
        .collect();
    let metadata = found.next().map_or(
        json!({}),
        |(object_path, _)| json!({"continue": object_path}),
    );
    Json(json!({"kind": "List", "apiVersion": "v1", "metadata": metadata, "items": items}))
        .into_response()
}

/// Returns one of the prepared pages of pods. A page's continue token is its number.
pub(super) fn pod_page(store: &FakeObjects, request: &Parts) -> Response {
    let query = request.uri.query().unwrap_or_default();
    let accepts = request.headers.get("accept-encoding");
    if parameter(query, "limit") != ["500"] || accepts.is_none_or(|it| it != "gzip") {
        return status(504, "Timeout", "the list is too large");
    }
    let number = parameter(query, "continue")
        .pop()
        .map_or(0, |it| it.parse().unwrap());
    match store.pod_pages.get::<usize>(number) {
        Some(page) => ([("content-encoding", "gzip")], page.clone()).into_response(),
        None => status(410, "Expired", "the provided continue parameter is too old"),
    }
}

/// Returns all values of a query parameter.
pub(super) fn parameter(query: &str, name: &str) -> Vec<String> {
    let url = reqwest::Url::parse(&format!("https://kubernetes/?{query}")).unwrap();
    let named = url.query_pairs().filter(|(key, _)| key == name);
    named.map(|(_, value)| value.into_owned()).collect()
}
