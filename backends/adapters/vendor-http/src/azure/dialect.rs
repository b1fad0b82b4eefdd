//! The error and pagination formats of Azure Resource Manager, and the error format of Microsoft's token service.

use super::policy::{DENIED_BY_AZURE, DENIED_BY_POLICY, policy_denial, policy_fix};
use crate::http::{
    ApiDialect, ApiRefusal, QueryPairs, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use quorate_model::call::ErrorClass;
use reqwest::Url;
use serde_json::Value;

/// How Azure Resource Manager reports errors, pages and rate limits.
pub const DIALECT: ApiDialect = ApiDialect {
    vendor: "Azure",
    token_fix: "create a service principal with the role that the manual lists (az ad sp \
         create-for-rbac) and set it in the provider's `credentials`, or in AZURE_TENANT_ID, \
         AZURE_CLIENT_ID, AZURE_CLIENT_SECRET and AZURE_SUBSCRIPTION_ID, or run `az login`; \
         Quorate uses only the first of these that is set",
    response_format: ResponseFormat::Json,
    refusal,
    meaning,
    next_page,
    // No header reports how many requests this caller has left.
    reset: RateLimitReset::BucketFull,
};

const REGISTER_FIX: &str = "register it once: az provider register --namespace Microsoft.Compute \
    (or Microsoft.Network), and run again";
const LOCK_FIX: &str = "it has a lock: remove the lock (az lock delete), and run again";
const SUBSCRIPTION_FIX: &str = "check that `subscriptionId` in the credentials or, without that field, \
     AZURE_SUBSCRIPTION_ID is a subscription of this tenant";

/// Parses an error response. Its `error` is a string from the token service, and an object from Resource Manager.
fn refusal(body: &Value) -> Option<ApiRefusal> {
    let error = body.get("error")?;
    if let Some(denial) = policy_denial(error) {
        return Some(denial);
    }
    let (code, message) = match error {
        Value::String(_) => (error, &body["error_description"]),
        _ => (&error["code"], &error["message"]),
    };
    Some(ApiRefusal {
        code: code.as_str()?.to_owned(),
        message: message.as_str().unwrap_or_default().to_owned(),
    })
}

/// Classifies an error by its code, regardless of the HTTP status. For other codes, the status decides.
fn meaning(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Policy, Quota, Retryable};
    let code = refusal.code.as_str();
    let class = match code {
        "MissingSubscriptionRegistration" => {
            return Some(RefusalMeaning::Fix(Invalid, REGISTER_FIX));
        }
        DENIED_BY_POLICY | DENIED_BY_AZURE => {
            return Some(RefusalMeaning::Fix(Policy, policy_fix(&refusal.message)));
        }
        "ScopeLocked" => return Some(RefusalMeaning::Fix(Invalid, LOCK_FIX)),
        // Not `NotFound`: the response says nothing about whether the object exists.
        "SubscriptionNotFound" | "InvalidSubscriptionId" => {
            return Some(RefusalMeaning::Fix(Auth, SUBSCRIPTION_FIX));
        }
        "invalid_client" | "unauthorized_client" | "invalid_grant" => Auth,
        "OperationNotAllowed" if refusal.message.to_lowercase().contains("quota") => Quota,
        _ if code.contains("QuotaExceeded") || code.ends_with("CountLimitReached") => Quota,
        "SkuNotAvailable" | "AllocationFailed" | "ZonalAllocationFailed" => Capacity,
        "OverconstrainedAllocationRequest" | "OverconstrainedZonalAllocationRequest" => Capacity,
        // A PUT to a machine that already exists, with different user data.
        "PreconditionFailed" | "PropertyChangeNotAllowed" => Exists,
        "ResourceGroupBeingDeleted" | "AnotherOperationInProgress" => Busy,
        "ReferencedResourceNotProvisioned" | "NicReservedForAnotherVm" => Busy,
        _ if code.starts_with("InUse") => Busy,
        "RetryableError" => Retryable,
        "InvalidResourceReference" => NotFound,
        // The HTTP status of these errors would suggest another class.
        "PlatformImageNotFound" | "ImageNotFound" | "GalleryImageNotFound" => Invalid,
        _ => return None,
    };
    Some(RefusalMeaning::Class(class))
}

/// Each page links to the next one.
fn next_page(body: &Value) -> Option<QueryPairs> {
    let next = Url::parse(body["nextLink"].as_str()?).ok()?;
    Some(next.query_pairs().into_owned().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn codes_have_their_error_class() {
        use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, Policy, Quota};
        let quota = "Operation could not be completed as it results in exceeding approved \
            standardDSv5Family Cores quota.";
        let table = [
            ("OperationNotAllowed", quota, Some(Quota)),
            ("OperationNotAllowed", "The VM is being deleted.", None),
            ("PublicIPCountLimitReached", "", Some(Quota)),
            ("SkuNotAvailable", "", Some(Capacity)),
            ("PreconditionFailed", "", Some(Exists)),
            ("InUseNetworkSecurityGroupCannotBeDeleted", "", Some(Busy)),
            ("SubscriptionNotFound", "", Some(Auth)),
            ("MissingSubscriptionRegistration", "", Some(Invalid)),
            ("RequestDisallowedByPolicy", "", Some(Policy)),
            ("RequestDisallowedByAzure", "", Some(Policy)),
            ("ResourceNotFound", "", None),
        ];
        for (code, message, class) in table {
            let body = json!({"error": {"code": code, "message": message}});
            let meaning = meaning(&refusal(&body).unwrap());
            assert_eq!(meaning.map(|it| it.class(true)), class, "{code}");
        }
        let token = json!({"error": "invalid_client", "error_description": "AADSTS7000215"});
        let token = refusal(&token).unwrap();
        assert_eq!(token.message, "AADSTS7000215");
        assert_eq!(meaning(&token).unwrap().class(false), Auth);
    }

    #[test]
    fn next_page_reads_the_link() {
        let next = "https://management.azure.com/s?api-version=1&%24skiptoken=a%2Fb";
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let expected = vec![pair("api-version", "1"), pair("$skiptoken", "a/b")];
        assert_eq!(next_page(&json!({ "nextLink": next })), Some(expected));
        assert_eq!(next_page(&json!({"value": []})), None);
    }
}
