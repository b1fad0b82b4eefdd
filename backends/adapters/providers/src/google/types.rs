//! Whether regions offer the machine types that are wanted.

use super::GoogleAdapter;
use super::zones::{MachineType, types_in, zones};
use crate::cloud::MachineTypeOffer;
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::google::list;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The wanted types, each with the regions that have it in a zone. If a type is nowhere, those that are like
/// it come, too: a message names them.
pub(super) async fn machine_types(
    cloud: &GoogleAdapter,
    wanted: &[Arc<Resource>],
) -> Result<Vec<MachineTypeOffer>, ApiError> {
    let mut places = BTreeMap::<_, BTreeSet<_>>::new();
    for resource in wanted {
        if let ResourceSpec::Machine {
            region,
            machine_type,
            ..
        } = &resource.spec
        {
            places.entry(machine_type).or_default().insert(region);
        }
    }
    let mut offers = Vec::new();
    for (name, regions) in places {
        let (mut here, mut shown) = (Vec::new(), None);
        for region in &regions {
            if let Some((_, first)) = types_in(cloud, region, name).await?.pop_first() {
                here.push((*region).clone());
                shown = Some(first);
            }
        }
        if let Some(shown) = shown {
            offers.push(MachineTypeOffer {
                regions: Some(here),
                name: name.clone(),
                ..offer(shown)
            });
            continue;
        }
        if let Some(region) = regions.first()
            && let Some(zone) = zones(cloud, region).await?.first()
        {
            let types = format!("/zones/{zone}/machineTypes");
            offers.extend(similar(cloud, name, &types).await?);
        }
    }
    Ok(offers)
}

/// Types of the same series in a zone; of a common series, if there is none.
async fn similar(
    cloud: &GoogleAdapter,
    name: &str,
    types: &str,
) -> Result<Vec<MachineTypeOffer>, ApiError> {
    let mut all: Vec<MachineType> = list(cloud.api(), types, &[], "items").await?;
    let is_of = |found: &MachineType, series: &str| found.name.split('-').next() == Some(series);
    let series = name.split('-').next().unwrap_or_default();
    let known = all.iter().any(|found| is_of(found, series));
    all.retain(|found| is_of(found, if known { series } else { "e2" }));
    Ok(all.into_iter().map(offer).collect())
}

fn offer(found: MachineType) -> MachineTypeOffer {
    MachineTypeOffer {
        name: found.name,
        architecture: found
            .architecture
            .filter(|it| it != "ARCHITECTURE_UNSPECIFIED"),
        regions: None,
    }
}
