//! Finds this cluster's firewall rules in the host project of a Shared VPC.
//!
//! A project has at most one host project, which Compute Engine reports. So the rules are still found after their
//! subnet was removed from the manifest.

use super::firewall_rules::Rule;
use super::names::project_of;
use super::requests::list_everywhere;
use super::{GoogleAdapter, GoogleApi};
use crate::cloud::{ObjectFilter, VendorApi};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::google::list;
use serde_json::Value;
use std::collections::BTreeSet;

/// Returns this provider instance's rules in other projects. The rules of other clusters are omitted, because their
/// machines may be in any service project.
pub(super) async fn host_rules(cloud: &GoogleAdapter) -> Result<Vec<Rule>, ApiError> {
    let vendor = cloud.vendor();
    let mut hosts = BTreeSet::new();
    for settings in cloud.provider().regions.values() {
        hosts.extend(settings.all_subnets().filter_map(|id| project_of(id)));
    }
    hosts.remove(vendor.project.as_str());
    if hosts.is_empty() {
        let former = vendor.former_host.get_or_try_init(|| former_host(cloud));
        hosts.extend(former.await?.as_deref());
    }
    let mut rules = Vec::new();
    for host in hosts {
        rules.extend(rules_in(cloud, host).await?);
    }
    Ok(rules)
}

async fn rules_in(cloud: &GoogleAdapter, host: &str) -> Result<Vec<Rule>, ApiError> {
    let path = format!("/projects/{host}/global/firewalls");
    let listed = list(&cloud.vendor().root_client, &path, &[], "items").await;
    let mut rules: Vec<Rule> = listed.map_err(|error| ApiError {
        detail: format!(
            "cannot list the firewall rules in {host}, the host project of the Shared VPC: {}",
            error.detail
        ),
        ..error
    })?;
    rules.retain(|rule| {
        rule.ownership()
            .is_some_and(|it| it.owner == *cloud.owner())
    });
    Ok(rules)
}

/// Returns the host project if an earlier manifest has left rules there. Most clusters do not use the host project and
/// may not read it, so a denied request is an error only if the cluster has a machine in the host's networks.
async fn former_host(cloud: &GoogleAdapter) -> Result<Option<String>, ApiError> {
    let response = match cloud.api().get("/getXpnHost", &[]).await {
        Err(error) if is_refusal(&error) => return Ok(None),
        response => response?,
    };
    let Some(host) = response["name"].as_str() else {
        return Ok(None);
    };
    let error = match rules_in(cloud, host).await {
        Ok(rules) => return Ok((!rules.is_empty()).then(|| host.to_owned())),
        Err(error) => error,
    };
    if is_refusal(&error) && !has_machines_in(cloud, host).await? {
        return Ok(None);
    }
    Err(error)
}

fn is_refusal(error: &ApiError) -> bool {
    use ErrorClass::{Auth, Invalid, NotFound, Policy};
    matches!(error.class, Auth | Invalid | NotFound | Policy)
}

async fn has_machines_in(cloud: &GoogleAdapter, host: &str) -> Result<bool, ApiError> {
    let query =
        GoogleApi::queries(&GoogleApi::MACHINES, cloud.owner(), ObjectFilter::Ours).concat();
    let machines: Vec<Value> = list_everywhere(cloud, "instances", &query).await?;
    Ok(machines.iter().any(|machine| {
        let network = machine["networkInterfaces"][0]["network"].as_str();
        network.and_then(project_of) == Some(host)
    }))
}
