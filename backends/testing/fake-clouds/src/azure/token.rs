//! Microsoft's token service: a service principal's secret becomes a token, here the same text.

use crate::wire::{VendorRequest, VendorResponse};
use axum::extract::Query;
use axum::http::Uri;
use serde_json::json;

/// The client secret in a request for a token; `None` for other requests. Empty if there is none.
pub(super) fn wanted(request: &VendorRequest) -> Option<String> {
    if request.method != "POST" || !request.path.ends_with("/oauth2/v2.0/token") {
        return None;
    }
    // A form has the encoding of a query.
    let form = String::from_utf8_lossy(&request.body);
    let uri = format!("/?{form}").parse::<Uri>().ok();
    let pairs = uri.and_then(|uri| Query::<Vec<(String, String)>>::try_from_uri(&uri).ok());
    let pairs = pairs.map(|Query(pairs)| pairs).unwrap_or_default();
    let field = |name: &str| {
        let mut found = pairs.iter().filter(|(known, _)| known == name);
        found.next().map_or("", |(_, value)| value.as_str())
    };
    let whole = field("grant_type") == "client_credentials"
        && field("scope").ends_with("/.default")
        && !field("client_id").is_empty();
    Some(if whole {
        field("client_secret").to_owned()
    } else {
        String::new()
    })
}

pub(super) fn issued(secret: &str) -> VendorResponse {
    let body = json!({"token_type": "Bearer", "expires_in": 3_599, "access_token": secret});
    VendorResponse::new(200, body)
}

pub(super) fn refused() -> VendorResponse {
    let message = "AADSTS7000215: Invalid client secret provided.";
    let body = json!({"error": "invalid_client", "error_description": message});
    VendorResponse::new(401, body)
}
