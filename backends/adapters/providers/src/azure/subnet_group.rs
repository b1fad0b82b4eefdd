//! The security group of the subnet that Quorate creates. Azure landing zones deny subnets without one.
//!
//! Traffic must pass both this group and the firewall on a machine's interface, so they have the same rules. The subnet
//! cannot use the firewall itself, which is created and deleted independently of the network. The group has only the
//! owner's labels, so it is never listed as a firewall, and it is deleted with the resource group. Subnets from earlier
//! releases have no security group, and do not get one.

use super::arm::{self, group_of};
use super::groups::{self, GROUPS};
use super::rules::{self, RoleRules, SecurityGroup};
use super::{AzureAdapter, AzureApi, tags};
use crate::cloud::{ApiChange, DesiredObject, VendorApi};
use quorate_adapter_contract::labels;
use quorate_model::call::ApiError;
use reqwest::Method;
use serde_json::{Value, json};

/// Returns the group's ID, given the ID of another object in the region.
pub(super) fn id(sibling_id: &str) -> String {
    let group = group_of(sibling_id);
    let name = group.rsplit('/').next().unwrap_or_default();
    format!("{group}/providers/microsoft.network/networksecuritygroups/{name}-subnet")
}

async fn create(
    cloud: &AzureAdapter,
    id: &str,
    region: &str,
    rules: &[Value],
) -> Result<(), ApiError> {
    let labels = cloud.with_tags(&GROUPS, groups::owner_labels(cloud));
    let body = json!({
        "location": region,
        "tags": tags::write(&labels),
        "properties": {"securityRules": rules},
    });
    arm::change(cloud.api(), Method::PUT, id, &body, &[])
        .await
        .map(drop)
}

/// Creates the group for a new subnet unless it exists, with the rules of the region's firewall if there is one.
pub(super) async fn ensure(
    cloud: &AzureAdapter,
    network_id: &str,
    region: &str,
) -> Result<(), ApiError> {
    let _guard = cloud.vendor().subnet_group_lock.lock().await;
    let id = id(network_id);
    if arm::read::<Value>(cloud.api(), &id, &[]).await?.is_some() {
        return Ok(());
    }
    let firewall = labels::firewall_id(cloud.owner(), region);
    let path = groups::path_of(&AzureApi::FIREWALLS, &firewall);
    let path = format!("{}{path}", cloud.vendor().subscription_path);
    let firewall: Option<Value> = arm::read(cloud.api(), &path, &[]).await?;
    let firewall = firewall.as_ref().map(SecurityGroup::read).transpose()?;
    let rules = firewall.map(|it| it.allowing_rules()).unwrap_or_default();
    create(cloud, &id, region, &rules).await
}

/// Gives the group the rules of a firewall that is about to be created, and creates the group if it is missing.
pub(super) async fn prepare(
    cloud: &AzureAdapter,
    firewall_id: &str,
    desired: DesiredObject<'_>,
    all_rules: &[RoleRules],
) -> Result<(), ApiError> {
    let _guard = cloud.vendor().subnet_group_lock.lock().await;
    let id = id(firewall_id);
    if arm::read::<Value>(cloud.api(), &id, &[]).await?.is_none() {
        let rule_bodies = rules::write(&id, all_rules, &rules::ssh_sources(desired), None);
        return create(cloud, &id, rules::region(desired), &rule_bodies).await;
    }
    match change(cloud, firewall_id, desired, all_rules).await? {
        Some(change) => AzureApi::send_change(cloud, &change).await.map(drop),
        None => Ok(()),
    }
}

/// Returns the request that gives the group these rules, or `None` if the group already has them or does not exist.
pub(super) async fn change(
    cloud: &AzureAdapter,
    firewall_id: &str,
    desired: DesiredObject<'_>,
    all_rules: &[RoleRules],
) -> Result<Option<ApiChange>, ApiError> {
    let id = id(firewall_id);
    let Some(existing) = arm::read::<Value>(cloud.api(), &id, &[]).await? else {
        return Ok(None);
    };
    let group = SecurityGroup::read(&existing)?;
    let rule_bodies = rules::write(&id, all_rules, &rules::ssh_sources(desired), Some(&group));
    Ok((rules::read_all(&group) != all_rules).then(|| ApiChange {
        method: Method::PUT,
        body: json!({
            "location": existing["location"],
            "tags": tags::write(&tags::read(&existing)),
            "properties": {"securityRules": rule_bodies},
        }),
        path: id,
    }))
}
