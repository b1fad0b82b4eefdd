//! Networks, interfaces and security groups: validation of requests, and which objects use them.

use super::FakeAzure;
use super::refusal;
use super::store::{ArmKind, FIREWALL, INTERFACE, NETWORK, key};
use crate::wire::{VendorRefusal, VendorResult};
use ipnet::{IpNet, Ipv4Net};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// The number of addresses that Azure reserves at the start of a subnet, after the network address.
const RESERVED_ADDRESSES: usize = 3;

fn strings(value: &Value) -> impl Iterator<Item = &str> {
    let all = value.as_array().into_iter().flatten();
    all.filter_map(Value::as_str)
}

fn parse_cidr(value: &Value) -> Option<Ipv4Net> {
    let block: Ipv4Net = value.as_str()?.parse().ok()?;
    (block.trunc() == block).then_some(block)
}

impl FakeAzure {
    /// Returns references to the interfaces that use a security group.
    pub(super) fn interfaces_using(&self, firewall: &Value) -> Vec<Value> {
        let all = self.store.all(&INTERFACE);
        let users = all.filter(|interface| {
            let id = &interface.body["properties"]["networkSecurityGroup"]["id"];
            key(id) == key(firewall)
        });
        let users = users.map(|interface| json!({"id": interface.body["id"]}));
        users.collect()
    }

    /// Returns whether any subnet uses this security group.
    pub(super) fn is_used_by_subnet(&self, firewall: &Value) -> bool {
        let networks = self.store.all(&NETWORK);
        let mut subnets = networks
            .filter_map(|it| it.body["properties"]["subnets"].as_array())
            .flatten();
        subnets.any(|it| key(&it["properties"]["networkSecurityGroup"]["id"]) == key(firewall))
    }

    /// Returns references to the IP configurations of the interfaces in a subnet.
    pub(super) fn ip_configurations_in(&self, subnet: &Value) -> Vec<Value> {
        let all = self.store.all(&INTERFACE);
        let configurations = all.map(|it| &it.body["properties"]["ipConfigurations"][0]);
        let in_subnet =
            configurations.filter(|it| key(&it["properties"]["subnet"]["id"]) == key(subnet));
        in_subnet.map(|it| json!({"id": it["id"]})).collect()
    }

    /// Validates the body of a network, security group or interface, and fills in its generated fields.
    pub(super) fn check_network_object(
        &self,
        kind: &'static ArmKind,
        body: &mut Value,
    ) -> VendorResult<()> {
        if kind == &NETWORK {
            for subnet in body["properties"]["subnets"]
                .as_array()
                .into_iter()
                .flatten()
            {
                self.check_reference(&subnet["properties"]["networkSecurityGroup"])?;
            }
            return check_network(body);
        }
        if kind == &FIREWALL {
            return self.check_rules(body);
        }
        if kind == &INTERFACE {
            return self.complete_interface(body);
        }
        Ok(())
    }

    /// Refuses references to objects that do not exist.
    pub(super) fn check_references(&self, references: &Value) -> VendorResult<()> {
        let mut all = references.as_array().into_iter().flatten();
        all.try_for_each(|reference| self.check_reference(reference))
    }

    /// Refuses a reference to an object that does not exist. A null reference is allowed.
    pub(super) fn check_reference(&self, reference: &Value) -> VendorResult<()> {
        if reference.is_null() || self.store.find(&reference["id"]).is_some() {
            Ok(())
        } else {
            Err(refusal::invalid_reference(&reference["id"]))
        }
    }

    fn check_rules(&self, body: &Value) -> VendorResult<()> {
        let mut priorities = BTreeSet::new();
        let rules = body["properties"]["securityRules"].as_array();
        for rule in rules.into_iter().flatten() {
            let name = rule["name"].as_str().unwrap_or_default();
            let rule = &rule["properties"];
            let priority = rule["priority"].as_u64().unwrap_or_default();
            if !(100..=4_096).contains(&priority) || name.is_empty() {
                return Err(refusal::invalid("priority"));
            }
            if !priorities.insert((rule["direction"].to_string(), priority)) {
                let message = format!("Security rule {name} conflicts with another one.");
                return Err(VendorRefusal::coded(400, "SecurityRuleConflict", message));
            }
            let blocks = strings(&rule["sourceAddressPrefixes"]).map(str::parse::<IpNet>);
            let blocks: Result<Vec<_>, _> = blocks.collect();
            let blocks = blocks.map_err(|_| refusal::invalid("sourceAddressPrefixes"))?;
            let families: BTreeSet<_> = blocks
                .iter()
                .map(|block| matches!(block, IpNet::V4(_)))
                .collect();
            if families.len() > 1 {
                let code = "ResourceCannotContainAddressPrefixesFromDifferentAddressFamilies";
                let message = format!("{name} contains prefixes of different address families.");
                return Err(VendorRefusal::coded(400, code, message));
            }
            let groups = &rule["sourceApplicationSecurityGroups"];
            let sources = [
                rule["sourceAddressPrefix"].is_string(),
                !blocks.is_empty(),
                groups[0].is_object(),
            ];
            if sources.iter().filter(|is_set| **is_set).count() != 1 {
                return Err(refusal::invalid("sourceAddressPrefix"));
            }
            self.check_references(groups)?;
            self.check_references(&rule["destinationApplicationSecurityGroups"])?;
        }
        Ok(())
    }

    /// Returns the first free address of a subnet.
    pub(super) fn free_address(&self, subnet: &Value) -> VendorResult<Ipv4Addr> {
        let missing = || refusal::invalid_reference(subnet);
        let id = key(subnet);
        let (network, _) = id.split_once("/subnets/").ok_or_else(missing)?;
        let network = self.store.objects.get(network).ok_or_else(missing)?;
        let subnets = network.body["properties"]["subnets"].as_array();
        let mut subnets = subnets.into_iter().flatten();
        let found = subnets
            .find(|it| key(&it["id"]) == id)
            .ok_or_else(missing)?;
        let range = parse_cidr(&found["properties"]["addressPrefix"]).ok_or_else(missing)?;
        let interfaces = self.store.all(&INTERFACE);
        let taken = interfaces.filter_map(|interface| {
            let configuration = &interface.body["properties"]["ipConfigurations"][0]["properties"];
            let is_in_subnet = key(&configuration["subnet"]["id"]) == id;
            let address = configuration["privateIPAddress"].as_str()?;
            address.parse::<Ipv4Addr>().ok().filter(|_| is_in_subnet)
        });
        let taken: BTreeSet<_> = taken.collect();
        let mut free = range.hosts().skip(RESERVED_ADDRESSES);
        free.find(|address| !taken.contains(address))
            .ok_or_else(|| {
                let message = "The subnet does not have enough capacity for one more address.";
                VendorRefusal::coded(400, "SubnetIsFull", message)
            })
    }
}

/// Checks that all subnets are within the network's address space, and assigns their IDs.
pub(super) fn check_network(body: &mut Value) -> VendorResult<()> {
    let ranges = body["properties"]["addressSpace"]["addressPrefixes"].as_array();
    let ranges: Option<Vec<_>> = ranges.into_iter().flatten().map(parse_cidr).collect();
    let ranges = ranges.filter(|ranges| !ranges.is_empty());
    let ranges = ranges.ok_or_else(|| refusal::invalid("addressPrefixes"))?;
    let id = body["id"].as_str().unwrap_or_default().to_owned();
    let subnets = body.pointer_mut("/properties/subnets");
    let subnets = subnets.and_then(Value::as_array_mut);
    for subnet in subnets.into_iter().flatten() {
        let name = subnet["name"].as_str().unwrap_or_default();
        let subnet_id = json!(format!("{id}/subnets/{name}"));
        let range = parse_cidr(&subnet["properties"]["addressPrefix"]);
        if !range.is_some_and(|range| {
            ranges
                .iter()
                .any(|address_space| address_space.contains(&range))
        }) {
            let message = format!("Subnet '{name}' is not valid in the virtual network.");
            return Err(VendorRefusal::coded(400, "NetcfgInvalidSubnet", message));
        }
        subnet["id"] = subnet_id;
        subnet["properties"]["provisioningState"] = json!("Succeeded");
    }
    Ok(())
}
