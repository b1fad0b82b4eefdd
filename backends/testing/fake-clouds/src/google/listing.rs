//! Lists: with filters, in pages, and of all places at once.

use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use serde_json::{Map, Value, json};

/// Default and largest page size.
const PER_PAGE: usize = 500;

/// One term of a filter: `name = "a"` or `labels.owner:*`.
fn fits(term: &str, entry: &Value) -> VendorResult<bool> {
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

/// Whether an entry fits all terms, each of which may be in parentheses.
fn passes(filter: &str, entry: &Value) -> VendorResult<bool> {
    let terms = filter.split([')', '(']).map(str::trim);
    for term in terms.filter(|term| !term.is_empty()) {
        if !fits(term, entry)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The entries on the wanted page, and the token of the next one.
fn page(request: &VendorRequest, all: Vec<Value>) -> VendorResult<(Vec<Value>, Option<String>)> {
    let filter = request.parameter("filter").unwrap_or_default();
    let mut shown = Vec::new();
    for entry in all {
        if passes(filter, &entry)? {
            shown.push(entry);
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
    let skipped = number("pageToken")?.unwrap_or(0);
    let next = skipped + per_page;
    let token = (next < shown.len()).then(|| next.to_string());
    let shown = shown.into_iter().skip(skipped).take(per_page);
    Ok((shown.collect(), token))
}

/// Answers a list. An empty one has no entries at all.
pub(super) fn list(request: &VendorRequest, all: Vec<Value>) -> VendorResult<VendorResponse> {
    let (shown, token) = page(request, all)?;
    let mut body = json!({"kind": "compute#list", "selfLink": request.path});
    if !shown.is_empty() {
        body["items"] = json!(shown);
    }
    if let Some(token) = token {
        body["nextPageToken"] = json!(token);
    }
    Ok(VendorResponse::new(200, body))
}

/// Answers a list of all places, by place. `many` is the name of the collection.
pub(super) fn aggregated(
    request: &VendorRequest,
    many: &str,
    all: Vec<Value>,
) -> VendorResult<VendorResponse> {
    let (shown, token) = page(request, all)?;
    let nothing = json!({"code": "NO_RESULTS_ON_PAGE", "message": "There are no results."});
    let mut places = Map::from_iter([("global".to_owned(), json!({ "warning": nothing }))]);
    for entry in shown {
        let link = entry["selfLink"].as_str().unwrap_or_default();
        let parts: Vec<_> = link.rsplit('/').take(4).collect();
        let place = match parts.as_slice() {
            [_, _, place, places] => format!("{places}/{place}"),
            _ => "global".to_owned(),
        };
        let part = places.entry(place).or_insert_with(|| json!({ many: [] }));
        if let Some(entries) = part[many].as_array_mut() {
            entries.push(entry);
        }
    }
    let mut body = json!({"kind": "compute#aggregatedList", "items": places});
    if let Some(token) = token {
        body["nextPageToken"] = json!(token);
    }
    Ok(VendorResponse::new(200, body))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passes_reads_the_filters_of_clients() {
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
            assert_eq!(passes(filter, &entry), Ok(expected), "{filter}");
        }
        assert!(passes("name", &entry).is_err());
    }
}
