//! Ports and floating addresses of machines, which are created before a server and deleted with it.

use super::OpenStackAdapter;
use super::networks::PublicNetwork;
use super::parts::{delete_if_there, is_ours, is_part, made, step};
use super::services::{Services, services};
use crate::http::{Identified, or_empty, typed_field};
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

/// Behind a server's name, the name of its port in the private network.
pub(super) const PORT: &str = "-port";

/// The same for a port in the public network.
pub(super) const PUBLIC_PORT: &str = "-public";

#[derive(Deserialize)]
pub(super) struct Port {
    pub(super) id: String,
    #[serde(deserialize_with = "or_empty")]
    description: String,
    network_id: String,
    device_owner: String,
    pub(super) security_groups: Vec<String>,
}

impl Port {
    /// Whether it connects a router with a network. Routers of some clouds are distributed or have a standby.
    pub(super) fn is_interface(&self) -> bool {
        self.device_owner.starts_with("network:") && self.device_owner.contains("interface")
    }
}

/// The id of the port with this name. A new one comes after the key pair, which the server needs, too.
pub(super) async fn port(
    cloud: &OpenStackAdapter,
    body: &Value,
    name: &str,
    network: &Value,
) -> Result<String, ApiError> {
    let Services {
        network: api,
        compute,
        ..
    } = services(cloud).await?;
    let query = [("name", name)];
    let found: Vec<Port> = api.list("/ports", &query, "ports").await?;
    let groups = &body["groups"];
    let mut ours = found
        .into_iter()
        .filter(|port| body["part"] == port.description && *network == port.network_id);
    if let Some(port) = ours.next() {
        if json!(port.security_groups) != *groups {
            let wanted = json!({"port": {"security_groups": groups}});
            let path = format!("/ports/{}", port.id);
            step(api.change(Method::PUT, &path, Some(&wanted)).await)?;
        }
        return Ok(port.id);
    }
    if let Some(key) = &cloud.vendor().ssh_key {
        let pair = json!({"name": body["server"]["key_name"], "public_key": key});
        let pair = json!({ "keypair": pair });
        let made = compute
            .change(Method::POST, "/os-keypairs", Some(&pair))
            .await;
        match step(made) {
            // All machines of the region share it.
            Err(error) if error.class == ErrorClass::Exists => {}
            outcome => drop(outcome?),
        }
    }
    let wanted = json!({"port": {
        "name": name,
        "description": body["part"],
        "network_id": network,
        "security_groups": groups,
    }});
    let answer = api.change(Method::POST, "/ports", Some(&wanted)).await;
    Ok(made::<Identified>(answer, "port")?.id)
}

pub(super) async fn floating_address(
    cloud: &OpenStackAdapter,
    body: &Value,
    port: &str,
    public: &PublicNetwork,
) -> Result<(), ApiError> {
    let Services { network: api, .. } = services(cloud).await?;
    let query = [("port_id", port)];
    let found: Vec<Value> = api.list("/floatingips", &query, "floatingips").await?;
    if found.is_empty() {
        let wanted = json!({"floatingip": {
            "description": body["part"],
            "floating_network_id": public.id,
            "port_id": port,
        }});
        let made = api
            .change(Method::POST, "/floatingips", Some(&wanted))
            .await;
        step(made)?;
    }
    Ok(())
}

/// The ids of a machine's ports, whose floating addresses are deleted. By its name: a server that has found
/// no host has no ports.
pub(super) async fn ports_without_addresses(
    cloud: &OpenStackAdapter,
    machine: &str,
) -> Result<Vec<String>, ApiError> {
    let Services { network, .. } = services(cloud).await?;
    let names = [PORT, PUBLIC_PORT].map(|end| format!("{machine}{end}"));
    let query = names.each_ref().map(|name| ("name", name.as_str()));
    let ports = our_parts(cloud, "/ports", &query).await?;
    for port in &ports {
        let query = [("port_id", port.as_str())];
        for address in our_parts(cloud, "/floatingips", &query).await? {
            delete_if_there(network, &format!("/floatingips/{address}")).await?;
        }
    }
    Ok(ports)
}

pub(super) async fn delete_ports(
    cloud: &OpenStackAdapter,
    ports: &[String],
) -> Result<(), ApiError> {
    let Services { network, .. } = services(cloud).await?;
    for port in ports {
        delete_if_there(network, &format!("/ports/{port}")).await?;
    }
    Ok(())
}

/// The ids of this cluster's parts that match a query.
async fn our_parts(
    cloud: &OpenStackAdapter,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Vec<String>, ApiError> {
    let Services { network, .. } = services(cloud).await?;
    let many = path.trim_start_matches('/');
    let found: Vec<Value> = network.list(path, query, many).await?;
    let ours = found
        .iter()
        .filter(|part| is_part(part) && is_ours(cloud, part));
    let ids = ours.map(|part| typed_field(part, "id"));
    Ok(ids.collect::<Result<_, _>>()?)
}
