//! Refusals and pages of Google's APIs, and the errors of operations.

use crate::http::{
    ApiDialect, ApiRefusal, QueryPairs, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use quorate_model::call::ErrorClass;
use serde_json::Value;

/// That of Compute Engine and Cloud DNS.
pub const DIALECT: ApiDialect = ApiDialect {
    vendor: "Google Cloud",
    token_fix: "set the key file of a service account in the provider's `credentials`, or a token in \
         GOOGLE_OAUTH_ACCESS_TOKEN, or the key file in GOOGLE_APPLICATION_CREDENTIALS, or run \
         `gcloud auth application-default login`; Quorate uses only the first of these that is \
         set",
    answers: ResponseFormat::Json,
    refusal,
    meaning: |refusal| meaning(&refusal.code),
    next_page,
    // No header reports a limit.
    reset: RateLimitReset::BucketFull,
};

const DISABLED_FIX: &str = "enable the API in the project (gcloud services enable \
    compute.googleapis.com dns.googleapis.com), wait a minute, and run again";

const PROTECTED_FIX: &str = "it is protected from deletion: disable the protection (gcloud compute instances update \
     <name> --no-deletion-protection), and run again";

/// The first reason says more than the status, which is a number here.
fn refusal(body: &Value) -> Option<ApiRefusal> {
    let error = body.get("error")?;
    let reason = error.pointer("/errors/0/reason").and_then(Value::as_str);
    Some(ApiRefusal {
        code: reason.or_else(|| error["status"].as_str())?.to_owned(),
        message: error["message"].as_str().unwrap_or_default().to_owned(),
    })
}

/// The error of an operation, with the work that failed.
pub fn failed_operation(operation: &Value) -> Option<(String, ApiRefusal)> {
    let error = operation.pointer("/error/errors/0")?;
    let work = operation["operationType"]
        .as_str()
        .unwrap_or("an operation");
    let why = ApiRefusal {
        code: error["code"].as_str().unwrap_or_default().to_owned(),
        message: error["message"].as_str().unwrap_or_default().to_owned(),
    };
    Some((work.to_owned(), why))
}

/// The meaning of a reason, and of the code of an operation's error. For others the status decides.
fn meaning(code: &str) -> Option<RefusalMeaning> {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota};
    let class = match code {
        "rateLimitExceeded" | "userRateLimitExceeded" | "RATE_LIMIT_EXCEEDED" => {
            return Some(RefusalMeaning::Throttled);
        }
        "backendError" | "internalError" | "INTERNAL_ERROR" => {
            return Some(RefusalMeaning::Broken);
        }
        "accessNotConfigured" => return Some(RefusalMeaning::Fix(Auth, DISABLED_FIX)),
        "cannotDeleteProtectedResource" => {
            return Some(RefusalMeaning::Fix(Invalid, PROTECTED_FIX));
        }
        "quotaExceeded" | "limitExceeded" | "QUOTA_EXCEEDED" | "LIMIT_EXCEEDED" => Quota,
        "ZONE_RESOURCE_POOL_EXHAUSTED" | "ZONE_RESOURCE_POOL_EXHAUSTED_WITH_DETAILS" => Capacity,
        "alreadyExists" | "RESOURCE_ALREADY_EXISTS" => Exists,
        "resourceInUseByAnotherResource" | "RESOURCE_IN_USE_BY_ANOTHER_RESOURCE" => Busy,
        "resourceNotReady" | "RESOURCE_NOT_READY" | "conditionNotMet" => Busy,
        "notFound" | "RESOURCE_NOT_FOUND" => NotFound,
        "invalid" | "required" | "badRequest" => Invalid,
        _ => return None,
    };
    Some(RefusalMeaning::Class(class))
}

pub(super) fn next_page(body: &Value) -> Option<QueryPairs> {
    let token = body["nextPageToken"].as_str();
    let token = token.filter(|token| !token.is_empty())?;
    Some(vec![("pageToken".to_owned(), token.to_owned())])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn meaning_reads_reasons_and_codes_of_operations() {
        use ErrorClass::{
            Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Retryable, Unknown,
        };
        let table = [
            ("alreadyExists", Exists),
            ("resourceNotReady", Busy),
            ("resourceInUseByAnotherResource", Busy),
            ("rateLimitExceeded", Retryable),
            ("quotaExceeded", Quota),
            ("QUOTA_EXCEEDED", Quota),
            ("ZONE_RESOURCE_POOL_EXHAUSTED_WITH_DETAILS", Capacity),
            ("accessNotConfigured", Auth),
            ("notFound", NotFound),
            ("invalid", Invalid),
            ("backendError", Unknown),
        ];
        for (code, class) in table {
            let meaning = meaning(code).unwrap_or_else(|| panic!("{code}"));
            assert_eq!(meaning.class(true), class, "{code}");
        }
        let reason = json!({"reason": "notFound", "domain": "global"});
        let error = json!({"code": 404, "message": "none", "errors": [reason]});
        let read = refusal(&json!({ "error": error })).unwrap();
        assert_eq!(read.to_string(), "none (notFound)");
    }
}
