//! Interprets the error responses of EC2, Systems Manager and STS.
//!
//! Source: "Error codes for the Amazon EC2 API" in the EC2 API reference.

use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::aws::{KEY_FIX, is_policy_denial, refusal_of};
use quorate_vendor_http::http::{
    ApiDialect, ApiRefusal, RateLimitReset, RefusalMeaning, ResponseFormat,
};
use serde_json::Value;

pub(super) const DIALECT: ApiDialect = ApiDialect {
    vendor: "AWS",
    token_fix: KEY_FIX,
    response_format: ResponseFormat::Xml { items: &["item"] },
    refusal,
    meaning: meaning_of,
    // EC2's requests are forms, so `query.rs` handles pagination.
    next_page: |_| None,
    reset: RateLimitReset::BucketFull,
};

/// The services that use the JSON protocol, such as Systems Manager and Service Quotas.
pub(super) const JSON_DIALECT: ApiDialect = ApiDialect {
    response_format: ResponseFormat::Json,
    refusal: |body| {
        let code = body["__type"].as_str()?;
        let message = body["message"]
            .as_str()
            .or_else(|| body["Message"].as_str());
        let code = code.rsplit('#').next().unwrap_or(code);
        Some(refusal_of(code, message.unwrap_or_default()))
    },
    ..DIALECT
};

/// EC2 uses the same code for an expired session and for a signature with the wrong time.
const CLOCK_FIX: &str = "if you use temporary keys, for example from single sign-on, they have expired: get new \
     ones; otherwise, correct this machine's clock";

pub(super) const FREE_PLAN_FIX: &str = "choose a `machineType` that the Free plan allows, such as c7i-flex.large or \
     m7i-flex.large, or upgrade the account to the Paid plan in the AWS Billing console";

const PERMISSION_FIX: &str = "give the user the permissions that the manual lists for AWS";

fn refusal(body: &Value) -> Option<ApiRefusal> {
    let error = body
        .pointer("/Errors/Error")
        .or_else(|| body.get("Error"))?;
    let message = error["Message"].as_str().unwrap_or_default();
    Some(refusal_of(error["Code"].as_str()?, message))
}

fn meaning_of(refusal: &ApiRefusal) -> Option<RefusalMeaning> {
    if is_policy_denial(refusal) {
        return Some(RefusalMeaning::Fix(ErrorClass::Policy, policy_fix(refusal)));
    }
    // Match the message, because the error code, `InvalidParameterCombination`, has many other causes.
    if refusal.message.contains("not eligible for Free Tier") {
        return Some(RefusalMeaning::Fix(ErrorClass::Invalid, FREE_PLAN_FIX));
    }
    meaning(&refusal.code)
}

/// Returns the fix for a policy denial. A denial names the action and the resource, but not the condition, so the fix
/// names the manifest fields that policies usually restrict for that action and resource.
fn policy_fix(refusal: &ApiRefusal) -> &'static str {
    let mentions = |words: &[&str]| words.iter().any(|it| refusal.message.contains(it));
    let launches = |resources: &[&str]| mentions(&["ec2:RunInstances"]) && mentions(resources);
    if refusal.code == "TagPolicyViolation" || mentions(&["ec2:CreateTags", "ec2:DeleteTags"]) {
        "set the provider's `tags` to keys and values that the policy allows"
    } else if mentions(&[
        "ec2:CreateVpc",
        "ec2:CreateSubnet",
        "ec2:CreateRoute",
        "ec2:CreateInternetGateway",
        "ec2:AttachInternetGateway",
    ]) {
        "list existing subnets in `regions.REGION.subnets` of the provider, so that Quorate creates no network, or \
         add the `tags` that the policy requires"
    } else if launches(&[":volume/"]) || mentions(&["perform: kms:"]) {
        "the policy may require `tags` or `regions.REGION.diskEncryptionKey` on the provider, or smaller disks"
    } else if launches(&[":network-interface/"]) {
        "the policy may require `publicAddress: false` on the node pool, or `tags` on the provider"
    } else if launches(&[":subnet/", ":security-group/"]) {
        "list subnets that the policy allows in `regions.REGION.subnets` of the provider"
    } else if launches(&[":image/", ":snapshot/"]) {
        "set the node pool's `image` to one that the policy allows"
    } else if mentions(&["ec2:RunInstances", "ec2:Create"]) {
        "the policy may require `tags` on the provider, or another `machineType` or `region` on the node pool"
    } else if mentions(&["ec2:DescribeRegions"]) {
        "set AWS_REGION, or the `region` of the AWS profile, to a region that the policy allows"
    } else {
        "use a `region` that the policy allows, or ask the organization's administrators to exempt this login \
         from the policy for this action"
    }
}

/// Returns the meaning of an error code, regardless of the HTTP status. For unknown codes, the status decides.
pub(super) fn meaning(code: &str) -> Option<RefusalMeaning> {
    use ErrorClass::{Auth, Busy, Capacity, Exists, Invalid, NotFound, Quota, Retryable};
    let class = match code {
        "RequestLimitExceeded" | "Throttling" | "ThrottlingException" => {
            return Some(RefusalMeaning::Throttled);
        }
        "InternalError" | "InternalFailure" | "InternalServerError" => {
            return Some(RefusalMeaning::ServerError);
        }
        "RequestExpired" => return Some(RefusalMeaning::Fix(Auth, CLOCK_FIX)),
        "UnauthorizedOperation" | "AccessDeniedException" => {
            return Some(RefusalMeaning::Fix(Auth, PERMISSION_FIX));
        }
        "AuthFailure" | "Blocked" | "InvalidClientTokenId" | "MissingAuthenticationToken" => Auth,
        "OptInRequired" | "PendingVerification" | "SignatureDoesNotMatch" => Auth,
        "UnrecognizedClientException" | "ExpiredTokenException" => Auth,
        // The dry run would have succeeded. No other response has this class.
        "DryRunOperation" => ErrorClass::Refused,
        "Unavailable" | "ServiceUnavailable" => Retryable,
        "IdempotentParameterMismatch" => Exists,
        "InvalidGroup.Duplicate" | "InvalidPlacementGroup.Duplicate" => Exists,
        // Another client made the change first, or the last change has not propagated yet.
        "InvalidPermission.Duplicate" | "InvalidPermission.NotFound" => Busy,
        "InvalidSubnet.Conflict" | "RouteAlreadyExists" | "Resource.AlreadyAssociated" => Busy,
        "DependencyViolation" | "IncorrectState" | "IncorrectInstanceState" => Busy,
        "InvalidPlacementGroup.InUse" | "ConcurrentTagAccess" => Busy,
        "InsufficientInstanceCapacity" | "InsufficientCapacity" => Capacity,
        "InsufficientHostCapacity" | "InsufficientAddressCapacity" => Capacity,
        "InsufficientVolumeCapacity" | "SpotMaxPriceTooLow" => Capacity,
        // The zone does not offer the machine type, so retrying will not help. The message lists the zones that do.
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

/// Turns `NotFound` into `Busy`, because a newly created object may not have propagated yet.
pub(super) fn not_found_as_busy(error: ApiError) -> ApiError {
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
    fn denial_by_a_policy_names_the_field_for_its_action_and_resource() {
        let fix = |code: &str, message: &str| match meaning_of(&refusal_of(code, message)) {
            Some(RefusalMeaning::Fix(ErrorClass::Policy, fix)) => fix,
            other => panic!("{message}: {other:?}"),
        };
        for (action, resource, field) in [
            ("CreateVpc", "vpc", "`regions.REGION.subnets`"),
            ("RunInstances", "instance", "`tags`"),
            ("RunInstances", "volume", "diskEncryptionKey`"),
            (
                "RunInstances",
                "network-interface",
                "`publicAddress: false`",
            ),
            ("RunInstances", "image", "`image`"),
            ("DeleteVolume", "volume", "exempt this login"),
        ] {
            let message = format!(
                "User: ann is not authorized to perform: ec2:{action} on resource: \
                 arn:aws:ec2:eu-west-1:1:{resource}/* with an explicit deny in a service control policy"
            );
            let fix = fix("UnauthorizedOperation", &message);
            assert!(fix.contains(field), "{action}, {resource}: {fix}");
        }
        assert!(fix("TagPolicyViolation", "").contains("`tags`"));
    }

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
