//! Distinguishes a denial by an organization's policy from a missing permission, for all AWS services.
//!
//! Sources: "Troubleshoot access denied error messages" in the IAM user guide, the AWS Organizations user guide, and
//! users' published logs.

use crate::http::ApiRefusal;

/// Phrases that indicate a policy denial. The first two follow `explicit deny in a` or `because no`. The third is the
/// message of a declarative policy, which administrators can replace.
const POLICY_PHRASES: [&str; 3] = [
    "service control policy",
    "resource control policy",
    "denied due to an organizational policy",
];

/// Returns whether a policy of the organization denied the request, so that no IAM permission helps.
#[must_use]
pub fn is_policy_denial(refusal: &ApiRefusal) -> bool {
    let mentions = |words: &&str| refusal.message.contains(words);
    refusal.code == "TagPolicyViolation" || POLICY_PHRASES.iter().any(mentions)
}

/// Builds a refusal from a code and a message. The encoded details are removed and, in a policy denial, the caller's
/// name too. Otherwise the policy's ARN, which comes last, would be cut off when the message is shown.
#[must_use]
pub fn refusal_of(code: &str, message: &str) -> ApiRefusal {
    let details_start = message.find("Encoded authorization failure message");
    let mut refusal = ApiRefusal {
        code: code.to_owned(),
        message: message[..details_start.unwrap_or(message.len())]
            .trim()
            .to_owned(),
    };
    if is_policy_denial(&refusal)
        && let Some(start) = refusal.message.find("not authorized to perform: ")
    {
        refusal.message.replace_range(..start, "");
    }
    refusal
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLICY: &str =
        "arn:aws:organizations::111122223333:policy/o-a1b2c3d4e5/service_control_policy/p-a1b2c3d4";

    fn denied(reason: &str) -> ApiRefusal {
        let message = format!(
            "You are not authorized to perform this operation. User: arn:aws:sts::123456789012:assumed-role/\
             AWSReservedSSO_AdministratorAccess_0123456789abcdef/operator@example.com is not authorized to perform: \
             ec2:RunInstances on resource: arn:aws:ec2:eu-central-1:123456789012:network-interface/* {reason}. \
             Encoded authorization failure message: {}",
            "x".repeat(900)
        );
        refusal_of("UnauthorizedOperation", &message)
    }

    #[test]
    fn long_denial_is_shown_with_the_arn_of_its_policy() {
        let reason = format!("with an explicit deny in a service control policy: {POLICY}");
        let shown = denied(&reason).to_string();
        assert!(shown.contains(POLICY) && !shown.contains("xxx"), "{shown}");
    }

    #[test]
    fn only_policies_of_the_organization_are_policy_denials() {
        for (reason, expected) in [
            ("because no service control policy allows it", true),
            ("with an explicit deny in a resource control policy", true),
            ("because no identity-based policy allows it", false),
            ("with an explicit deny in a permissions boundary", false),
        ] {
            let refusal = denied(reason);
            assert_eq!(is_policy_denial(&refusal), expected, "{reason}");
            // The caller's name tells which role needs the permission.
            assert_eq!(refusal.message.contains("operator@"), !expected);
        }
    }
}
