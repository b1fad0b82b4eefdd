//! GPUs that are attached to N1 machines, and the zones that offer them.
//!
//! Source: `acceleratorTypes` and `AcceleratorConfig` in the vendor's discovery document.

use super::GoogleAdapter;
use super::requests::read;
use super::zones::{types_in, zone_of};
use crate::cloud::{MachineOrder, has_planned_zone};
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::{AttachedGpus, ProviderKind};
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceSpec};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AcceleratorType {
    maximum_cards_per_instance: u32,
}

/// The zones of a region that offer both the machine type and the GPUs.
async fn zones_offering(
    cloud: &GoogleAdapter,
    region: &str,
    machine_type: &str,
    gpus: &AttachedGpus,
) -> Result<BTreeSet<String>, ApiError> {
    let mut zones = BTreeSet::new();
    for zone in types_in(cloud, region, machine_type).await?.into_keys() {
        let path = format!("/zones/{zone}/acceleratorTypes/{}", gpus.kind);
        let offer: Option<AcceleratorType> = read(cloud.api(), &path).await?;
        if offer.is_some_and(|it| it.maximum_cards_per_instance >= gpus.count.get()) {
            zones.insert(zone);
        }
    }
    Ok(zones)
}

/// Chooses the zone for a new machine with these GPUs.
pub(super) async fn zone_with_gpus(
    cloud: &GoogleAdapter,
    order: &MachineOrder<'_>,
    gpus: &AttachedGpus,
) -> Result<String, ApiError> {
    let available = zones_offering(cloud, order.region, order.machine_type, gpus).await?;
    if available.is_empty() {
        // The vendor will reject the creation and give the reason.
        zone_of(cloud, order).await
    } else {
        Ok(order.effective_zone(ProviderKind::Gcp, &available))
    }
}

/// Reports machines whose GPUs are not offered in their region, or in a zone that the manifest names.
pub(super) async fn problems(
    cloud: &GoogleAdapter,
    machines: &[Arc<Resource>],
) -> Result<Vec<PreflightProblem>, ApiError> {
    let mut named_zones = BTreeMap::<_, BTreeSet<String>>::new();
    for machine in machines {
        if let ResourceSpec::Machine {
            region,
            zone,
            machine_type,
            creation,
            ..
        } = &machine.spec
            && let Some(gpus) = &creation.gpus
        {
            let key = (region.clone(), machine_type.clone(), gpus.clone());
            let requested = named_zones.entry(key).or_default();
            requested.extend(creation.zones.iter().cloned());
            if !has_planned_zone(ProviderKind::Gcp, machine) {
                requested.insert(zone.clone());
            }
        }
    }
    let mut problems = Vec::new();
    for ((region, machine_type, gpus), requested) in named_zones {
        let available = zones_offering(cloud, &region, &machine_type, &gpus).await?;
        let (location, fix) = if available.is_empty() {
            let fix = "choose a region, a GPU type and a count that \
                       `gcloud compute accelerator-types list` shows";
            (&region, fix.to_owned())
        } else if let Some(zone) = requested.difference(&available).next() {
            let available: Vec<&str> = available.iter().map(String::as_str).collect();
            (
                zone,
                format!("specify no zone, or one of {}", available.join(", ")),
            )
        } else {
            continue;
        };
        let AttachedGpus { kind, count } = gpus;
        let what = format!("{machine_type} with {count} {kind}: not available in {location}");
        problems.push(PreflightProblem { what, fix });
    }
    Ok(problems)
}
