//! Requests for firewalls, each of which consists of several Compute Engine rules: see `firewall_rules.rs`.
//!
//! The main rule, which has the labels, is created last and deleted last. Rules without a main rule are left over from
//! an unfinished operation. A repeated creation completes them; otherwise `leftovers.rs` lists them for deletion.

use super::GoogleAdapter;
use super::firewall_rules::{
    GoogleFirewall, PATH, Rule, encode_unfinished, firewall_of, region, vendor_rules,
};
use super::names::described_labels;
use super::networks::{ensure_vpc, is_own_network};
use super::requests::{client_for, read, wait_for_success};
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

/// Returns all rules of the project, and our rules in the host project of a Shared VPC.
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

/// Returns Quorate's rules grouped by firewall, and all other rules.
async fn rules_by_firewall(cloud: &GoogleAdapter) -> Result<(Vec<Vec<Rule>>, Vec<Rule>), ApiError> {
    let (mut ours, mut others) = (BTreeMap::<_, Vec<Rule>>::new(), Vec::new());
    for rule in all_rules(cloud).await? {
        match described_labels(&rule.description) {
            Some(label_map) => {
                let firewall_key = [labels::UID, labels::PROVIDER, labels::ID];
                let firewall_key = firewall_key.map(|name| label_map.get(name).cloned());
                ours.entry(firewall_key).or_default().push(rule);
            }
            None => others.push(rule),
        }
    }
    Ok((ours.into_values().collect(), others))
}

/// Lists all complete firewalls, and the rules of other programs.
pub(super) async fn firewalls(cloud: &GoogleAdapter) -> Result<Vec<Value>, ApiError> {
    let (ours, others) = rules_by_firewall(cloud).await?;
    let ours = ours.iter().filter_map(|rules| firewall_of(rules));
    let others = others.iter().map(|rule| json!({"name": rule.name}));
    Ok(ours.chain(others).collect())
}

/// Returns our rules that belong to no complete firewall.
pub(super) async fn unfinished_rules(cloud: &GoogleAdapter) -> Result<Vec<Rule>, ApiError> {
    let (ours, _) = rules_by_firewall(cloud).await?;
    let unfinished = ours
        .into_iter()
        .filter(|rules| firewall_of(rules).is_none());
    Ok(unfinished.flatten().collect())
}

/// Returns the body for [`create_firewall`].
pub(super) async fn firewall_body(
    cloud: &GoogleAdapter,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Value, ApiError> {
    let network = desired_network(cloud, region(desired)).await?;
    let rules = vendor_rules(cloud.owner(), desired, &network, rules);
    Ok(json!({"region": region(desired), "rules": rules}))
}

async fn desired_network(cloud: &GoogleAdapter, region: &str) -> Result<String, ApiError> {
    let subnets = cloud.existing_subnets(region).await?;
    Ok(network_of(cloud, region, &subnets))
}

/// Returns the request that creates or updates one rule, or `None` if the rule is up to date.
fn rule_change(old: Option<&Rule>, new: &Rule) -> Option<ApiChange> {
    let (method, path) = match old {
        None => (Method::POST, new.collection()),
        Some(old) if old.is_equivalent(new) => return None,
        Some(old) => (Method::PATCH, old.path()),
    };
    Some(ApiChange {
        method,
        path,
        body: json!(new),
    })
}

/// Creates the missing rules. The main rule comes last, and shows that the firewall is complete.
pub(super) async fn create_firewall(
    cloud: &GoogleAdapter,
    body: &Value,
) -> Result<Value, ApiError> {
    let desired: Vec<Rule> = typed_field(body, "rules").expect("`firewall_body` wrote them");
    let (main, parts) = desired.split_last().expect("the last rule has the labels");
    let region = body["region"].as_str().unwrap_or_default();
    let existing = all_rules(cloud).await?;
    for rule in &existing {
        let ours = rule.ownership().filter(|it| it.owner == *cloud.owner());
        if ours.is_some_and(|it| labels::region_of(&it.id) == region) {
            check_firewall_network(cloud, region, &rule.network, &main.network)?;
        }
    }
    let find_old = |new: &Rule| existing.iter().find(|find_old| find_old.name == new.name);
    let uid_of = |rule: &Rule| described_labels(&rule.description)?.remove(labels::UID);
    let is_foreign =
        |new: &&Rule| find_old(new).is_some_and(|find_old| uid_of(find_old) != uid_of(new));
    if let Some(taken) = find_old(main).or_else(|| parts.iter().find(is_foreign)) {
        let detail = format!("Google Cloud: the firewall rule {} exists", taken.name);
        return Err(ApiError::new(ErrorClass::Exists, detail));
    }
    if is_own_network(cloud.owner(), region, &main.network) {
        ensure_vpc(cloud, region).await?;
    }
    let mut operations = Vec::new();
    for new in parts {
        operations.extend(put_rule(cloud, find_old(new), new).await?);
    }
    // Wait for each rule, because one that fails later would look as if somebody had closed its port.
    for operation in &operations {
        wait_for_success(cloud, operation).await?;
    }
    let operation = send(cloud, Method::POST, &main.collection(), &json!(main)).await?;
    wait_for_success(cloud, &operation).await?;
    firewall_of(&desired).ok_or_else(|| {
        let detail = "Google Cloud: a new firewall has lost its labels";
        ApiError::new(ErrorClass::Unknown, detail)
    })
}

/// Starts to create or update one rule, and returns the operation. If the response is lost, the rule is read back,
/// because the firewall is complete only if all its rules exist.
async fn put_rule(
    cloud: &GoogleAdapter,
    old: Option<&Rule>,
    new: &Rule,
) -> Result<Option<Value>, ApiError> {
    let Some(ApiChange { method, path, body }) = rule_change(old, new) else {
        return Ok(None);
    };
    match send(cloud, method, &path, &body).await {
        Err(error) if error.class == ErrorClass::Unknown => {
            let current: Option<Rule> = read(client_for(cloud, &path), &new.path()).await?;
            if current.is_some_and(|current| rule_change(Some(&current), new).is_none()) {
                Ok(None)
            } else {
                Err(error)
            }
        }
        outcome => outcome.map(Some),
    }
}

/// Returns the requests that update a firewall: first those that open ports, then those that close ports, then the
/// labels.
pub(super) async fn firewall_changes(
    cloud: &GoogleAdapter,
    firewall: &CloudObject,
    desired: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Vec<ApiChange>, ApiError> {
    let network = desired_network(cloud, region(desired)).await?;
    let mut new_parts = vendor_rules(cloud.owner(), desired, &network, rules);
    let main = new_parts.pop().expect("the last rule has the labels");
    let GoogleFirewall {
        main: old_main,
        parts,
        ..
    } = firewall.read()?;
    check_firewall_network(cloud, region(desired), &old_main.network, &network)?;
    let opened = new_parts.iter().filter_map(|rule| {
        let old = parts.iter().find(|old| old.name == rule.name);
        rule_change(old, rule)
    });
    let is_gone = |old: &&Rule| new_parts.iter().all(|rule| rule.name != old.name);
    let gone = parts.iter().filter(is_gone);
    let closed = gone.map(|old| ApiChange::delete(old.path()));
    let label_change = rule_change(Some(&old_main), &main);
    Ok(opened.chain(closed).chain(label_change).collect())
}

/// Deletes all rules of a firewall. The firewall is first marked as incomplete, so that if the deletion is interrupted,
/// its closed ports are not mistaken for deliberately closed ones.
pub(super) async fn delete_firewall(
    cloud: &GoogleAdapter,
    firewall: &CloudObject,
) -> Result<Value, ApiError> {
    let GoogleFirewall { main, parts, .. } = firewall.read()?;
    let encoded = encode_unfinished(&firewall.all_labels);
    let path = main.path();
    if main.description != encoded {
        let body = json!({"name": main.name, "description": encoded});
        let marked = send(cloud, Method::PATCH, &path, &body).await;
        unless_missing(marked)?;
    }
    for part in &parts {
        unless_missing(send(cloud, Method::DELETE, &part.path(), &Value::Null).await)?;
    }
    send(cloud, Method::DELETE, &path, &Value::Null).await
}
