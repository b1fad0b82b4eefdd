//! The rules and the members of network security groups. Each rule has one source.

use super::objects::{change, require_available};
use crate::cloud::{ApiChange, CloudObject, FirewallRule};
use quorate_vendor_http::http::{ApiResult, FieldError, typed_field};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const RULES_PER_REQUEST: usize = 25;

pub(super) fn rule_bodies(rules: &BTreeSet<FirewallRule>) -> Vec<Value> {
    let rule_body = |rule: &FirewallRule, source: &String| {
        let protocol = match rule.protocol.as_str() {
            "tcp" => "6",
            "udp" => "17",
            _ if source.contains(':') => "58",
            _ => "1",
        };
        let mut body = json!({"direction": "INGRESS", "protocol": protocol, "source": source});
        body["sourceType"] = "CIDR_BLOCK".into();
        if let Some([min, max]) = rule.port_bounds() {
            let range = json!({"min": min, "max": max});
            body[format!("{}Options", rule.protocol)] = json!({ "destinationPortRange": range });
        }
        body
    };
    let bodies = rules
        .iter()
        .flat_map(|rule| rule.peers.iter().map(move |peer| rule_body(rule, peer)));
    bodies.collect()
}

fn parse_rule(rule: &Value) -> Result<FirewallRule, FieldError> {
    let inbound = typed_field::<&str>(rule, "direction")? == "INGRESS";
    let protocol = match typed_field::<&str>(rule, "protocol")? {
        "6" => "tcp",
        "17" => "udp",
        "1" | "58" => "icmp",
        other => other,
    };
    let range = &rule[format!("{protocol}Options")]["destinationPortRange"];
    let ports = [&range["min"], &range["max"]];
    let peer = typed_field(rule, if inbound { "source" } else { "destination" })?;
    Ok(FirewallRule::single(inbound, protocol, ports, peer))
}

pub(super) fn parse_rules(rules: &[Value]) -> Result<Vec<FirewallRule>, FieldError> {
    rules.iter().map(parse_rule).collect()
}

/// Returns the requests that update a group's rules. Rules are added before any are removed, so that allowed traffic is
/// never interrupted.
pub(super) fn changes(group: &CloudObject, desired: &[Value]) -> ApiResult<Vec<ApiChange>> {
    require_available(&group.body)?;
    let existing: Vec<Value> = typed_field(&group.body, "rules")?;
    let (old, new) = (parse_rules(&existing)?, parse_rules(desired)?);
    let added = desired.iter().zip(&new).filter(|it| !old.contains(it.1));
    let removed = existing.iter().zip(&old).filter(|it| !new.contains(it.1));
    let added: Vec<_> = added.map(|(rule, _)| rule).collect();
    let removed: Vec<_> = removed.map(|(rule, _)| &rule["id"]).collect();
    let (id, mut changes) = (&group.id, Vec::new());
    for (verb, suffix, rules) in [("add", "s", added), ("remove", "Ids", removed)] {
        let field = &format!("securityRule{suffix}");
        let path = format!("/networkSecurityGroups/{id}/actions/{verb}SecurityRules");
        for chunk in rules.chunks(RULES_PER_REQUEST) {
            changes.push(change(Method::POST, group, &path, json!({ field: chunk })));
        }
    }
    Ok(changes)
}

/// Returns the request that adds an instance to a group or removes it, if one is needed.
pub(super) fn membership_change(
    instance: &CloudObject,
    group_id: &str,
    should_join: bool,
) -> Result<Option<ApiChange>, FieldError> {
    let vnic = &instance.body["vnic"];
    let Some(id) = vnic["id"].as_str() else {
        let (method, path, body) = (Method::PUT, String::new(), Value::Null);
        let must_wait = should_join && instance.body["lifecycleState"] != "TERMINATING";
        return Ok(must_wait.then_some(ApiChange { method, path, body }));
    };
    let mut groups: BTreeSet<&str> = typed_field(vnic, "nsgIds")?;
    let differs = if should_join {
        groups.insert(group_id)
    } else {
        groups.remove(group_id)
    };
    let (path, body) = (format!("/vnics/{id}"), json!({ "nsgIds": groups }));
    Ok(differs.then(|| change(Method::PUT, instance, &path, body)))
}
