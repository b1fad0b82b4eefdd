//! The fields of DigitalOcean's objects on which Quorate decides, as the vendor's OpenAPI document requires them.

use super::{DigitalOceanAdapter, DigitalOceanApi};
use crate::PreflightProblem;
use crate::cloud::{ApiObject, FieldError, MachineView, ObjectFilter, QuotaNeed, VendorApi, typed};
use quorate_engine::seam::{ApiError, ErrorClass, MachineState};
use serde::Deserialize;
use std::net::Ipv4Addr;

#[derive(Deserialize)]
struct Droplet {
    status: String,
    size_slug: String,
    region: Region,
    networks: Networks,
    /// They say whose it is.
    #[expect(dead_code, reason = "only their presence is checked")]
    tags: Vec<String>,
}

#[derive(Deserialize)]
struct Region {
    /// The answer to a creation may have an empty region.
    slug: Option<String>,
}

#[derive(Deserialize)]
struct Networks {
    /// Missing until the droplet has addresses.
    #[serde(default)]
    v4: Vec<Address>,
}

#[derive(Deserialize)]
struct Address {
    #[serde(rename = "type")]
    kind: String,
    ip_address: Ipv4Addr,
}

pub(super) fn view(droplet: &ApiObject) -> Result<MachineView, FieldError> {
    let droplet: Droplet = typed(&droplet.body)?;
    let address = |kind: &str| {
        let found = droplet.networks.v4.iter().find(|net| net.kind == kind);
        found.map(|net| net.ip_address)
    };
    let (public, private) = (address("public"), address("private"));
    let state = match droplet.status.as_str() {
        "active" if public.is_some() && private.is_some() => MachineState::Running,
        "off" | "archive" => MachineState::Stopped,
        _ => MachineState::Building,
    };
    Ok(MachineView {
        state,
        deleting: false,
        public,
        private,
        region: droplet.region.slug,
        machine_type: Some(droplet.size_slug),
        image: None,
    })
}

/// Whether the account may have so many more droplets. Nothing is known to a token without `account:read`.
pub(super) async fn limit_problem(
    cloud: &DigitalOceanAdapter,
    new: usize,
) -> Result<Option<PreflightProblem>, ApiError> {
    let account = match cloud.get_one("/v2/account", "account").await {
        Err(error) if error.class == ErrorClass::Auth => None,
        answer => answer?,
    };
    let Some(limit) = account.and_then(|it| it["droplet_limit"].as_u64()) else {
        return Ok(None);
    };
    let all = cloud.search(&DigitalOceanApi::MACHINES, ObjectFilter::All);
    let need = QuotaNeed {
        region: None,
        quota: "droplet_limit",
        unit: "instances",
        needed: new as u64,
        used: all.await?.len() as u64,
        limit,
    };
    Ok(need.problem("ask for a higher limit in the settings of the team"))
}
