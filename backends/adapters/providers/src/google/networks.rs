//! A region's network: a VPC network with one subnet, both with the same name.
//!
//! The subnet is the main part, because it is created last: its description has the labels of the call. A firewall also
//! needs the VPC network, so whichever comes first creates it. A VPC network without a subnet counts as one of the
//! region's `REGION_EXTRAS`, and is deleted with them.

use super::GoogleAdapter;
use super::names::{described_labels, last_part, path_of, restore_name, vendor_name};
use super::requests::{self, NewObject, client_for, list_everywhere, read, wait_for_operation};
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

/// Our VPC networks without a subnet, and the rules of unfinished firewalls.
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
    /// `None` for an IPv6-only subnet.
    pub(super) ip_cidr_range: Option<String>,
    self_link: String,
}

/// The name of the VPC network of a region and of its subnet.
pub(super) fn network_name(owner: &Owner, region: &str) -> String {
    vendor_name(&labels::object_name(&labels::network_id(owner, region)))
}

/// Returns whether a link refers to the VPC network that Quorate creates for a region.
pub(super) fn is_own_network(owner: &Owner, region: &str, link: &str) -> bool {
    last_part(link) == network_name(owner, region)
}

/// Lists all networks. Ours are represented by their subnets, and others only by their ID and name.
pub(super) async fn networks(
    cloud: &GoogleAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (vpcs, subnets): (Vec<Vpc>, Vec<Subnet>) = tokio::try_join!(
        list(cloud.api(), UNFINISHED.path, query, "items"),
        list_everywhere(cloud, "subnetworks", query),
    )?;
    let to_object = |vpc: &Vpc| {
        let is_its_subnet =
            |subnet: &&Subnet| subnet.name == vpc.name && last_part(&subnet.network) == vpc.name;
        match subnets.iter().find(is_its_subnet) {
            Some(subnet) => Some(subnet_as_network(subnet)),
            None if described_labels(&vpc.description).is_some() => None,
            None => Some(json!({"id": vpc.id, "name": vpc.name})),
        }
    };
    Ok(vpcs.iter().filter_map(to_object).collect())
}

/// Returns the encoded labels for the parts of a region's network.
fn encoded_labels(owner: &Owner, region: &str) -> String {
    let labels = labels::network_part_labels(owner, region, IdempotencyKey(0));
    labels::encode_word(&labels.to_map())
}

/// Converts a subnet to the network object that the rest of Quorate sees.
fn subnet_as_network(subnet: &Subnet) -> Value {
    let label_map = described_labels(&subnet.description).unwrap_or_default();
    let mut object = json!(subnet);
    object["name"] = json!(restore_name(&subnet.name, &label_map));
    object["network"] = json!(last_part(&subnet.network));
    object["region"] = json!(last_part(&subnet.region));
    object
}

/// Returns the body for [`create_network`].
pub(super) fn network_body(desired: DesiredObject<'_>, region: &str, cidr: Ipv4Net) -> Value {
    json!({
        "region": region,
        "key": desired.labels.get(labels::KEY),
        "subnet": {
            "name": vendor_name(desired.name),
            "description": labels::encode_word(desired.labels),
            "ipCidrRange": cidr,
        },
    })
}

/// Creates the VPC network and its subnet, or whichever is missing.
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
    let created = typed(&requests::create(cloud, new).await?);
    Ok(subnet_as_network(
        &created.map_err(FieldError::after_change)?,
    ))
}

/// Creates a region's VPC network if it is missing, and returns its name.
pub(super) async fn ensure_vpc(cloud: &GoogleAdapter, region: &str) -> Result<String, ApiError> {
    let owner = cloud.owner();
    let name = network_name(owner, region);
    let encoded = encoded_labels(owner, region);
    let body = json!({"name": name, "description": encoded, "autoCreateSubnetworks": false});
    let new = NewObject {
        collection: UNFINISHED.path,
        name: &name,
        body: &body,
        // Calls for the network and for the firewall wait for the same operation.
        key: &encoded,
    };
    let created = match requests::create(cloud, new).await {
        Err(error) if error.class == ErrorClass::Exists => {
            let path = format!("{}/{name}", UNFINISHED.path);
            read(cloud.api(), &path).await?.ok_or(error)?
        }
        created => created?,
    };
    let ownership = described_labels(&typed::<Vpc>(&created)?.description)
        .and_then(|label_map| OwnershipLabels::from_map(&label_map));
    if ownership.is_some_and(|ownership| ownership.owner == *owner) {
        Ok(name)
    } else {
        let detail = format!("the name {name} is taken by a VPC network of another owner");
        Err(ApiError::new(ErrorClass::Exists, detail))
    }
}

/// Deletes the subnet and then the VPC network, which can only be deleted without subnets.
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

/// Deletes one object and waits for the operation, so that later deletions can proceed. A missing object is not an
/// error.
pub(super) async fn delete_part(cloud: &GoogleAdapter, path: &str) -> Result<Value, ApiError> {
    let deleted = client_for(cloud, path)
        .change(Method::DELETE, path, None)
        .await;
    if let Some(operation) = unless_missing(deleted)? {
        wait_for_operation(cloud, &operation).await?;
    }
    Ok(Value::Null)
}

/// Returns the fingerprint of a network's spec. A network's description cannot be changed, so the fingerprint is
/// computed from its region and range.
pub(super) fn fingerprint(network: &Value) -> Option<u64> {
    let spec = ResourceSpec::Network {
        region: network["region"].as_str()?.to_owned(),
        cidr: network["ipCidrRange"].as_str()?.parse().ok()?,
    };
    Some(spec.fingerprint())
}
