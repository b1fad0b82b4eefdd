//! Network security groups, and the application security groups that role-specific rules refer to.

use super::rules::{RoleRules, SecurityGroup};
use super::{AzureAdapter, arm, groups, isolation, rules, subnet_group, tags};
use crate::cloud::{ApiChange, CloudObject, DesiredObject, FirewallRule};
use quorate_adapter_contract::labels::FINGERPRINT;
use quorate_model::call::ApiError;
use reqwest::Method;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Returns the request body for a firewall with these rules. `existing` is its current state.
pub(super) fn request(
    cloud: &AzureAdapter,
    id: &str,
    desired: DesiredObject<'_>,
    all_rules: &[RoleRules],
    existing: Option<&SecurityGroup>,
) -> Value {
    let region = rules::region(desired);
    let mut rule_bodies = rules::write(id, all_rules, &rules::ssh_sources(desired), existing);
    if cloud.provider().uses_existing_subnets(region)
        || existing.is_some_and(SecurityGroup::is_isolated)
    {
        isolation::isolate(id, &mut rule_bodies);
    }
    json!({
        "location": region,
        "tags": tags::write(desired.labels),
        "properties": {"securityRules": rule_bodies},
    })
}

/// Creates the application security groups to which a firewall's rules refer.
async fn ensure_machine_groups(
    cloud: &AzureAdapter,
    id: &str,
    desired: DesiredObject<'_>,
    all_rules: &[RoleRules],
) -> Result<(), ApiError> {
    let region = rules::region(desired);
    let role_groups = all_rules
        .iter()
        .filter_map(|(role, _)| rules::role_group(id, (*role)?));
    let mut groups: Vec<_> = role_groups.collect();
    if cloud.provider().uses_existing_subnets(region) {
        groups.push(isolation::machine_group(id));
    }
    for group in &groups {
        rules::ensure_role_group(cloud, group, region, desired.labels).await?;
    }
    Ok(())
}

pub(super) async fn body(
    cloud: &AzureAdapter,
    desired: DesiredObject<'_>,
    common_rules: &BTreeSet<FirewallRule>,
) -> Result<Value, ApiError> {
    let region = rules::region(desired);
    let group = groups::ensure(cloud, desired, region).await?;
    let name = desired.name;
    let id = format!("{group}/providers/microsoft.network/networksecuritygroups/{name}");
    let all_rules = rules::desired_rules(desired, common_rules, None);
    ensure_machine_groups(cloud, &id, desired, &all_rules).await?;
    // If the firewall exists, its creation will be rejected, so leave its subnet's rules unchanged.
    if !cloud.provider().uses_existing_subnets(region)
        && arm::read::<Value>(cloud.api(), &id, &[]).await?.is_none()
    {
        subnet_group::prepare(cloud, &id, desired, &all_rules).await?;
    }
    let mut body = request(cloud, &id, desired, &all_rules, None);
    body["id"] = json!(id);
    Ok(body)
}

/// Returns the requests that give an existing firewall and its subnet these rules, and update the firewall's tags.
pub(super) async fn changes(
    cloud: &AzureAdapter,
    firewall: &CloudObject,
    desired: DesiredObject<'_>,
    common_rules: &BTreeSet<FirewallRule>,
) -> Result<Vec<ApiChange>, ApiError> {
    let (id, group) = (&firewall.id, SecurityGroup::read(&firewall.body)?);
    let all_rules = rules::desired_rules(desired, common_rules, Some((firewall, &group)));
    let mut changes = Vec::new();
    if let Some(change) = subnet_group::change(cloud, id, desired, &all_rules).await? {
        // Lists do not show the subnet's rules, so clear the fingerprint first. If the update is interrupted and the
        // manifest is reverted, nothing else shows that the rules differ.
        if firewall.all_labels.get(FINGERPRINT) != desired.labels.get(FINGERPRINT) {
            let mut labels = firewall.all_labels.clone();
            labels.insert(FINGERPRINT.to_owned(), format!("{:016x}", 0));
            changes.push(tags::replacement(id, &labels));
        }
        changes.push(change);
    }
    if rules::read_all(&group) == all_rules {
        changes.extend(tags::change(firewall, desired));
        return Ok(changes);
    }
    ensure_machine_groups(cloud, id, desired, &all_rules).await?;
    let body = request(cloud, id, desired, &all_rules, Some(&group));
    changes.push(ApiChange::put(id.clone(), body));
    Ok(changes)
}

/// Returns the request that adds the isolation rules to a firewall that was created for Quorate's own network. It must
/// precede the first machine in an existing subnet.
pub(super) fn isolation_change(firewall: &CloudObject, group: &SecurityGroup) -> ApiChange {
    let mut rule_bodies = group.rule_bodies();
    isolation::isolate(&firewall.id, &mut rule_bodies);
    ApiChange {
        method: Method::PUT,
        path: firewall.id.clone(),
        body: json!({
            "location": firewall.body["location"],
            "tags": tags::write(&firewall.all_labels),
            "properties": {"securityRules": rule_bodies},
        }),
    }
}
