//! The token, errors and pagination of Hetzner Cloud's API.

use crate::UserEnvironment;
use crate::http::{
    ApiDialect, ApiRefusal, QueryPairs, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use quorate_model::call::ErrorClass;
use serde_json::Value;

/// The default address of the API.
pub const ENDPOINT: &str = "https://api.hetzner.cloud/v1";

/// Returns the API token: `configured` from the manifest, or else the one in the environment.
#[must_use]
pub fn token(configured: Option<String>, user: &UserEnvironment) -> Option<String> {
    configured.or_else(|| user.first_var(&["HCLOUD_TOKEN"]))
}

/// How Hetzner Cloud reports errors, pages and rate limits.
pub const DIALECT: ApiDialect = ApiDialect {
    vendor: "Hetzner Cloud",
    token_fix: "create a token with read and write permission in the project (Security, API tokens), \
         and set it in the provider's `credentials` or, without that field, in HCLOUD_TOKEN",
    response_format: ResponseFormat::Json,
    refusal,
    meaning: |refusal| {
        if refusal.message.contains("location disabled") {
            Some(RefusalMeaning::Fix(
                ErrorClass::Capacity,
                LOCATION_CLOSED_FIX,
            ))
        } else {
            meaning_of_code(&refusal.code)
        }
    },
    next_page,
    reset: RateLimitReset::BucketFull,
};

/// The fix for a closed location, which has the same code as a server type that is out of capacity
/// (`resource_unavailable`).
const LOCATION_CLOSED_FIX: &str = "Hetzner has closed this location for new servers of all types, which can last for days: \
    give the pool another `region`";

const UNPROTECT_FIX: &str = "it is protected from deletion: disable the protection (`hcloud server disable-protection \
     <name> delete rebuild` or `hcloud network disable-protection <name> delete`), and run again";

fn refusal(body: &Value) -> Option<ApiRefusal> {
    let error = body.get("error")?;
    Some(ApiRefusal {
        code: error["code"].as_str()?.to_owned(),
        message: error["message"].as_str().unwrap_or_default().to_owned(),
    })
}

/// Classifies an error by its code, regardless of the HTTP status. For other codes, the status decides.
fn meaning_of_code(code: &str) -> Option<RefusalMeaning> {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Retryable};
    let class = match code {
        "rate_limit_exceeded" => return Some(RefusalMeaning::Throttled),
        "timeout" | "bad_gateway" | "service_error" | "server_error" | "unknown_error" => {
            return Some(RefusalMeaning::ServerError);
        }
        "protected" => return Some(RefusalMeaning::Fix(Invalid, UNPROTECT_FIX)),
        "unauthorized" | "forbidden" | "token_readonly" => Auth,
        "resource_limit_exceeded" => Quota,
        "resource_unavailable" | "placement_error" => Capacity,
        "ip_not_available" | "no_space_left_in_location" => Capacity,
        "uniqueness_error" => Exists,
        "locked" | "resource_locked" | "conflict" | "resource_in_use" => Busy,
        "maintenance" | "unavailable" | "robot_unavailable" | "host_not_reachable" => Retryable,
        "not_found" | "firewall_resource_not_found" => NotFound,
        "invalid_input" | "json_error" | "invalid_server_type" | "unsupported_error" => Invalid,
        "networks_overlap" | "no_subnet_available" | "deprecated_api_endpoint" => Invalid,
        _ => return None,
    };
    Some(RefusalMeaning::Class(class))
}

fn next_page(body: &Value) -> Option<QueryPairs> {
    let next = body.pointer("/meta/pagination/next_page")?.as_u64()?;
    Some(vec![("page".to_owned(), next.to_string())])
}

/// Returns the command and the error of a failed action in a successful response.
pub fn failed_action(response: &Value) -> Option<(String, ApiRefusal)> {
    let others = ["actions", "next_actions"].into_iter();
    let others = others
        .filter_map(|field| response[field].as_array())
        .flatten();
    let mut actions = response.get("action").into_iter().chain(others);
    actions.find_map(|action| {
        let why = refusal(action).filter(|_| action["status"] == "error")?;
        let command = action["command"].as_str().unwrap_or_default();
        Some((command.to_owned(), why))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_closed_location_has_a_remedy() {
        let meaning = |message: &str| {
            let refusal =
                refusal(&json!({"error": {"code": "resource_unavailable", "message": message}}));
            (DIALECT.meaning)(&refusal.unwrap()).unwrap()
        };
        assert_eq!(
            meaning("server location disabled"),
            RefusalMeaning::Fix(ErrorClass::Capacity, LOCATION_CLOSED_FIX)
        );
        assert_eq!(
            meaning("error during placement"),
            RefusalMeaning::Class(ErrorClass::Capacity)
        );
    }

    #[test]
    fn meaning_gives_each_code_its_class() {
        use ErrorClass::*;
        let table = [
            ("unauthorized", Auth, Auth),
            ("forbidden", Auth, Auth),
            ("token_readonly", Auth, Auth),
            ("resource_limit_exceeded", Quota, Quota),
            ("resource_unavailable", Capacity, Capacity),
            ("placement_error", Capacity, Capacity),
            ("no_space_left_in_location", Capacity, Capacity),
            ("uniqueness_error", Exists, Exists),
            ("locked", Busy, Busy),
            ("conflict", Busy, Busy),
            ("resource_in_use", Busy, Busy),
            ("rate_limit_exceeded", Retryable, Retryable),
            ("maintenance", Retryable, Retryable),
            ("unavailable", Retryable, Retryable),
            ("invalid_input", Invalid, Invalid),
            ("json_error", Invalid, Invalid),
            ("protected", Invalid, Invalid),
            ("no_subnet_available", Invalid, Invalid),
            ("not_found", NotFound, NotFound),
            ("timeout", Retryable, Unknown),
            ("bad_gateway", Retryable, Unknown),
            ("service_error", Retryable, Unknown),
        ];
        for (code, reading, changing) in table {
            let meaning = meaning_of_code(code).unwrap_or_else(|| panic!("{code} is known"));
            assert_eq!(meaning.class(false), reading, "{code}, reading");
            assert_eq!(meaning.class(true), changing, "{code}, changing");
        }
        assert_eq!(meaning_of_code("something_new"), None);
    }

    #[test]
    fn refusal_and_next_page_read_responses() {
        let body = json!({"error": {"code": "locked", "message": "is locked", "details": null}});
        let parsed = refusal(&body).unwrap();
        assert_eq!(parsed.to_string(), "is locked (locked)");
        assert_eq!(refusal(&json!({"servers": []})), None);
        let page = |next: Value| json!({"meta": {"pagination": {"page": 1, "next_page": next}}});
        let expected = vec![("page".to_owned(), "2".to_owned())];
        assert_eq!(next_page(&page(json!(2))), Some(expected));
        assert_eq!(next_page(&page(Value::Null)), None);
        assert_eq!(next_page(&json!({"servers": []})), None);
    }
}
