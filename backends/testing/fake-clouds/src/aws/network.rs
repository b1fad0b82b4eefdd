//! VPCs with their subnets, internet gateways and routes.
//!
//! A new VPC has a main route table and a default security group, which are deleted with it.

use super::FakeAws;
use super::form::{Ec2Refusal, Ec2Result, Form};
use super::store::{Ec2Object, GATEWAY, GROUP, INSTANCE, ROUTES, SUBNET, VPC};
use crate::account::VendorContext;
use ipnet::Ipv4Net;
use quorate_manifest::time::Span;
use serde_json::{Value, json};

fn cidr_block(form: &Form) -> Ec2Result<Ipv4Net> {
    let text = form.require("CidrBlock")?;
    let block = text.parse::<Ipv4Net>().ok().filter(|block| {
        let prefix = block.prefix_len();
        (16..=28).contains(&prefix) && block.trunc() == *block
    });
    block.ok_or_else(|| {
        let message = format!("Value ({text}) for parameter cidrBlock is invalid.");
        Ec2Refusal::new("InvalidParameterValue", message)
    })
}

impl FakeAws {
    pub(super) fn create_vpc(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let tags = form.tags("TagSpecification.1.");
        let block = cidr_block(form)?;
        let name = tags.get("Name").cloned().unwrap_or_default();
        self.account.count_creation("vpc", &name);
        // Networks appear in lists sooner than instances.
        let lag = Span(self.account.lag(context, "vpc", &name, "listed").0 / 3);
        let body = json!({"cidrBlock": block, "state": "available", "isDefault": false});
        let mut vpc = Ec2Object::new(VPC, region, context.now + lag, body);
        vpc.tags = tags;
        let id = self.store.add(vpc);
        let routes = json!([{"destinationCidrBlock": block, "gatewayId": "local",
            "state": "active"}]);
        let main = json!({"vpcId": id, "associationSet": [{"main": true}], "routeSet": routes});
        let main = Ec2Object::new(ROUTES, region, context.now, main);
        self.store.add(main);
        let group = json!({"vpcId": id, "groupName": "default", "ipPermissions": []});
        let group = Ec2Object::new(GROUP, region, context.now, group);
        self.store.add(group);
        Ok(json!({"vpc": self.store.objects[&id].to_json()}))
    }

    pub(super) fn delete_vpc(&mut self, region: &str, id: &str) -> Ec2Result<Value> {
        self.store.get(region, VPC, id)?;
        let is_custom_group =
            |it: &Ec2Object| it.body["vpcId"] == id && it.body["groupName"] != "default";
        let has_custom_group = self
            .store
            .all(region, GROUP)
            .any(|(_, it)| is_custom_group(it));
        let has_gateway = self.gateway_of(region, id).is_some();
        if has_custom_group || has_gateway || self.store.any(region, SUBNET, "vpc-id", id) {
            return Err(Ec2Refusal::in_use(id));
        }
        let belongs = |it: &Ec2Object| it.body["vpcId"] == id && it.kind != INSTANCE;
        self.store.objects.retain(|_, it| !belongs(it));
        Ok(json!({"return": true}))
    }

    pub(super) fn create_subnet(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Ec2Result<Value> {
        let vpc = form.require("VpcId")?;
        let vpc_block = &self.store.get(region, VPC, vpc)?.body["cidrBlock"];
        let vpc_block = vpc_block.as_str().and_then(|it| it.parse::<Ipv4Net>().ok());
        let (block, zone) = (cidr_block(form)?, form.require("AvailabilityZone")?);
        if !vpc_block.is_some_and(|vpc_block| vpc_block.contains(&block)) {
            let message = format!("The CIDR '{block}' is invalid.");
            return Err(Ec2Refusal::new("InvalidSubnet.Range", message));
        }
        let overlaps = |other: &Value| {
            let other = other.as_str().and_then(|it| it.parse::<Ipv4Net>().ok());
            other.is_some_and(|other| other.contains(&block) || block.contains(&other))
        };
        let conflicts = |it: &Ec2Object| it.body["vpcId"] == vpc && overlaps(&it.body["cidrBlock"]);
        if self.store.all(region, SUBNET).any(|(_, it)| conflicts(it)) {
            let message = format!("The CIDR '{block}' conflicts with another subnet");
            return Err(Ec2Refusal::new("InvalidSubnet.Conflict", message));
        }
        let free = (1_u64 << (32 - block.prefix_len())) - 5;
        let body = json!({"vpcId": vpc, "cidrBlock": block, "availabilityZone": zone,
            "availableIpAddressCount": free, "state": "available"});
        let mut subnet = Ec2Object::new(SUBNET, region, context.now, body);
        subnet.tags = form.tags("TagSpecification.1.");
        let id = self.store.add(subnet);
        Ok(json!({"subnet": self.store.objects[&id].to_json()}))
    }

    pub(super) fn delete_subnet(&mut self, region: &str, id: &str) -> Ec2Result<Value> {
        self.store.get(region, SUBNET, id)?;
        let is_in_subnet = |it: &Ec2Object| it.body["subnetId"] == id;
        if self
            .store
            .all(region, INSTANCE)
            .any(|(_, it)| is_in_subnet(it))
        {
            return Err(Ec2Refusal::in_use(id));
        }
        self.store.objects.remove(id);
        Ok(json!({"return": true}))
    }

    pub(super) fn create_gateway(
        &mut self,
        context: &mut VendorContext<'_>,
        region: &str,
        form: &Form,
    ) -> Value {
        let body = json!({"attachmentSet": []});
        let mut gateway = Ec2Object::new(GATEWAY, region, context.now, body);
        gateway.tags = form.tags("TagSpecification.1.");
        let id = self.store.add(gateway);
        json!({"internetGateway": self.store.objects[&id].to_json()})
    }

    fn gateway_of(&self, region: &str, vpc: &str) -> Option<&String> {
        let mut gateways = self.store.all(region, GATEWAY);
        let found = gateways.find(|(_, it)| it.body["attachmentSet"][0]["vpcId"] == vpc);
        found.map(|(id, _)| id)
    }

    pub(super) fn attach_gateway(&mut self, region: &str, form: &Form) -> Ec2Result<Value> {
        let (id, vpc) = (form.require("InternetGatewayId")?, form.require("VpcId")?);
        self.store.get(region, VPC, vpc)?;
        let gateway = self.store.get(region, GATEWAY, id)?;
        let is_attached = !gateway.body["attachmentSet"][0].is_null();
        if is_attached || self.gateway_of(region, vpc).is_some() {
            let message = format!("resource {id} is already attached to network {vpc}");
            return Err(Ec2Refusal::new("Resource.AlreadyAssociated", message));
        }
        let gateway = self.store.objects.get_mut(id).expect("it was found");
        gateway.body["attachmentSet"] = json!([{"state": "available", "vpcId": vpc}]);
        Ok(json!({"return": true}))
    }

    pub(super) fn detach_gateway(&mut self, region: &str, form: &Form) -> Ec2Result<Value> {
        let (id, vpc) = (form.require("InternetGatewayId")?, form.require("VpcId")?);
        self.store.get(region, GATEWAY, id)?;
        if self
            .gateway_of(region, vpc)
            .is_none_or(|attached| attached != id)
        {
            let message = format!("resource {id} is not attached to network {vpc}");
            return Err(Ec2Refusal::new("Gateway.NotAttached", message));
        }
        if self.store.any(region, INSTANCE, "vpc-id", vpc) {
            return Err(Ec2Refusal::in_use(vpc));
        }
        let gateway = self.store.objects.get_mut(id).expect("it was found");
        gateway.body["attachmentSet"] = json!([]);
        Ok(json!({"return": true}))
    }

    pub(super) fn delete_gateway(&mut self, region: &str, id: &str) -> Ec2Result<Value> {
        let gateway = self.store.get(region, GATEWAY, id)?;
        if !gateway.body["attachmentSet"][0].is_null() {
            return Err(Ec2Refusal::in_use(id));
        }
        self.store.objects.remove(id);
        Ok(json!({"return": true}))
    }

    /// Adds a route or, with `replace`, changes one. A route to a deleted gateway stays until it is replaced.
    pub(super) fn put_route(
        &mut self,
        region: &str,
        form: &Form,
        replace: bool,
    ) -> Ec2Result<Value> {
        let (id, gateway) = (form.require("RouteTableId")?, form.require("GatewayId")?);
        let block = form.require("DestinationCidrBlock")?;
        self.store.get(region, ROUTES, id)?;
        self.store.get(region, GATEWAY, gateway)?;
        let table = self.store.objects.get_mut(id).expect("it was found");
        let routes = table.body["routeSet"].as_array_mut().expect("a list");
        let has_destination = |route: &Value| route["destinationCidrBlock"] == block;
        let new = json!({"destinationCidrBlock": block, "gatewayId": gateway, "state": "active"});
        match (routes.iter().position(has_destination), replace) {
            (Some(index), true) => routes[index] = new,
            (None, false) => routes.push(new),
            (Some(_), false) => {
                let message = format!("The route identified by {block} already exists.");
                return Err(Ec2Refusal::new("RouteAlreadyExists", message));
            }
            (None, true) => {
                let message = format!("There is no route defined for '{block}' in the route table");
                return Err(Ec2Refusal::new("InvalidParameterValue", message));
            }
        }
        Ok(json!({"return": true}))
    }
}
