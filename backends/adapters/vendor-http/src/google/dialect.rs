//! The error and pagination formats of Google's APIs, and the errors of operations.

use super::constraints::denial_fix;
use crate::http::{
    ApiDialect, ApiRefusal, QueryPairs, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use quorate_model::call::ErrorClass;
use serde_json::Value;

/// How Compute Engine and Cloud DNS report errors and pages.
pub const DIALECT: ApiDialect = ApiDialect {
    vendor: "Google Cloud",
    token_fix: "set the key file of a service account in the provider's `credentials`, or a token in \
         GOOGLE_OAUTH_ACCESS_TOKEN, or the key file in GOOGLE_APPLICATION_CREDENTIALS, or run \
         `gcloud auth application-default login`; Quorate uses only the first of these that is \
         set",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page,
    // No header reports a limit.
    reset: RateLimitReset::BucketFull,
};

const DISABLED_FIX: &str = "enable the API in the project (gcloud services enable \
    compute.googleapis.com dns.googleapis.com), wait a minute, and run again";

const PROTECTED_FIX: &str = "it is protected from deletion: disable the protection (gcloud compute instances update \
     <name> --no-deletion-protection), and run again";

const KEY_FIX: &str = "check `regions.REGION.diskEncryptionKey` of the provider, enable the key, and grant \
    the project's Compute Engine service agent the role cloudkms.cryptoKeyEncrypterDecrypter for it";

/// Returns the first of `errors` that reports a policy denial. The summary of several violations names no policy.
fn find_denial(errors: &Value) -> Option<&Value> {
    let mut errors = errors.as_array()?.iter();
    errors.find(|it| it["message"].as_str().and_then(denial_fix).is_some())
}

/// Parses an error response. The first error's reason is more specific than the status, which is a number here.
fn refusal(body: &Value) -> Option<ApiRefusal> {
    let error = body.get("error")?;
    let reason = error.pointer("/errors/0/reason").and_then(Value::as_str);
    let message = &find_denial(&error["errors"]).unwrap_or(error)["message"];
    Some(ApiRefusal {
        code: reason.or_else(|| error["status"].as_str())?.to_owned(),
        message: message.as_str().unwrap_or_default().to_owned(),
    })
}

/// Returns the type and the error of an operation that has failed.
pub fn failed_operation(operation: &Value) -> Option<(String, ApiRefusal)> {
    let errors = operation.pointer("/error/errors")?;
    let error = find_denial(errors).or(errors.get(0))?;
    let operation_type = operation["operationType"]
        .as_str()
        .unwrap_or("an operation");
    let why = ApiRefusal {
        code: error["code"].as_str().unwrap_or_default().to_owned(),
        message: error["message"].as_str().unwrap_or_default().to_owned(),
    };
    Some((operation_type.to_owned(), why))
}

fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    if let Some(fix) = denial_fix(&refusal.message) {
        return Some(RefusalMeaning::Fix(ErrorClass::Policy, fix));
    }
    if refusal.message.starts_with("Cloud KMS error") {
        return Some(RefusalMeaning::Fix(ErrorClass::Invalid, KEY_FIX));
    }
    meaning_of_code(&refusal.code)
}

/// Classifies an error's reason, or the code of an operation's error. For unknown codes, the HTTP status decides.
fn meaning_of_code(code: &str) -> Option<RefusalMeaning> {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota};
    let class = match code {
        "rateLimitExceeded" | "userRateLimitExceeded" | "RATE_LIMIT_EXCEEDED" => {
            return Some(RefusalMeaning::Throttled);
        }
        "backendError" | "internalError" | "INTERNAL_ERROR" => {
            return Some(RefusalMeaning::ServerError);
        }
        "accessNotConfigured" => return Some(RefusalMeaning::Fix(Auth, DISABLED_FIX)),
        "cannotDeleteProtectedResource" => {
            return Some(RefusalMeaning::Fix(Invalid, PROTECTED_FIX));
        }
        "quotaExceeded" | "limitExceeded" | "QUOTA_EXCEEDED" | "LIMIT_EXCEEDED" => Quota,
        "ZONE_RESOURCE_POOL_EXHAUSTED" | "ZONE_RESOURCE_POOL_EXHAUSTED_WITH_DETAILS" => Capacity,
        "alreadyExists" | "RESOURCE_ALREADY_EXISTS" => Exists,
        "resourceInUseByAnotherResource" | "RESOURCE_IN_USE_BY_ANOTHER_RESOURCE" => Busy,
        "resourceNotReady" | "RESOURCE_NOT_READY" => Busy,
        "conditionNotMet" | "CONDITION_NOT_MET" => Busy,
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
            let meaning = meaning_of_code(code).unwrap_or_else(|| panic!("{code}"));
            assert_eq!(meaning.class(true), class, "{code}");
        }
        let reason = json!({"reason": "notFound", "domain": "global"});
        let error = json!({"code": 404, "message": "none", "errors": [reason]});
        let read = refusal(&json!({ "error": error })).unwrap();
        assert_eq!(read.to_string(), "none (notFound)");
    }

    #[test]
    fn message_distinguishes_a_policy_from_an_outdated_fingerprint() {
        let cases = [
            (
                "Constraint constraints/compute.vmExternalIpAccess violated for project 1.",
                Some("`publicAddress: false`"),
            ),
            (
                "Operation denied by org policy: [\"constraints/compute.managed.requireOsLogin\"]",
                Some("`osLogin: true`"),
            ),
            (
                "Constraint constraints/compute.requireShieldedVm violated for project projects/a.",
                Some("`secureBoot: true`"),
            ),
            (
                "Constraint constraints/gcp.restrictNonCmekServices violated for project a",
                Some("diskEncryptionKey`"),
            ),
            (
                "Constraint constraints/compute.restrictSharedVpcSubnetworks violated",
                Some("`regions.REGION.subnets`"),
            ),
            (
                "Location ZONE:us-east1-b violates constraint constraints/gcp.resourceLocations",
                Some("`region`"),
            ),
            (
                "Operation denied by custom org policies: [\"customConstraints/custom.owner\"]",
                Some("`tags`"),
            ),
            (
                "Constraint constraints/compute.restrictNonConfidentialComputing violated",
                Some("exemption"),
            ),
            (
                "Request is prohibited by organization's policy. vpcServiceControlsUniqueIdentifier: a",
                Some("perimeter"),
            ),
            (
                "Labels fingerprint either invalid or resource labels have changed",
                None,
            ),
        ];
        for (message, advice) in cases {
            let errors = json!([{"reason": "conditionNotMet", "message": message}]);
            let summary = "Multiple constraints were violated.";
            let response = json!({"error": {"code": 412, "message": summary, "errors": errors}});
            let errors = json!([{"code": "CONDITION_NOT_MET", "message": message}]);
            let (_, failed) = failed_operation(&json!({"error": {"errors": errors}})).unwrap();
            for refused in [refusal(&response).unwrap(), failed] {
                match (meaning(&refused).unwrap(), advice) {
                    (RefusalMeaning::Fix(ErrorClass::Policy, fix), Some(advice)) => {
                        assert!(fix.contains(advice), "{message}: {fix}");
                        assert_eq!(refused.message, message);
                    }
                    (RefusalMeaning::Class(ErrorClass::Busy), None) => {}
                    (other, _) => panic!("{message}: {other:?}"),
                }
            }
        }
    }
}
