//! Private networks with a subnet and a router, and the public network that gives addresses.
//!
//! The description of a network has its address range after the labels, so that a list shows it
//! without the subnets.

use super::creation::{create_dependent, find_unfinished, retry_if_unknown};
use super::ownership::{dependent_description, described_labels};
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

/// A private network that is to be created.
#[derive(Serialize, Deserialize)]
pub(super) struct NewNetwork {
    name: String,
    description: String,
    /// The description that it has until it is finished, and that its dependent objects keep.
    dependent_description: String,
    cidr: Ipv4Net,
}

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

pub(super) fn cidr(network: &CloudObject) -> Result<String, FieldError> {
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
    json!(NewNetwork {
        name: wanted.name.to_owned(),
        description: description(wanted, &cidr.to_string()),
        dependent_description: dependent_description(cloud.owner(), region),
        cidr,
    })
}

/// The change of a network's labels; `None` if they are up to date.
pub(super) fn new_description(
    network: &CloudObject,
    wanted: DesiredObject<'_>,
) -> Result<Option<Value>, FieldError> {
    let text = description(wanted, &cidr(network)?);
    let current: &str = typed_field(&network.body, "description")?;
    Ok((current != text).then(|| json!({"network": {"description": text}})))
}

/// Creates a network with its subnet and router. Its own labels come last.
pub(super) async fn create(cloud: &OpenStackAdapter, new: &NewNetwork) -> Result<Value, ApiError> {
    let public = public_network(cloud).await?;
    let Services { network: api, .. } = services(cloud).await?;
    let (of, label_map) = (&OpenStackApi::NETWORKS, described_labels(&new.description));
    let found = find_unfinished(api, of, cloud.owner(), &new.name, &label_map).await?;
    let network: Network = match found {
        Some(network) => network,
        None => {
            let fields = json!({"name": new.name, "description": new.dependent_description});
            create_dependent(api, of, fields).await?
        }
    };
    let id = network.id.as_str();
    let subnet = match network.subnets.first() {
        Some(subnet) => subnet.clone(),
        None => {
            let mut wanted = json!({
                "name": new.name,
                "network_id": id,
                "ip_version": 4,
                "cidr": new.cidr,
            });
            if public.direct {
                // The way out is the other interface.
                wanted["gateway_ip"] = Value::Null;
            }
            let subnet: Identified = create_dependent(api, &SUBNETS, wanted).await?;
            subnet.id
        }
    };
    if !public.direct {
        connect(cloud, new, id, &subnet, &public.id).await?;
    }
    let wanted = json!({"network": {"description": new.description}});
    let path = format!("/networks/{id}");
    api.change(Method::PUT, &path, Some(&wanted)).await
}

/// Connects a subnet with the public network, by a router of its own.
async fn connect(
    cloud: &OpenStackAdapter,
    new: &NewNetwork,
    network: &str,
    subnet: &str,
    public: &str,
) -> Result<(), ApiError> {
    let Services { network: api, .. } = services(cloud).await?;
    let label_map = described_labels(&new.description);
    let found = find_unfinished(api, &ROUTERS, cloud.owner(), &new.name, &label_map).await?;
    let router: Identified = match found {
        Some(router) => router,
        None => {
            let fields = json!({
                "name": new.name,
                "description": new.dependent_description,
                "external_gateway_info": {"network_id": public},
            });
            create_dependent(api, &ROUTERS, fields).await?
        }
    };
    let id = router.id.as_str();
    let query = [("device_id", id), ("network_id", network)];
    let ports: Vec<Port> = api.list("/ports", &query, "ports").await?;
    if !ports.iter().any(Port::is_interface) {
        let path = format!("/routers/{id}/add_router_interface");
        let wanted = json!({ "subnet_id": subnet });
        retry_if_unknown(api.change(Method::PUT, &path, Some(&wanted)).await)?;
    }
    Ok(())
}
