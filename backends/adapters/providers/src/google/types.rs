//! Checks which regions offer the desired machine types.

use super::GoogleAdapter;
use super::zones::{MachineType, types_in, zones};
use crate::cloud::MachineTypeOffer;
use quorate_model::call::ApiError;
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::google::list;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns the desired types, each with the regions that offer it in some zone. If a type is offered nowhere, returns
/// similar types instead, for an error message to suggest.
pub(super) async fn machine_types(
    cloud: &GoogleAdapter,
    desired: &[Arc<Resource>],
) -> Result<Vec<MachineTypeOffer>, ApiError> {
    let mut regions_by_type = BTreeMap::<_, BTreeSet<_>>::new();
    for resource in desired {
        if let ResourceSpec::Machine {
            region,
            machine_type,
            ..
        } = &resource.spec
        {
            regions_by_type
                .entry(machine_type)
                .or_default()
                .insert(region);
        }
    }
    let mut offers = Vec::new();
    for (name, regions) in regions_by_type {
        let (mut offering, mut details) = (Vec::new(), None);
        for region in &regions {
            if let Some((_, first)) = types_in(cloud, region, name).await?.pop_first() {
                offering.push((*region).clone());
                details = Some(first);
            }
        }
        if let Some(details) = details {
            offers.push(MachineTypeOffer {
                regions: Some(offering),
                name: name.clone(),
                ..offer(details)
            });
            continue;
        }
        if let Some(region) = regions.first()
            && let Some(zone) = zones(cloud, region).await?.first()
        {
            let path = format!("/zones/{zone}/machineTypes");
            offers.extend(similar_types(cloud, name, &path).await?);
        }
    }
    Ok(offers)
}

/// Returns a zone's types of the same series as `name`, or of a common series if there are none.
async fn similar_types(
    cloud: &GoogleAdapter,
    name: &str,
    types_path: &str,
) -> Result<Vec<MachineTypeOffer>, ApiError> {
    let mut types: Vec<MachineType> = list(cloud.api(), types_path, &[], "items").await?;
    let in_series =
        |found: &MachineType, series: &str| found.name.split('-').next() == Some(series);
    let series = name.split('-').next().unwrap_or_default();
    let has_series = types.iter().any(|found| in_series(found, series));
    types.retain(|found| in_series(found, if has_series { series } else { "e2" }));
    Ok(types.into_iter().map(offer).collect())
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
