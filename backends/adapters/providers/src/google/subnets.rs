//! Reads existing subnets, and decides which VPC network a region's firewall and machines belong to.
//!
//! This file sends no request that changes anything.

use super::GoogleAdapter;
use super::names::{described_labels, relative_link};
use super::networks::{is_own_network, network_name};
use super::requests::read;
use crate::cloud::ExistingSubnet;
use ipnet::Ipv4Net;
use quorate_model::call::{ApiError, ErrorClass};
use serde::Deserialize;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Subnet {
    network: String,
    ip_cidr_range: Ipv4Net,
    #[serde(default)]
    description: String,
}

pub(super) async fn read_subnet(
    cloud: &GoogleAdapter,
    region: &str,
    id: &str,
) -> Result<Option<ExistingSubnet>, ApiError> {
    let id = relative_link(id);
    let parts: Vec<_> = id.split('/').collect();
    if !matches!(parts[..], ["projects", _, "regions", subnet_region, "subnetworks", _] if subnet_region == region)
    {
        return Ok(None);
    }
    let Some(subnet) = read::<Subnet>(&cloud.vendor().root_client, &format!("/{id}")).await? else {
        return Ok(None);
    };
    if described_labels(&subnet.description).is_some() {
        let detail = format!(
            "Quorate created the subnet {id}, and deletes it with its cluster: remove it from \
             `regions.{region}` of provider {}",
            cloud.provider().name
        );
        return Err(ApiError::new(ErrorClass::Invalid, detail));
    }
    Ok(Some(ExistingSubnet {
        id: id.to_owned(),
        network: relative_link(&subnet.network).to_owned(),
        zone: None,
        cidr: subnet.ip_cidr_range,
    }))
}

/// Returns the link to the network of these subnets, or to Quorate's own network if there are none.
pub(super) fn network_of(
    cloud: &GoogleAdapter,
    region: &str,
    subnets: &[ExistingSubnet],
) -> String {
    let own = || {
        let (project, name) = (&cloud.vendor().project, network_name(cloud.owner(), region));
        format!("projects/{project}/global/networks/{name}")
    };
    subnets.first().map_or_else(own, |it| it.network.clone())
}

/// Fails if a region's firewall is not in the `desired` network, because its rules would have no effect.
pub(super) fn check_firewall_network(
    cloud: &GoogleAdapter,
    region: &str,
    actual: &str,
    desired: &str,
) -> Result<(), ApiError> {
    let actual = relative_link(actual);
    let is_own = |link: &str| is_own_network(cloud.owner(), region, link);
    if actual == desired || is_own(actual) && is_own(desired) {
        return Ok(());
    }
    let detail = format!(
        "the firewall of {region} is in the network {actual}, and cannot move to {desired}: restore \
         `regions.{region}.subnets` of provider {}, or add a second provider and move the node pools to it",
        cloud.provider().name
    );
    Err(ApiError::new(ErrorClass::Invalid, detail))
}
