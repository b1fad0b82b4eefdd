//! A company's VPC in eu-central-1, with private and public subnets, a security group and an instance.
//!
//! Requests can change and delete these objects like all others, so that a test notices if Quorate modifies them.

use super::permissions::default_egress;
use super::store::{Ec2Kind, Ec2Object, Ec2Store, GATEWAY, GROUP, INSTANCE, ROUTES, SUBNET, VPC};
use quorate_manifest::time::Time;
use serde_json::{Value, json};

const REGION: &str = "eu-central-1";
const VPC_ID: &str = "vpc-0c000000000000001";
const CIDR: &str = "10.20.0.0/16";
const GATEWAY_ID: &str = "igw-0c000000000000001";

impl Ec2Store {
    /// Adds the company's VPC and its contents. With `blocks_public_access`, VPC Block Public Access is enabled, and
    /// only the public subnets are excluded from it.
    pub(super) fn add_company_network(&mut self, blocks_public_access: bool) {
        let states = |is_excluded: bool| {
            let is_blocked = blocks_public_access && !is_excluded;
            json!({"internetGatewayBlockMode": if is_blocked { "block-bidirectional" } else { "off" }})
        };
        let vpc = json!({"cidrBlock": CIDR, "state": "available", "isDefault": false,
            "blockPublicAccessStates": states(false)});
        self.add_foreign(VPC, VPC_ID, vpc);
        let gateway = json!({"attachmentSet": [{"state": "available", "vpcId": VPC_ID}]});
        self.add_foreign(GATEWAY, GATEWAY_ID, gateway);
        let mut public_subnets = Vec::new();
        for (number, zone) in (1..).zip(["a", "b", "c"]) {
            for (letter, octet, is_public) in [("a", number, false), ("b", 100 + number, true)] {
                let id = format!("subnet-0{letter}{number:015}");
                let subnet = json!({"vpcId": VPC_ID, "cidrBlock": format!("10.20.{octet}.0/24"),
                    "availabilityZone": format!("{REGION}{zone}"), "availableIpAddressCount": 251,
                    "state": "available", "blockPublicAccessStates": states(is_public)});
                self.add_foreign(SUBNET, &id, subnet);
                public_subnets.extend(is_public.then(|| json!({"main": false, "subnetId": id})));
            }
        }
        for (number, associations, target, id) in [
            (
                1,
                json!([{"main": true}]),
                "natGatewayId",
                "nat-0c000000000000001",
            ),
            (2, json!(public_subnets), "gatewayId", GATEWAY_ID),
        ] {
            let routes = json!([
                {"destinationCidrBlock": CIDR, "gatewayId": "local", "state": "active"},
                {"destinationCidrBlock": "0.0.0.0/0", (target): id, "state": "active"},
            ]);
            let table =
                json!({"vpcId": VPC_ID, "associationSet": associations, "routeSet": routes});
            self.add_foreign(ROUTES, &format!("rtb-0c{number:015}"), table);
        }
        self.add_company_instance();
    }

    fn add_company_instance(&mut self) {
        let group_id = "sg-0c000000000000001";
        let group_body = json!({"vpcId": VPC_ID, "groupName": "payroll", "groupDescription": "payroll",
            "ipPermissions": [], "ipPermissionsEgress": default_egress()});
        self.add_foreign(GROUP, group_id, group_body);
        let instance = json!({
            "instanceType": "t3.micro",
            "instanceState": {"code": 16, "name": "running"},
            "vpcId": VPC_ID,
            "subnetId": "subnet-0a000000000000001",
            "privateIpAddress": "10.20.1.200",
            "placement": {"availabilityZone": format!("{REGION}a")},
            "groupSet": [{"groupId": group_id, "groupName": "payroll"}],
        });
        self.add_foreign(INSTANCE, "i-0c000000000000001", instance);
    }

    fn add_foreign(&mut self, kind: Ec2Kind, id: &str, mut body: Value) {
        body[kind.2] = json!(id);
        let mut object = Ec2Object::new(kind, REGION, Time::ZERO, body);
        object.is_foreign = true;
        object.tags = [
            ("Name", "company"),
            ("aws:cloudformation:stack-name", "network"),
        ]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into();
        self.objects.insert(id.to_owned(), object);
    }

    /// Returns the company's objects by their IDs, together with any subnet that was added to its VPC.
    pub(super) fn company_objects(&self) -> Value {
        let mut all = Value::Null;
        for (id, object) in &self.objects {
            if object.is_foreign || object.kind == SUBNET && object.body["vpcId"] == VPC_ID {
                all[id.as_str()] = object.to_json();
            }
        }
        all
    }
}
