//! A model of Microsoft's token service. The token that it issues is the service principal's secret itself.

use crate::wire::{VendorRequest, VendorResponse};
use axum::extract::Query;
use axum::http::Uri;
use serde_json::json;

/// Returns the client secret of a token request (empty if a field is missing or wrong), or `None` for other requests.
pub(super) fn client_secret(request: &VendorRequest) -> Option<String> {
    if request.method != "POST" || !request.path.ends_with("/oauth2/v2.0/token") {
        return None;
    }
    // A form is encoded like a query string.
    let form = String::from_utf8_lossy(&request.body);
    let uri = format!("/?{form}").parse::<Uri>().ok();
    let pairs = uri.and_then(|uri| Query::<Vec<(String, String)>>::try_from_uri(&uri).ok());
    let pairs = pairs.map(|Query(pairs)| pairs).unwrap_or_default();
    let field = |name: &str| {
        let mut found = pairs.iter().filter(|(known, _)| known == name);
        found.next().map_or("", |(_, value)| value.as_str())
    };
    let is_complete = field("grant_type") == "client_credentials"
        && field("scope").ends_with("/.default")
        && !field("client_id").is_empty();
    Some(if is_complete {
        field("client_secret").to_owned()
    } else {
        String::new()
    })
}

pub(super) fn token_response(secret: &str) -> VendorResponse {
    let body = json!({"token_type": "Bearer", "expires_in": 3_599, "access_token": secret});
    VendorResponse::new(200, body)
}

pub(super) fn invalid_client() -> VendorResponse {
    let message = "AADSTS7000215: Invalid client secret provided.";
    let body = json!({"error": "invalid_client", "error_description": message});
    VendorResponse::new(401, body)
}
