//! Refusals of the APIs of EC2, Systems Manager and STS.
//!
//! Source: "Error codes for the Amazon EC2 API" in the EC2 API reference.

use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::aws::KEY_FIX;
use quorate_vendor_http::http::{
    ApiDialect, ApiRefusal, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use serde_json::Value;

pub(super) const DIALECT: ApiDialect = ApiDialect {
    vendor: "AWS",
    token_fix: KEY_FIX,
    answers: ResponseFormat::Xml { items: &["item"] },
    refusal,
    meaning: |refusal| match refusal.message.contains("not eligible for Free Tier") {
        // Its code, InvalidParameterCombination, has many other causes.
        true => Some(RefusalMeaning::Fix(ErrorClass::Invalid, FREE_PLAN_FIX)),
        false => meaning(&refusal.code),
    },
    // Its requests are forms, so pages are read by `query.rs`.
    next_page: |_| None,
    reset: RateLimitReset::BucketFull,
};

/// The services that use the JSON protocol, such as Systems Manager and Service Quotas.
pub(super) const PARAMETERS: ApiDialect = ApiDialect {
    answers: ResponseFormat::Json,
    refusal: |body| {
        let code = body["__type"].as_str()?;
        let message = body["message"]
            .as_str()
            .or_else(|| body["Message"].as_str());
        Some(ApiRefusal {
            code: code.rsplit('#').next().unwrap_or(code).to_owned(),
            message: message.unwrap_or_default().to_owned(),
        })
    },
    ..DIALECT
};

/// EC2 has one code for a session that has ended and for a signature of another time.
const CLOCK_FIX: &str = "if you use temporary keys, for example from single sign-on, they have expired: get new \
     ones; otherwise, correct this machine's clock";

pub(super) const FREE_PLAN_FIX: &str = "choose a `machineType` that the Free plan allows, such as c7i-flex.large or \
     m7i-flex.large, or upgrade the account to the Paid plan in the AWS Billing console";

const PERMISSION_FIX: &str = "give the user the permissions that the manual lists for AWS";

fn refusal(body: &Value) -> Option<ApiRefusal> {
    let error = body
        .pointer("/Errors/Error")
        .or_else(|| body.get("Error"))?;
    Some(ApiRefusal {
        code: error["Code"].as_str()?.to_owned(),
        message: error["Message"].as_str().unwrap_or_default().to_owned(),
    })
}

/// The meaning of a code, for every HTTP status. For other codes the status decides.
pub(super) fn meaning(code: &str) -> Option<RefusalMeaning> {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Retryable};
    let class = match code {
        "RequestLimitExceeded" | "Throttling" | "ThrottlingException" => {
            return Some(RefusalMeaning::Throttled);
        }
        "InternalError" | "InternalFailure" | "InternalServerError" => {
            return Some(RefusalMeaning::Broken);
        }
        "RequestExpired" => return Some(RefusalMeaning::Fix(Auth, CLOCK_FIX)),
        "UnauthorizedOperation" | "AccessDeniedException" => {
            return Some(RefusalMeaning::Fix(Auth, PERMISSION_FIX));
        }
        "AuthFailure" | "Blocked" | "InvalidClientTokenId" | "MissingAuthenticationToken" => Auth,
        "OptInRequired" | "PendingVerification" | "SignatureDoesNotMatch" => Auth,
        "UnrecognizedClientException" | "ExpiredTokenException" => Auth,
        "Unavailable" | "ServiceUnavailable" => Retryable,
        "IdempotentParameterMismatch" => Exists,
        "InvalidGroup.Duplicate" | "InvalidPlacementGroup.Duplicate" => Exists,
        // Somebody else was faster, or the last change is not known everywhere yet.
        "InvalidPermission.Duplicate" | "InvalidPermission.NotFound" => Busy,
        "InvalidSubnet.Conflict" | "RouteAlreadyExists" | "Resource.AlreadyAssociated" => Busy,
        "DependencyViolation" | "IncorrectState" | "IncorrectInstanceState" => Busy,
        "InvalidPlacementGroup.InUse" | "ConcurrentTagAccess" => Busy,
        "InsufficientInstanceCapacity" | "InsufficientCapacity" => Capacity,
        "InsufficientHostCapacity" | "InsufficientAddressCapacity" => Capacity,
        "InsufficientVolumeCapacity" | "SpotMaxPriceTooLow" => Capacity,
        // This zone will not have the machine type tomorrow either. The message names those that do.
        "Unsupported" => Invalid,
        "MaxSpotInstanceCountExceeded" | "InsufficientFreeAddressesInSubnet" => Quota,
        "InvalidAMIID.NotFound" | "InvalidAMIID.Unavailable" => Invalid,
        "InvalidPlacementGroup.Unknown" | "Gateway.NotAttached" => NotFound,
        "ParameterNotFound" | "ParameterVersionNotFound" | "ResourceNotFoundException" => NotFound,
        _ if code.ends_with("LimitExceeded") || code.ends_with("LimitsExceeded") => Quota,
        _ if code.ends_with(".NotFound") => NotFound,
        _ => return None,
    };
    Some(RefusalMeaning::Class(class))
}

/// Parts of what was just created may not be known everywhere yet.
pub(super) fn not_known_yet(error: ApiError) -> ApiError {
    match error.class {
        ErrorClass::NotFound => ApiError {
            class: ErrorClass::Busy,
            ..error
        },
        _ => error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_have_their_error_class() {
        use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Retryable};
        let table = [
            ("RequestLimitExceeded", Retryable),
            ("VcpuLimitExceeded", Quota),
            ("InstanceLimitExceeded", Quota),
            ("SecurityGroupsPerInstanceLimitExceeded", Quota),
            ("InsufficientInstanceCapacity", Capacity),
            ("IdempotentParameterMismatch", Exists),
            ("DependencyViolation", Busy),
            ("InvalidVpcID.NotFound", NotFound),
            ("InvalidAMIID.NotFound", Invalid),
            ("Unsupported", Invalid),
            ("UnauthorizedOperation", Auth),
            ("InternalError", ErrorClass::Unknown),
        ];
        for (code, class) in table {
            let meaning = meaning(code).unwrap_or_else(|| panic!("{code}"));
            assert_eq!(meaning.class(true), class, "{code}");
        }
        assert_eq!(meaning("InvalidParameterValue"), None);
    }
}
