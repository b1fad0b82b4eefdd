//! Security groups, which get one rule for each port and source.
//!
//! The ownership labels are in the group's description, which cannot change. The fingerprint is therefore in the
//! description of a marker rule that matches no real address. That rule is written last.

use super::{ApiResult, Cloud, GROUPS, INSTANCES, zones};
use crate::cloud::{ApiChange, CloudObject, DesiredObject, FirewallRule, LabelMap, ObjectFilter};
use quorate_adapter_contract::labels::{FINGERPRINT, decode_word, encode_word, role_of_firewall};
use quorate_vendor_http::http::{FieldError, typed_field, unless_missing};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// An address that is reserved for documentation (RFC 5737).
const MARKER_SOURCE: &str = "192.0.2.0/32";
const MARKER_PREFIX: &str = "quorate fingerprint ";

fn rules_of(group: &Value) -> &[Value] {
    group["rules"].as_array().map_or(&[], Vec::as_slice)
}

fn fingerprint(rule: &Value) -> Option<&str> {
    let text = rule["description"].as_str()?.strip_prefix(MARKER_PREFIX);
    text.filter(|it| rule["network"] == MARKER_SOURCE && u64::from_str_radix(it, 16).is_ok())
}

pub(super) fn labels(group: &Value) -> Option<LabelMap> {
    let mut labels = decode_word(group["description"].as_str()?)?;
    let applied = rules_of(group).iter().find_map(fingerprint).unwrap_or("0");
    labels.insert(FINGERPRINT.to_owned(), applied.to_owned());
    Some(labels)
}

fn parse_rule(rule: &Value) -> Result<FirewallRule, FieldError> {
    let inbound = typed_field::<&str>(rule, "flow-direction")? == "ingress";
    let protocol = match rule["icmp"]["type"].as_u64() {
        Some(icmp_type) => format!("icmp type {icmp_type}"),
        None => typed_field::<&str>(rule, "protocol")?.replace("icmpv6", "icmp"),
    };
    let peer = match &rule["security-group"] {
        Value::Null => typed_field(rule, "network")?,
        group => format!("security group {group}"),
    };
    let ports = [&rule["start-port"], &rule["end-port"]];
    Ok(FirewallRule::single(inbound, &protocol, ports, peer))
}

pub(super) fn rules(group: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
    let rules = rules_of(&group.body).iter();
    let rules: Result<_, _> = rules
        .filter(|it| fingerprint(it).is_none())
        .map(parse_rule)
        .collect();
    rules.map(FirewallRule::with_merged_peers)
}

fn rule_body(protocol: &str, ports: Option<[u16; 2]>, peer: &str, description: &str) -> Value {
    let is_icmpv6 = protocol == "icmp" && peer.contains(':');
    let mut body = json!({
        "flow-direction": "ingress", "network": peer, "description": description,
        "protocol": if is_icmpv6 { "icmpv6" } else { protocol },
    });
    if let Some([first, last]) = ports {
        (body["start-port"], body["end-port"]) = (json!(first), json!(last));
    } else {
        body["icmp"] = json!({"type": -1, "code": -1});
    }
    body
}

/// Returns the desired group with all its rules.
pub(super) fn body(desired: DesiredObject<'_>, rules: &BTreeSet<FirewallRule>) -> Value {
    let mut bodies = Vec::new();
    for rule in rules {
        let (protocol, ports) = (&rule.protocol, rule.port_bounds());
        let peers = rule.peers.iter();
        bodies.extend(peers.map(|peer| rule_body(protocol, ports, peer, rule.purpose())));
    }
    let marker = format!("{MARKER_PREFIX}{}", desired.labels[FINGERPRINT]);
    bodies.push(rule_body("tcp", Some([9, 9]), MARKER_SOURCE, &marker));
    json!({"name": desired.name, "description": encode_word(desired.labels), "rules": bodies})
}

/// Returns the rules of `group` that are missing from `other`.
fn rules_only_in<'a>(group: &'a Value, other: &Value) -> Result<Vec<&'a Value>, FieldError> {
    let key = |rule: &Value| parse_rule(rule).map(|it| (it, fingerprint(rule).map(str::to_owned)));
    let other_keys: Result<BTreeSet<_>, _> = rules_of(other).iter().map(key).collect();
    let (other_keys, mut found) = (other_keys?, Vec::new());
    for rule in rules_of(group) {
        if !other_keys.contains(&key(rule)?) {
            found.push(rule);
        }
    }
    Ok(found)
}

/// Removes an outdated marker, opens ports, closes ports, and then adds the new marker.
pub(super) fn changes(group: &CloudObject, desired: &Value) -> Result<Vec<ApiChange>, FieldError> {
    let path = format!("{}/{}/rules", GROUPS.path, group.id);
    let mut phases: [Vec<ApiChange>; 4] = Default::default();
    for rule in rules_only_in(&group.body, desired)? {
        let id: &str = typed_field(rule, "id")?;
        phases[fingerprint(rule).map_or(2, |_| 0)].push(zones::delete(format!("{path}/{id}")));
    }
    for rule in rules_only_in(desired, &group.body)? {
        let (method, path, body) = (Method::POST, path.clone(), rule.clone());
        phases[fingerprint(rule).map_or(1, |_| 3)].push(ApiChange { method, path, body });
    }
    Ok(phases.concat())
}

pub(super) async fn create(cloud: &Cloud, desired: &Value) -> ApiResult<Value> {
    let empty = json!({"name": desired["name"], "description": desired["description"]});
    let mut group = match zones::find_earlier(cloud, &GROUPS, desired).await? {
        Some(group) => group,
        None => zones::create(cloud, &GROUPS, empty).await?,
    };
    for change in changes(&group, desired)? {
        zones::send(cloud, &change).await?;
    }
    group.body["rules"] = desired["rules"].clone();
    Ok(group.body)
}

/// Returns the request that adds a machine to a group or removes it, if one is needed.
pub(super) fn membership(machine: &CloudObject, group: &str, is_member: bool) -> Option<ApiChange> {
    let groups = zones::ids(&machine.body, &GROUPS);
    let verb = if is_member { "attach" } else { "detach" };
    let differs = groups.iter().any(|it| it == group) != is_member;
    differs.then(|| zones::link(machine, verb, &GROUPS, group))
}

/// Removes our machines from the group of a role, so that it can be deleted.
pub(super) async fn detach_role(cloud: &Cloud, group: &CloudObject) -> ApiResult<()> {
    let ownership = group.ownership.as_ref();
    if ownership.is_some_and(|it| role_of_firewall(&it.id).is_some()) {
        for machine in cloud.search(&INSTANCES, ObjectFilter::Ours).await? {
            if let Some(change) = membership(&machine, &group.id, false) {
                unless_missing(zones::send(cloud, &change).await)?;
            }
        }
    }
    Ok(())
}
