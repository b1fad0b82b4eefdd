//! Paginated lists, in which each page links to the other pages.

use crate::wire::{ListPage, VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use serde_json::{Map, Value, json};

/// Default and maximum page size.
const PER_PAGE: (usize, usize) = (20, 200);

/// Responds with the requested page of a list, in the field `key`.
pub(super) fn respond(
    request: &VendorRequest,
    key: &str,
    all: Vec<Value>,
) -> VendorResult<VendorResponse> {
    let invalid = |name: &str, why: &str| VendorRefusal::new(400, format!("{name} {why}"));
    let page = ListPage::select(request, PER_PAGE, all, invalid)?;
    let mut pages = Map::new();
    let mut add_link = |name: &str, page: usize| {
        pages.insert(name.to_owned(), json!(page_url(request, page)));
    };
    if page.number > 1 {
        add_link("first", 1);
        add_link("prev", page.number - 1);
    }
    if page.number < page.last {
        add_link("next", page.number + 1);
        add_link("last", page.last);
    }
    let links = if pages.is_empty() {
        json!({})
    } else {
        json!({ "pages": pages })
    };
    let body = json!({key: page.items, "links": links, "meta": {"total": page.total}});
    Ok(VendorResponse::new(200, body))
}

/// Returns the URL of another page. The host is the real vendor's, because clients read only the URL's query.
fn page_url(request: &VendorRequest, page: usize) -> String {
    let other_params = request.query.iter().filter(|(name, _)| name != "page");
    let other_params = other_params.map(|(name, value)| format!("&{name}={value}"));
    let other_params: String = other_params.collect();
    let path = &request.path;
    format!("https://api.digitalocean.com/v2{path}?page={page}{other_params}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn respond_links_to_the_other_pages() {
        let list = |query: &[(&str, &str)]| {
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
            respond(&request, "droplets", all.collect())
        };
        let body = |query| list(query).expect("a good query").body.expect("a body");
        let first = body(&[("tag_name", "web")]);
        assert_eq!(first["droplets"].as_array().map(Vec::len), Some(20));
        let next = "https://api.digitalocean.com/v2/droplets?page=2&tag_name=web";
        assert_eq!(first["links"]["pages"]["next"], next);
        let last = body(&[("page", "3")]);
        assert_eq!(last["droplets"].as_array().map(Vec::len), Some(10));
        assert_eq!(last["links"]["pages"]["next"], Value::Null);
        assert_eq!(last["meta"]["total"], 50);
        assert_eq!(body(&[("per_page", "200")])["links"], json!({}));
        assert!(list(&[("per_page", "201")]).is_err() && list(&[("page", "0")]).is_err());
    }
}
