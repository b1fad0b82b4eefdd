//! Requests for firewalls, each of which is several rules at the vendor: see `firewall_rules.rs`.
//!
//! The rule with the labels is made last and deleted last. Rules without it are the rest of something
//! unfinished: another creation completes them, and otherwise they go with their network.

use super::GoogleAdapter;
use super::firewall_rules::{
    GoogleFirewall, Rule, firewall_of, region, unfinished_word, vendor_rules,
};
use super::names::described_labels;
use super::networks::ensure_vpc;
use super::requests::{complete, read};
use crate::cloud::{ApiChange, CloudObject, DesiredObject, FirewallRule};
use quorate_adapter_contract::{Owner, labels};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::google::list;
use quorate_vendor_http::http::{FieldError, typed_field, unless_missing};
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const PATH: &str = "/global/firewalls";

/// The rules of each firewall of ours, and all other rules.
async fn by_firewall(cloud: &GoogleAdapter) -> Result<(Vec<Vec<Rule>>, Vec<Rule>), ApiError> {
    let (mut ours, mut others) = (BTreeMap::<_, Vec<Rule>>::new(), Vec::new());
    for rule in list::<Rule>(cloud.api(), PATH, &[], "items").await? {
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
pub(super) fn firewall_body(
    owner: &Owner,
    wanted: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Value {
    json!({"region": region(wanted), "rules": vendor_rules(owner, wanted, rules)})
}

/// The request that brings one rule to what is wanted, if it needs any.
fn rule_change(old: Option<&Rule>, new: &Rule) -> Option<ApiChange> {
    let (method, path) = match old {
        None => (Method::POST, PATH.to_owned()),
        Some(old) if old.is_like(new) => return None,
        Some(old) => (Method::PATCH, path_of_rule(old)),
    };
    Some(ApiChange {
        method,
        path,
        body: json!(new),
    })
}

pub(super) fn path_of_rule(rule: &Rule) -> String {
    format!("{PATH}/{}", rule.name)
}

/// Creates the rules that are missing; that with the labels shows that all are there.
pub(super) async fn create_firewall(
    cloud: &GoogleAdapter,
    body: &Value,
) -> Result<Value, ApiError> {
    let wanted: Vec<Rule> = typed_field(body, "rules").expect("`firewall_body` wrote them");
    let (main, parts) = wanted.split_last().expect("the last rule has the labels");
    let existing: Vec<Rule> = list(cloud.api(), PATH, &[], "items").await?;
    let old = |new: &Rule| existing.iter().find(|old| old.name == new.name);
    let owner = |rule: &Rule| described_labels(&rule.description)?.remove(labels::UID);
    let is_foreign = |new: &&Rule| old(new).is_some_and(|old| owner(old) != owner(new));
    if let Some(taken) = old(main).or_else(|| parts.iter().find(is_foreign)) {
        let detail = format!("Google Cloud: the firewall rule {} exists", taken.name);
        return Err(ApiError::new(ErrorClass::Exists, detail));
    }
    ensure_vpc(cloud, body["region"].as_str().unwrap_or_default()).await?;
    let mut operations = Vec::new();
    for new in parts {
        operations.extend(put_part(cloud, old(new), new).await?);
    }
    // A rule that fails later would count as one that somebody has closed.
    for operation in &operations {
        complete(cloud, operation).await?;
    }
    complete(
        cloud,
        &cloud
            .api()
            .change(Method::POST, PATH, Some(&json!(main)))
            .await?,
    )
    .await?;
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
    match cloud.api().change(method, &path, Some(&body)).await {
        Err(error) if error.class == ErrorClass::Unknown => {
            let made: Option<Rule> = read(cloud.api(), &path_of_rule(new)).await?;
            match made.is_some_and(|made| rule_change(Some(&made), new).is_none()) {
                true => Ok(None),
                false => Err(error),
            }
        }
        outcome => outcome.map(Some),
    }
}

/// The requests that update a firewall: what opens, what closes, and its labels.
pub(super) fn firewall_changes(
    owner: &Owner,
    firewall: &CloudObject,
    wanted: DesiredObject<'_>,
    rules: &BTreeSet<FirewallRule>,
) -> Result<Vec<ApiChange>, FieldError> {
    let mut new = vendor_rules(owner, wanted, rules);
    let main = new.pop().expect("the last rule has the labels");
    let GoogleFirewall {
        main: old_main,
        parts,
        ..
    } = firewall.read()?;
    let opened = new.iter().filter_map(|rule| {
        let old = parts.iter().find(|old| old.name == rule.name);
        rule_change(old, rule)
    });
    let is_gone = |old: &&Rule| new.iter().all(|rule| rule.name != old.name);
    let closed = parts.iter().filter(is_gone).map(|old| ApiChange {
        method: Method::DELETE,
        path: path_of_rule(old),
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
    let path = path_of_rule(&main);
    if main.description != word {
        let body = json!({"name": main.name, "description": word});
        let marked = cloud.api().change(Method::PATCH, &path, Some(&body)).await;
        unless_missing(marked)?;
    }
    for part in &parts {
        let path = path_of_rule(part);
        unless_missing(cloud.api().change(Method::DELETE, &path, None).await)?;
    }
    cloud.api().change(Method::DELETE, &path, None).await
}
