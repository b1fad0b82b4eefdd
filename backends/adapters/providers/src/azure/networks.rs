//! Virtual networks: each has one subnet, over its whole range.

use super::arm::ArmObject;
use super::{AzureAdapter, groups, tags};
use crate::cloud::{ApiChange, CloudObject, DesiredObject};
use ipnet::Ipv4Net;
use quorate_model::call::ApiError;
use quorate_vendor_http::http::FieldError;
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of a network's only subnet.
pub(super) const SUBNET: &str = "machines";

/// Azure keeps five addresses of a subnet for itself, and has none smaller than this.
pub(super) const LONGEST_PREFIX: u8 = 29;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Network {
    address_space: Prefixes,
    subnets: Vec<Subnet>,
}

#[derive(Deserialize)]
struct Subnet {
    name: String,
    properties: Prefixes,
}

/// One range, or a list of them.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Prefixes {
    address_prefix: Option<String>,
    #[serde(default)]
    address_prefixes: Vec<String>,
}

impl Prefixes {
    fn first(self, network: &CloudObject) -> Result<String, FieldError> {
        let first = self
            .address_prefix
            .into_iter()
            .chain(self.address_prefixes)
            .next();
        first.ok_or_else(|| FieldError::missing("addressPrefixes").of(&network.name))
    }
}

pub(super) fn range(network: &CloudObject) -> Result<String, FieldError> {
    network
        .read::<ArmObject<Network>>()?
        .properties
        .address_space
        .first(network)
}

/// The range of the subnet. Without one no machine can be made.
pub(super) fn subnet_range(network: &CloudObject) -> Result<String, FieldError> {
    let mut subnets = network
        .read::<ArmObject<Network>>()?
        .properties
        .subnets
        .into_iter();
    match subnets.find(|subnet| subnet.name == SUBNET) {
        Some(ours) => ours.properties.first(network),
        None => Ok("no subnet".to_owned()),
    }
}

pub(super) async fn body(
    cloud: &AzureAdapter,
    wanted: DesiredObject<'_>,
    region: &str,
    cidr: Ipv4Net,
) -> Result<Value, ApiError> {
    let group = groups::ensure(cloud, wanted, region).await?;
    let name = wanted.name;
    Ok(json!({
        "id": format!("{group}/providers/microsoft.network/virtualnetworks/{name}"),
        "location": region,
        "tags": tags::write(wanted.labels),
        "properties": {
            "addressSpace": {"addressPrefixes": [cidr]},
            "subnets": [{"name": SUBNET, "properties": {"addressPrefix": cidr}}],
        },
    }))
}

/// What gives an existing network its subnet and its tags.
pub(super) fn changes(
    network: &CloudObject,
    wanted: DesiredObject<'_>,
    cidr: Ipv4Net,
) -> Result<Vec<ApiChange>, FieldError> {
    let mut changes = Vec::new();
    if subnet_range(network)? != cidr.to_string() {
        changes.push(ApiChange {
            method: Method::PUT,
            path: format!("{}/subnets/{SUBNET}", network.id),
            body: json!({"properties": {"addressPrefix": cidr}}),
        });
    }
    changes.extend(tags::change(network, wanted));
    Ok(changes)
}
