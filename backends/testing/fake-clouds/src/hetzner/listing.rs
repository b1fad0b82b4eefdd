//! Lists with filters, sorting and pages (API reference, "Pagination" and "Sorting").

use super::labels::{HetznerLabels, HetznerSelector};
use super::refusal;
use crate::wire::{ListPage, VendorRequest, VendorResponse, VendorResult};
use serde_json::{Value, json};
use std::cmp::Ordering;

/// Default and maximum page size.
const PER_PAGE: (usize, usize) = (25, 50);

/// Responds with the part of a list that the query selects. `key` is the list's field in the response; `filters` are
/// the fields by which clients can filter.
pub(super) fn respond(
    request: &VendorRequest,
    key: &str,
    filters: &[&str],
    mut entities: Vec<Value>,
) -> VendorResult<VendorResponse> {
    for name in filters {
        let values: Vec<&str> = request.parameters(name).collect();
        if !values.is_empty() {
            entities.retain(|entity| values.iter().any(|it| matches_value(&entity[*name], it)));
        }
    }
    if let Some(text) = request.parameter("label_selector") {
        let selector = HetznerSelector::parse(text)?;
        entities.retain(|entity| selector.matches(&labels(entity)));
    }
    let orders: Vec<&str> = request.parameters("sort").collect();
    for order in orders.iter().rev() {
        sort(&mut entities, order)?;
    }
    page(request, key, entities)
}

fn matches_value(value: &Value, expected: &str) -> bool {
    match value {
        Value::String(text) => text == expected,
        other => other
            .as_u64()
            .is_some_and(|number| Ok(number) == expected.parse()),
    }
}

fn labels(entity: &Value) -> HetznerLabels {
    let map = entity["labels"].as_object();
    let pairs = map.into_iter().flatten();
    pairs
        .filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
        .collect()
}

fn sort(entities: &mut [Value], order: &str) -> VendorResult<()> {
    let (field, direction) = order.split_once(':').unwrap_or((order, "asc"));
    let sortable = [
        "id", "name", "created", "command", "status", "started", "finished",
    ];
    if !sortable.contains(&field) || !["asc", "desc"].contains(&direction) {
        return Err(refusal::invalid("sort", "is not a known order"));
    }
    entities.sort_by(|a, b| {
        let ordering = compare(&a[field], &b[field]);
        if direction == "desc" {
            ordering.reverse()
        } else {
            ordering
        }
    });
    Ok(())
}

fn compare(a: &Value, b: &Value) -> Ordering {
    match (a.as_u64(), b.as_u64()) {
        (Some(a), Some(b)) => a.cmp(&b),
        _ => a.as_str().cmp(&b.as_str()),
    }
}

fn page(request: &VendorRequest, key: &str, entities: Vec<Value>) -> VendorResult<VendorResponse> {
    let page = ListPage::select(request, PER_PAGE, entities, refusal::invalid)?;
    let meta = json!({"pagination": {
        "page": page.number,
        "per_page": page.size,
        "previous_page": (page.number > 1).then(|| page.number - 1),
        "next_page": (page.number < page.last).then(|| page.number + 1),
        "last_page": page.last,
        "total_entries": page.total,
    }});
    let body = json!({key: page.items, "meta": meta});
    Ok(VendorResponse::new(200, body))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn list(query: &[(&str, &str)]) -> VendorResult<VendorResponse> {
        let request = VendorRequest {
            method: "GET".to_owned(),
            path: "/servers".to_owned(),
            query: query
                .iter()
                .map(|(n, v)| ((*n).to_owned(), (*v).to_owned()))
                .collect(),
            headers: BTreeMap::new(),
            body: Vec::new(),
        };
        let entities = (1..=60).map(|id| {
            let colour = if id % 2 == 0 { "red" } else { "blue" };
            json!({"id": id, "name": format!("s{:02}", 60 - id), "labels": {"colour": colour}})
        });
        respond(&request, "servers", &["name"], entities.collect())
    }

    fn ids(query: &[(&str, &str)]) -> (Vec<u64>, Value) {
        let body = list(query).expect("a good query").body.expect("a body");
        let all = body["servers"].as_array().expect("a list");
        let all = all.iter().map(|e| e["id"].as_u64().expect("an id"));
        (all.collect(), body["meta"]["pagination"].clone())
    }

    #[test]
    fn respond_names_the_other_pages() {
        let (first, meta) = ids(&[]);
        assert_eq!(first, (1..=25).collect::<Vec<_>>());
        assert_eq!(meta["previous_page"], Value::Null);
        assert_eq!(
            (&meta["next_page"], &meta["last_page"]),
            (&json!(2), &json!(3))
        );
        assert_eq!(meta["total_entries"], 60);
        let (third, meta) = ids(&[("page", "3")]);
        assert_eq!(third, (51..=60).collect::<Vec<_>>());
        assert_eq!(
            (&meta["next_page"], &meta["previous_page"]),
            (&Value::Null, &json!(2))
        );
        let (beyond, meta) = ids(&[("page", "9"), ("per_page", "50")]);
        assert!(beyond.is_empty());
        assert_eq!(meta["next_page"], Value::Null);
        assert!(list(&[("per_page", "51")]).is_err() && list(&[("page", "0")]).is_err());
    }

    #[test]
    fn respond_filters_and_sorts_before_it_paginates() {
        let (found, _) = ids(&[("name", "s59")]);
        assert_eq!(found, [1]);
        let (found, meta) = ids(&[("label_selector", "colour=red"), ("sort", "id:desc")]);
        assert_eq!((found[0], &meta["total_entries"]), (60, &json!(30)));
        let (found, _) = ids(&[("sort", "name")]);
        assert_eq!(found[0], 60);
        assert!(list(&[("sort", "colour")]).is_err());
    }
}
