//! Private networks with a subnet and a router, and the public network that gives addresses.
//!
//! The description of a network has its address range after the labels, so that a list shows it
//! without the subnets.

use super::OpenStackAdapter;
use super::parts::{begun, is_uuid, made, part_description, step};
use super::ports::Port;
use super::services::{Services, services};
use crate::cloud::{ApiObject, DesiredObject};
use crate::http::{FieldError, Identified, typed, typed_field};
use crate::labels;
use ipnet::Ipv4Net;
use quorate_model::call::{ApiError, ErrorClass};
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize)]
struct Network {
    id: String,
    name: String,
    subnets: Vec<String>,
    /// These two come with extensions of Neutron.
    is_default: Option<bool>,
    #[serde(rename = "router:external")]
    is_external: Option<bool>,
}

/// The network with public addresses.
#[derive(Debug, Clone)]
pub(super) struct PublicNetwork {
    pub(super) id: String,
    /// Machines get an address of the network itself, on an interface of their own. Otherwise their
    /// router translates a floating address.
    pub(super) direct: bool,
}

/// Finds the network that the account names, or the only external one. It is read once.
pub(super) async fn public_network(cloud: &OpenStackAdapter) -> Result<&PublicNetwork, ApiError> {
    let read = || async {
        let Services { network, .. } = services(cloud).await?;
        let account = &cloud.vendor().account;
        let query = match account.get("external_network") {
            Some(id) if is_uuid(id) => ("id", id),
            Some(name) => ("name", name),
            None => ("router:external", "true"),
        };
        let found: Vec<Network> = network.list("/networks", &[query], "networks").await?;
        let default = found
            .iter()
            .find(|network| network.is_default == Some(true));
        let chosen = match found.as_slice() {
            [only] => Some(only),
            _ => default,
        };
        let network = chosen.ok_or_else(|| {
            let names = found.iter().map(|network| network.name.as_str());
            let names = names.collect::<Vec<_>>().join(", ");
            let detail = format!(
                "OpenStack: cannot determine which network has public addresses. Found: {names}. \
                 Select one with `routes_externally` in clouds.yaml or, if the login uses no \
                 clouds.yaml, in OS_EXTERNAL_NETWORK"
            );
            ApiError::new(ErrorClass::Invalid, detail)
        })?;
        Ok::<_, ApiError>(PublicNetwork {
            id: network.id.clone(),
            direct: network.is_external != Some(true) || account.no_floating_addresses(),
        })
    };
    cloud.vendor().public.get_or_try_init(read).await
}

fn description(wanted: DesiredObject<'_>, cidr: &str) -> String {
    format!("{} {cidr}", labels::encode_word(wanted.labels))
}

pub(super) fn cidr(network: &ApiObject) -> Result<String, FieldError> {
    let description: &str = typed_field(&network.body, "description")?;
    let cidr = description
        .split_once(' ')
        .and_then(|(_, cidr)| cidr.parse::<Ipv4Net>().ok());
    let missing =
        || FieldError::missing("address range").of(&format!("the description of {}", network.name));
    Ok(cidr.ok_or_else(missing)?.to_string())
}

pub(super) fn body(
    cloud: &OpenStackAdapter,
    wanted: DesiredObject<'_>,
    region: &str,
    cidr: Ipv4Net,
) -> Value {
    json!({
        "name": wanted.name,
        "description": description(wanted, &cidr.to_string()),
        "part": part_description(cloud.owner(), region),
        "cidr": cidr,
    })
}

/// The change of a network's labels; `None` if they are up to date.
pub(super) fn new_description(
    network: &ApiObject,
    wanted: DesiredObject<'_>,
) -> Result<Option<Value>, FieldError> {
    let text = description(wanted, &cidr(network)?);
    Ok((network.body["description"] != text).then(|| json!({"network": {"description": text}})))
}

/// Creates a network with its subnet and router. Its own labels come last.
pub(super) async fn create(cloud: &OpenStackAdapter, body: &Value) -> Result<Value, ApiError> {
    let public = public_network(cloud).await?;
    let Services { network: api, .. } = services(cloud).await?;
    let (name, part) = (&body["name"], &body["part"]);
    let found: Vec<Value> = api.list("/networks", &[], "networks").await?;
    let network: Network = match begun(cloud, found, body)? {
        Some(network) => typed(&network)?,
        None => {
            let wanted = json!({"network": {"name": name, "description": part}});
            made(
                api.change(Method::POST, "/networks", Some(&wanted)).await,
                "network",
            )?
        }
    };
    let id = network.id.as_str();
    let subnet = match network.subnets.first() {
        Some(subnet) => subnet.clone(),
        None => {
            let mut wanted = json!({
                "name": name,
                "network_id": id,
                "ip_version": 4,
                "cidr": body["cidr"],
            });
            if public.direct {
                // The way out is the other interface.
                wanted["gateway_ip"] = Value::Null;
            }
            let wanted = json!({ "subnet": wanted });
            made::<Identified>(
                api.change(Method::POST, "/subnets", Some(&wanted)).await,
                "subnet",
            )?
            .id
        }
    };
    if !public.direct {
        connect(cloud, body, id, &subnet, &public.id).await?;
    }
    let wanted = json!({"network": {"description": body["description"]}});
    let path = format!("/networks/{id}");
    api.change(Method::PUT, &path, Some(&wanted)).await
}

/// Connects a subnet with the public network, by a router of its own.
async fn connect(
    cloud: &OpenStackAdapter,
    body: &Value,
    network: &str,
    subnet: &str,
    public: &str,
) -> Result<(), ApiError> {
    let Services { network: api, .. } = services(cloud).await?;
    let found: Vec<Value> = api.list("/routers", &[], "routers").await?;
    let router: Identified = match begun(cloud, found, body)? {
        Some(router) => typed(&router)?,
        None => {
            let wanted = json!({"router": {
                "name": body["name"],
                "description": body["part"],
                "external_gateway_info": {"network_id": public},
            }});
            made(
                api.change(Method::POST, "/routers", Some(&wanted)).await,
                "router",
            )?
        }
    };
    let id = router.id.as_str();
    let query = [("device_id", id), ("network_id", network)];
    let ports: Vec<Port> = api.list("/ports", &query, "ports").await?;
    if !ports.iter().any(Port::is_interface) {
        let path = format!("/routers/{id}/add_router_interface");
        let wanted = json!({ "subnet_id": subnet });
        step(api.change(Method::PUT, &path, Some(&wanted)).await)?;
    }
    Ok(())
}
