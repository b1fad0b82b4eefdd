//! Reads subnets that Quorate did not create. This module sends no other request about their network.

use super::networks::Prefixes;
use super::{AzureAdapter, arm, groups, tags};
use crate::cloud::ExistingSubnet;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::catalog::normalize_name;
use quorate_vendor_http::http::{typed, typed_field};
use serde_json::Value;

fn invalid(id: &str, why: &str) -> ApiError {
    ApiError::new(ErrorClass::Invalid, format!("the subnet {id} {why}"))
}

/// Returns the ID of a subnet's network and the subnet's `properties`, if the subnet exists in this region.
async fn find(
    cloud: &AzureAdapter,
    region: &str,
    id: &str,
) -> Result<Option<(String, Value)>, ApiError> {
    let path = id.to_ascii_lowercase();
    let Some((network_id, _)) = path.rsplit_once("/subnets/") else {
        return Ok(None);
    };
    let subscription = &cloud.vendor().subscription_path;
    if !path.starts_with(&format!("{subscription}/").to_ascii_lowercase()) {
        let why = format!(
            "is not in {subscription}: Azure connects machines only to networks of their own subscription"
        );
        return Err(invalid(id, &why));
    }
    let Some(network) = arm::read::<Value>(cloud.api(), network_id, &[]).await? else {
        return Ok(None);
    };
    if groups::is_ours(cloud, &tags::read(&network)) {
        let why =
            "is in a network that this provider created and would delete: remove it from `regions`";
        return Err(invalid(id, why));
    }
    if normalize_name(typed_field(&network, "location")?) != normalize_name(region) {
        return Ok(None);
    }
    let subnets: Vec<Value> = typed_field(&network["properties"], "subnets")?;
    let has_id = |subnet: &Value| subnet["id"].as_str().is_some_and(|it| arm::same_id(it, id));
    let subnet = subnets.into_iter().find(has_id);
    Ok(subnet.map(|mut it| (network_id.to_owned(), it["properties"].take())))
}

pub(super) async fn read(
    cloud: &AzureAdapter,
    region: &str,
    id: &str,
) -> Result<Option<ExistingSubnet>, ApiError> {
    let Some((network, properties)) = find(cloud, region, id).await? else {
        return Ok(None);
    };
    let cidr = typed::<Prefixes>(&properties)?
        .all()
        .find_map(|it| it.parse().ok());
    Ok(Some(ExistingSubnet {
        id: id.to_owned(),
        network,
        zone: None,
        cidr: cidr.ok_or_else(|| invalid(id, "has no IPv4 range"))?,
    }))
}

/// Returns whether the subnet shows no route to the internet for a machine without a public address. The subnet may
/// still learn a route from a gateway.
pub(super) async fn lacks_outbound_access(
    cloud: &AzureAdapter,
    region: &str,
    id: &str,
) -> Result<bool, ApiError> {
    let subnet = find(cloud, region, id).await?;
    Ok(subnet.is_some_and(|(_, it)| {
        it["defaultOutboundAccess"] == false
            && it["natGateway"].is_null()
            && it["routeTable"].is_null()
    }))
}
