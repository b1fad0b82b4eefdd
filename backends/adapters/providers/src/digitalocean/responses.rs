//! The fields of DigitalOcean's objects that Quorate uses. They are required as in the vendor's OpenAPI document.

use super::{DigitalOceanAdapter, DigitalOceanApi};
use crate::cloud::{
    CloudObject, MachineTypeOffer, MachineView, ObjectFilter, QuotaNeed, VendorApi,
};
use quorate_adapter_contract::PreflightProblem;
use quorate_model::call::{ApiError, MachineState};
use quorate_vendor_http::http::FieldError;
use serde::Deserialize;
use std::net::Ipv4Addr;

#[derive(Deserialize)]
pub(super) struct Droplet {
    pub(super) status: String,
    size_slug: Option<String>,
    region: Option<Region>,
    networks: Networks,
    /// The tags identify the owner.
    pub(super) tags: Vec<String>,
}

#[derive(Deserialize)]
pub(super) struct Vpc {
    pub(super) region: String,
    pub(super) default: bool,
}

#[derive(Deserialize)]
pub(super) struct Size {
    slug: String,
    regions: Vec<String>,
    available: bool,
}

#[derive(Deserialize)]
pub(super) struct Image {
    pub(super) status: String,
}

#[derive(Deserialize)]
struct Account {
    droplet_limit: u64,
}

#[derive(Deserialize)]
struct Region {
    /// The response to a creation may have an empty region.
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

pub(super) fn view(droplet: &CloudObject) -> Result<MachineView, FieldError> {
    let droplet: Droplet = droplet.read()?;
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
        powered_off: droplet.status == "off",
        state,
        deleting: false,
        public,
        private,
        region: droplet.region.and_then(|it| it.slug),
        machine_type: droplet.size_slug,
        image: None,
    })
}

/// Converts a droplet size. GPU sizes are reported as unavailable: their droplets are in a separate list, so the
/// adapter would not find them and would create them repeatedly.
pub(super) fn machine_type(size: Size) -> MachineTypeOffer {
    let is_available = size.available && !size.slug.starts_with("gpu-");
    MachineTypeOffer {
        name: size.slug,
        architecture: None,
        regions: Some(if is_available {
            size.regions
        } else {
            Vec::new()
        }),
    }
}

/// Checks that the account's limit allows `new_droplets` more droplets. This requires the scope `account:read`.
pub(super) async fn limit_problem(
    cloud: &DigitalOceanAdapter,
    new_droplets: usize,
) -> Result<Option<PreflightProblem>, ApiError> {
    let account: Account = cloud
        .api()
        .get_as("/v2/account", &[], Some("account"))
        .await?;
    let droplets = cloud.search(&DigitalOceanApi::MACHINES, ObjectFilter::All);
    let need = QuotaNeed {
        region: None,
        quota: "droplet_limit",
        unit: "instances",
        needed: new_droplets as u64,
        used: droplets.await?.len() as u64,
        limit: account.droplet_limit,
    };
    Ok(need.problem("ask for a higher limit in the settings of the team"))
}
