//! Lists with filters and pagination, and lists aggregated across all scopes.

use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use serde_json::{Map, Value, json};

/// Default and maximum page size.
const PER_PAGE: usize = 500;

/// Evaluates one term of a filter: `name = "a"` or `labels.owner:*`.
fn matches_term(term: &str, entry: &Value) -> VendorResult<bool> {
    let field = |name: &str| {
        let path = name.trim().replace('.', "/");
        entry.pointer(&format!("/{path}")).and_then(Value::as_str)
    };
    if let Some(name) = term.strip_suffix(":*") {
        return Ok(field(name).is_some());
    }
    match term.split_once('=') {
        Some((name, value)) => Ok(field(name) == Some(value.trim().trim_matches('"'))),
        None => {
            let message = format!("Invalid value for field 'filter': '{term}'.");
            Err(VendorRefusal::coded(400, "invalid", message))
        }
    }
}

/// Returns whether an entry matches all terms, each of which may be in parentheses.
fn matches_filter(filter: &str, entry: &Value) -> VendorResult<bool> {
    let terms = filter.split([')', '(']).map(str::trim);
    for term in terms.filter(|term| !term.is_empty()) {
        if !matches_term(term, entry)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the entries on the requested page, and the token of the next page.
fn page(
    request: &VendorRequest,
    entries: Vec<Value>,
) -> VendorResult<(Vec<Value>, Option<String>)> {
    let filter = request.parameter("filter").unwrap_or_default();
    let mut items = Vec::new();
    for entry in entries {
        if matches_filter(filter, &entry)? {
            items.push(entry);
        }
    }
    let number = |name: &str| match request.parameter(name).map(str::parse::<usize>) {
        None => Ok(None),
        Some(Ok(number)) => Ok(Some(number)),
        Some(Err(_)) => {
            let message = format!("Invalid value for field '{name}'.");
            Err(VendorRefusal::coded(400, "invalid", message))
        }
    };
    let per_page = number("maxResults")?.unwrap_or(PER_PAGE).clamp(1, PER_PAGE);
    let offset = number("pageToken")?.unwrap_or(0);
    let next = offset + per_page;
    let token = (next < items.len()).then(|| next.to_string());
    let items = items.into_iter().skip(offset).take(per_page);
    Ok((items.collect(), token))
}

/// Responds with a list. An empty list has no `items` field.
pub(super) fn list(request: &VendorRequest, all: Vec<Value>) -> VendorResult<VendorResponse> {
    let (items, token) = page(request, all)?;
    let mut body = json!({"kind": "compute#list", "selfLink": request.path});
    if !items.is_empty() {
        body["items"] = json!(items);
    }
    if let Some(token) = token {
        body["nextPageToken"] = json!(token);
    }
    Ok(VendorResponse::new(200, body))
}

/// Responds with an aggregated list, grouped by scope. `plural` is the name of the collection.
pub(super) fn aggregated(
    request: &VendorRequest,
    plural: &str,
    all: Vec<Value>,
) -> VendorResult<VendorResponse> {
    let (items, token) = page(request, all)?;
    let no_results = json!({"code": "NO_RESULTS_ON_PAGE", "message": "There are no results."});
    let mut scopes = Map::from_iter([("global".to_owned(), json!({ "warning": no_results }))]);
    for entry in items {
        let link = entry["selfLink"].as_str().unwrap_or_default();
        let parts: Vec<_> = link.rsplit('/').take(4).collect();
        let scope = match parts.as_slice() {
            [_, _, scope, scopes] => format!("{scopes}/{scope}"),
            _ => "global".to_owned(),
        };
        let scoped_list = scopes.entry(scope).or_insert_with(|| json!({ plural: [] }));
        if let Some(entries) = scoped_list[plural].as_array_mut() {
            entries.push(entry);
        }
    }
    let mut body = json!({"kind": "compute#aggregatedList", "items": scopes});
    if let Some(token) = token {
        body["nextPageToken"] = json!(token);
    }
    Ok(VendorResponse::new(200, body))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_filter_parses_the_filters_of_clients() {
        let entry = json!({"name": "a", "labels": {"owner": "me"}});
        let cases = [
            ("", true),
            ("name = \"a\"", true),
            ("name=b", false),
            ("labels.owner:*", true),
            ("labels.other:*", false),
            ("(labels.owner = \"me\") (name = \"a\")", true),
            ("(labels.owner = \"me\") (name = \"b\")", false),
        ];
        for (filter, expected) in cases {
            assert_eq!(matches_filter(filter, &entry), Ok(expected), "{filter}");
        }
        assert!(matches_filter("name", &entry).is_err());
    }
}
