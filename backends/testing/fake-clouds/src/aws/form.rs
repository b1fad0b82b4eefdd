//! The request parameters of EC2's Query API, and the XML of its responses and errors.
//!
//! This module knows the names of each action's parameters, but not what the action does.

use crate::wire::VendorResponse;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// An EC2 error response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Ec2Refusal {
    pub(super) status: u16,
    pub(super) code: String,
    pub(super) message: String,
}

pub(super) type Ec2Result<T> = Result<T, Ec2Refusal>;

impl Ec2Refusal {
    pub(super) fn with_status(status: u16, code: &str, message: impl Into<String>) -> Self {
        Self {
            status,
            code: code.to_owned(),
            message: message.into(),
        }
    }

    /// Creates an error with status 400: the request is invalid, or cannot be executed now.
    pub(super) fn new(code: &str, message: impl Into<String>) -> Self {
        Self::with_status(400, code, message)
    }

    pub(super) fn in_use(id: &str) -> Self {
        let message = format!("{id} has dependencies and cannot be deleted.");
        Self::new("DependencyViolation", message)
    }

    pub(super) fn into_response(self, as_json: bool) -> VendorResponse {
        if as_json {
            let body = json!({"__type": self.code, "message": self.message});
            return VendorResponse::new(self.status, body);
        }
        let error = json!({"Code": self.code, "Message": self.message});
        let body = json!({"Errors": {"Error": error}, "RequestID": "5ca1ab1e"});
        VendorResponse::new(self.status, Value::String(xml("Response", &body)))
    }
}

/// The parameters that each action accepts. For a name such as `Tag.1.Key`, only the first segment is listed.
const ACTIONS: [(&str, &[&str]); 36] = [
    ("AttachInternetGateway", &["InternetGatewayId", "VpcId"]),
    (
        "AuthorizeSecurityGroupEgress",
        &["GroupId", "IpPermissions"],
    ),
    (
        "AuthorizeSecurityGroupIngress",
        &["GroupId", "IpPermissions"],
    ),
    ("CreateInternetGateway", &["TagSpecification"]),
    (
        "CreatePlacementGroup",
        &["GroupName", "Strategy", "TagSpecification"],
    ),
    (
        "CreateRoute",
        &["DestinationCidrBlock", "GatewayId", "RouteTableId"],
    ),
    (
        "CreateSecurityGroup",
        &["GroupDescription", "GroupName", "TagSpecification", "VpcId"],
    ),
    (
        "CreateSubnet",
        &["AvailabilityZone", "CidrBlock", "TagSpecification", "VpcId"],
    ),
    ("CreateTags", &["ResourceId", "Tag"]),
    ("CreateVpc", &["CidrBlock", "TagSpecification"]),
    ("DeleteInternetGateway", &["InternetGatewayId"]),
    ("DeletePlacementGroup", &["GroupName"]),
    ("DeleteSecurityGroup", &["GroupId"]),
    ("DeleteSubnet", &["SubnetId"]),
    ("DeleteTags", &["ResourceId", "Tag"]),
    ("DeleteVpc", &["VpcId"]),
    ("DescribeAvailabilityZones", &["Filter"]),
    ("DescribeImageAttribute", &["Attribute", "ImageId"]),
    ("DescribeImages", &["Filter", "IncludeDeprecated", "Owner"]),
    ("DescribeInstances", &["Filter", "InstanceId"]),
    ("DescribeInstanceTypeOfferings", &["Filter", "LocationType"]),
    ("DescribeInstanceTypes", &["Filter"]),
    ("DescribeInternetGateways", &["Filter", "InternetGatewayId"]),
    ("DescribePlacementGroups", &["Filter", "GroupId"]),
    ("DescribeRegions", &["Filter"]),
    ("DescribeRouteTables", &["Filter", "RouteTableId"]),
    ("DescribeSecurityGroups", &["Filter", "GroupId"]),
    ("DescribeSubnets", &["Filter", "SubnetId"]),
    ("DescribeTags", &[]),
    ("DescribeVpcBlockPublicAccessOptions", &[]),
    ("DescribeVpcs", &["Filter", "VpcId"]),
    ("DetachInternetGateway", &["InternetGatewayId", "VpcId"]),
    ("ModifyInstanceAttribute", &["GroupId", "InstanceId"]),
    (
        "ReplaceRoute",
        &["DestinationCidrBlock", "GatewayId", "RouteTableId"],
    ),
    ("RevokeSecurityGroupEgress", &["GroupId", "IpPermissions"]),
    ("RevokeSecurityGroupIngress", &["GroupId", "IpPermissions"]),
];

/// The parameters that RunInstances accepts.
const RUN_PARAMETERS: [&str; 14] = [
    "BlockDeviceMapping",
    "ClientToken",
    "ImageId",
    "InstanceMarketOptions",
    "InstanceType",
    "MaxCount",
    "MetadataOptions",
    "MinCount",
    "NetworkInterface",
    "Placement",
    "SecurityGroupId",
    "SubnetId",
    "TagSpecification",
    "UserData",
];

/// The parameters of a request, by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Form(BTreeMap<String, String>);

impl Form {
    pub(super) fn read(body: &[u8]) -> Self {
        let pairs = body.split(|byte| *byte == b'&');
        let pairs = pairs.filter(|pair| !pair.is_empty()).map(|pair| {
            let end = pair.iter().position(|byte| *byte == b'=');
            let (name, value) = pair.split_at(end.unwrap_or(pair.len()));
            (
                url_decode(name),
                url_decode(value.get(1..).unwrap_or_default()),
            )
        });
        Self(pairs.collect())
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn require(&self, name: &str) -> Ec2Result<&str> {
        self.get(name).ok_or_else(|| {
            let message = format!("The request must contain the parameter {name}");
            Ec2Refusal::new("MissingParameter", message)
        })
    }

    /// Returns the values of `Name.1`, `Name.2` and so on.
    pub(super) fn list(&self, name: &str) -> Vec<&str> {
        let numbered = (1..).map(|number| self.get(&format!("{name}.{number}")));
        numbered.map_while(|value| value).collect()
    }

    /// Returns the tags under a prefix such as `TagSpecification.1.`.
    pub(super) fn tags(&self, prefix: &str) -> BTreeMap<String, String> {
        let numbered = (1..).map(|number| {
            let key = self.get(&format!("{prefix}Tag.{number}.Key"))?;
            let value = self.get(&format!("{prefix}Tag.{number}.Value"));
            Some((key.to_owned(), value.unwrap_or_default().to_owned()))
        });
        numbered.map_while(|tag| tag).collect()
    }

    /// Returns the tags for new objects of one type.
    pub(super) fn tags_of(&self, resource_type: &str) -> BTreeMap<String, String> {
        let prefixes = (1..).map(|number| format!("TagSpecification.{number}."));
        let mut types = prefixes
            .map_while(|prefix| Some((self.get(&format!("{prefix}ResourceType"))?, prefix)));
        let found = types.find(|(known, _)| *known == resource_type);
        found
            .map(|(_, prefix)| self.tags(&prefix))
            .unwrap_or_default()
    }

    /// Returns one field of each block device mapping.
    pub(super) fn volume_fields(&self, field: &str) -> Vec<Option<&str>> {
        let get =
            |number: u32, field: &str| self.get(&format!("BlockDeviceMapping.{number}.{field}"));
        let numbers = (1..).take_while(|number| get(*number, "DeviceName").is_some());
        numbers.map(|number| get(number, field)).collect()
    }

    pub(super) fn is_dry_run(&self) -> bool {
        self.get("DryRun") == Some("true")
    }

    /// Returns the filters: each name with its values, of which one must match.
    pub(super) fn filters(&self) -> Vec<(&str, Vec<&str>)> {
        let numbered = (1..).map(|number| {
            let name = self.get(&format!("Filter.{number}.Name"))?;
            Some((name, self.list(&format!("Filter.{number}.Value"))))
        });
        numbered.map_while(|filter| filter).collect()
    }

    /// Returns all parameters except `Action` and `Version`, which every request has.
    pub(super) fn without_action(&self) -> BTreeMap<String, String> {
        let mut all = self.0.clone();
        all.retain(|name, _| name != "Action" && name != "Version");
        all
    }

    /// Refuses unknown actions and parameters.
    pub(super) fn check(&self, action: &str) -> Ec2Result<()> {
        let accepted: &[&str] = match action {
            "RunInstances" => &RUN_PARAMETERS[..],
            "RebootInstances" | "StartInstances" | "StopInstances" | "TerminateInstances" => {
                &["InstanceId"]
            }
            _ => {
                let found = ACTIONS.iter().find(|(name, _)| *name == action);
                let message = format!("The action {action} is not valid for this web service.");
                found
                    .ok_or_else(|| Ec2Refusal::new("InvalidAction", message))?
                    .1
            }
        };
        let first_segment = |name: &str| name.split('.').next().unwrap_or_default().to_owned();
        let parameters = self.without_action();
        let unknown = parameters
            .keys()
            .find(|name| *name != "DryRun" && !accepted.contains(&first_segment(name).as_str()));
        match unknown {
            Some(name) => {
                let message = format!("The parameter {name} is not recognized");
                Err(Ec2Refusal::new("UnknownParameter", message))
            }
            None => Ok(()),
        }
    }
}

/// Decodes a URL-encoded form name or value.
fn url_decode(text: &[u8]) -> String {
    let mut bytes = Vec::new();
    let mut rest = text.iter();
    while let Some(byte) = rest.next() {
        match byte {
            b'+' => bytes.push(b' '),
            b'%' => {
                let digits = rest.as_slice().get(..2).unwrap_or_default();
                let digits = std::str::from_utf8(digits).unwrap_or_default();
                bytes.push(u8::from_str_radix(digits, 16).unwrap_or(b'?'));
                rest.nth(1);
            }
            other => bytes.push(*other),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Renders a value as an XML element. Non-null fields become child elements, and list entries become `item`s.
pub(super) fn xml(name: &str, value: &Value) -> String {
    let inner = match value {
        Value::Null => String::new(),
        Value::Object(fields) => {
            let non_null = fields.iter().filter(|(_, it)| !it.is_null());
            non_null.map(|(name, it)| xml(name, it)).collect()
        }
        Value::Array(items) => items.iter().map(|it| xml("item", it)).collect(),
        Value::String(text) => escape(text),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    };
    format!("<{name}>{inner}</{name}>")
}

fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    text.replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_are_decoded_and_checked() {
        let form = Form::read(b"Action=CreateVpc&CidrBlock=10.0.0.0%2F24&a=b+c%3D");
        assert_eq!(form.get("CidrBlock"), Some("10.0.0.0/24"));
        assert_eq!(form.get("a"), Some("b c="));
        assert_eq!(
            form.check("CreateVpc").unwrap_err().code,
            "UnknownParameter"
        );
        assert_eq!(form.check("CreateMoon").unwrap_err().code, "InvalidAction");
        let missing = form.require("VpcId").unwrap_err();
        assert_eq!(missing.code, "MissingParameter");
    }

    #[test]
    fn responses_are_xml() {
        let value = json!({"none": [], "null": null, "vpcSet": [{"vpcId": "a<b"}]});
        let expected = "<R><none></none><vpcSet><item><vpcId>a&lt;b</vpcId></item></vpcSet></R>";
        assert_eq!(xml("R", &value), expected);
    }
}
