//! Firewalls of Hetzner Cloud: their rules, and the label selectors that apply them to servers.

use super::responses::{Application, Firewall, Rule};
use super::{HetznerApi, action, cluster_selector, label_change};
use crate::cloud::{ApiChange, CloudObject, DesiredObject, FirewallRule, VendorApi};
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::{self, FIREWALL};
use quorate_model::resource::ResourceId;
use quorate_vendor_http::http::FieldError;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Returns the label selector for a firewall's servers, whose labels name their region's firewall. A role's firewall
/// also requires the role label.
fn server_selector(owner: &Owner, firewall: &ResourceId) -> String {
    let parent_and_role = labels::role_of_firewall(firewall);
    let parent = parent_and_role
        .as_ref()
        .map_or(firewall, |(parent, _)| parent);
    let name = labels::object_name(parent);
    let selector = format!("{},{FIREWALL}=={name}", cluster_selector(owner));
    match parent_and_role {
        Some((_, role)) => format!("{selector},{}", labels::role_label(role)),
        None => selector,
    }
}

fn selector_body(selector: &str) -> Value {
    json!({"type": "label_selector", "label_selector": {"selector": selector}})
}

fn selectors(firewall: &CloudObject) -> Result<Vec<String>, FieldError> {
    let applied = firewall
        .field::<Vec<Application>>("applied_to")?
        .into_iter();
    Ok(applied
        .filter_map(|to| Some(to.label_selector?.selector))
        .collect())
}

pub(super) fn rule_body(rule: &FirewallRule) -> Value {
    let mut body = json!({
        "direction": if rule.inbound { "in" } else { "out" },
        "protocol": rule.protocol,
        "source_ips": rule.peers,
        "description": rule.purpose(),
    });
    if let Some(port) = &rule.port {
        body["port"] = json!(port);
    }
    body
}

pub(super) fn rules(firewall: &CloudObject) -> Result<BTreeSet<FirewallRule>, FieldError> {
    let rule = |rule: Rule| FirewallRule {
        inbound: rule.direction == "in",
        protocol: rule.protocol,
        port: rule.port,
        peers: rule.source_ips,
    };
    Ok(firewall
        .read::<Firewall>()?
        .rules
        .into_iter()
        .map(rule)
        .collect())
}

pub(super) fn body(
    owner: &Owner,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Value {
    json!({
        "name": desired.name,
        "labels": desired.labels,
        "rules": rules.iter().map(rule_body).collect::<Vec<_>>(),
        "apply_to": [selector_body(&server_selector(owner, &desired.resource.id))],
    })
}

/// Returns the changes that give an existing firewall these rules, its selector and its labels.
pub(super) fn changes(
    owner: &Owner,
    firewall: &CloudObject,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Vec<ApiChange>, FieldError> {
    let act = |name, body| action(&HetznerApi::FIREWALLS, firewall, name, body);
    let mut changes = Vec::new();
    if self::rules(firewall)? != *rules {
        let rules: Vec<_> = rules.iter().map(rule_body).collect();
        changes.push(act("set_rules", json!({ "rules": rules })));
    }
    let selector = server_selector(owner, &desired.resource.id);
    if !selectors(firewall)?.contains(&selector) {
        let body = json!({"apply_to": [selector_body(&selector)]});
        changes.push(act("apply_to_resources", body));
    }
    changes.extend(label_change(&HetznerApi::FIREWALLS, firewall, desired));
    Ok(changes)
}

/// Removes all selectors from a firewall, because the API refuses to delete a firewall that is still applied.
pub(super) fn detach_change(firewall: &CloudObject) -> Result<Option<ApiChange>, FieldError> {
    let selectors: Vec<_> = selectors(firewall)?
        .iter()
        .map(|it| selector_body(it))
        .collect();
    let body = json!({ "remove_from": selectors });
    let change = action(
        &HetznerApi::FIREWALLS,
        firewall,
        "remove_from_resources",
        body,
    );
    Ok((!selectors.is_empty()).then_some(change))
}
