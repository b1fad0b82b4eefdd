//! Denials by Azure Policy and by Azure's own rules: which policy denied a request, and how to comply with it.
//!
//! Azure's message starts with long IDs, or names no policy at all. This module rewrites the message so that the
//! assignment's name is still visible when the message is truncated.

use crate::http::ApiRefusal;
use serde_json::{Deserializer, Value};

pub(super) const DENIED_BY_POLICY: &str = "RequestDisallowedByPolicy";
pub(super) const DENIED_BY_AZURE: &str = "RequestDisallowedByAzure";

/// Keywords in the names of policies and in the fields that they check, each with its fix. The first match is used.
const FIXES: [(&[&str], &str); 9] = [
    (
        &[" mfa ", "multi factor", "multifactor"],
        "run `az logout`, then `az login` with multi-factor authentication, or use a service principal",
    ),
    (
        &["mgmtports", "management port", "securityrules"],
        "list the addresses that may use SSH in `firewall.ssh`, and open no other port that the policy forbids",
    ),
    (
        &["public ip", "publicip"],
        "set `publicAddress: false` for the node pool and list an existing subnet in the provider's \
         `regions.REGION.subnets`, or ask for an exemption from this policy assignment",
    ),
    (
        &["diskencryptionset", "disk encryption", "customer managed"],
        "set the provider's `regions.REGION.diskEncryptionKey` to the ID of a disk encryption set",
    ),
    (
        &[
            "secureboot",
            "secure boot",
            "securitytype",
            "trusted launch",
            "trustedlaunch",
        ],
        "set `secureBoot: true` for the node pool",
    ),
    (
        &[" tag ", " tags "],
        "add the required tag to the provider's `tags`",
    ),
    (
        &[" location", " region"],
        "choose another `region`, or ask for access to this one",
    ),
    (
        &["subnet", "virtualnetworks", "virtual network"],
        "list an existing subnet in the provider's `regions.REGION.subnets`",
    ),
    (
        &["vmsize", "size sku"],
        "choose a `machineType` that the policy allows",
    ),
];

const EXEMPTION_FIX: &str =
    "ask the subscription's administrators for an exemption from this policy assignment";

/// Returns advice on how to comply with the policy that a denial describes.
#[must_use]
pub fn policy_fix(denial: &str) -> &'static str {
    let words = denial
        .to_ascii_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), " ");
    let words = format!(" {words} ");
    let found = FIXES
        .iter()
        .find(|(keywords, _)| keywords.iter().any(|keyword| words.contains(keyword)));
    found.map_or(EXEMPTION_FIX, |(_, fix)| fix)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Describes a policy assignment by its ID, its display name and its `evaluationDetails`. Each may be null.
#[must_use]
pub fn describe_assignment(id: &Value, display_name: &Value, details: &Value) -> String {
    let name = id.as_str().and_then(|id| id.rsplit('/').next());
    let mut text = format!("policy assignment {}", name.unwrap_or("without a name"));
    if let Some(display_name) = display_name.as_str().filter(|it| Some(*it) != name) {
        text = format!("{text} ({display_name})");
    }
    let expressions = &details["evaluatedExpressions"];
    let paths = items(expressions).filter_map(|it| it["path"].as_str());
    let mut checked: Vec<_> = paths.filter(|it| !["type", "name"].contains(it)).collect();
    checked.dedup();
    if checked.is_empty() {
        // The policy forbids a whole type of resource.
        let types = items(expressions).filter(|it| it["path"] == "type");
        checked.extend(types.filter_map(|it| it["expressionValue"].as_str()));
    }
    if !checked.is_empty() {
        text = format!("{text}, which checks {}", checked.join(", "));
    }
    text
}

/// Returns the assignments that an error names in `additionalInfo`, or else as JSON within its message.
fn assignments(error: &Value, message: &str) -> Vec<String> {
    let violations = items(&error["additionalInfo"]).filter(|it| it["type"] == "PolicyViolation");
    let violations = violations.map(|it| &it["info"]);
    let described: Vec<_> = violations
        .filter(|it| it["policyAssignmentId"].is_string())
        .map(|it| {
            let id = &it["policyAssignmentId"];
            let name = &it["policyAssignmentDisplayName"];
            describe_assignment(id, name, &it["evaluationDetails"])
        })
        .collect();
    if !described.is_empty() {
        return described;
    }
    let list = message.find("[{").and_then(|start| {
        let mut values = Deserializer::from_str(&message[start..]).into_iter::<Value>();
        values.next()?.ok()
    });
    let list = list.unwrap_or_default();
    let named = items(&list).map(|it| &it["policyAssignment"]);
    named
        .map(|it| describe_assignment(&it["id"], &it["name"], &Value::Null))
        .collect()
}

/// Returns the first denial in an error object or in its nested details.
#[must_use]
pub fn policy_denial(error: &Value) -> Option<ApiRefusal> {
    if let Some(nested) = items(&error["details"]).find_map(policy_denial) {
        return Some(nested);
    }
    let message = error["message"].as_str().unwrap_or_default();
    let mut codes = [
        (DENIED_BY_POLICY, "disallowed by policy"),
        (DENIED_BY_AZURE, "disallowed by Azure"),
    ]
    .into_iter();
    // A failed operation may have a different code, and quote the denial in its message.
    let (code, phrase) =
        codes.find(|(code, phrase)| error["code"] == *code || message.contains(phrase))?;
    let assignments = assignments(error, message);
    let message = if assignments.is_empty() {
        // The resource's name comes first, and its words must not select the fix.
        let denial = message.find(phrase).map_or(message, |at| &message[at..]);
        denial.to_owned()
    } else {
        format!("disallowed by {}", assignments.join(", and by "))
    };
    Some(ApiRefusal {
        code: code.to_owned(),
        message,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn advice(error: &Value) -> String {
        let denial = policy_denial(error).unwrap();
        format!("{denial}; {}", policy_fix(&denial.message))
    }

    #[test]
    fn assignment_is_named_although_its_id_is_long() {
        let id = format!("/providers/{}/policyAssignments/68cb", "x".repeat(400));
        let list = json!([{"policyAssignment": {"id": id, "name": "No public IPs on interfaces"}}]);
        let message =
            format!("Resource 'tag-1' was disallowed by policy. Policy identifiers: '{list}'.");
        let denial = json!({"code": DENIED_BY_POLICY, "message": message});
        let quoted = json!({"code": "NetworkingInternalOperationError", "message": message});
        let nested = json!({"code": "DeploymentFailed", "details": [{"details": [denial]}]});
        for error in [denial, quoted, nested] {
            let advice = advice(&error);
            assert!(
                advice.contains("68cb (No public IPs on interfaces)"),
                "{advice}"
            );
            assert!(advice.contains("`publicAddress: false`"), "{advice}");
        }
        assert_eq!(policy_denial(&json!({"code": "AuthorizationFailed"})), None);
    }

    #[test]
    fn checked_fields_select_the_fix() {
        for (path, fix) in [
            ("tags[cost-center]", "`tags`"),
            ("location", "`region`"),
            ("properties.securityRules[*]", "`firewall.ssh`"),
            (
                "properties.securityProfile.securityType",
                "`secureBoot: true`",
            ),
            (
                "properties.storageProfile.osDisk.managedDisk.diskEncryptionSet.id",
                "diskEncryptionKey",
            ),
            ("properties.hardwareProfile.vmSize", "`machineType`"),
            (
                "properties.publicIPAllocationMethod",
                "`publicAddress: false`",
            ),
            ("name", "`regions.REGION.subnets`"),
            ("properties.licenseType", "exemption"),
        ] {
            let kind =
                json!({"path": "type", "expressionValue": "Microsoft.Network/virtualNetworks"});
            let info = json!({"policyAssignmentId": "/policyAssignments/stage-1",
                "evaluationDetails": {"evaluatedExpressions": [kind, {"path": path}]}});
            let violation = json!({"type": "PolicyViolation", "info": info});
            let advice = advice(&json!({"code": DENIED_BY_POLICY, "additionalInfo": [violation]}));
            assert!(
                advice.contains("stage-1") && advice.contains(fix),
                "{advice}"
            );
        }
    }

    #[test]
    fn rules_of_azure_itself_have_their_own_fixes() {
        for (reason, fix) in [
            (
                "The selected region is currently not accepting new customers.",
                "another `region`",
            ),
            (
                "You tried to create Azure resources without authenticating through MFA.",
                "`az login`",
            ),
        ] {
            let message = format!("Resource 'mfa-tags' was disallowed by Azure: {reason}");
            let advice = advice(&json!({"code": DENIED_BY_AZURE, "message": message}));
            assert!(advice.contains(reason) && advice.contains(fix), "{advice}");
        }
    }
}
