//! Lists and deletes dependent objects: those that belong to another object, or that are unfinished.
//!
//! A network needs a subnet and a router, a machine needs a port and a floating address, and each takes its own request.
//! A dependent object has the labels of its region's network without a fingerprint. The next attempt continues with it,
//! or it is deleted with the network.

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

/// The dependent objects of each kind, in the order in which they can be deleted.
pub(super) const DEPENDENTS: &[ApiCollection] =
    &[FLOATING_IPS, PORTS, GROUPS, ROUTERS, NETWORKS, KEY_PAIRS];

/// What can be left without a network. All else is created after it, and deleted before it.
const WITHOUT_NETWORK: [ApiCollection; 3] = [GROUPS, ROUTERS, NETWORKS];

/// Stored ids and messages call these objects "parts". That also tells them from finished objects at the same path.
const fn dependents_at(path: &'static str) -> ApiCollection {
    ApiCollection::new(path, "parts", "part")
}

/// Lists one of [`DEPENDENTS`]. Unless `every_kind` is set, it skips kinds that cannot be left without a network.
pub(super) async fn list(
    cloud: &OpenStackAdapter,
    of: &ApiCollection,
    every_kind: bool,
) -> Result<Vec<Value>, ApiError> {
    if !every_kind && !WITHOUT_NETWORK.contains(of) {
        return Ok(Vec::new());
    }
    let Services {
        compute, network, ..
    } = services(cloud).await?;
    let found: Vec<Value> = if *of == KEY_PAIRS {
        let wrapped: Vec<Value> = compute.list(of.path, &[], "keypairs").await?;
        let pairs = wrapped.iter().map(|pair| typed_field(pair, "keypair"));
        pairs.collect::<Result<_, _>>()?
    } else {
        let many = of.path.trim_start_matches('/').replace('-', "_");
        network.list(of.path, &[], &many).await?
    };
    let mut dependents = Vec::new();
    for mut body in found {
        let object = LabeledObject::read(&body);
        if object.is_dependent() {
            // The shared adapter requires a name, and floating addresses have none.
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
    of: &ApiCollection,
    object: &CloudObject,
) -> Result<Value, ApiError> {
    let Services {
        compute, network, ..
    } = services(cloud).await?;
    if *of == ROUTERS {
        let query = [("device_id", object.id.as_str())];
        let ports: Vec<Port> = network.list("/ports", &query, "ports").await?;
        let detach = format!("/routers/{}/remove_router_interface", object.id);
        for port in ports.iter().filter(|port| port.is_interface()) {
            let body = json!({"port_id": port.id});
            unless_missing(network.change(Method::PUT, &detach, Some(&body)).await)?;
        }
    }
    let (api, key) = match *of {
        KEY_PAIRS => (compute, &object.name),
        _ => (network, &object.id),
    };
    let path = format!("{}/{key}", of.path);
    api.change(Method::DELETE, &path, None).await
}

/// Deletes one object. A missing one is as good.
pub(super) async fn delete_if_there(api: &ApiClient, path: &str) -> Result<(), ApiError> {
    let deleted = unless_missing(api.change(Method::DELETE, path, None).await);
    deleted.map(drop)
}
