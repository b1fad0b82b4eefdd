//! The zones of a region, those that offer a machine type, and the one for a new machine.

use super::GoogleAdapter;
use super::names::last_part;
use super::requests::read;
use crate::cloud::{MachineOrder, has_planned_zone};
use quorate_manifest::manifest::ProviderKind;
use quorate_model::call::{ApiError, ErrorClass};
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
pub(super) struct MachineType {
    pub(super) name: String,
    pub(super) architecture: Option<String>,
}

#[derive(Deserialize)]
struct Region {
    zones: Vec<String>,
}

/// The zones of a region, in order; none if there is no such region.
pub(super) async fn zones(cloud: &GoogleAdapter, region: &str) -> Result<Vec<String>, ApiError> {
    let found: Option<Region> = read(cloud.api(), &format!("/regions/{region}")).await?;
    let zones = found.iter().flat_map(|region| &region.zones);
    let mut zones: Vec<_> = zones.map(|zone| last_part(zone).to_owned()).collect();
    zones.sort_unstable();
    Ok(zones)
}

/// A machine type as the zones of a region show it, as far as they offer it.
pub(super) async fn types_in(
    cloud: &GoogleAdapter,
    region: &str,
    machine_type: &str,
) -> Result<BTreeMap<String, MachineType>, ApiError> {
    let mut found = BTreeMap::new();
    for zone in zones(cloud, region).await? {
        let path = format!("/zones/{zone}/machineTypes/{machine_type}");
        if let Some(shown) = read(cloud.api(), &path).await? {
            found.insert(zone, shown);
        }
    }
    let offered = found.keys().cloned().collect();
    cloud.offered_zones().note(region, machine_type, offered);
    Ok(found)
}

/// The zone of a machine. If the manifest names none, the machines of a pool take turns, and each gets the
/// same zone again.
pub(super) async fn zone_of(
    cloud: &GoogleAdapter,
    order: &MachineOrder<'_>,
) -> Result<String, ApiError> {
    let (machine, region) = (order.machine.resource, order.region);
    if order.has_listed_zone() || !has_planned_zone(ProviderKind::Gcp, machine) {
        return Ok(order.zone.to_owned());
    }
    let mut open = match cloud.offered_zones().get(region, order.machine_type) {
        Some(known) => known,
        None => {
            let found = types_in(cloud, region, order.machine_type).await?;
            found.into_keys().collect()
        }
    };
    if open.is_empty() && order.zone == region {
        // Any zone will do: the refusal of the creation says why there is no machine.
        open.extend(zones(cloud, region).await?);
        if open.is_empty() {
            let detail = format!("Google Cloud has no region `{region}`");
            return Err(ApiError::new(ErrorClass::Invalid, detail));
        }
    }
    Ok(order.open_zone(ProviderKind::Gcp, &open))
}
