//! The token, errors and pagination of DigitalOcean's API.

use crate::UserEnvironment;
use crate::http::{
    ApiDialect, ApiRefusal, QueryPairs, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use quorate_model::call::ErrorClass;
use reqwest::Url;
use serde_json::Value;

/// The default address of the API.
pub const ENDPOINT: &str = "https://api.digitalocean.com";

/// Returns the API token: `configured` from the manifest, or else the one in the environment.
#[must_use]
pub fn token(configured: Option<String>, user: &UserEnvironment) -> Option<String> {
    configured.or_else(|| user.first_var(&["DIGITALOCEAN_TOKEN", "DIGITALOCEAN_ACCESS_TOKEN"]))
}

/// How DigitalOcean reports errors, pages and rate limits.
pub const DIALECT: ApiDialect = ApiDialect {
    vendor: "DigitalOcean",
    token_fix: "create a token with full access in the control panel (API, Tokens), and set it in the \
         provider's `credentials` or, without that field, in DIGITALOCEAN_TOKEN",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page,
    reset: RateLimitReset::OldestExpires,
};

const DEFAULT_VPC_FIX: &str = "it is the default VPC of its region, which cannot be deleted: make another one the default \
     (doctl vpcs update <id> --default), and run again";

/// Parses an error response. Most have a message; some parts of the API list causes instead.
fn refusal(body: &Value) -> Option<ApiRefusal> {
    let code = body["id"].as_str().or_else(|| body["error"].as_str())?;
    let message = body["message"].as_str().map(str::to_owned);
    let causes = || {
        let causes = body["root_causes"].as_array()?.iter();
        let causes: Vec<_> = causes.filter_map(Value::as_str).collect();
        Some(causes.join("; "))
    };
    Some(ApiRefusal {
        code: code.to_owned(),
        message: message.or_else(causes).unwrap_or_default(),
    })
}

/// Classifies an error by its message, because the codes only repeat the HTTP status.
fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    let message = refusal.message.to_lowercase();
    let mentions = |words: &[&str]| words.iter().any(|word| message.contains(word));
    let class = if mentions(&["droplet limit"]) {
        ErrorClass::Quota
    } else if refusal.code == "forbidden" && mentions(&["default"]) {
        return Some(RefusalMeaning::Fix(ErrorClass::Invalid, DEFAULT_VPC_FIX));
    } else if mentions(&["pending event", "with members", "key identifiers"]) {
        // For "key identifiers": an SSH key was deleted with its network between its lookup and its use. The next
        // attempt creates the key again.
        ErrorClass::Busy
    } else if mentions(&["already powered on"]) {
        // The droplet has started since it was read. The next attempt finds it running.
        ErrorClass::Busy
    } else if mentions(&["already in use", "already exists", "duplicate name"]) {
        ErrorClass::Exists
    } else if mentions(&["size is not available", "region is not available"]) {
        ErrorClass::Capacity
    } else {
        return None;
    };
    Some(RefusalMeaning::Class(class))
}

fn next_page(body: &Value) -> Option<QueryPairs> {
    let next = Url::parse(body.pointer("/links/pages/next")?.as_str()?).ok()?;
    Some(next.query_pairs().into_owned().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn meaning_reads_the_class_from_the_message() {
        use ErrorClass::{Busy, Capacity, Exists, Invalid, Quota};
        let table = [
            (
                "creating this/these droplet(s) will exceed your droplet limit",
                Quota,
            ),
            ("Size is not available in this region.", Capacity),
            ("Droplet already has a pending event.", Busy),
            ("Droplet is already powered on.", Busy),
            ("Can not delete VPC with members", Busy),
            ("Can not delete default VPCs", Invalid),
            (
                "289794 are invalid key identifiers for Droplet creation.",
                Busy,
            ),
            ("SSH Key is already in use on your account", Exists),
            ("duplicate name", Exists),
        ];
        for (message, class) in table {
            let code = match class {
                Invalid => "forbidden",
                _ => "unprocessable_entity",
            };
            let parsed = refusal(&json!({"id": code, "message": message})).unwrap();
            let meaning = meaning(&parsed).unwrap_or_else(|| panic!("{message}"));
            assert_eq!(meaning.class(true), class, "{message}");
        }
        let other =
            json!({"id": "unprocessable_entity", "message": "You specified an invalid image"});
        assert_eq!(meaning(&refusal(&other).unwrap()), None);
        let causes = json!({"error": "bad_request", "root_causes": ["no such port", "no rule"]});
        let parsed = refusal(&causes).unwrap();
        assert_eq!(parsed.to_string(), "no such port; no rule (bad_request)");
        assert_eq!(refusal(&json!({"droplets": []})), None);
    }

    #[test]
    fn next_page_reads_the_link_to_the_next_page() {
        let next = "https://api.digitalocean.com/v2/droplets?page=2&per_page=200";
        let body = json!({"links": {"pages": {"next": next}}});
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let expected = vec![pair("page", "2"), pair("per_page", "200")];
        assert_eq!(next_page(&body), Some(expected));
        assert_eq!(next_page(&json!({"links": {}})), None);
    }
}
