//! Private networks with a subnet and a router, and the network that provides public addresses.
//!
//! A network's description has its CIDR after the labels, so that listing networks shows the CIDR without a request for
//! the subnets.

use super::creation::{create_dependent, find_unfinished, retry_if_unknown};
use super::ownership::{dependent_description, description_labels};
use super::responses::{Port, is_uuid};
use super::services::{Services, services};
use super::{OpenStackAdapter, OpenStackApi};
use crate::cloud::{ApiCollection, CloudObject, DesiredObject, VendorApi};
use ipnet::Ipv4Net;
use quorate_adapter_contract::labels;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_vendor_http::http::{FieldError, Identified, typed_field};
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const SUBNETS: ApiCollection = ApiCollection::new("/subnets", "subnets", "subnet");
const ROUTERS: ApiCollection = ApiCollection::new("/routers", "routers", "router");

/// A private network to create.
#[derive(Serialize, Deserialize)]
pub(super) struct NewNetwork {
    name: String,
    description: String,
    /// Marks the network as unfinished until it is complete. Its dependent objects keep this description.
    dependent_description: String,
    cidr: Ipv4Net,
}

#[derive(Deserialize)]
struct Network {
    id: String,
    name: String,
    subnets: Vec<String>,
    /// This field and the next one come from Neutron extensions.
    is_default: Option<bool>,
    #[serde(rename = "router:external")]
    is_external: Option<bool>,
}

/// The network with public addresses.
#[derive(Debug, Clone)]
pub(super) struct PublicNetwork {
    pub(super) id: String,
    /// Whether machines get an address directly on this network, on a separate interface. Otherwise their router
    /// translates a floating IP.
    pub(super) direct: bool,
}

/// Finds the network that the account names, or else the only or default external network. The result is cached.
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
            direct: network.is_external != Some(true) || account.floating_ips_disabled(),
        })
    };
    cloud.vendor().public_network.get_or_try_init(read).await
}

fn description(desired: DesiredObject<'_>, cidr: &str) -> String {
    format!("{} {cidr}", labels::encode_word(desired.labels))
}

pub(super) fn cidr(network: &CloudObject) -> Result<String, FieldError> {
    let description: &str = typed_field(&network.body, "description")?;
    let cidr = description
        .split_once(' ')
        .and_then(|(_, cidr)| cidr.parse::<Ipv4Net>().ok());
    let missing = || {
        FieldError::missing("address range").within(&format!("the description of {}", network.name))
    };
    Ok(cidr.ok_or_else(missing)?.to_string())
}

pub(super) fn body(
    cloud: &OpenStackAdapter,
    desired: DesiredObject<'_>,
    region: &str,
    cidr: Ipv4Net,
) -> Value {
    json!(NewNetwork {
        name: desired.name.to_owned(),
        description: description(desired, &cidr.to_string()),
        dependent_description: dependent_description(cloud.owner(), region),
        cidr,
    })
}

/// Returns the request body that updates a network's labels, or `None` if they are up to date.
pub(super) fn description_update(
    network: &CloudObject,
    desired: DesiredObject<'_>,
) -> Result<Option<Value>, FieldError> {
    let text = description(desired, &cidr(network)?);
    let current: &str = typed_field(&network.body, "description")?;
    Ok((current != text).then(|| json!({"network": {"description": text}})))
}

/// Creates a network with its subnet and router. The final labels are set last.
pub(super) async fn create(cloud: &OpenStackAdapter, new: &NewNetwork) -> Result<Value, ApiError> {
    let public = public_network(cloud).await?;
    let Services { network: api, .. } = services(cloud).await?;
    let collection = &OpenStackApi::NETWORKS;
    let label_map = description_labels(&new.description);
    let found = find_unfinished(api, collection, cloud.owner(), &new.name, &label_map).await?;
    let network: Network = match found {
        Some(network) => network,
        None => {
            let fields = json!({"name": new.name, "description": new.dependent_description});
            create_dependent(api, collection, fields).await?
        }
    };
    let id = network.id.as_str();
    let subnet = match network.subnets.first() {
        Some(subnet) => subnet.clone(),
        None => {
            let mut body = json!({
                "name": new.name,
                "network_id": id,
                "ip_version": 4,
                "cidr": new.cidr,
            });
            if public.direct {
                // The default route uses the public interface.
                body["gateway_ip"] = Value::Null;
            }
            let subnet: Identified = create_dependent(api, &SUBNETS, body).await?;
            subnet.id
        }
    };
    if !public.direct {
        connect(cloud, new, id, &subnet, &public.id).await?;
    }
    let body = json!({"network": {"description": new.description}});
    let path = format!("/networks/{id}");
    api.change(Method::PUT, &path, Some(&body)).await
}

/// Connects a subnet to the public network through a dedicated router.
async fn connect(
    cloud: &OpenStackAdapter,
    new: &NewNetwork,
    network_id: &str,
    subnet_id: &str,
    public_id: &str,
) -> Result<(), ApiError> {
    let Services { network: api, .. } = services(cloud).await?;
    let label_map = description_labels(&new.description);
    let found = find_unfinished(api, &ROUTERS, cloud.owner(), &new.name, &label_map).await?;
    let router: Identified = match found {
        Some(router) => router,
        None => {
            let fields = json!({
                "name": new.name,
                "description": new.dependent_description,
                "external_gateway_info": {"network_id": public_id},
            });
            create_dependent(api, &ROUTERS, fields).await?
        }
    };
    let id = router.id.as_str();
    let query = [("device_id", id), ("network_id", network_id)];
    let ports: Vec<Port> = api.list("/ports", &query, "ports").await?;
    if !ports.iter().any(Port::is_router_interface) {
        let path = format!("/routers/{id}/add_router_interface");
        let body = json!({ "subnet_id": subnet_id });
        retry_if_unknown(api.change(Method::PUT, &path, Some(&body)).await)?;
    }
    Ok(())
}
