//! Lists the zones of a region and those that offer a machine type, and chooses the zone for a new machine.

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

/// Returns the sorted zones of a region. Empty if the region does not exist.
pub(super) async fn zones(cloud: &GoogleAdapter, region: &str) -> Result<Vec<String>, ApiError> {
    let found: Option<Region> = read(cloud.api(), &format!("/regions/{region}")).await?;
    let zones = found.iter().flat_map(|region| &region.zones);
    let mut zones: Vec<_> = zones.map(|zone| last_part(zone).to_owned()).collect();
    zones.sort_unstable();
    Ok(zones)
}

/// Reads a machine type in each zone of a region that offers it.
pub(super) async fn types_in(
    cloud: &GoogleAdapter,
    region: &str,
    machine_type: &str,
) -> Result<BTreeMap<String, MachineType>, ApiError> {
    let mut found = BTreeMap::new();
    for zone in zones(cloud, region).await? {
        let path = format!("/zones/{zone}/machineTypes/{machine_type}");
        if let Some(details) = read(cloud.api(), &path).await? {
            found.insert(zone, details);
        }
    }
    let offered = found.keys().cloned().collect();
    cloud.offered_zones().record(region, machine_type, offered);
    Ok(found)
}

/// Returns a machine's zone. If the manifest names none, the machines of a pool are assigned round-robin, and each
/// always gets the same zone.
pub(super) async fn zone_of(
    cloud: &GoogleAdapter,
    order: &MachineOrder<'_>,
) -> Result<String, ApiError> {
    let (machine, region) = (order.machine.resource, order.region);
    if order.has_listed_zone() || !has_planned_zone(ProviderKind::Gcp, machine) {
        return Ok(order.zone.to_owned());
    }
    let mut available = match cloud.offered_zones().get(region, order.machine_type) {
        Some(cached) => cached,
        None => {
            let found = types_in(cloud, region, order.machine_type).await?;
            found.into_keys().collect()
        }
    };
    if available.is_empty() && order.zone == region {
        // Use any zone: the creation's error will explain why the machine is not available.
        available.extend(zones(cloud, region).await?);
        if available.is_empty() {
            let detail = format!("Google Cloud has no region `{region}`");
            return Err(ApiError::new(ErrorClass::Invalid, detail));
        }
    }
    Ok(order.effective_zone(ProviderKind::Gcp, &available))
}
