//! Reads paginated lists.

use super::dialect::next_page;
use crate::http::{ApiClient, FieldError, QueryPairs, typed_field};
use quorate_model::call::{ApiError, ErrorClass};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The page limit, which is more than any list of one project needs.
const PAGES_MAX: usize = 1_000;

/// Reads all pages of a list.
///
/// # Errors
/// A request fails, or the list has too many pages.
pub async fn pages(
    api: &ApiClient,
    path: &str,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let mut pages = Vec::new();
    let mut page_query = QueryPairs::new();
    while pages.len() < PAGES_MAX {
        let pairs = query.iter().chain(&page_query);
        let pairs: Vec<_> = pairs.map(|(name, value)| (&**name, &**value)).collect();
        let page = api.get(path, &pairs).await?;
        let token = next_page(&page);
        pages.push(page);
        match token {
            Some(token) => page_query = token,
            None => return Ok(pages),
        }
    }
    let detail = format!("Google Cloud: GET {path} returned too many pages");
    Err(ApiError::new(ErrorClass::Invalid, detail))
}

/// Reads all pages of a list, and returns the entries in `field`. Google omits the field if the list is empty.
///
/// # Errors
/// Any class except `Unknown`; `Invalid` if the list has too many pages or is unreadable.
pub async fn list<T: DeserializeOwned>(
    api: &ApiClient,
    path: &str,
    query: &[(String, String)],
    field: &str,
) -> Result<Vec<T>, ApiError> {
    let mut items = Vec::new();
    for page in pages(api, path, query).await? {
        items.extend(entries(&page, field).map_err(|error| api.unreadable(path, error))?);
    }
    Ok(items)
}

/// Reads the entries in `field` of one page. A missing field is an empty list.
///
/// # Errors
/// An entry cannot be read.
pub fn entries<T: DeserializeOwned>(page: &Value, field: &str) -> Result<Vec<T>, FieldError> {
    page.get(field)
        .map_or(Ok(Vec::new()), |_| typed_field(page, field))
}
