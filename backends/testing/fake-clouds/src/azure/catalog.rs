//! The locations, sizes and images that the simulated Azure offers. Names are the vendor's.

use super::{FakeAzure, SUBSCRIPTION};
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorResponse, VendorResult};
use serde_json::{Value, json};

/// Names and display names.
const LOCATIONS: [(&str, &str); 6] = [
    ("eastus", "East US"),
    ("francecentral", "France Central"),
    ("germanywestcentral", "Germany West Central"),
    ("northeurope", "North Europe"),
    ("swedencentral", "Sweden Central"),
    ("westeurope", "West Europe"),
];

/// Names, cores and architectures.
const SIZES: [(&str, u32, &str); 7] = [
    ("Standard_B2s", 2, "x64"),
    ("Standard_B4ms", 4, "x64"),
    ("Standard_D2s_v5", 2, "x64"),
    ("Standard_D4s_v5", 4, "x64"),
    ("Standard_D8s_v5", 8, "x64"),
    ("Standard_D2ps_v5", 2, "Arm64"),
    ("Standard_E4s_v5", 4, "x64"),
];

/// Every location has them.
const ZONES: [&str; 3] = ["1", "2", "3"];

/// Size, location and zone that are closed to the subscription, as there are some in every one.
const CLOSED: [&str; 3] = ["Standard_E4s_v5", "westeurope", "3"];

/// A size and a location in which the subscription gets it only without a zone.
const WITHOUT_ZONES: [&str; 2] = ["Standard_E4s_v5", "francecentral"];

/// Publisher, offer, SKU, version and architecture.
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

/// The name of a location, in any letters.
pub(super) fn location(name: &Value) -> Option<&'static str> {
    let name = name.as_str()?.replace(' ', "");
    let mut all = LOCATIONS.iter().map(|(known, _)| *known);
    all.find(|known| known.eq_ignore_ascii_case(&name))
}

/// The name of a size, in any letters.
pub(super) fn size(name: &Value) -> Option<&'static str> {
    let name = name.as_str()?;
    let mut all = SIZES.iter().map(|(known, ..)| *known);
    all.find(|known| known.eq_ignore_ascii_case(name))
}

/// Whether the subscription may have this size there.
pub(super) fn is_open(size: &str, location: &str, zone: &str) -> bool {
    [size, location, zone] != CLOSED
        && !([size, location] == WITHOUT_ZONES && ZONES.contains(&zone))
}

/// The cores of a size.
pub(super) fn cores(size: &Value) -> u32 {
    let size = self::size(size);
    let mut all = SIZES.iter();
    let found = all.find(|(known, ..)| Some(*known) == size);
    found.map_or(0, |(_, cores, _)| *cores)
}

/// Whether a version is the newest one of an image, or an earlier build of the same release.
fn is_build_of(version: &str, newest: &str) -> bool {
    let release = newest.trim_end_matches(char::is_numeric);
    version.len() == newest.len() && version <= newest && version.starts_with(release)
}

/// Whether there is an image with these parts; a version may be `latest`.
pub(super) fn has_image(reference: &Value) -> bool {
    let parts = ["publisher", "offer", "sku"].map(|name| reference[name].as_str());
    let version = reference["version"].as_str().unwrap_or_default();
    let is = |known: &[&str; 5]| {
        let same = parts.iter().zip(known);
        let same =
            same.filter(|(part, known)| part.is_some_and(|it| it.eq_ignore_ascii_case(known)));
        same.count() == parts.len() && (version == "latest" || is_build_of(version, known[3]))
    };
    IMAGES.iter().any(is)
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

    /// Sizes, and one kind of disk, in the location of the filter or in all.
    pub(super) fn list_skus(&self, context: &VendorContext<'_>) -> VendorResponse {
        let filter = context.request.parameter("$filter").unwrap_or_default();
        let wanted = filter.split('\'').nth(1);
        let here = LOCATIONS.iter().map(|(name, _)| *name);
        let here = here.filter(|name| wanted.is_none_or(|wanted| wanted == *name));
        let mut all = Vec::new();
        for place in here {
            for (name, cores, architecture) in SIZES {
                let closed = ZONES.map(|zone| (!is_open(name, place, zone)).then_some(zone));
                let closed: Vec<_> = closed.into_iter().flatten().collect();
                let restriction = |kind: &str, zones: &[&str]| {
                    json!({"type": kind, "values": [place],
                        "restrictionInfo": {"locations": [place], "zones": zones},
                        "reasonCode": "NotAvailableForSubscription"})
                };
                let sold_out = context.faults.sold_out(context.now, place, name);
                let whole = sold_out.then(|| restriction("Location", &[]));
                let parts = (!closed.is_empty()).then(|| restriction("Zone", &closed));
                all.push(json!({
                    "resourceType": "virtualMachines",
                    "name": name,
                    "locations": [place],
                    "locationInfo": [{"location": place, "zones": ZONES}],
                    "capabilities": [
                        {"name": "vCPUs", "value": cores.to_string()},
                        {"name": "CpuArchitectureType", "value": architecture},
                    ],
                    "restrictions": whole.into_iter().chain(parts).collect::<Vec<_>>(),
                }));
            }
            all.push(json!({"resourceType": "disks", "name": "Premium_LRS", "locations": [place]}));
        }
        VendorResponse::new(200, json!({ "value": all }))
    }

    /// `path` is `[publisher, "artifacttypes", "vmimage", "offers", offer, "skus", sku, "versions", ..]`.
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
        let named = [publisher, offer, sku];
        let mut all = IMAGES.iter();
        let found = all.find(|image| {
            let mut parts = named.iter().zip(*image);
            parts.all(|(wanted, known)| known.eq_ignore_ascii_case(wanted))
        });
        let [.., newest, architecture] = found.ok_or_else(missing)?;
        let mut shown = json!({"location": region, "name": newest});
        match version {
            [] => Ok(VendorResponse::new(200, json!([shown]))),
            [version] if is_build_of(version, newest) => {
                shown["name"] = json!(version);
                shown["properties"] = json!({"architecture": architecture, "hyperVGeneration": "V2",
                    "imageDeprecationStatus": {"imageState": "Active"}});
                Ok(VendorResponse::new(200, shown))
            }
            _ => Err(missing()),
        }
    }
}
