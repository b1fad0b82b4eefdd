//! Lists with pages, each of which links to the others.

use super::refusal::{DigitalOceanRefusal, DigitalOceanResult};
use crate::wire::{VendorRequest, VendorResponse};
use serde_json::{Map, Value, json};

/// Default and maximum page size.
const PER_PAGE: (usize, usize) = (20, 200);

/// Answers one page of a list in the field `key`.
pub(super) fn answer(
    request: &VendorRequest,
    key: &str,
    all: Vec<Value>,
) -> DigitalOceanResult<VendorResponse> {
    let number = |name: &str, default: usize, most: usize| match request.parameter(name) {
        None => Ok(default),
        Some(text) => match text.parse() {
            Ok(number) if (1..=most).contains(&number) => Ok(number),
            Ok(_) | Err(_) => Err(DigitalOceanRefusal::of(
                400,
                format!("{name} must be 1 to {most}"),
            )),
        },
    };
    let page = number("page", 1, usize::MAX)?;
    let per_page = number("per_page", PER_PAGE.0, PER_PAGE.1)?;
    let total = all.len();
    let last = total.div_ceil(per_page).max(1);
    let mut pages = Map::new();
    let mut lead = |name: &str, page: usize| {
        pages.insert(name.to_owned(), json!(address(request, page)));
    };
    if page > 1 {
        lead("first", 1);
        lead("prev", page - 1);
    }
    if page < last {
        lead("next", page + 1);
        lead("last", last);
    }
    let links = if pages.is_empty() {
        json!({})
    } else {
        json!({ "pages": pages })
    };
    let skipped = (page - 1).saturating_mul(per_page);
    let shown: Vec<Value> = all.into_iter().skip(skipped).take(per_page).collect();
    let body = json!({key: shown, "links": links, "meta": {"total": total}});
    Ok(VendorResponse::new(200, body))
}

/// The link to another page. It has the vendor's own host, because clients only read its query.
fn address(request: &VendorRequest, page: usize) -> String {
    let others = request.query.iter().filter(|(name, _)| name != "page");
    let others = others.map(|(name, value)| format!("&{name}={value}"));
    let others: String = others.collect();
    let path = &request.path;
    format!("https://api.digitalocean.com/v2{path}?page={page}{others}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn answer_links_to_the_other_pages() {
        let ask = |query: &[(&str, &str)]| {
            let pairs = query.iter();
            let request = VendorRequest {
                method: "GET".to_owned(),
                path: "/droplets".to_owned(),
                query: pairs
                    .map(|(n, v)| ((*n).to_owned(), (*v).to_owned()))
                    .collect(),
                headers: BTreeMap::new(),
                body: Vec::new(),
            };
            let all = (1..=50).map(|id| json!({ "id": id }));
            answer(&request, "droplets", all.collect())
        };
        let body = |query| ask(query).expect("a good query").body.expect("a body");
        let first = body(&[("tag_name", "web")]);
        assert_eq!(first["droplets"].as_array().map(Vec::len), Some(20));
        let next = "https://api.digitalocean.com/v2/droplets?page=2&tag_name=web";
        assert_eq!(first["links"]["pages"]["next"], next);
        let last = body(&[("page", "3")]);
        assert_eq!(last["droplets"].as_array().map(Vec::len), Some(10));
        assert_eq!(last["links"]["pages"]["next"], Value::Null);
        assert_eq!(last["meta"]["total"], 50);
        assert_eq!(body(&[("per_page", "200")])["links"], json!({}));
        assert!(ask(&[("per_page", "201")]).is_err() && ask(&[("page", "0")]).is_err());
    }
}
