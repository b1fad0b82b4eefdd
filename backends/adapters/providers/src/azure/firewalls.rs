//! Network security groups, with the groups of machines for the rules of single roles.

use super::rules::SecurityGroup;
use super::{AzureAdapter, groups, rules, tags};
use crate::cloud::{ApiChange, CloudObject, DesiredObject, FirewallRule};
use quorate_model::call::ApiError;
use quorate_vendor_http::http::FieldError;
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) async fn body(
    cloud: &AzureAdapter,
    wanted: DesiredObject<'_>,
    everywhere: &BTreeSet<FirewallRule>,
) -> Result<Value, ApiError> {
    let region = rules::region(wanted);
    let group = groups::ensure(cloud, wanted, region).await?;
    let name = wanted.name;
    let id = format!("{group}/providers/microsoft.network/networksecuritygroups/{name}");
    let mut all = rules::wanted_of_roles(wanted, None);
    let groups = all.iter().map(|(role, _)| rules::role_group(&id, (*role)?));
    let groups: Vec<String> = groups.flatten().collect();
    for group in &groups {
        rules::ensure_role_group(cloud, group, region, wanted.labels).await?;
    }
    all.push((None, everywhere.clone()));
    Ok(json!({
        "id": id,
        "location": region,
        "tags": tags::write(wanted.labels),
        "properties": {"securityRules": rules::write(&id, &all, None)},
    }))
}

/// What gives an existing firewall these rules and its tags.
pub(super) fn changes(
    firewall: &CloudObject,
    wanted: DesiredObject<'_>,
    everywhere: &BTreeSet<FirewallRule>,
) -> Result<Vec<ApiChange>, FieldError> {
    let group = SecurityGroup::read(&firewall.body)?;
    let mut all = rules::wanted_of_roles(wanted, Some((firewall, &group)));
    if rules::read(&group, None) == *everywhere && rules::of_roles(&group) == all {
        return Ok(Vec::from_iter(tags::change(firewall, wanted)));
    }
    let (region, tags) = (rules::region(wanted), tags::write(wanted.labels));
    let put = |path: String, properties: Value| ApiChange {
        method: Method::PUT,
        path,
        body: json!({"location": region, "tags": tags, "properties": properties}),
    };
    let groups = all.iter().filter_map(|(role, _)| {
        let group = rules::role_group(&firewall.id, (*role)?)?;
        Some(put(group, json!({})))
    });
    let mut changes: Vec<_> = groups.collect();
    all.push((None, everywhere.clone()));
    let written = rules::write(&firewall.id, &all, Some(&group));
    // All rules at once, with the tags.
    let whole = put(firewall.id.clone(), json!({"securityRules": written}));
    changes.push(whole);
    Ok(changes)
}
