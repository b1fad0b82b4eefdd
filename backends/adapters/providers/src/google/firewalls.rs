//! Requests for firewalls, each of which is several rules at the vendor: see `firewall_rules.rs`.
//!
//! The rule with the labels is made last and deleted last. Rules without it are the rest of something
//! unfinished: another creation completes them, and otherwise they are deleted as extras of their region.

use super::GoogleAdapter;
use super::firewall_rules::{
    GoogleFirewall, PATH, Rule, firewall_of, region, unfinished_word, vendor_rules,
};
use super::names::described_labels;
use super::networks::{ensure_vpc, is_own_network};
use super::requests::{client_for, complete, read};
use super::shared_vpc::host_rules;
use super::subnets::{check_firewall_network, network_of};
use crate::cloud::{ApiChange, CloudObject, DesiredObject, FirewallRule};
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::google::list;
use quorate_vendor_http::http::{typed_field, unless_missing};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Returns all rules of the project, and ours in the host project of a Shared VPC.
async fn all_rules(cloud: &GoogleAdapter) -> Result<Vec<Rule>, ApiError> {
    let mut rules: Vec<Rule> = list(cloud.api(), PATH, &[], "items").await?;
    rules.extend(host_rules(cloud).await?);
    Ok(rules)
}

/// Sends a request for a rule, and returns its operation.
pub(super) async fn send(
    cloud: &GoogleAdapter,
    method: Method,
    path: &str,
    body: &Value,
) -> Result<Value, ApiError> {
    let body = Some(body).filter(|body| !body.is_null());
    client_for(cloud, path).change(method, path, body).await
}

/// The rules of each firewall of ours, and all other rules.
async fn by_firewall(cloud: &GoogleAdapter) -> Result<(Vec<Vec<Rule>>, Vec<Rule>), ApiError> {
    let (mut ours, mut others) = (BTreeMap::<_, Vec<Rule>>::new(), Vec::new());
    for rule in all_rules(cloud).await? {
        match described_labels(&rule.description) {
            Some(label_map) => {
                let of = [labels::UID, labels::PROVIDER, labels::ID];
                let of = of.map(|name| label_map.get(name).cloned());
                ours.entry(of).or_default().push(rule);
            }
            None => others.push(rule),
        }
    }
    Ok((ours.into_values().collect(), others))
}

/// All firewalls that are whole, and the rules of others.
pub(super) async fn firewalls(cloud: &GoogleAdapter) -> Result<Vec<Value>, ApiError> {
    let (ours, others) = by_firewall(cloud).await?;
    let ours = ours.iter().filter_map(|rules| firewall_of(rules));
    let others = others.iter().map(|rule| json!({"name": rule.name}));
    Ok(ours.chain(others).collect())
}

/// Our rules that belong to no whole firewall.
pub(super) async fn unfinished_rules(cloud: &GoogleAdapter) -> Result<Vec<Rule>, ApiError> {
    let (ours, _) = by_firewall(cloud).await?;
    let unfinished = ours
        .into_iter()
        .filter(|rules| firewall_of(rules).is_none());
    Ok(unfinished.flatten().collect())
}

/// What [`create_firewall`] reads.
pub(super) async fn firewall_body(
    cloud: &GoogleAdapter,
    wanted: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Value, ApiError> {
    let network = wanted_network(cloud, region(wanted)).await?;
    let rules = vendor_rules(cloud.owner(), wanted, &network, rules);
    Ok(json!({"region": region(wanted), "rules": rules}))
}

async fn wanted_network(cloud: &GoogleAdapter, region: &str) -> Result<String, ApiError> {
    let subnets = cloud.existing_subnets(region).await?;
    Ok(network_of(cloud, region, &subnets))
}

/// The request that brings one rule to what is wanted, if it needs any.
fn rule_change(old: Option<&Rule>, new: &Rule) -> Option<ApiChange> {
    let (method, path) = match old {
        None => (Method::POST, new.collection()),
        Some(old) if old.is_like(new) => return None,
        Some(old) => (Method::PATCH, old.path()),
    };
    Some(ApiChange {
        method,
        path,
        body: json!(new),
    })
}

/// Creates the rules that are missing; that with the labels shows that all are there.
pub(super) async fn create_firewall(
    cloud: &GoogleAdapter,
    body: &Value,
) -> Result<Value, ApiError> {
    let wanted: Vec<Rule> = typed_field(body, "rules").expect("`firewall_body` wrote them");
    let (main, parts) = wanted.split_last().expect("the last rule has the labels");
    let region = body["region"].as_str().unwrap_or_default();
    let existing = all_rules(cloud).await?;
    for rule in &existing {
        let ours = rule.ownership().filter(|it| it.owner == *cloud.owner());
        if ours.is_some_and(|it| labels::region_of(&it.id) == region) {
            check_firewall_network(cloud, region, &rule.network, &main.network)?;
        }
    }
    let old = |new: &Rule| existing.iter().find(|old| old.name == new.name);
    let owner = |rule: &Rule| described_labels(&rule.description)?.remove(labels::UID);
    let is_foreign = |new: &&Rule| old(new).is_some_and(|old| owner(old) != owner(new));
    if let Some(taken) = old(main).or_else(|| parts.iter().find(is_foreign)) {
        let detail = format!("Google Cloud: the firewall rule {} exists", taken.name);
        return Err(ApiError::new(ErrorClass::Exists, detail));
    }
    if is_own_network(cloud.owner(), region, &main.network) {
        ensure_vpc(cloud, region).await?;
    }
    let mut operations = Vec::new();
    for new in parts {
        operations.extend(put_part(cloud, old(new), new).await?);
    }
    // A rule that fails later would count as one that somebody has closed.
    for operation in &operations {
        complete(cloud, operation).await?;
    }
    let operation = send(cloud, Method::POST, &main.collection(), &json!(main)).await?;
    complete(cloud, &operation).await?;
    firewall_of(&wanted).ok_or_else(|| {
        let detail = "Google Cloud: a new firewall has lost its labels";
        ApiError::new(ErrorClass::Unknown, detail)
    })
}

/// Begins to make one rule, and returns the operation. If its answer is lost, the rule is read: the firewall is
/// whole only if all are there.
async fn put_part(
    cloud: &GoogleAdapter,
    old: Option<&Rule>,
    new: &Rule,
) -> Result<Option<Value>, ApiError> {
    let Some(ApiChange { method, path, body }) = rule_change(old, new) else {
        return Ok(None);
    };
    match send(cloud, method, &path, &body).await {
        Err(error) if error.class == ErrorClass::Unknown => {
            let made: Option<Rule> = read(client_for(cloud, &path), &new.path()).await?;
            if made.is_some_and(|made| rule_change(Some(&made), new).is_none()) {
                Ok(None)
            } else {
                Err(error)
            }
        }
        outcome => outcome.map(Some),
    }
}

/// The requests that update a firewall: what opens, what closes, and its labels.
pub(super) async fn firewall_changes(
    cloud: &GoogleAdapter,
    firewall: &CloudObject,
    wanted: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Vec<ApiChange>, ApiError> {
    let network = wanted_network(cloud, region(wanted)).await?;
    let mut new = vendor_rules(cloud.owner(), wanted, &network, rules);
    let main = new.pop().expect("the last rule has the labels");
    let GoogleFirewall {
        main: old_main,
        parts,
        ..
    } = firewall.read()?;
    check_firewall_network(cloud, region(wanted), &old_main.network, &network)?;
    let opened = new.iter().filter_map(|rule| {
        let old = parts.iter().find(|old| old.name == rule.name);
        rule_change(old, rule)
    });
    let is_gone = |old: &&Rule| new.iter().all(|rule| rule.name != old.name);
    let closed = parts.iter().filter(is_gone).map(|old| ApiChange {
        method: Method::DELETE,
        path: old.path(),
        body: Value::Null,
    });
    let labels = rule_change(Some(&old_main), &main);
    Ok(opened.chain(closed).chain(labels).collect())
}

/// Deletes all rules of a firewall. Its labels say first that it is not whole any more: if the rest is
/// never deleted, nobody takes the closed ports for a wish.
pub(super) async fn delete_firewall(
    cloud: &GoogleAdapter,
    firewall: &CloudObject,
) -> Result<Value, ApiError> {
    let GoogleFirewall { main, parts, .. } = firewall.read()?;
    let word = unfinished_word(&firewall.all_labels);
    let path = main.path();
    if main.description != word {
        let body = json!({"name": main.name, "description": word});
        let marked = send(cloud, Method::PATCH, &path, &body).await;
        unless_missing(marked)?;
    }
    for part in &parts {
        unless_missing(send(cloud, Method::DELETE, &part.path(), &Value::Null).await)?;
    }
    send(cloud, Method::DELETE, &path, &Value::Null).await
}
