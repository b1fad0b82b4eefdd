//! Tests the model without sockets. Each test sets the time.

use crate::test_account::VendorTestAccount;
use crate::wire::VendorRequest;
use crate::{CloudVendor, FakeCloudSettings};
use std::collections::BTreeMap;

/// An account that sends EC2's actions.
struct Account(VendorTestAccount);

impl Account {
    fn new() -> Self {
        let settings = FakeCloudSettings::new(CloudVendor::Aws);
        Self(VendorTestAccount::with(&settings))
    }

    fn wait(&mut self, secs: u64) {
        self.0.wait(secs);
    }

    /// Returns the status and the XML of the response. `parameters` are form-encoded.
    fn request(&mut self, action: &str, parameters: &str) -> (u16, String) {
        let scope = "key/20261221/eu-central-1/ec2/aws4_request";
        let authorization =
            format!("AWS4-HMAC-SHA256 Credential={scope}, SignedHeaders=host, Signature=0");
        let mut request = VendorRequest {
            method: "POST".to_owned(),
            path: "/".to_owned(),
            query: Vec::new(),
            headers: BTreeMap::from([("authorization".to_owned(), authorization)]),
            body: format!("Action={action}&Version=2016-11-15&{parameters}").into_bytes(),
        };
        request.path = self.0.cloud.path_of(&request).expect("it has an action");
        let response = self.0.handle(&request);
        let body = response.body.unwrap_or_default();
        let xml = body.as_str().unwrap_or_default();
        (response.status, xml.to_owned())
    }

    /// Sends a request that must succeed, and returns the text of the first element named `field`.
    fn succeed(&mut self, action: &str, parameters: &str, field: &str) -> String {
        let (status, response) = self.request(action, parameters);
        assert_eq!(status, 200, "{action}: {response}");
        element(&response, field)
    }

    fn error_code(&mut self, action: &str, parameters: &str) -> String {
        let (status, response) = self.request(action, parameters);
        assert_ne!(status, 200, "{action}: {response}");
        element(&response, "Code")
    }

    /// Creates a VPC with a subnet. Returns the VPC's ID, and the parameters for an instance in it.
    fn create_network(&mut self) -> (String, String) {
        let vpc = self.succeed("CreateVpc", "CidrBlock=10.0.0.0/24", "vpcId");
        let subnet = format!("VpcId={vpc}&CidrBlock=10.0.0.0/27&AvailabilityZone=eu-central-1a");
        let subnet = self.succeed("CreateSubnet", &subnet, "subnetId");
        let image = self.succeed("DescribeImages", "", "imageId");
        let instance = format!(
            "ImageId={image}&InstanceType=t3.medium&MinCount=1&MaxCount=1&ClientToken=one\
             &NetworkInterface.1.SubnetId={subnet}"
        );
        (vpc, instance)
    }
}

fn element(xml: &str, name: &str) -> String {
    let text = xml.split_once(&format!("<{name}>")).map(|(_, rest)| rest);
    let text = text.and_then(|rest| rest.split_once("</"));
    text.unwrap_or_else(|| panic!("no {name} in {xml}"))
        .0
        .to_owned()
}

#[test]
fn a_client_token_creates_one_instance_even_after_termination() {
    let mut account = Account::new();
    let (_, parameters) = account.create_network();
    let first = account.succeed("RunInstances", &parameters, "instanceId");
    assert_eq!(
        account.succeed("RunInstances", &parameters, "instanceId"),
        first
    );
    let other = format!("{parameters}&UserData=AA==");
    let code = account.error_code("RunInstances", &other);
    assert_eq!(code, "IdempotentParameterMismatch");
    let instance = format!("InstanceId.1={first}");
    account.succeed("TerminateInstances", &instance, "name");
    account.wait(600);
    let again = account.succeed("RunInstances", &parameters, "instanceState");
    assert!(again.contains("<code>48"), "{again}");
    assert_eq!(account.0.objects().len(), 4);
}

#[test]
fn each_action_has_a_bucket_of_its_own() {
    let mut account = Account::new();
    let (_, parameters) = account.create_network();
    let another =
        |number: u32| parameters.replace("ClientToken=one", &format!("ClientToken={number}"));
    for number in 0..5 {
        account.succeed("RunInstances", &another(number), "instanceId");
    }
    let code = account.error_code("RunInstances", &another(5));
    assert_eq!(code, "RequestLimitExceeded");
    account.succeed("DescribeImages", "", "imageId");
    account.wait(1);
    for number in 5..7 {
        account.succeed("RunInstances", &another(number), "instanceId");
    }
    account.error_code("RunInstances", &another(7));
}

#[test]
fn a_new_instance_is_listed_late_and_gets_an_address() {
    let mut account = Account::new();
    let (_, parameters) = account.create_network();
    let id = account.succeed("RunInstances", &parameters, "instanceId");
    let (_, early) = account.request("DescribeInstances", "");
    assert!(!early.contains(&id), "{early}");
    account.wait(600);
    let running = "Filter.1.Name=instance-state-name&Filter.1.Value.1=running";
    assert_eq!(
        account.succeed("DescribeInstances", running, "instanceId"),
        id
    );
    let address = account.succeed("DescribeInstances", running, "ipAddress");
    assert!(address.starts_with("127.18."), "{address}");
}

#[test]
fn objects_in_use_cannot_be_deleted() {
    let mut account = Account::new();
    let (vpc, parameters) = account.create_network();
    let vpc = format!("VpcId={vpc}");
    assert_eq!(account.error_code("DeleteVpc", &vpc), "DependencyViolation");
    let subnet = parameters.rsplit_once('=').unwrap().1.to_owned();
    let subnet = format!("SubnetId={subnet}");
    let id = account.succeed("RunInstances", &parameters, "instanceId");
    let code = account.error_code("DeleteSubnet", &subnet);
    assert_eq!(code, "DependencyViolation");
    account.succeed("TerminateInstances", &format!("InstanceId.1={id}"), "name");
    account.wait(600);
    account.succeed("DeleteSubnet", &subnet, "return");
    account.succeed("DeleteVpc", &vpc, "return");
    assert!(account.0.objects().is_empty());
}

#[test]
fn wrong_requests_are_refused_with_the_codes_of_aws() {
    let mut account = Account::new();
    let (_, desired) = account.create_network();
    let cases = [
        (
            "RunInstances",
            desired.replace("t3.medium", "cx22"),
            "InvalidParameterValue",
        ),
        (
            "RunInstances",
            desired.replace("ami-", "ami-9"),
            "InvalidAMIID.NotFound",
        ),
        (
            "RunInstances",
            format!("{desired}&Colour=red"),
            "UnknownParameter",
        ),
        (
            "DeleteVpc",
            "VpcId=vpc-9".to_owned(),
            "InvalidVpcID.NotFound",
        ),
        ("DeleteVpc", String::new(), "MissingParameter"),
        ("CreateMoon", String::new(), "InvalidAction"),
    ];
    for (action, parameters, code) in cases {
        let actual = account.error_code(action, &parameters);
        assert_eq!(actual, code, "{parameters}");
    }
}

#[test]
fn a_route_outlives_its_gateway_until_it_is_replaced() {
    let mut account = Account::new();
    let (vpc, _) = account.create_network();
    let table = account.succeed("DescribeRouteTables", "", "routeTableId");
    let mut gateway = || {
        let id = account.succeed("CreateInternetGateway", "", "internetGatewayId");
        (id.clone(), format!("InternetGatewayId={id}"))
    };
    let ((old, first), (new, _)) = (gateway(), gateway());
    let route =
        |id: &str| format!("RouteTableId={table}&GatewayId={id}&DestinationCidrBlock=0.0.0.0/0");
    let both = format!("{first}&VpcId={vpc}");
    account.succeed("AttachInternetGateway", &both, "return");
    account.succeed("CreateRoute", &route(&old), "return");
    account.succeed("DetachInternetGateway", &both, "return");
    account.succeed("DeleteInternetGateway", &first, "return");
    let code = account.error_code("CreateRoute", &route(&new));
    assert_eq!(code, "RouteAlreadyExists");
    account.succeed("ReplaceRoute", &route(&new), "return");
}

#[test]
fn a_permission_has_all_its_peers() {
    let mut account = Account::new();
    let (vpc, _) = account.create_network();
    let mut group = |name: &str| {
        let parameters = format!("GroupName={name}&GroupDescription=ours&VpcId={vpc}");
        account.succeed("CreateSecurityGroup", &parameters, "groupId")
    };
    let (group_id, peer_group) = (group("wall"), group("friends"));
    let permission = format!(
        "GroupId={group_id}&IpPermissions.1.IpProtocol=tcp&IpPermissions.1.FromPort=22\
         &IpPermissions.1.ToPort=22&IpPermissions.1"
    );
    let both = format!(
        "{permission}.IpRanges.1.CidrIp=192.0.2.0/24&IpPermissions.1.IpRanges.2.CidrIp=10.0.0.0/8"
    );
    let action = "AuthorizeSecurityGroupIngress";
    let undo = "RevokeSecurityGroupIngress";
    account.succeed(action, &both, "return");
    let (_, shown) = account.request("DescribeSecurityGroups", &format!("GroupId.1={group_id}"));
    let one = "<fromPort>22</fromPort>";
    assert_eq!(shown.matches(one).count(), 1, "{shown}");
    for peer in ["192.0.2.0/24", "10.0.0.0/8"] {
        let peer = format!("<cidrIp>{peer}</cidrIp>");
        assert!(shown.contains(&peer), "{shown}");
    }
    // A request with one wrong peer changes nothing.
    let second = format!("{permission}.IpRanges.1.CidrIp=10.0.0.0/8");
    let mixed = format!("{second}&IpPermissions.1.IpRanges.2.CidrIp=198.51.100.0/24");
    let code = account.error_code(undo, &mixed);
    assert_eq!(code, "InvalidPermission.NotFound");
    let code = account.error_code(action, &second);
    assert_eq!(code, "InvalidPermission.Duplicate");
    account.succeed(undo, &second, "return");
    let for_peer_group = format!("{permission}.Groups.1.GroupId={peer_group}");
    account.succeed(action, &for_peer_group, "return");
    let code = account.error_code("DeleteSecurityGroup", &format!("GroupId={peer_group}"));
    assert_eq!(code, "DependencyViolation");
}
