//! The deny policies of a landing zone, for requests and for `checkPolicyRestrictions`.
//!
//! Three policy assignments come from Azure/Azure-Landing-Zones-Library, and the fourth is a typical policy for tags. A
//! machine's interface is evaluated with the request for the machine.

use super::FakeAzure;
use super::refusal;
use super::resources::read_body;
use super::store::{FIREWALL, GROUP, INTERFACE, MACHINE, NETWORK};
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// The resource type that policies use for resource groups.
const GROUP_TYPE: &str = "Microsoft.Resources/subscriptions/resourceGroups";

const SCOPE: &str = "/providers/Microsoft.Management/managementGroups/landingzones/providers/Microsoft.Authorization";

const MANAGEMENT_PORTS: [u16; 2] = [22, 3389];

struct Assignment {
    name: &'static str,
    display_name: &'static str,
    resource_type: &'static str,
    field_path: &'static str,
    denies: fn(&Value) -> bool,
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Returns whether a security rule opens SSH or RDP to the Internet. Like the real policy, it ignores the protocol.
fn opens_management_port(rule: &Value) -> bool {
    let values = |scalar_field: &str, list_field: &str| -> Vec<String> {
        let all = items(&rule[list_field]).chain([&rule[scalar_field]]);
        all.filter_map(Value::as_str).map(str::to_owned).collect()
    };
    let has_port = |range: &String| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let bounds = first.parse::<u16>().ok().zip(last.parse::<u16>().ok());
        range == "*"
            || bounds.is_some_and(|(first, last)| {
                MANAGEMENT_PORTS
                    .iter()
                    .any(|it| (first..=last).contains(it))
            })
    };
    let is_internet = |source: &String| ["*", "Internet", "0.0.0.0/0"].contains(&source.as_str());
    rule["access"] == "Allow"
        && rule["direction"] == "Inbound"
        && values("destinationPortRange", "destinationPortRanges")
            .iter()
            .any(has_port)
        && values("sourceAddressPrefix", "sourceAddressPrefixes")
            .iter()
            .any(is_internet)
}

/// Returns the properties of each entry in the list `field`.
fn entry_properties<'a>(body: &'a Value, field: &str) -> Vec<&'a Value> {
    items(&body["properties"][field])
        .map(|it| &it["properties"])
        .collect()
}

fn assignments() -> [Assignment; 4] {
    [
        Assignment {
            name: "Deny-Subnet-Without-Nsg",
            display_name: "Subnets should have a Network Security Group",
            resource_type: NETWORK.name,
            field_path: "properties.subnets[*]",
            denies: |body| {
                entry_properties(body, "subnets")
                    .iter()
                    .any(|it| it["networkSecurityGroup"]["id"].is_null())
            },
        },
        Assignment {
            name: "Deny-MgmtPorts-Internet",
            display_name: "Management port access from the Internet should be blocked",
            resource_type: FIREWALL.name,
            field_path: "properties.securityRules[*]",
            denies: |body| {
                entry_properties(body, "securityRules")
                    .into_iter()
                    .any(opens_management_port)
            },
        },
        Assignment {
            name: "Deny-Public-IP-On-NIC",
            display_name: "Deny network interfaces having a public IP associated",
            resource_type: INTERFACE.name,
            field_path: "properties.ipConfigurations[*].properties.publicIpAddress.id",
            denies: |body| {
                let all = entry_properties(body, "ipConfigurations");
                all.iter().any(|it| {
                    it["publicIPAddress"]["id"].is_string()
                        || it["publicIPAddressConfiguration"].is_object()
                })
            },
        },
        Assignment {
            name: "Require-Cost-Center",
            display_name: "Require a tag on resource groups",
            resource_type: GROUP_TYPE,
            field_path: "tags[cost-center]",
            denies: |body| {
                let mut tags = body["tags"].as_object().into_iter().flatten();
                !tags.any(|(name, _)| name.eq_ignore_ascii_case("cost-center"))
            },
        },
    ]
}

impl Assignment {
    fn id(&self) -> String {
        format!("{SCOPE}/policyAssignments/{}", self.name)
    }

    fn details(&self) -> Value {
        let field = |path: &str| json!({"result": "True", "expressionKind": "Field", "expression": path, "path": path});
        let mut kind = field("type");
        kind["expressionValue"] = json!(self.resource_type);
        json!({"evaluatedExpressions": [kind, field(self.field_path)]})
    }

    fn refusal(&self, resource: &str) -> VendorRefusal {
        let definition = format!("{SCOPE}/policyDefinitions/{}", self.name);
        let identifiers = json!([{
            "policyAssignment": {"name": self.display_name, "id": self.id()},
            "policyDefinition": {"name": self.display_name, "id": definition},
        }]);
        let message = format!(
            "Resource '{resource}' was disallowed by policy. Policy identifiers: '{identifiers}'."
        );
        let violation = json!({"type": "PolicyViolation", "info": {
            "evaluationDetails": self.details(),
            "policyDefinitionId": definition,
            "policyDefinitionEffect": "Deny",
            "policyAssignmentId": self.id(),
            "policyAssignmentName": self.name,
            "policyAssignmentDisplayName": self.display_name,
        }});
        VendorRefusal::coded(403, "RequestDisallowedByPolicy", message).with_details(violation)
    }
}

impl FakeAzure {
    fn violated_assignments(&self, kind: &str, body: &Value) -> Vec<Assignment> {
        let all = assignments().into_iter().filter(|_| self.landing_zone);
        all.filter(|it| it.resource_type.eq_ignore_ascii_case(kind) && (it.denies)(body))
            .collect()
    }

    /// Refuses an object of this type and name if a policy denies it.
    pub(super) fn enforce_policies(
        &self,
        kind: &str,
        name: &str,
        body: &Value,
    ) -> VendorResult<()> {
        if kind == MACHINE.name {
            let interface =
                &body["properties"]["networkProfile"]["networkInterfaceConfigurations"][0];
            return self.enforce_policies(INTERFACE.name, name, interface);
        }
        let kind = if kind == GROUP.name { GROUP_TYPE } else { kind };
        self.violated_assignments(kind, body)
            .first()
            .map_or(Ok(()), |it| Err(it.refusal(name)))
    }

    /// Handles `checkPolicyRestrictions`: evaluates one resource, but not those that would be created with it.
    pub(super) fn check_restrictions(
        &self,
        request: &VendorRequest,
    ) -> VendorResult<VendorResponse> {
        let body = read_body(request)?;
        let content = &body["resourceDetails"]["resourceContent"];
        let kind = content["type"]
            .as_str()
            .ok_or_else(|| refusal::invalid("resourceContent"))?;
        let evaluations = self
            .violated_assignments(kind, content)
            .into_iter()
            .map(|it| {
                json!({
                    "policyInfo": {"policyAssignmentId": it.id()},
                    "evaluationResult": "NonCompliant",
                    "evaluationDetails": it.details(),
                    "effectDetails": {"policyEffect": "Deny"},
                })
            });
        let result = json!({"policyEvaluations": evaluations.collect::<Vec<_>>()});
        Ok(VendorResponse::new(
            200,
            json!({"fieldRestrictions": [], "contentEvaluationResult": result}),
        ))
    }
}
