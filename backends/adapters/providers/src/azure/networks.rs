//! Virtual networks. Each has one subnet, which covers its whole range.

use super::arm::ArmObject;
use super::{AzureAdapter, groups, subnet_group, tags};
use crate::cloud::{ApiChange, CloudObject, DesiredObject};
use ipnet::Ipv4Net;
use quorate_model::call::ApiError;
use quorate_vendor_http::http::FieldError;
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of a network's only subnet.
pub(super) const SUBNET: &str = "machines";

/// Azure reserves five addresses of each subnet, and allows no smaller subnet than this.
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

/// The address ranges of a network or subnet, which Azure writes either as one range or as a list.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Prefixes {
    address_prefix: Option<String>,
    #[serde(default)]
    address_prefixes: Vec<String>,
}

impl Prefixes {
    pub(super) fn all(self) -> impl Iterator<Item = String> {
        self.address_prefix.into_iter().chain(self.address_prefixes)
    }

    fn first(self, network: &CloudObject) -> Result<String, FieldError> {
        let first = self.all().next();
        first.ok_or_else(|| FieldError::missing("addressPrefixes").within(&network.name))
    }
}

pub(super) fn range(network: &CloudObject) -> Result<String, FieldError> {
    network
        .read::<ArmObject<Network>>()?
        .properties
        .address_space
        .first(network)
}

/// Returns the range of the network's subnet, or `no subnet` if it is missing; then no machine can be created.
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

fn subnet_properties(network_id: &str, cidr: Ipv4Net) -> Value {
    json!({"addressPrefix": cidr, "networkSecurityGroup": {"id": subnet_group::id(network_id)}})
}

/// Returns the request body for a new network with this ID.
pub(super) fn request(id: &str, desired: DesiredObject<'_>, region: &str, cidr: Ipv4Net) -> Value {
    json!({
        "id": id,
        "location": region,
        "tags": tags::write(desired.labels),
        "properties": {
            "addressSpace": {"addressPrefixes": [cidr]},
            "subnets": [{"name": SUBNET, "properties": subnet_properties(id, cidr)}],
        },
    })
}

pub(super) async fn body(
    cloud: &AzureAdapter,
    desired: DesiredObject<'_>,
    region: &str,
    cidr: Ipv4Net,
) -> Result<Value, ApiError> {
    let group = groups::ensure(cloud, desired, region).await?;
    let name = desired.name;
    let id = format!("{group}/providers/microsoft.network/virtualnetworks/{name}");
    subnet_group::ensure(cloud, &id, region).await?;
    Ok(request(&id, desired, region, cidr))
}

/// Returns the changes that give an existing network its subnet and its tags.
pub(super) async fn changes(
    cloud: &AzureAdapter,
    network: &CloudObject,
    desired: DesiredObject<'_>,
    region: &str,
    cidr: Ipv4Net,
) -> Result<Vec<ApiChange>, ApiError> {
    let mut changes = Vec::new();
    if subnet_range(network)? != cidr.to_string() {
        subnet_group::ensure(cloud, &network.id, region).await?;
        let path = format!("{}/subnets/{SUBNET}", network.id);
        let body = json!({"properties": subnet_properties(&network.id, cidr)});
        changes.push(ApiChange::put(path, body));
    }
    changes.extend(tags::change(network, desired));
    Ok(changes)
}
