//! The fields of Hetzner's objects on which Quorate decides. The vendor's OpenAPI document requires each.

use super::HetznerApi;
use crate::cloud::{ApiCollection, ApiObject, FieldError, LabelMap, VendorApi, typed};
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
    /// Answers from before July 2026 have a data centre in its place.
    pub(super) location: Option<Named>,
    pub(super) server_type: Named,
    /// Null once the image is deleted.
    pub(super) image: Option<Named>,
}

#[derive(Deserialize)]
pub(super) struct PublicNet {
    /// Null for a server without one, and never missing.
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
    /// As a spec names it: a snapshot has only an id.
    pub(super) fn text(self) -> Option<String> {
        self.name.or_else(|| Some(self.id?.to_string()))
    }
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "only their presence is checked")]
struct Labelled {
    labels: LabelMap,
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "only their presence is checked")]
struct Network {
    subnets: Vec<IgnoredAny>,
    servers: Vec<u64>,
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "only their presence is checked")]
struct Firewall {
    rules: Vec<Rule>,
    applied_to: Vec<IgnoredAny>,
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "only their presence is checked")]
struct Rule {
    direction: String,
    protocol: String,
    source_ips: BTreeSet<String>,
}

pub(super) fn check(of: &ApiCollection, object: &ApiObject) -> Result<(), FieldError> {
    match *of {
        // A firewall may lack its labels. One of ours has them.
        HetznerApi::FIREWALLS if object.ownership.is_none() => return Ok(()),
        HetznerApi::FIREWALLS => drop(typed::<Firewall>(&object.body)?),
        HetznerApi::NETWORKS => drop(typed::<Network>(&object.body)?),
        _ => {}
    }
    typed::<Labelled>(&object.body).map(drop)
}
