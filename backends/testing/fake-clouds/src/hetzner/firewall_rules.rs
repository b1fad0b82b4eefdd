//! Validates the rules of a firewall.

use super::refusal::HetznerFields;
use crate::fields::is_port_range;
use crate::wire::VendorResult;
use ipnet::IpNet;
use serde_json::{Value, json};

/// Maximum number of rules per firewall and of CIDR blocks per rule (API reference).
const MAX_RULES: usize = 50;
const MAX_BLOCKS: usize = 100;

/// Parses rules into the form in which responses show them.
pub(super) fn parse_rules(fields: &HetznerFields) -> VendorResult<Vec<Value>> {
    let rules = fields.objects("rules")?;
    if rules.len() > MAX_RULES {
        return fields.reject("rules", "must not be more than 50");
    }
    rules.iter().map(parse_rule).collect()
}

fn parse_rule(fields: &HetznerFields) -> VendorResult<Value> {
    let direction = fields.text("direction")?;
    let (used_field, unused_field) = match direction {
        "in" => ("source_ips", "destination_ips"),
        "out" => ("destination_ips", "source_ips"),
        _ => return fields.reject("direction", "must be in or out"),
    };
    let protocol = fields.text("protocol")?;
    let has_ports = match protocol {
        "tcp" | "udp" => true,
        "icmp" | "esp" | "gre" => false,
        _ => return fields.reject("protocol", "must be tcp, udp, icmp, esp or gre"),
    };
    let port = fields.maybe_text("port")?;
    if port.is_some() != has_ports {
        return fields.reject("port", "is for tcp and udp, and needed there");
    }
    if port.is_some_and(|port| !is_port_range(port)) {
        return fields.reject("port", "must be a port or a range like 1024-5000");
    }
    let description = fields.maybe_text("description")?;
    if description.is_some_and(|text| text.chars().count() > 255) {
        return fields.reject("description", "must not be longer than 255 characters");
    }
    let mut body = json!({
        "direction": direction,
        "protocol": protocol,
        "port": port,
        "description": description,
    });
    body[used_field] = json!(parse_blocks(fields, used_field)?);
    if !fields.list(unused_field)?.is_empty() {
        return fields.reject(unused_field, "is for the other direction");
    }
    body[unused_field] = json!([]);
    Ok(body)
}

fn parse_blocks(fields: &HetznerFields, name: &str) -> VendorResult<Vec<String>> {
    let texts = fields.texts(name)?;
    if texts.is_empty() || texts.len() > MAX_BLOCKS {
        return fields.reject(name, "must hold 1 to 100 blocks");
    }
    let blocks = texts.into_iter().map(|text| {
        let Ok(block) = text.parse::<IpNet>() else {
            return fields.reject(name, "must be in CIDR notation");
        };
        if block.trunc() != block {
            let start = block.trunc();
            let why = format!("{block} is not the start of the cidr block {start}");
            return fields.reject(name, &why);
        }
        Ok(block.to_string())
    });
    blocks.collect()
}
