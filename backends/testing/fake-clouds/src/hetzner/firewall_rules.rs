//! Validates the rules of a firewall.

use super::refusal::HetznerFields;
use crate::fields::is_port_range;
use crate::wire::VendorResult;
use ipnet::IpNet;
use serde_json::{Value, json};

/// Maximum number of rules per firewall and of blocks per rule (API reference).
const RULES: usize = 50;
const BLOCKS: usize = 100;

/// Reads rules into the form in which answers show them.
pub(super) fn rules(fields: &HetznerFields) -> VendorResult<Vec<Value>> {
    let all = fields.objects("rules")?;
    if all.len() > RULES {
        return fields.wrong("rules", "must not be more than 50");
    }
    all.iter().map(rule).collect()
}

fn rule(fields: &HetznerFields) -> VendorResult<Value> {
    let direction = fields.text("direction")?;
    let (own, other) = match direction {
        "in" => ("source_ips", "destination_ips"),
        "out" => ("destination_ips", "source_ips"),
        _ => return fields.wrong("direction", "must be in or out"),
    };
    let protocol = fields.text("protocol")?;
    let has_ports = match protocol {
        "tcp" | "udp" => true,
        "icmp" | "esp" | "gre" => false,
        _ => return fields.wrong("protocol", "must be tcp, udp, icmp, esp or gre"),
    };
    let port = fields.maybe_text("port")?;
    if port.is_some() != has_ports {
        return fields.wrong("port", "is for tcp and udp, and needed there");
    }
    if port.is_some_and(|port| !is_port_range(port)) {
        return fields.wrong("port", "must be a port or a range like 1024-5000");
    }
    let description = fields.maybe_text("description")?;
    if description.is_some_and(|text| text.chars().count() > 255) {
        return fields.wrong("description", "must not be longer than 255 characters");
    }
    let mut shown = json!({
        "direction": direction,
        "protocol": protocol,
        "port": port,
        "description": description,
    });
    shown[own] = json!(blocks(fields, own)?);
    if !fields.list(other)?.is_empty() {
        return fields.wrong(other, "is for the other direction");
    }
    shown[other] = json!([]);
    Ok(shown)
}

fn blocks(fields: &HetznerFields, name: &str) -> VendorResult<Vec<String>> {
    let all = fields.texts(name)?;
    if all.is_empty() || all.len() > BLOCKS {
        return fields.wrong(name, "must hold 1 to 100 blocks");
    }
    let each = all.into_iter().map(|text| {
        let Ok(block) = text.parse::<IpNet>() else {
            return fields.wrong(name, "must be in CIDR notation");
        };
        if block.trunc() != block {
            let start = block.trunc();
            let why = format!("{block} is not the start of the cidr block {start}");
            return fields.wrong(name, &why);
        }
        Ok(block.to_string())
    });
    each.collect()
}
