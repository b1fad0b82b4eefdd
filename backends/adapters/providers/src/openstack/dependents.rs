//! Lists and deletes dependent objects: those that belong to another object, or that are unfinished.
//!
//! A network needs a subnet and a router, a machine needs a port and a floating IP, and each takes its own request. A
//! dependent object has the labels of its region's network, without a fingerprint. It is either reused by the next
//! attempt or deleted with the network.

use super::OpenStackAdapter;
use super::ownership::LabeledObject;
use super::responses::Port;
use super::services::{Services, services};
use crate::cloud::{ApiCollection, CloudObject};
use quorate_model::call::ApiError;
use quorate_vendor_http::http::{ApiClient, typed_field, unless_missing};
use reqwest::Method;
use serde_json::{Value, json};

const FLOATING_IPS: ApiCollection = dependents_at("/floatingips");
const PORTS: ApiCollection = dependents_at("/ports");
const GROUPS: ApiCollection = dependents_at("/security-groups");
const ROUTERS: ApiCollection = dependents_at("/routers");
const NETWORKS: ApiCollection = dependents_at("/networks");
const KEY_PAIRS: ApiCollection = dependents_at("/os-keypairs");

/// The collections of dependent objects, in the order in which they can be deleted.
pub(super) const DEPENDENTS: &[ApiCollection] =
    &[FLOATING_IPS, PORTS, GROUPS, ROUTERS, NETWORKS, KEY_PAIRS];

/// The kinds that can exist without a network. All others are created after the network and deleted before it.
const WITHOUT_NETWORK: [ApiCollection; 3] = [GROUPS, ROUTERS, NETWORKS];

/// Returns the collection of the dependent objects at `path`. Stored IDs and messages call these objects "parts", which
/// also distinguishes them from the finished objects at the same path.
const fn dependents_at(path: &'static str) -> ApiCollection {
    ApiCollection::new(path, "parts", "part")
}

/// Lists one of [`DEPENDENTS`]. Unless `every_kind` is set, skips the kinds that cannot exist without a network.
pub(super) async fn list(
    cloud: &OpenStackAdapter,
    collection: &ApiCollection,
    every_kind: bool,
) -> Result<Vec<Value>, ApiError> {
    if !every_kind && !WITHOUT_NETWORK.contains(collection) {
        return Ok(Vec::new());
    }
    let Services {
        compute, network, ..
    } = services(cloud).await?;
    let found: Vec<Value> = if *collection == KEY_PAIRS {
        let wrapped: Vec<Value> = compute.list(collection.path, &[], "keypairs").await?;
        let pairs = wrapped.iter().map(|pair| typed_field(pair, "keypair"));
        pairs.collect::<Result<_, _>>()?
    } else {
        let list_field = collection.path.trim_start_matches('/').replace('-', "_");
        network.list(collection.path, &[], &list_field).await?
    };
    let mut dependents = Vec::new();
    for mut body in found {
        let object = LabeledObject::read(&body);
        if object.is_dependent() {
            // The shared adapter requires a name, and floating IPs have none.
            if object.name.is_none() {
                body["name"] = typed_field(&body, "id")?;
            }
            dependents.push(body);
        }
    }
    Ok(dependents)
}

/// Deletes an object of one of [`DEPENDENTS`]. A router is first detached from its subnets.
pub(super) async fn delete(
    cloud: &OpenStackAdapter,
    collection: &ApiCollection,
    object: &CloudObject,
) -> Result<Value, ApiError> {
    let Services {
        compute, network, ..
    } = services(cloud).await?;
    if *collection == ROUTERS {
        let query = [("device_id", object.id.as_str())];
        let ports: Vec<Port> = network.list("/ports", &query, "ports").await?;
        let detach_path = format!("/routers/{}/remove_router_interface", object.id);
        for port in ports.iter().filter(|port| port.is_router_interface()) {
            let body = json!({"port_id": port.id});
            unless_missing(network.change(Method::PUT, &detach_path, Some(&body)).await)?;
        }
    }
    let (api, key) = match *collection {
        KEY_PAIRS => (compute, &object.name),
        _ => (network, &object.id),
    };
    let path = format!("{}/{key}", collection.path);
    api.change(Method::DELETE, &path, None).await
}

/// Deletes an object. It is not an error if the object does not exist.
pub(super) async fn delete_if_exists(api: &ApiClient, path: &str) -> Result<(), ApiError> {
    let deleted = unless_missing(api.change(Method::DELETE, path, None).await);
    deleted.map(drop)
}
