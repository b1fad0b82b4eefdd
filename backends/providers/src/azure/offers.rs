//! What Azure offers: machine types by region, and images by their URN.

use super::images::{own_image, urn};
use super::{AzureAdapter, arm};
use crate::cloud::{ImageOffer, MachineTypeOffer};
use quorate_engine::catalog::normal_name;
use quorate_engine::resource::{Resource, ResourceSpec};
use quorate_engine::seam::{ApiError, ErrorClass};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// Azure has hundreds of types. Messages list those that begin like a wanted one: `Standard_D`.
const FAMILY_CHARS: usize = 10;

/// What the list of types says about one of them in one region.
#[derive(Debug, Clone)]
pub(super) struct TypeInRegion {
    /// The name of the quota for its cores.
    pub(super) family: Option<String>,
    pub(super) cores: Option<u64>,
    /// The region has zones, and all are closed to the subscription.
    pub(super) zones_closed: bool,
}

/// The types that [`machine_types`] has read, by region and name in lower case.
#[derive(Debug, Default)]
pub(super) struct KnownTypes(Mutex<BTreeMap<(String, String), TypeInRegion>>);

impl KnownTypes {
    fn note(&self, region: &str, name: &str, offer: &Value) {
        let cores = capability(offer, "vCPUs");
        let has_zones = !offer["locationInfo"][0]["zones"][0].is_null();
        let facts = TypeInRegion {
            family: offer["family"].as_str().map(str::to_owned),
            cores: cores.and_then(|cores| cores.parse().ok()),
            zones_closed: has_zones && zones_of(offer).is_empty(),
        };
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert((normal_name(region), name.to_ascii_lowercase()), facts);
    }

    pub(super) fn get(&self, region: &str, name: &str) -> Option<TypeInRegion> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&(normal_name(region), name.to_ascii_lowercase()))
            .cloned()
    }
}

fn capability<'a>(offer: &'a Value, name: &str) -> Option<&'a str> {
    let mut all = offer["capabilities"].as_array()?.iter();
    all.find(|it| it["name"] == name)?["value"].as_str()
}

/// The types of the wanted machines, and similar ones, in the wanted regions.
pub(super) async fn machine_types(
    cloud: &AzureAdapter,
    wanted: &[Arc<Resource>],
) -> Result<Vec<MachineTypeOffer>, ApiError> {
    let (mut regions, mut families) = (BTreeSet::new(), BTreeSet::new());
    for resource in wanted {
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
    let all = cloud.vendor().all("Microsoft.Compute/skus");
    for region in regions {
        let filter = format!("location eq '{}'", normal_name(region));
        let filter = [("$filter", filter.as_str())];
        let found = arm::list(cloud.api(), &all, &filter).await?;
        for (shown, offer) in found.iter().filter_map(|it| Some((it, machine_type(it)?))) {
            if !families.contains(&family(&offer.name)) {
                continue;
            }
            cloud.vendor().types.note(region, &offer.name, shown);
            let zones = zones_of(shown);
            cloud.offered_zones().note(region, &offer.name, zones);
            match offers.get_mut(&offer.name) {
                Some(known) => {
                    let regions = known.regions.get_or_insert_default();
                    regions.extend(offer.regions.unwrap_or_default());
                }
                None => drop(offers.insert(offer.name.clone(), offer)),
            }
        }
    }
    Ok(offers.into_values().collect())
}

fn family(machine_type: &str) -> String {
    let begin = machine_type.chars().take(FAMILY_CHARS);
    begin.collect::<String>().to_ascii_lowercase()
}

/// `None` for what is no machine type, such as a disk.
pub(super) fn machine_type(offer: &Value) -> Option<MachineTypeOffer> {
    if offer["resourceType"] != "virtualMachines" {
        return None;
    }
    let list = |value: &Value| {
        let texts = value.as_array().into_iter().flatten();
        let texts = texts.filter_map(Value::as_str).map(str::to_ascii_lowercase);
        texts.collect::<Vec<_>>()
    };
    let restrictions = offer["restrictions"].as_array().into_iter().flatten();
    let closed: Vec<_> = restrictions
        .filter(|restriction| restriction["type"] == "Location")
        .flat_map(|restriction| list(&restriction["values"]))
        .collect();
    let mut regions = list(&offer["locations"]);
    regions.retain(|region| !closed.contains(region));
    let architecture = capability(offer, "CpuArchitectureType");
    Some(MachineTypeOffer {
        name: offer["name"].as_str()?.to_owned(),
        architecture: architecture.map(str::to_owned),
        regions: Some(regions),
    })
}

/// The zones of one type in one region, without those that are closed to the subscription.
fn zones_of(offer: &Value) -> BTreeSet<String> {
    let texts = |list: &Value| {
        let texts = list.as_array().into_iter().flatten();
        let texts = texts.filter_map(Value::as_str).map(str::to_owned);
        texts.collect::<BTreeSet<_>>()
    };
    let mut zones = texts(&offer["locationInfo"][0]["zones"]);
    let restrictions = offer["restrictions"].as_array().into_iter().flatten();
    for restriction in restrictions.filter(|it| it["type"] == "Zone") {
        let closed = texts(&restriction["restrictionInfo"]["zones"]);
        zones.retain(|zone| !closed.contains(zone));
    }
    zones
}

/// An image has to be in all regions.
pub(super) async fn images(
    cloud: &AzureAdapter,
    image: &str,
    regions: &BTreeSet<String>,
) -> Result<Vec<ImageOffer>, ApiError> {
    if let Some(id) = own_image(image) {
        let found = arm::read(cloud.api(), id, &[]).await?;
        let found = found.iter().map(|image| ImageOffer {
            architecture: image["properties"]["architecture"]
                .as_str()
                .map(str::to_owned),
            ready: image["properties"]["provisioningState"] == "Succeeded",
        });
        return Ok(found.collect());
    }
    let Some(urn) = urn(image) else {
        return Ok(Vec::new());
    };
    let mut all = Vec::new();
    for region in regions {
        match image_in(cloud, urn, &normal_name(region)).await {
            Ok(Some(offer)) => all.push(offer),
            Ok(None) => return Ok(Vec::new()),
            // A part of the URN is malformed.
            Err(error) if error.class == ErrorClass::Invalid => return Ok(Vec::new()),
            Err(error) => return Err(error),
        }
    }
    Ok(all)
}

async fn image_in(
    cloud: &AzureAdapter,
    [publisher, offer, sku, version]: [&str; 4],
    region: &str,
) -> Result<Option<ImageOffer>, ApiError> {
    let all = cloud.vendor().all(&format!(
        "Microsoft.Compute/locations/{region}/publishers/{publisher}/artifacttypes/vmimage/offers/\
         {offer}/skus/{sku}/versions"
    ));
    let version = match version {
        "latest" => {
            let newest = [("$top", "1"), ("$orderby", "name desc")];
            let found = arm::read(cloud.api(), &all, &newest).await?;
            let newest = found.as_ref().and_then(|found| found[0]["name"].as_str());
            let Some(newest) = newest else {
                return Ok(None);
            };
            newest.to_owned()
        }
        version => version.to_owned(),
    };
    let image = arm::read(cloud.api(), &format!("{all}/{version}"), &[]).await?;
    // One with a plan has to be bought first.
    let image = image.filter(|image| image["properties"]["plan"].is_null());
    Ok(image.map(|image| {
        let properties = &image["properties"];
        ImageOffer {
            architecture: properties["architecture"].as_str().map(str::to_owned),
            ready: properties["imageDeprecationStatus"]["imageState"] != "Deprecated",
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn restricted_regions_do_not_offer_a_type() {
        let mut offer = json!({
            "resourceType": "virtualMachines",
            "name": "Standard_D2s_v5",
            "locations": ["WestEurope"],
            "capabilities": [{"name": "CpuArchitectureType", "value": "x64"}],
            "restrictions": [],
        });
        let regions = |offer: &Value| machine_type(offer).and_then(|it| it.regions);
        assert_eq!(regions(&offer), Some(vec!["westeurope".to_owned()]));
        offer["restrictions"] = json!([{"type": "Zone", "values": ["westeurope"]}]);
        assert_eq!(regions(&offer), Some(vec!["westeurope".to_owned()]));
        offer["restrictions"] = json!([{"type": "Location", "values": ["westeurope"],
            "reasonCode": "NotAvailableForSubscription"}]);
        assert_eq!(regions(&offer), Some(Vec::new()));
        offer["resourceType"] = json!("disks");
        assert_eq!(machine_type(&offer), None);
    }

    #[test]
    fn zones_that_are_closed_to_the_subscription_do_not_count() {
        let offer = json!({
            "name": "Standard_D2s_v5",
            "locationInfo": [{"location": "westeurope", "zones": ["3", "1", "2"]}],
            "restrictions": [{"type": "Zone", "values": ["westeurope"],
                "restrictionInfo": {"locations": ["westeurope"], "zones": ["1"]},
                "reasonCode": "NotAvailableForSubscription"}],
        });
        assert_eq!(
            zones_of(&offer),
            BTreeSet::from(["2", "3"].map(str::to_owned))
        );
        assert!(zones_of(&json!({"locationInfo": [{}]})).is_empty());
    }
}
