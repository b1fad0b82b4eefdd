//! A region's network: a VPC network with one subnet, both of the same name.
//!
//! The subnet is the main part, because it is made last: its description has the labels of the call.
//! A firewall needs the VPC network, too, so whichever comes first creates it. One without a subnet is
//! an extra of its region, and is deleted with it.

use super::GoogleAdapter;
use super::firewalls::unfinished_rules;
use super::names::{described_labels, known_name, last_part, path_of, vendor_name};
use super::requests::{self, NewObject, finish, list, list_everywhere, read};
use crate::Owner;
use crate::cloud::{ApiCollection, ApiObject, DesiredObject};
use crate::http::unless_missing;
use crate::labels::{self, OwnershipLabels};
use ipnet::Ipv4Net;
use quorate_engine::resource::ResourceSpec;
use quorate_engine::seam::{ApiError, ErrorClass, IdempotencyKey};
use reqwest::Method;
use serde_json::{Value, json};

/// VPC networks of ours without a subnet, and rules of unfinished firewalls.
pub(super) const UNFINISHED: ApiCollection =
    ApiCollection::new("/global/networks", "networks", "VPC network");

/// The name of the VPC network of a region and of its subnet.
pub(super) fn network_name(owner: &Owner, region: &str) -> String {
    vendor_name(&labels::object_name(&labels::network_id(owner, region)))
}

/// All networks: ours with their subnets, those of others as they are.
pub(super) async fn networks(
    cloud: &GoogleAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (whole, subnets) = tokio::try_join!(
        list(cloud.api(), UNFINISHED.path, query, "items"),
        list_everywhere(cloud, "subnetworks", query),
    )?;
    let one = |vpc: &Value| {
        let mut subnets = subnets.iter();
        let subnet = subnets.find(|subnet| {
            subnet["name"] == vpc["name"]
                && Some(last_part(&subnet["network"])) == vpc["name"].as_str()
        });
        match subnet {
            Some(subnet) => Some(shown(subnet)),
            None if described_labels(vpc).is_some() => None,
            None => Some(json!({"id": vpc["id"], "name": vpc["name"]})),
        }
    };
    Ok(whole.iter().filter_map(one).collect())
}

/// What is there of ours without being whole: VPC networks without a subnet, and rules of firewalls. Each
/// has the labels of the network with which it is deleted.
pub(super) async fn unfinished(
    cloud: &GoogleAdapter,
    query: &[(String, String)],
) -> Result<Vec<Value>, ApiError> {
    let (rules, whole) = tokio::try_join!(
        unfinished_rules(cloud),
        list(cloud.api(), UNFINISHED.path, query, "items"),
    )?;
    let rules = rules.into_iter().filter_map(|mut rule| {
        let labels = OwnershipLabels::from_map(&described_labels(&rule)?)?;
        let region = labels::region_of(&labels.id);
        rule["description"] = json!(network_word(&labels.owner, region));
        rule["network"] = json!(last_part(&rule["network"]));
        Some(rule)
    });
    let networks = whole.into_iter().filter_map(|mut vpc| {
        described_labels(&vpc)?;
        let subnets = vpc["subnetworks"].as_array();
        if subnets.is_some_and(|subnets| !subnets.is_empty()) {
            return None;
        }
        vpc["network"] = vpc["name"].clone();
        Some(vpc)
    });
    Ok(rules.chain(networks).collect())
}

/// The labels of a region's network on its parts.
fn network_word(owner: &Owner, region: &str) -> String {
    let labels = labels::part_of_network(owner, region, IdempotencyKey(0));
    labels::encode_word(&labels.to_map())
}

/// A subnet as the network that it is for the rest of the program.
fn shown(subnet: &Value) -> Value {
    let label_map = described_labels(subnet).unwrap_or_default();
    let name = subnet["name"].as_str().unwrap_or_default();
    json!({
        "id": subnet["id"],
        "name": known_name(name, &label_map),
        "network": last_part(&subnet["network"]),
        "description": subnet["description"],
        "region": last_part(&subnet["region"]),
        "ipCidrRange": subnet["ipCidrRange"],
        "selfLink": subnet["selfLink"],
    })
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
    Ok(shown(&requests::create(cloud, new).await?))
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
    let there = described_labels(&made).and_then(|label_map| OwnershipLabels::from_map(&label_map));
    match there.is_some_and(|there| there.owner == *owner) {
        true => Ok(name),
        false => {
            let detail = format!("the name {name} is taken by a VPC network of another owner");
            Err(ApiError::new(ErrorClass::Exists, detail))
        }
    }
}

/// Deletes the subnet, and then the VPC network, which must not have any.
pub(super) async fn delete_network(
    cloud: &GoogleAdapter,
    network: &ApiObject,
) -> Result<Value, ApiError> {
    delete_part(cloud, path_of(&network.body["selfLink"])).await?;
    let vpc = network.text("/network").unwrap_or_default();
    delete_part(cloud, &format!("{}/{vpc}", UNFINISHED.path)).await
}

/// Deletes one object, and waits until others can do without it. A missing one counts as deleted.
pub(super) async fn delete_part(cloud: &GoogleAdapter, path: &str) -> Result<Value, ApiError> {
    let deleted = cloud.api().change(Method::DELETE, path, None).await;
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
