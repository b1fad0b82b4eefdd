//! Refusals and pages of Hetzner Cloud's API.

use crate::http::{
    AnswerFormat, ApiDialect, ApiRefusal, QueryPairs, RateLimitReset, RefusalMeaning,
};
use quorate_model::call::ErrorClass;
use serde_json::Value;

pub(super) const DIALECT: ApiDialect = ApiDialect {
    vendor: "Hetzner Cloud",
    token_fix: "create a token with read and write permission in the project (Security, API tokens), \
         and set it in the provider's `credentials` or, without that field, in HCLOUD_TOKEN",
    answers: AnswerFormat::Json,
    refusal,
    meaning: |refusal| match refusal.message.contains("location disabled") {
        true => Some(RefusalMeaning::Fix(ErrorClass::Capacity, CLOSED_FIX)),
        false => meaning(&refusal.code),
    },
    next_page,
    reset: RateLimitReset::BucketFull,
};

/// It is `resource_unavailable`, as for a type that is sold out. Locations have been closed for days.
const CLOSED_FIX: &str = "Hetzner has closed this location for new servers of all types, which can last for days: \
    give the pool another `region`";

const UNPROTECT_FIX: &str = "it is protected from deletion: disable the protection (`hcloud server disable-protection \
     <name> delete rebuild` or `hcloud network disable-protection <name> delete`), and run again";

pub(super) fn refusal(body: &Value) -> Option<ApiRefusal> {
    let error = body.get("error")?;
    Some(ApiRefusal {
        code: error["code"].as_str()?.to_owned(),
        message: error["message"].as_str().unwrap_or_default().to_owned(),
    })
}

/// The meaning of a code, for every HTTP status. For other codes the status decides.
pub(super) fn meaning(code: &str) -> Option<RefusalMeaning> {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Retryable};
    let class = match code {
        "rate_limit_exceeded" => return Some(RefusalMeaning::Throttled),
        "timeout" | "bad_gateway" | "service_error" | "server_error" | "unknown_error" => {
            return Some(RefusalMeaning::Broken);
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

/// Each page names the next one; the last names none.
pub(super) fn next_page(body: &Value) -> Option<QueryPairs> {
    let next = body.pointer("/meta/pagination/next_page")?.as_u64()?;
    Some(vec![("page".to_owned(), next.to_string())])
}

/// The failed action in a successful answer, and why it failed.
pub(super) fn failed_action(answer: &Value) -> Option<(String, ApiRefusal)> {
    let many = ["actions", "next_actions"].into_iter();
    let many = many.filter_map(|field| answer[field].as_array()).flatten();
    let mut all = answer.get("action").into_iter().chain(many);
    all.find_map(|action| {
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
    fn a_closed_location_has_a_way_out() {
        let meaning = |message: &str| {
            let refusal =
                refusal(&json!({"error": {"code": "resource_unavailable", "message": message}}));
            (DIALECT.meaning)(&refusal.unwrap()).unwrap()
        };
        assert_eq!(
            meaning("server location disabled"),
            RefusalMeaning::Fix(ErrorClass::Capacity, CLOSED_FIX)
        );
        assert_eq!(
            meaning("error during placement"),
            RefusalMeaning::Class(ErrorClass::Capacity)
        );
    }
}
