//! The fields of Hetzner's objects that Quorate uses. The vendor's OpenAPI document requires all of them.

use super::HetznerApi;
use crate::cloud::{ApiCollection, CloudObject, LabelMap, VendorApi};
use quorate_vendor_http::http::{FieldError, or_empty, typed_field};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

#[derive(Deserialize)]
pub(super) struct Server {
    pub(super) status: String,
    pub(super) locked: bool,
    pub(super) public_net: PublicNet,
    pub(super) private_net: Vec<Address>,
    /// Responses from before July 2026 have a data center instead.
    pub(super) location: Option<Named>,
    pub(super) server_type: Option<Named>,
    /// Null once the image is deleted.
    pub(super) image: Option<Named>,
}

#[derive(Deserialize)]
pub(super) struct PublicNet {
    /// Null for a server without a public IPv4 address, but never missing.
    #[serde(deserialize_with = "Option::deserialize")]
    pub(super) ipv4: Option<Address>,
}

#[derive(Deserialize)]
pub(super) struct Address {
    pub(super) ip: Option<Ipv4Addr>,
}

#[derive(Deserialize)]
pub(super) struct Named {
    id: Option<u64>,
    name: Option<String>,
}

impl Named {
    /// Returns the name that a spec uses: the name, or the ID for a snapshot.
    pub(super) fn name_or_id(self) -> Option<String> {
        self.name.or_else(|| Some(self.id?.to_string()))
    }
}

#[derive(Deserialize)]
pub(super) struct Network {
    pub(super) subnets: Vec<Subnet>,
}

#[derive(Deserialize)]
pub(super) struct Subnet {
    #[serde(rename = "type")]
    pub(super) kind: String,
    pub(super) ip_range: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Firewall {
    pub(super) rules: Vec<Rule>,
}

#[derive(Deserialize)]
pub(super) struct Rule {
    pub(super) direction: String,
    pub(super) protocol: String,
    pub(super) port: Option<String>,
    pub(super) source_ips: BTreeSet<String>,
}

/// What a firewall is applied to: one server, or the servers that match a selector.
#[derive(Deserialize)]
pub(super) struct Application {
    pub(super) server: Option<IgnoredAny>,
    pub(super) label_selector: Option<Selector>,
    #[serde(default, deserialize_with = "or_empty")]
    pub(super) applied_to_resources: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
pub(super) struct Selector {
    pub(super) selector: String,
}

/// Checks the required fields of a listed object. Without labels, which only a firewall may omit, it would look like
/// another owner's. Without an ID, a deletion would find nothing and count as done.
pub(super) fn check(collection: &ApiCollection, object: &CloudObject) -> Result<(), FieldError> {
    object.field::<u64>("id")?;
    match *collection {
        HetznerApi::FIREWALLS => Ok(()),
        _ => typed_field::<LabelMap>(&object.body, "labels").map(drop),
    }
}
