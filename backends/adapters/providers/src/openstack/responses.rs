//! The fields of server and port responses that Quorate uses.

use quorate_vendor_http::http::{Named, or_empty};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::IpAddr;

#[derive(Deserialize)]
pub(super) struct Server {
    pub(super) id: String,
    pub(super) status: String,
    #[serde(rename = "OS-EXT-STS:task_state")]
    pub(super) task: Option<String>,
    #[serde(rename = "OS-SRV-USG:launched_at")]
    pub(super) launched_at: Option<String>,
    /// The addresses by network name. Missing while the server's Nova cell does not respond.
    #[serde(default)]
    pub(super) addresses: BTreeMap<String, Vec<Address>>,
    pub(super) flavor: Option<ServerFlavor>,
    /// Missing while the server has no port.
    #[serde(default)]
    pub(super) security_groups: Vec<Named>,
    pub(super) fault: Option<Fault>,
}

#[derive(Deserialize)]
pub(super) struct ServerFlavor {
    pub(super) original_name: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Fault {
    #[serde(default)]
    pub(super) message: String,
}

#[derive(Deserialize)]
pub(super) struct Address {
    pub(super) addr: IpAddr,
    #[serde(rename = "OS-EXT-IPS:type")]
    pub(super) kind: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Port {
    pub(super) id: String,
    #[serde(deserialize_with = "or_empty")]
    pub(super) description: String,
    pub(super) network_id: String,
    pub(super) device_owner: String,
    pub(super) security_groups: Vec<String>,
}

impl Port {
    /// Whether the port is a router interface. `device_owner` differs for distributed and highly available routers.
    pub(super) fn is_router_interface(&self) -> bool {
        self.device_owner.starts_with("network:") && self.device_owner.contains("interface")
    }
}

/// For `deserialize_with`: treats a value of the wrong type as missing, so that the other fields are still parsed.
pub(super) fn if_readable<'de, D: Deserializer<'de>, T: DeserializeOwned>(
    deserializer: D,
) -> Result<Option<T>, D::Error> {
    Ok(serde_json::from_value(Value::deserialize(deserializer)?).ok())
}

pub(super) fn is_uuid(name: &str) -> bool {
    let is_allowed = |byte: u8| byte == b'-' || byte.is_ascii_hexdigit();
    name.len() == 36 && name.bytes().all(is_allowed)
}
