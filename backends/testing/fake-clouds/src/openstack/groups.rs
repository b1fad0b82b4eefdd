//! Security groups and their rules.

use super::FakeOpenStack;
use crate::wire::{VendorRefusal, VendorResult};
use serde_json::{Value, json};

/// Two rules are duplicates if all these fields are equal.
const IDENTITY_FIELDS: [&str; 8] = [
    "security_group_id",
    "direction",
    "ethertype",
    "protocol",
    "port_range_min",
    "port_range_max",
    "remote_ip_prefix",
    "remote_group_id",
];

pub(super) fn has_group(port: &Value, id: &Value) -> bool {
    let groups = port["security_groups"].as_array();
    groups.is_some_and(|groups| groups.contains(id))
}

impl FakeOpenStack {
    pub(super) fn check_groups(&self, port: &Value) -> VendorResult<()> {
        let groups = port["security_groups"].as_array().into_iter().flatten();
        for id in groups {
            self.object("security_group", id)?;
        }
        Ok(())
    }

    /// Returns the ID of the group with this name or ID.
    pub(super) fn find_group_id(&self, name: &str) -> Option<Value> {
        let mut all = self.store.all("security_group");
        let found = all.find(|group| group["name"] == name || group["id"] == name);
        found.map(|group| group["id"].clone())
    }

    pub(super) fn add_default_egress(&mut self, group_id: &Value) {
        for family in ["IPv4", "IPv6"] {
            let rule = json!({
                "security_group_id": group_id,
                "direction": "egress",
                "ethertype": family,
                "protocol": null,
                "port_range_min": null,
                "port_range_max": null,
                "remote_ip_prefix": null,
                "remote_group_id": null,
                "description": "",
            });
            self.store.add("security_group_rule", rule);
        }
    }

    pub(super) fn check_rule(&self, rule: &Value) -> VendorResult<()> {
        self.object("security_group", &rule["security_group_id"])?;
        let invalid = |why: &str| Err(VendorRefusal::new(400, why));
        let peer = rule["remote_ip_prefix"].as_str().unwrap_or_default();
        let family = if peer.contains(':') { "IPv6" } else { "IPv4" };
        if !peer.is_empty() && rule["ethertype"] != family {
            return invalid("Conflicting value ethertype for CIDR.");
        }
        if !["ingress", "egress"]
            .iter()
            .any(|it| rule["direction"] == *it)
        {
            return invalid("Invalid input for direction.");
        }
        let ports = (
            rule["port_range_min"].as_u64(),
            rule["port_range_max"].as_u64(),
        );
        if matches!(ports, (Some(low), Some(high)) if low > high) {
            return invalid("For TCP/UDP protocols, port_range_min must be <= port_range_max");
        }
        if ports.0.is_some() && rule["protocol"].is_null() {
            return invalid("Must also specify protocol if port range is given.");
        }
        let mut others = self.store.all("security_group_rule");
        if others.any(|other| {
            IDENTITY_FIELDS
                .iter()
                .all(|name| other[*name] == rule[*name])
        }) {
            Err(VendorRefusal::coded(
                409,
                "SecurityGroupRuleExists",
                "Security group rule already exists.",
            ))
        } else {
            Ok(())
        }
    }
}
