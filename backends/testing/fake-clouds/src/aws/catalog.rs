//! The regions, zones, instance types and images on offer. Names are AWS's, as of November 2026.

use super::form::{Ec2Refusal, Ec2Result};
use serde_json::{Value, json};

pub(super) const REGIONS: [&str; 7] = [
    "eu-central-1",
    "eu-west-1",
    "eu-central-2",
    "eu-north-1",
    "eu-west-2",
    "eu-west-3",
    // Credentials without a region send their first requests here.
    "us-east-1",
];

const ZONES: [&str; 3] = ["a", "b", "c"];

/// The instance types, each with its architecture.
const TYPES: [(&str, &str); 13] = [
    ("c6i.2xlarge", "x86_64"),
    ("c6i.large", "x86_64"),
    ("c6i.xlarge", "x86_64"),
    ("c7i-flex.large", "x86_64"),
    ("g4dn.xlarge", "x86_64"),
    ("m6i.xlarge", "x86_64"),
    ("m7i-flex.large", "x86_64"),
    ("m7i.large", "x86_64"),
    ("t3.large", "x86_64"),
    ("t3.medium", "x86_64"),
    ("t3.micro", "x86_64"),
    ("t3.small", "x86_64"),
    ("t4g.medium", "arm64"),
];

/// An instance type, and the only zone that does not offer the type. In real accounts, such a zone is an old one, and
/// its name differs between accounts.
const NOT_OFFERED: (&str, &str) = ("m7i.large", "eu-central-1c");

/// The public images: owner, name, architecture, and the public SSM parameter that holds the image's ID.
const IMAGES: [(&str, &str, &str, &str); 2] = [
    (
        "136693071363",
        "debian-12-amd64-20261103-2290",
        "x86_64",
        "/aws/service/debian/release/12/latest/amd64",
    ),
    (
        "099720109477",
        "ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20261110",
        "x86_64",
        "/aws/service/canonical/ubuntu/server/24.04/stable/current/amd64/hvm/ebs-gp3/ami-id",
    ),
];

/// The only image that the account itself owns. It has keys for Secure Boot.
const OWN_IMAGE: (&str, &str, &str, &str) =
    ("123456789012", "ubuntu-24.04-secure-boot", "x86_64", "");

pub(super) fn regions(names: &[&str]) -> Vec<Value> {
    let entries = names.iter().map(|name| {
        json!({
            "regionName": name,
            "regionEndpoint": format!("ec2.{name}.amazonaws.com"),
            "optInStatus": "opt-in-not-required",
        })
    });
    entries.collect()
}

pub(super) fn zones(region: &str) -> Vec<Value> {
    let entries = ZONES.iter().map(|letter| {
        json!({
            "regionName": region,
            "zoneName": format!("{region}{letter}"),
            "zoneState": "available",
            "zoneType": "availability-zone",
            "optInStatus": "opt-in-not-required",
        })
    });
    entries.collect()
}

pub(super) fn types() -> Vec<Value> {
    let entries = TYPES.iter().map(|(name, architecture)| {
        let processor = json!({"supportedArchitectures": [architecture]});
        json!({
            "instanceType": name,
            "currentGeneration": true,
            "freeTierEligible": is_free_tier(name),
            "processorInfo": processor,
            "vCpuInfo": {"defaultVCpus": vcpus(name)},
        })
    });
    entries.collect()
}

pub(super) fn vcpus(machine_type: &str) -> u32 {
    match machine_type.rsplit('.').next() {
        Some("2xlarge") => 8,
        Some("xlarge") => 4,
        _ => 2,
    }
}

pub(super) fn is_free_tier(machine_type: &str) -> bool {
    ["c7i-flex.large", "m7i-flex.large", "t3.micro", "t3.small"].contains(&machine_type)
}

/// Returns the instance types that each zone of a region offers.
pub(super) fn offerings(region: &str) -> Vec<Value> {
    let zones = ZONES.iter().map(|letter| format!("{region}{letter}"));
    let offered = zones.flat_map(|zone| {
        let in_zone = TYPES.iter().filter(|(name, _)| is_offered(name, &zone));
        let entries = in_zone.map(|(name, _)| {
            json!({"instanceType": name, "locationType": "availability-zone", "location": zone})
        });
        entries.collect::<Vec<_>>()
    });
    offered.collect()
}

pub(super) fn is_offered(machine_type: &str, zone: &str) -> bool {
    (machine_type, zone) != NOT_OFFERED
}

pub(super) fn is_type(name: &str) -> bool {
    TYPES.iter().any(|(known, _)| *known == name)
}

/// Returns an image's ID, which differs between regions.
fn image_id(region: &str, image_index: usize) -> String {
    let region_index = REGIONS.iter().position(|known| *known == region);
    format!("ami-{:08x}{image_index:09x}", region_index.unwrap_or(9) + 1)
}

/// Returns the images of these owners, or all images if `owners` is empty.
pub(super) fn images(region: &str, owners: &[&str]) -> Vec<Value> {
    let all = IMAGES.iter().chain([&OWN_IMAGE]).enumerate();
    let owned = all.filter(|(_, (owner, ..))| {
        let is_own = *owner == OWN_IMAGE.0 && owners.contains(&"self");
        owners.is_empty() || owners.contains(owner) || is_own
    });
    let entries = owned.map(|(index, (owner, name, architecture, _))| {
        let disk = json!({"volumeSize": 8, "volumeType": "gp3", "deleteOnTermination": true});
        json!({
            "imageId": image_id(region, index),
            "imageOwnerId": owner,
            "name": name,
            "architecture": architecture,
            "bootMode": if *owner == OWN_IMAGE.0 { "uefi" } else { "uefi-preferred" },
            "imageState": "available",
            "imageType": "machine",
            "creationDate": "2026-11-03T08:00:00.000Z",
            "rootDeviceName": "/dev/xvda",
            "rootDeviceType": "ebs",
            "blockDeviceMapping": [{"deviceName": "/dev/xvda", "ebs": disk}],
        })
    });
    entries.collect()
}

/// Returns the image with this ID. Manifests pin the IDs of real images, which no table here could list, so a
/// well-formed ID outside the range of [`image_id`] is treated as a build of Ubuntu.
pub(super) fn image(region: &str, id: &str) -> Option<Value> {
    let mut all = images(region, &[]);
    let digits = id.strip_prefix("ami-")?;
    let well_formed = digits.len() == 17 && digits.bytes().all(|it| it.is_ascii_hexdigit());
    if well_formed && !digits.starts_with("000000") {
        all[IMAGES.len() - 1]["imageId"] = json!(id);
    }
    all.into_iter().find(|it| it["imageId"] == id)
}

/// Returns an image's UEFI variable store, which only the image's owner can read.
pub(super) fn uefi_data(region: &str, id: &str) -> Ec2Result<Value> {
    if id != image_id(region, IMAGES.len()) {
        return Err(Ec2Refusal::new(
            "AuthFailure",
            format!("Not authorized for image:{id}"),
        ));
    }
    Ok(json!({"imageId": id, "uefiData": {"value": "QU1aTlVFRkk="}}))
}

/// Returns the image ID that a public SSM parameter holds.
pub(super) fn parameter(region: &str, requested: &str) -> Option<String> {
    let index = IMAGES.iter().position(|(.., name)| *name == requested)?;
    Some(image_id(region, index))
}
