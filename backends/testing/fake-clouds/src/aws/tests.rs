//! The model without sockets: each test sets the time.

use crate::clock::ScaledCalendar;
use crate::cloud::{VendorModel, new_vendor_model};
use crate::faults::VendorFaults;
use crate::wire::{RequestFaults, VendorRequest};
use crate::{CloudVendor, FakeCloudSettings};
use quorate_manifest::time::{Span, Time};
use quorate_model::random::Seed;
use std::collections::BTreeMap;

struct Account {
    cloud: Box<dyn VendorModel>,
    faults: VendorFaults,
    now: Time,
}

impl Account {
    fn new() -> Self {
        let calendar = ScaledCalendar {
            zero_ns: 1_790_000_000_000_000_000,
            speed: 1.0,
        };
        let settings = FakeCloudSettings::new(CloudVendor::Aws);
        Self {
            cloud: new_vendor_model(&settings, calendar),
            faults: VendorFaults::new(Seed(1)),
            now: Time::ZERO,
        }
    }

    fn wait(&mut self, secs: u64) {
        self.now += Span::from_secs(secs);
    }

    /// The status and the XML of an answer. `parameters` are written as a form.
    fn ask(&mut self, action: &str, parameters: &str) -> (u16, String) {
        let scope = "key/20261221/eu-central-1/ec2/aws4_request";
        let proof = format!("AWS4-HMAC-SHA256 Credential={scope}, SignedHeaders=host, Signature=0");
        let mut request = VendorRequest {
            method: "POST".to_owned(),
            path: "/".to_owned(),
            query: Vec::new(),
            headers: BTreeMap::from([("authorization".to_owned(), proof)]),
            body: format!("Action={action}&Version=2016-11-15&{parameters}").into_bytes(),
        };
        request.path = self.cloud.path_of(&request).expect("it has an action");
        let calm = RequestFaults::default();
        let response = self
            .cloud
            .answer(self.now, &request, &mut self.faults, &calm);
        let body = response.body.unwrap_or_default();
        (
            response.status,
            body.as_str().unwrap_or_default().to_owned(),
        )
    }

    /// The text of the first element of this name.
    fn made(&mut self, action: &str, parameters: &str, field: &str) -> String {
        let (status, response) = self.ask(action, parameters);
        assert_eq!(status, 200, "{action}: {response}");
        element(&response, field)
    }

    fn refused(&mut self, action: &str, parameters: &str) -> String {
        let (status, response) = self.ask(action, parameters);
        assert_ne!(status, 200, "{action}: {response}");
        element(&response, "Code")
    }

    /// A VPC with a subnet, and the parameters of an instance there.
    fn furnished(&mut self) -> (String, String) {
        let vpc = self.made("CreateVpc", "CidrBlock=10.0.0.0/24", "vpcId");
        let subnet = format!("VpcId={vpc}&CidrBlock=10.0.0.0/27&AvailabilityZone=eu-central-1a");
        let subnet = self.made("CreateSubnet", &subnet, "subnetId");
        let image = self.made("DescribeImages", "", "imageId");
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
fn a_client_token_makes_one_instance_also_after_its_end() {
    let mut account = Account::new();
    let (_, wanted) = account.furnished();
    let first = account.made("RunInstances", &wanted, "instanceId");
    assert_eq!(account.made("RunInstances", &wanted, "instanceId"), first);
    let other = format!("{wanted}&UserData=AA==");
    let code = account.refused("RunInstances", &other);
    assert_eq!(code, "IdempotentParameterMismatch");
    account.made(
        "TerminateInstances",
        &format!("InstanceId.1={first}"),
        "name",
    );
    account.wait(600);
    let again = account.made("RunInstances", &wanted, "instanceState");
    assert!(again.contains("<code>48"), "{again}");
    assert_eq!(account.cloud.at(account.now).things().len(), 4);
}

#[test]
fn each_action_has_a_bucket_of_its_own() {
    let mut account = Account::new();
    let (_, wanted) = account.furnished();
    let another = |number: u32| wanted.replace("ClientToken=one", &format!("ClientToken={number}"));
    for number in 0..5 {
        account.made("RunInstances", &another(number), "instanceId");
    }
    let code = account.refused("RunInstances", &another(5));
    assert_eq!(code, "RequestLimitExceeded");
    account.made("DescribeImages", "", "imageId");
    account.wait(1);
    for number in 5..7 {
        account.made("RunInstances", &another(number), "instanceId");
    }
    account.refused("RunInstances", &another(7));
}

#[test]
fn a_new_instance_is_listed_late_and_gets_an_address() {
    let mut account = Account::new();
    let (_, wanted) = account.furnished();
    let id = account.made("RunInstances", &wanted, "instanceId");
    let (_, early) = account.ask("DescribeInstances", "");
    assert!(!early.contains(&id), "{early}");
    account.wait(600);
    let running = "Filter.1.Name=instance-state-name&Filter.1.Value.1=running";
    assert_eq!(account.made("DescribeInstances", running, "instanceId"), id);
    let address = account.made("DescribeInstances", running, "ipAddress");
    assert!(address.starts_with("127.18."), "{address}");
}

#[test]
fn what_is_in_use_cannot_be_deleted() {
    let mut account = Account::new();
    let (vpc, wanted) = account.furnished();
    let vpc = format!("VpcId={vpc}");
    assert_eq!(account.refused("DeleteVpc", &vpc), "DependencyViolation");
    let subnet = wanted.rsplit_once('=').unwrap().1.to_owned();
    let subnet = format!("SubnetId={subnet}");
    let id = account.made("RunInstances", &wanted, "instanceId");
    assert_eq!(
        account.refused("DeleteSubnet", &subnet),
        "DependencyViolation"
    );
    account.made("TerminateInstances", &format!("InstanceId.1={id}"), "name");
    account.wait(600);
    account.made("DeleteSubnet", &subnet, "return");
    account.made("DeleteVpc", &vpc, "return");
    assert!(account.cloud.at(account.now).things().is_empty());
}

#[test]
fn wrong_requests_are_refused_with_the_codes_of_aws() {
    let mut account = Account::new();
    let (_, wanted) = account.furnished();
    let cases = [
        (
            "RunInstances",
            wanted.replace("t3.medium", "cx22"),
            "InvalidParameterValue",
        ),
        (
            "RunInstances",
            wanted.replace("ami-", "ami-9"),
            "InvalidAMIID.NotFound",
        ),
        (
            "RunInstances",
            format!("{wanted}&Colour=red"),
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
        assert_eq!(account.refused(action, &parameters), code, "{parameters}");
    }
}

#[test]
fn a_route_outlives_its_gateway_until_it_is_replaced() {
    let mut account = Account::new();
    let (vpc, _) = account.furnished();
    let table = account.made("DescribeRouteTables", "", "routeTableId");
    let mut gateway = || {
        let id = account.made("CreateInternetGateway", "", "internetGatewayId");
        (id.clone(), format!("InternetGatewayId={id}"))
    };
    let ((old, first), (new, _)) = (gateway(), gateway());
    let route =
        |id: &str| format!("RouteTableId={table}&GatewayId={id}&DestinationCidrBlock=0.0.0.0/0");
    let both = format!("{first}&VpcId={vpc}");
    account.made("AttachInternetGateway", &both, "return");
    account.made("CreateRoute", &route(&old), "return");
    account.made("DetachInternetGateway", &both, "return");
    account.made("DeleteInternetGateway", &first, "return");
    let code = account.refused("CreateRoute", &route(&new));
    assert_eq!(code, "RouteAlreadyExists");
    account.made("ReplaceRoute", &route(&new), "return");
}

#[test]
fn a_permission_has_all_its_peers() {
    let mut account = Account::new();
    let (vpc, _) = account.furnished();
    let mut group = |name: &str| {
        let wanted = format!("GroupName={name}&GroupDescription=ours&VpcId={vpc}");
        account.made("CreateSecurityGroup", &wanted, "groupId")
    };
    let (wall, friends) = (group("wall"), group("friends"));
    let permission = format!(
        "GroupId={wall}&IpPermissions.1.IpProtocol=tcp&IpPermissions.1.FromPort=22\
         &IpPermissions.1.ToPort=22&IpPermissions.1"
    );
    let both = format!(
        "{permission}.IpRanges.1.CidrIp=192.0.2.0/24&IpPermissions.1.IpRanges.2.CidrIp=10.0.0.0/8"
    );
    let action = "AuthorizeSecurityGroupIngress";
    let undo = "RevokeSecurityGroupIngress";
    account.made(action, &both, "return");
    let (_, shown) = account.ask("DescribeSecurityGroups", &format!("GroupId.1={wall}"));
    let one = "<fromPort>22</fromPort>";
    assert_eq!(shown.matches(one).count(), 1, "{shown}");
    for peer in ["192.0.2.0/24", "10.0.0.0/8"] {
        let peer = format!("<cidrIp>{peer}</cidrIp>");
        assert!(shown.contains(&peer), "{shown}");
    }
    // A request with one wrong peer changes nothing.
    let second = format!("{permission}.IpRanges.1.CidrIp=10.0.0.0/8");
    let mixed = format!("{second}&IpPermissions.1.IpRanges.2.CidrIp=198.51.100.0/24");
    assert_eq!(account.refused(undo, &mixed), "InvalidPermission.NotFound");
    assert_eq!(
        account.refused(action, &second),
        "InvalidPermission.Duplicate"
    );
    account.made(undo, &second, "return");
    let to_friends = format!("{permission}.Groups.1.GroupId={friends}");
    account.made(action, &to_friends, "return");
    let code = account.refused("DeleteSecurityGroup", &format!("GroupId={friends}"));
    assert_eq!(code, "DependencyViolation");
}
