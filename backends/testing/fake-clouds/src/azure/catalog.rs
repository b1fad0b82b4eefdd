//! The locations, VM sizes and images that the simulated Azure offers, under Azure's own names.

use super::{FakeAzure, SUBSCRIPTION};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// The name and display name of each location.
const LOCATIONS: [(&str, &str); 6] = [
    ("eastus", "East US"),
    ("francecentral", "France Central"),
    ("germanywestcentral", "Germany West Central"),
    ("northeurope", "North Europe"),
    ("swedencentral", "Sweden Central"),
    ("westeurope", "West Europe"),
];

/// The name, number of cores and architecture of each VM size.
const SIZES: [(&str, u32, &str); 7] = [
    ("Standard_B2s", 2, "x64"),
    ("Standard_B4ms", 4, "x64"),
    ("Standard_D2s_v5", 2, "x64"),
    ("Standard_D4s_v5", 4, "x64"),
    ("Standard_D8s_v5", 8, "x64"),
    ("Standard_D2ps_v5", 2, "Arm64"),
    ("Standard_E4s_v5", 4, "x64"),
];

/// The zones of every location.
const ZONES: [&str; 3] = ["1", "2", "3"];

/// A size, location and zone that is restricted for the subscription. Every real subscription has such restrictions.
const RESTRICTED: [&str; 3] = ["Standard_E4s_v5", "westeurope", "3"];

/// A size, and a location in which the subscription can use it only without a zone.
const WITHOUT_ZONES: [&str; 2] = ["Standard_E4s_v5", "francecentral"];

/// The publisher, offer, SKU, version and architecture of each image.
const IMAGES: [[&str; 5]; 3] = [
    ["Debian", "debian-12", "12-gen2", "0.20261103.2286", "x64"],
    [
        "Canonical",
        "ubuntu-24_04-lts",
        "server",
        "24.04.202611050",
        "x64",
    ],
    [
        "Canonical",
        "ubuntu-24_04-lts",
        "server-arm64",
        "24.04.202611050",
        "Arm64",
    ],
];

/// Returns the canonical name of a location, ignoring case and spaces.
pub(super) fn location(name: &Value) -> Option<&'static str> {
    let name = name.as_str()?.replace(' ', "");
    let mut all = LOCATIONS.iter().map(|(known, _)| *known);
    all.find(|known| known.eq_ignore_ascii_case(&name))
}

/// Returns the canonical name of a size, ignoring case.
pub(super) fn size(name: &Value) -> Option<&'static str> {
    let name = name.as_str()?;
    let mut all = SIZES.iter().map(|(known, ..)| *known);
    all.find(|known| known.eq_ignore_ascii_case(name))
}

/// Returns whether the subscription may use this size in this location and zone.
pub(super) fn is_allowed(size: &str, location: &str, zone: &str) -> bool {
    [size, location, zone] != RESTRICTED
        && !([size, location] == WITHOUT_ZONES && ZONES.contains(&zone))
}

/// Returns the number of cores of a size.
pub(super) fn cores(size: &Value) -> u32 {
    let size = self::size(size);
    let mut all = SIZES.iter();
    let found = all.find(|(known, ..)| Some(*known) == size);
    found.map_or(0, |(_, cores, _)| *cores)
}

/// Returns whether `version` is `newest`, or an earlier build of the same release.
fn is_build_of(version: &str, newest: &str) -> bool {
    let release = newest.trim_end_matches(char::is_numeric);
    version.len() == newest.len() && version <= newest && version.starts_with(release)
}

/// Returns whether an image matches this reference. The version may be `latest`.
pub(super) fn has_image(reference: &Value) -> bool {
    let requested = ["publisher", "offer", "sku"].map(|name| reference[name].as_str());
    let version = reference["version"].as_str().unwrap_or_default();
    let matches = |known: &[&str; 5]| {
        let same = requested.iter().zip(known);
        let same =
            same.filter(|(part, known)| part.is_some_and(|it| it.eq_ignore_ascii_case(known)));
        same.count() == requested.len() && (version == "latest" || is_build_of(version, known[3]))
    };
    IMAGES.iter().any(matches)
}

impl FakeAzure {
    pub(super) fn list_locations(&self) -> VendorResponse {
        let id = |name: &str| format!("/subscriptions/{SUBSCRIPTION}/locations/{name}");
        let physical = LOCATIONS.iter().map(|(name, display)| {
            json!({"id": id(name), "name": name, "displayName": display, "type": "Region",
                "metadata": {"regionType": "Physical"}})
        });
        let logical = json!({"id": id("europe"), "name": "europe", "displayName": "Europe",
            "type": "Region", "metadata": {"regionType": "Logical"}});
        let all: Vec<_> = physical.chain([logical]).collect();
        VendorResponse::new(200, json!({ "value": all }))
    }

    /// Lists the sizes and one kind of disk, in the filter's location or in all locations.
    pub(super) fn list_skus(&self, context: &VendorContext<'_>) -> VendorResponse {
        let filter = context.request.parameter("$filter").unwrap_or_default();
        let requested = filter.split('\'').nth(1);
        let locations = LOCATIONS.iter().map(|(name, _)| *name);
        let locations =
            locations.filter(|name| requested.is_none_or(|requested| requested == *name));
        let mut all = Vec::new();
        for region in locations {
            for (name, cores, architecture) in SIZES {
                let restricted =
                    ZONES.map(|zone| (!is_allowed(name, region, zone)).then_some(zone));
                let restricted: Vec<_> = restricted.into_iter().flatten().collect();
                let restriction = |kind: &str, zones: &[&str]| {
                    json!({"type": kind, "values": [region],
                        "restrictionInfo": {"locations": [region], "zones": zones},
                        "reasonCode": "NotAvailableForSubscription"})
                };
                let sold_out = context.faults.is_sold_out(context.now, region, name);
                let in_location = sold_out.then(|| restriction("Location", &[]));
                let in_zones = (!restricted.is_empty()).then(|| restriction("Zone", &restricted));
                all.push(json!({
                    "resourceType": "virtualMachines",
                    "name": name,
                    "locations": [region],
                    "locationInfo": [{"location": region, "zones": ZONES}],
                    "capabilities": [
                        {"name": "vCPUs", "value": cores.to_string()},
                        {"name": "CpuArchitectureType", "value": architecture},
                    ],
                    "restrictions": in_location.into_iter().chain(in_zones).collect::<Vec<_>>(),
                }));
            }
            all.push(
                json!({"resourceType": "disks", "name": "Premium_LRS", "locations": [region]}),
            );
        }
        VendorResponse::new(200, json!({ "value": all }))
    }

    /// Lists an image's versions, or returns one version. `path` is the part after `publishers/`.
    pub(super) fn get_images(&self, region: &str, path: &[&str]) -> VendorResult<VendorResponse> {
        let missing = || VendorRefusal::coded(404, "NotFound", "Artifact: VMImage was not found.");
        let [
            publisher,
            "artifacttypes",
            "vmimage",
            "offers",
            offer,
            "skus",
            sku,
            "versions",
            version @ ..,
        ] = path
        else {
            return Err(missing());
        };
        let image_name = [publisher, offer, sku];
        let mut all = IMAGES.iter();
        let found = all.find(|image| {
            let mut parts = image_name.iter().zip(*image);
            parts.all(|(requested, known)| known.eq_ignore_ascii_case(requested))
        });
        let [.., newest, architecture] = found.ok_or_else(missing)?;
        let mut body = json!({"location": region, "name": newest});
        match version {
            [] => Ok(VendorResponse::new(200, json!([body]))),
            [version] if is_build_of(version, newest) => {
                body["name"] = json!(version);
                body["properties"] = json!({"architecture": architecture, "hyperVGeneration": "V2",
                    "imageDeprecationStatus": {"imageState": "Active"}});
                Ok(VendorResponse::new(200, body))
            }
            _ => Err(missing()),
        }
    }
}
