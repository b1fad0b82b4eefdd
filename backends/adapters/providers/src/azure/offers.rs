//! The machine types that Azure offers in each region, and its images by URN.

use super::arm::ArmObject;
use super::images::{custom_image_id, urn};
use super::{AzureAdapter, arm};
use crate::cloud::{ImageOffer, MachineTypeOffer};
use quorate_model::call::{ApiError, ErrorClass, ErrorOrigin};
use quorate_model::catalog::normalize_name;
use quorate_model::resource::{Resource, ResourceSpec};
use quorate_vendor_http::http::{Named, or_empty};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// Azure has hundreds of types. Messages list only those that share a prefix with a desired type, such as `Standard_D`.
const FAMILY_CHARS: usize = 10;

/// An entry in the list of SKUs.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Sku {
    name: String,
    /// `virtualMachines` for a machine type. The list also contains disks.
    resource_type: String,
    locations: Vec<String>,
    family: Option<String>,
    #[serde(default)]
    capabilities: Vec<Capability>,
    #[serde(default)]
    location_info: Vec<Zones>,
    #[serde(default)]
    restrictions: Vec<Restriction>,
}

#[derive(Deserialize)]
struct Capability {
    name: String,
    value: String,
}

#[derive(Default, Deserialize)]
struct Zones {
    #[serde(default, deserialize_with = "or_empty")]
    zones: BTreeSet<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Restriction {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    values: Vec<String>,
    #[serde(default)]
    restriction_info: Zones,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct CustomImage {
    architecture: Option<String>,
    provisioning_state: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PublishedImage {
    architecture: Option<String>,
    plan: Option<IgnoredAny>,
    image_deprecation_status: Option<Deprecation>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Deprecation {
    image_state: Option<String>,
}

/// The properties of one machine type in one region.
#[derive(Debug, Clone)]
pub(super) struct TypeInRegion {
    /// The name of the quota for its cores.
    pub(super) family: Option<String>,
    pub(super) cores: Option<u64>,
    /// The region has zones, but all of them are restricted for the subscription.
    pub(super) all_zones_restricted: bool,
}

/// The types that [`machine_types`] has read, by region and lowercase name.
#[derive(Debug, Default)]
pub(super) struct KnownTypes(Mutex<BTreeMap<(String, String), TypeInRegion>>);

impl KnownTypes {
    fn insert(&self, region: &str, name: &str, sku: &Sku) {
        let cores = capability(sku, "vCPUs");
        let has_zones = sku
            .location_info
            .first()
            .is_some_and(|it| !it.zones.is_empty());
        let facts = TypeInRegion {
            family: sku.family.clone(),
            cores: cores.and_then(|cores| cores.parse().ok()),
            all_zones_restricted: has_zones && zones_of(sku).is_empty(),
        };
        let mut types = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        types.insert((normalize_name(region), name.to_ascii_lowercase()), facts);
    }

    pub(super) fn get(&self, region: &str, name: &str) -> Option<TypeInRegion> {
        let types = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        types
            .get(&(normalize_name(region), name.to_ascii_lowercase()))
            .cloned()
    }
}

fn capability<'a>(sku: &'a Sku, name: &str) -> Option<&'a str> {
    Some(&sku.capabilities.iter().find(|it| it.name == name)?.value)
}

/// Returns the desired machines' types, and similar types, in the desired regions.
pub(super) async fn machine_types(
    cloud: &AzureAdapter,
    desired: &[Arc<Resource>],
) -> Result<Vec<MachineTypeOffer>, ApiError> {
    let (mut regions, mut families) = (BTreeSet::new(), BTreeSet::new());
    for resource in desired {
        if let ResourceSpec::Machine {
            region,
            machine_type,
            ..
        } = &resource.spec
        {
            regions.insert(region.as_str());
            families.insert(family(machine_type));
        }
    }
    let mut offers = BTreeMap::<String, MachineTypeOffer>::new();
    let path = cloud.vendor().collection_path("Microsoft.Compute/skus");
    for region in regions {
        let filter = format!("location eq '{}'", normalize_name(region));
        let filter = [("$filter", filter.as_str())];
        let found: Vec<Sku> = arm::list(cloud.api(), &path, &filter).await?;
        for (sku, offer) in found.iter().filter_map(|it| Some((it, machine_type(it)?))) {
            if !families.contains(&family(&offer.name)) {
                continue;
            }
            cloud.vendor().types.insert(region, &offer.name, sku);
            let zones = zones_of(sku);
            cloud.offered_zones().record(region, &offer.name, zones);
            match offers.get_mut(&offer.name) {
                Some(merged) => {
                    let regions = merged.regions.get_or_insert_default();
                    regions.extend(offer.regions.unwrap_or_default());
                }
                None => drop(offers.insert(offer.name.clone(), offer)),
            }
        }
    }
    Ok(offers.into_values().collect())
}

fn family(machine_type: &str) -> String {
    let prefix = machine_type.chars().take(FAMILY_CHARS);
    prefix.collect::<String>().to_ascii_lowercase()
}

/// Returns `None` for a SKU that is not a machine type, such as a disk.
pub(super) fn machine_type(sku: &Sku) -> Option<MachineTypeOffer> {
    let restricted = sku.restrictions.iter().filter(|it| it.kind == "Location");
    let restricted: Vec<_> = restricted
        .flat_map(|it| &it.values)
        .map(|it| it.to_ascii_lowercase())
        .collect();
    let regions = sku.locations.iter().map(|it| it.to_ascii_lowercase());
    (sku.resource_type == "virtualMachines").then(|| MachineTypeOffer {
        name: sku.name.clone(),
        architecture: capability(sku, "CpuArchitectureType").map(str::to_owned),
        regions: Some(
            regions
                .filter(|region| !restricted.contains(region))
                .collect(),
        ),
    })
}

/// Returns the zones of one type in one region, except those that are restricted for the subscription.
fn zones_of(sku: &Sku) -> BTreeSet<String> {
    let mut zones = sku
        .location_info
        .first()
        .map(|it| it.zones.clone())
        .unwrap_or_default();
    for restriction in sku.restrictions.iter().filter(|it| it.kind == "Zone") {
        zones.retain(|zone| !restriction.restriction_info.zones.contains(zone));
    }
    zones
}

/// Returns the offers of an image, which must exist in all `regions`.
pub(super) async fn images(
    cloud: &AzureAdapter,
    image: &str,
    regions: &BTreeSet<String>,
) -> Result<Vec<ImageOffer>, ApiError> {
    if let Some(id) = custom_image_id(image) {
        let found: Option<ArmObject<CustomImage>> = arm::read(cloud.api(), id, &[]).await?;
        let found = found
            .into_iter()
            .map(|ArmObject { properties }| ImageOffer {
                architecture: properties.architecture,
                ready: properties.provisioning_state == "Succeeded",
            });
        return Ok(found.collect());
    }
    let Some(urn) = urn(image) else {
        return Ok(Vec::new());
    };
    let mut offers = Vec::new();
    for region in regions {
        match image_in(cloud, urn, &normalize_name(region)).await {
            Ok(Some(offer)) => offers.push(offer),
            Ok(None) => return Ok(Vec::new()),
            // A part of the URN is malformed.
            Err(error)
                if error.class == ErrorClass::Invalid
                    && error.origin != ErrorOrigin::UnreadableResponse =>
            {
                return Ok(Vec::new());
            }
            Err(error) => return Err(error),
        }
    }
    Ok(offers)
}

async fn image_in(
    cloud: &AzureAdapter,
    [publisher, offer, sku, version]: [&str; 4],
    region: &str,
) -> Result<Option<ImageOffer>, ApiError> {
    let versions_path = cloud.vendor().collection_path(&format!(
        "Microsoft.Compute/locations/{region}/publishers/{publisher}/artifacttypes/vmimage/offers/\
         {offer}/skus/{sku}/versions"
    ));
    let version = match version {
        "latest" => {
            let newest = [("$top", "1"), ("$orderby", "name desc")];
            let found: Option<Vec<Named>> = arm::read(cloud.api(), &versions_path, &newest).await?;
            let Some(newest) = found.into_iter().flatten().next() else {
                return Ok(None);
            };
            newest.name
        }
        version => version.to_owned(),
    };
    let image: Option<ArmObject<PublishedImage>> =
        arm::read(cloud.api(), &format!("{versions_path}/{version}"), &[]).await?;
    // Omit an image with a purchase plan, because it must be bought before use.
    let image = image
        .map(|it| it.properties)
        .filter(|image| image.plan.is_none());
    Ok(image.map(|image| {
        let state = image.image_deprecation_status.and_then(|it| it.image_state);
        ImageOffer {
            architecture: image.architecture,
            ready: state.as_deref() != Some("Deprecated"),
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_vendor_http::http::typed;
    use serde_json::{Value, json};

    #[test]
    fn restricted_regions_do_not_offer_a_type() {
        let mut offer = json!({
            "resourceType": "virtualMachines",
            "name": "Standard_D2s_v5",
            "locations": ["WestEurope"],
            "capabilities": [{"name": "CpuArchitectureType", "value": "x64"}],
            "restrictions": [],
        });
        let regions =
            |offer: &Value| machine_type(&typed(offer).unwrap()).and_then(|it| it.regions);
        assert_eq!(regions(&offer), Some(vec!["westeurope".to_owned()]));
        offer["restrictions"] = json!([{"type": "Zone", "values": ["westeurope"]}]);
        assert_eq!(regions(&offer), Some(vec!["westeurope".to_owned()]));
        offer["restrictions"] = json!([{"type": "Location", "values": ["westeurope"],
            "reasonCode": "NotAvailableForSubscription"}]);
        assert_eq!(regions(&offer), Some(Vec::new()));
        offer["resourceType"] = json!("disks");
        assert_eq!(regions(&offer), None);
    }

    #[test]
    fn restricted_zones_do_not_count() {
        let mut offer = json!({
            "resourceType": "virtualMachines",
            "locations": ["westeurope"],
            "name": "Standard_D2s_v5",
            "locationInfo": [{"location": "westeurope", "zones": ["3", "1", "2"]}],
            "restrictions": [{"type": "Zone", "values": ["westeurope"],
                "restrictionInfo": {"locations": ["westeurope"], "zones": ["1"]},
                "reasonCode": "NotAvailableForSubscription"}],
        });
        assert_eq!(
            zones_of(&typed(&offer).unwrap()),
            BTreeSet::from(["2", "3"].map(str::to_owned))
        );
        offer["locationInfo"] = json!([{}]);
        assert!(zones_of(&typed(&offer).unwrap()).is_empty());
    }
}
