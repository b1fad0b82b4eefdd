//! Networks. Each has one subnet for servers, which covers its whole range.

use super::responses::Network;
use super::{HetznerAdapter, HetznerApi, action, label_change};
use crate::cloud::{ApiChange, CloudObject, DesiredObject, VendorApi};
use ipnet::Ipv4Net;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::FieldError;
use serde::Deserialize;
use serde_json::{Value, json};
use std::net::Ipv4Addr;

/// The gateway of every server's public interface. No network may contain it.
const GATEWAY: Ipv4Addr = Ipv4Addr::new(172, 31, 1, 1);

/// The prefix length of the smallest network.
const LONGEST_PREFIX: u8 = 24;

/// Returns why a network cannot use this range.
pub(super) fn range_problem(cidr: Ipv4Net) -> Option<&'static str> {
    if cidr.prefix_len() > LONGEST_PREFIX {
        Some("is smaller than a /24")
    } else if cidr.contains(&GATEWAY) {
        Some("contains 172.31.1.1, the gateway of all servers")
    } else {
        None
    }
}

/// Returns the range of the subnet from which servers get their addresses, or `no subnet` if it is missing.
pub(super) fn subnet_range(network: &CloudObject) -> Result<String, FieldError> {
    let mut subnets = network.read::<Network>()?.subnets.into_iter();
    match subnets.find(|subnet| subnet.kind == "cloud") {
        Some(subnet) => subnet
            .ip_range
            .ok_or_else(|| FieldError::missing("ip_range").within(&network.name)),
        None => Ok("no subnet".to_owned()),
    }
}

#[derive(Deserialize)]
struct Location {
    network_zone: String,
}

async fn subnet_body(
    cloud: &HetznerAdapter,
    region: &str,
    cidr: Ipv4Net,
) -> Result<Value, ApiError> {
    let regions = HetznerApi::REGIONS;
    let query = [("name", region)];
    let found: Vec<Location> = cloud
        .api()
        .list(regions.path, &query, regions.plural)
        .await?;
    let Some(zone) = found.first().map(|it| &it.network_zone) else {
        let detail = format!("Hetzner Cloud has no location `{region}`");
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    };
    Ok(json!({"type": "cloud", "network_zone": zone, "ip_range": cidr}))
}

pub(super) async fn body(
    cloud: &HetznerAdapter,
    desired: DesiredObject<'_>,
    region: &str,
    cidr: Ipv4Net,
) -> Result<Value, ApiError> {
    Ok(json!({
        "name": desired.name,
        "labels": desired.labels,
        "ip_range": cidr,
        "subnets": [subnet_body(cloud, region, cidr).await?],
    }))
}

/// Returns the changes that give an existing network its subnet and its labels.
pub(super) async fn changes(
    cloud: &HetznerAdapter,
    network: &CloudObject,
    desired: DesiredObject<'_>,
    region: &str,
    cidr: Ipv4Net,
) -> Result<Vec<ApiChange>, ApiError> {
    let mut changes = Vec::new();
    if subnet_range(network)? != cidr.to_string() {
        let body = subnet_body(cloud, region, cidr).await?;
        changes.push(action(&HetznerApi::NETWORKS, network, "add_subnet", body));
    }
    changes.extend(label_change(&HetznerApi::NETWORKS, network, desired));
    Ok(changes)
}
