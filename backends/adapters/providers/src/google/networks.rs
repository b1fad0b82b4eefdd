//! A region's network: a VPC network with one subnet, both of the same name.
//!
//! The subnet is the main part, because it is made last: its description has the labels of the call.
//! A firewall needs the VPC network, too, so whichever comes first creates it. One without a subnet is
//! an extra of its region, and is deleted with it.

use super::GoogleAdapter;
use super::names::{described_labels, known_name, last_part, path_of, vendor_name};
use super::requests::{self, NewObject, client_for, finish, list_everywhere, read};
use crate::cloud::{ApiCollection, CloudObject, DesiredObject};
use ipnet::Ipv4Net;
use quorate_adapter_contract::Owner;
use quorate_adapter_contract::labels::{self, OwnershipLabels};
use quorate_model::call::{ApiError, ErrorClass, IdempotencyKey};
use quorate_model::resource::ResourceSpec;
use quorate_vendor_http::google::list;
use quorate_vendor_http::http::{FieldError, typed, unless_missing};
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// VPC networks of ours without a subnet, and rules of unfinished firewalls.
pub(super) const UNFINISHED: ApiCollection =
    ApiCollection::new("/global/networks", "networks", "VPC network");

#[derive(Deserialize)]
pub(super) struct Vpc {
    pub(super) id: Value,
    pub(super) name: String,
    #[serde(default)]
    pub(super) description: String,
    #[serde(default)]
    pub(super) subnetworks: Vec<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Subnet {
    id: Value,
    name: String,
    #[serde(default)]
    description: String,
    network: String,
    region: String,
    /// One that has only IPv6 lacks it.
    pub(super) ip_cidr_range: Option<String>,
    self_link: String,
}

/// The name of the VPC network of a region and of its subnet.
pub(super) fn network_name(owner: &Owner, region: &str) -> String {
    vendor_name(&labels::object_name(&labels::network_id(owner, region)))
}

/// Returns whether a link leads to the VPC network that Quorate creates for a region.
pub(super) fn is_own_network(owner: &Owner, region: &str, link: &str) -> bool {
    last_part(link) == network_name(owner, region)
}

/// All networks: ours with their subnets, those of others as they are.
pub(super) async fn networks(
    cloud: &GoogleAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (whole, subnets): (Vec<Vpc>, Vec<Subnet>) = tokio::try_join!(
        list(cloud.api(), UNFINISHED.path, query, "items"),
        list_everywhere(cloud, "subnetworks", query),
    )?;
    let one = |vpc: &Vpc| {
        let is_its =
            |subnet: &&Subnet| subnet.name == vpc.name && last_part(&subnet.network) == vpc.name;
        match subnets.iter().find(is_its) {
            Some(subnet) => Some(shown(subnet)),
            None if described_labels(&vpc.description).is_some() => None,
            None => Some(json!({"id": vpc.id, "name": vpc.name})),
        }
    };
    Ok(whole.iter().filter_map(one).collect())
}

/// The labels of a region's network on its parts.
fn network_word(owner: &Owner, region: &str) -> String {
    let labels = labels::part_of_network(owner, region, IdempotencyKey(0));
    labels::encode_word(&labels.to_map())
}

/// A subnet as the network that it is for the rest of the program.
fn shown(subnet: &Subnet) -> Value {
    let label_map = described_labels(&subnet.description).unwrap_or_default();
    let mut shown = json!(subnet);
    shown["name"] = json!(known_name(&subnet.name, &label_map));
    shown["network"] = json!(last_part(&subnet.network));
    shown["region"] = json!(last_part(&subnet.region));
    shown
}

/// What [`create_network`] reads.
pub(super) fn network_body(wanted: DesiredObject<'_>, region: &str, cidr: Ipv4Net) -> Value {
    json!({
        "region": region,
        "key": wanted.labels.get(labels::KEY),
        "subnet": {
            "name": vendor_name(wanted.name),
            "description": labels::encode_word(wanted.labels),
            "ipCidrRange": cidr,
        },
    })
}

/// Creates the VPC network and its subnet, or what is missing of them.
pub(super) async fn create_network(cloud: &GoogleAdapter, body: &Value) -> Result<Value, ApiError> {
    let region = body["region"].as_str().unwrap_or_default();
    let name = ensure_vpc(cloud, region).await?;
    let mut subnet = body["subnet"].clone();
    subnet["network"] = json!(format!("global/networks/{name}"));
    let new = NewObject {
        collection: &format!("/regions/{region}/subnetworks"),
        name: &name,
        body: &subnet,
        key: body["key"].as_str().unwrap_or_default(),
    };
    let made = typed(&requests::create(cloud, new).await?);
    Ok(shown(&made.map_err(FieldError::after_change)?))
}

/// The name of the VPC network of a region, which exists afterwards.
pub(super) async fn ensure_vpc(cloud: &GoogleAdapter, region: &str) -> Result<String, ApiError> {
    let owner = cloud.owner();
    let name = network_name(owner, region);
    let word = network_word(owner, region);
    let body = json!({"name": name, "description": word, "autoCreateSubnetworks": false});
    let new = NewObject {
        collection: UNFINISHED.path,
        name: &name,
        body: &body,
        // Calls for the network and for the firewall wait for the same operation.
        key: &word,
    };
    let made = match requests::create(cloud, new).await {
        Err(error) if error.class == ErrorClass::Exists => {
            let path = format!("{}/{name}", UNFINISHED.path);
            read(cloud.api(), &path).await?.ok_or(error)?
        }
        made => made?,
    };
    let there = described_labels(&typed::<Vpc>(&made)?.description)
        .and_then(|label_map| OwnershipLabels::from_map(&label_map));
    if there.is_some_and(|there| there.owner == *owner) {
        Ok(name)
    } else {
        let detail = format!("the name {name} is taken by a VPC network of another owner");
        Err(ApiError::new(ErrorClass::Exists, detail))
    }
}

/// Deletes the subnet, and then the VPC network, which must not have any.
pub(super) async fn delete_network(
    cloud: &GoogleAdapter,
    network: &CloudObject,
) -> Result<Value, ApiError> {
    let Subnet {
        network: vpc,
        self_link,
        ..
    } = network.read()?;
    delete_part(cloud, path_of(&self_link)).await?;
    delete_part(cloud, &format!("{}/{vpc}", UNFINISHED.path)).await
}

/// Deletes one object, and waits until others can do without it. A missing one counts as deleted.
pub(super) async fn delete_part(cloud: &GoogleAdapter, path: &str) -> Result<Value, ApiError> {
    let deleted = client_for(cloud, path)
        .change(Method::DELETE, path, None)
        .await;
    if let Some(operation) = unless_missing(deleted)? {
        finish(cloud, &operation).await?;
    }
    Ok(Value::Null)
}

/// The fingerprint of a network's spec. No description of a network can be changed, so it is calculated
/// from what the network is.
pub(super) fn fingerprint(network: &Value) -> Option<u64> {
    let spec = ResourceSpec::Network {
        region: network["region"].as_str()?.to_owned(),
        cidr: network["ipCidrRange"].as_str()?.parse().ok()?,
    };
    Some(spec.fingerprint())
}
