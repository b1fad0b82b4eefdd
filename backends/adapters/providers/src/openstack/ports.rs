//! The ports and floating IPs of machines, which are created before a server and deleted with it.

use super::OpenStackAdapter;
use super::creation::{create_dependent, retry_if_unknown};
use super::dependents::delete_if_exists;
use super::networks::PublicNetwork;
use super::ownership::LabeledObject;
use super::responses::Port;
use super::services::{Services, services};
use crate::cloud::ApiCollection;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{Identified, typed_field};
use reqwest::Method;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Appended to a server's name to name its port in the private network.
pub(super) const PORT_SUFFIX: &str = "-port";

/// Appended to a server's name to name its port in the public network.
pub(super) const PUBLIC_PORT_SUFFIX: &str = "-public";

const PORTS: ApiCollection = ApiCollection::new("/ports", "ports", "port");

/// The settings of the objects that are created before a server.
#[derive(Serialize, Deserialize)]
pub(super) struct ServerDependents {
    pub(super) description: String,
    /// The IDs of the security groups of the server's ports.
    pub(super) groups: Vec<String>,
    /// The name of the server's key pair.
    pub(super) key_name: Option<String>,
}

/// Finds or creates a port, and returns its ID. Before creating the port, it creates the server's key pair.
pub(super) async fn ensure_port(
    cloud: &OpenStackAdapter,
    settings: &ServerDependents,
    name: &str,
    network_id: &str,
) -> Result<String, ApiError> {
    let Services {
        network: api,
        compute,
        ..
    } = services(cloud).await?;
    let query = [("name", name)];
    let found: Vec<Port> = api.list("/ports", &query, "ports").await?;
    let groups = &settings.groups;
    let mut ours = found
        .into_iter()
        .filter(|port| settings.description == port.description && network_id == port.network_id);
    if let Some(port) = ours.next() {
        if port.security_groups != *groups {
            let body = json!({"port": {"security_groups": groups}});
            let path = format!("/ports/{}", port.id);
            retry_if_unknown(api.change(Method::PUT, &path, Some(&body)).await)?;
        }
        return Ok(port.id);
    }
    if let Some(key) = &cloud.vendor().ssh_key {
        let pair = json!({"name": settings.key_name, "public_key": key});
        let pair = json!({ "keypair": pair });
        let created = compute
            .change(Method::POST, "/os-keypairs", Some(&pair))
            .await;
        match retry_if_unknown(created) {
            // All machines of the region share the key pair.
            Err(error) if error.class == ErrorClass::Exists => {}
            outcome => drop(outcome?),
        }
    }
    let body = json!({
        "name": name,
        "description": settings.description,
        "network_id": network_id,
        "security_groups": groups,
    });
    let port: Identified = create_dependent(api, &PORTS, body).await?;
    Ok(port.id)
}

pub(super) async fn ensure_floating_address(
    cloud: &OpenStackAdapter,
    settings: &ServerDependents,
    port_id: &str,
    public: &PublicNetwork,
) -> Result<(), ApiError> {
    let Services { network: api, .. } = services(cloud).await?;
    let query = [("port_id", port_id)];
    let found: Vec<IgnoredAny> = api.list("/floatingips", &query, "floatingips").await?;
    if found.is_empty() {
        let body = json!({"floatingip": {
            "description": settings.description,
            "floating_network_id": public.id,
            "port_id": port_id,
        }});
        let created = api.change(Method::POST, "/floatingips", Some(&body)).await;
        retry_if_unknown(created)?;
    }
    Ok(())
}

/// Deletes the floating IPs of a machine's ports, and returns the IDs of those ports. The ports are found by name,
/// because none is attached to a server that could not be scheduled.
pub(super) async fn delete_floating_addresses(
    cloud: &OpenStackAdapter,
    server_name: &str,
) -> Result<Vec<String>, ApiError> {
    let Services { network, .. } = services(cloud).await?;
    let names = [PORT_SUFFIX, PUBLIC_PORT_SUFFIX].map(|suffix| format!("{server_name}{suffix}"));
    let query = names.each_ref().map(|name| ("name", name.as_str()));
    let ports = our_dependents(cloud, "/ports", &query).await?;
    for port in &ports {
        let query = [("port_id", port.as_str())];
        for address in our_dependents(cloud, "/floatingips", &query).await? {
            delete_if_exists(network, &format!("/floatingips/{address}")).await?;
        }
    }
    Ok(ports)
}

pub(super) async fn delete_ports(
    cloud: &OpenStackAdapter,
    port_ids: &[String],
) -> Result<(), ApiError> {
    let Services { network, .. } = services(cloud).await?;
    for port in port_ids {
        delete_if_exists(network, &format!("/ports/{port}")).await?;
    }
    Ok(())
}

/// Returns the IDs of this cluster's dependent objects that match a query.
async fn our_dependents(
    cloud: &OpenStackAdapter,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Vec<String>, ApiError> {
    let Services { network, .. } = services(cloud).await?;
    let list_field = path.trim_start_matches('/');
    let found: Vec<Value> = network.list(path, query, list_field).await?;
    let ours = found.iter().filter(|body| {
        let object = LabeledObject::read(body);
        object.is_dependent() && object.labels_from(cloud.owner()).is_some()
    });
    let ids = ours.map(|body| typed_field(body, "id"));
    Ok(ids.collect::<Result<_, _>>()?)
}
