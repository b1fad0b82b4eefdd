//! The rules that isolate Quorate's machines from the other machines in an existing network.
//!
//! Every security group has the default rule `AllowVnetInBound`, which opens all ports to the virtual network, to its
//! peers and to the networks behind its gateways. In an existing subnet, two more rules limit that to Quorate's own
//! machines, which are the members of one application security group.

use super::arm::group_of;
use serde_json::{Value, json};

/// The names of the two rules.
pub(super) const OWN_MACHINES: &str = "quorate-own-machines";
pub(super) const OTHER_MACHINES: &str = "quorate-other-machines";

/// Azure's service tag for all sources that the default rule allows.
pub(super) const VIRTUAL_NETWORK: &str = "VirtualNetwork";

const LAST_PRIORITY: u64 = 4_096;

/// Returns the ID of the application security group of all machines behind this firewall.
pub(super) fn machine_group(firewall_id: &str) -> String {
    let group = group_of(firewall_id);
    format!("{group}/providers/microsoft.network/applicationsecuritygroups/machines")
}

/// Adds the two isolation rules, with a lower priority than all other rules.
pub(super) fn isolate(firewall_id: &str, rules: &mut Vec<Value>) {
    rules.retain(|rule| rule["name"] != OWN_MACHINES && rule["name"] != OTHER_MACHINES);
    let members = json!([{"id": machine_group(firewall_id)}]);
    for (name, access, field, source) in [
        (
            OTHER_MACHINES,
            "Deny",
            "sourceAddressPrefix",
            json!(VIRTUAL_NETWORK),
        ),
        (
            OWN_MACHINES,
            "Allow",
            "sourceApplicationSecurityGroups",
            members,
        ),
    ] {
        let is_free = |number: &u64| {
            rules
                .iter()
                .all(|it| it["properties"]["priority"] != *number)
        };
        let priority = (0..=LAST_PRIORITY).rev().find(is_free);
        rules.push(json!({"name": name, "properties": {
            "access": access,
            "direction": "Inbound",
            "priority": priority,
            "protocol": "*",
            field: source,
            "sourcePortRange": "*",
            "destinationAddressPrefix": "*",
            "destinationPortRange": "*",
        }}));
    }
}
