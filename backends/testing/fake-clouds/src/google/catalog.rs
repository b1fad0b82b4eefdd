//! A sample of the regions, machine types and images that Google offers as of November 2026.

use super::refusal;
use crate::wire::VendorResult;
use serde_json::{Value, json};

/// Regions with the letters of their zones.
const REGIONS: [(&str, &str); 6] = [
    ("europe-west1", "bcd"),
    ("europe-west2", "abc"),
    ("europe-west3", "abc"),
    ("europe-west4", "abc"),
    ("us-central1", "abcf"),
    ("us-east1", "bcd"),
];

/// The default instance quota of a project.
pub(super) const INSTANCES_MAX: u32 = 6_000;

/// A machine type, and the one zone that does not offer it. Real zones omit the newest or oldest types.
const NOT_OFFERED: (&str, &str) = ("n2-standard-4", "europe-west3-c");

/// The name, number of cores and GiB of memory of each machine type.
const TYPES: [(&str, u32, u32); 11] = [
    ("e2-micro", 2, 1),
    ("e2-small", 2, 2),
    ("e2-medium", 2, 4),
    ("e2-standard-2", 2, 8),
    ("e2-standard-4", 4, 16),
    ("n2-standard-2", 2, 8),
    ("n2-standard-4", 4, 16),
    ("t2a-standard-1", 1, 4),
    ("e2-standard-8", 8, 32),
    ("g2-standard-4", 4, 16),
    ("n1-standard-4", 4, 15),
];

/// The GPU that can be attached to N1 types, and some of the zones that offer it.
const ACCELERATOR: (&str, [&str; 3]) = (
    "nvidia-tesla-t4",
    ["europe-west1-c", "europe-west3-b", "us-central1-a"],
);

/// The project, name and newest image of each image family.
const IMAGES: [(&str, &str, &str); 5] = [
    ("debian-cloud", "debian-12", "debian-12-bookworm-v20261110"),
    ("debian-cloud", "debian-13", "debian-13-trixie-v20261110"),
    (
        "ubuntu-os-cloud",
        "ubuntu-2204-lts",
        "ubuntu-2204-jammy-v20261104",
    ),
    (
        "ubuntu-os-cloud",
        "ubuntu-2404-lts-amd64",
        "ubuntu-2404-noble-amd64-v20261104",
    ),
    (
        "ubuntu-os-cloud",
        "ubuntu-minimal-2404-lts-amd64",
        "ubuntu-minimal-2404-noble-amd64-v20261104",
    ),
];

/// Returns a link in the form that responses use. `path` is relative to the project, unless it names another project.
pub(super) fn link(project: &str, path: &str) -> String {
    let root = "https://www.googleapis.com/compute/v1";
    if path.starts_with("/projects/") {
        return format!("{root}{path}");
    }
    format!("{root}/projects/{project}{path}")
}

fn zones_of(letters: &str, region: &str) -> Vec<String> {
    let letters = letters.chars();
    letters.map(|letter| format!("{region}-{letter}")).collect()
}

pub(super) fn regions(project: &str) -> Vec<Value> {
    let render = |(id, (name, letters)): (usize, &(&str, &str))| {
        let zones = zones_of(letters, name).into_iter();
        let zones = zones.map(|zone| link(project, &format!("/zones/{zone}")));
        json!({
            "kind": "compute#region",
            "id": (1_000 + id).to_string(),
            "name": name,
            "status": "UP",
            "zones": zones.collect::<Vec<_>>(),
            "selfLink": link(project, &format!("/regions/{name}")),
        })
    };
    REGIONS.iter().enumerate().map(render).collect()
}

pub(super) fn zones(project: &str) -> Vec<Value> {
    let all = REGIONS.iter().flat_map(|(region, letters)| {
        let zones = zones_of(letters, region).into_iter();
        zones.map(move |zone| (*region, zone))
    });
    let render = |(id, (region, zone)): (usize, (&str, String))| {
        json!({
            "kind": "compute#zone",
            "id": (2_000 + id).to_string(),
            "name": zone,
            "status": "UP",
            "region": link(project, &format!("/regions/{region}")),
            "selfLink": link(project, &format!("/zones/{zone}")),
        })
    };
    all.enumerate().map(render).collect()
}

pub(super) fn machine_types(project: &str, zone: &str) -> Vec<Value> {
    let render = |(id, (name, cores, memory_gib)): (usize, &(&str, u32, u32))| {
        let architecture = if name.starts_with("t2a-") {
            "ARM64"
        } else {
            "X86_64"
        };
        json!({
            "kind": "compute#machineType",
            "id": (3_000 + id).to_string(),
            "name": name,
            "guestCpus": cores,
            "memoryMb": memory_gib * 1_024,
            "architecture": architecture,
            "zone": zone,
            "selfLink": link(project, &format!("/zones/{zone}/machineTypes/{name}")),
        })
    };
    let all = TYPES.iter().enumerate();
    let offered = all.filter(|(_, (name, ..))| (*name, zone) != NOT_OFFERED);
    offered.map(render).collect()
}

pub(super) fn accelerator_type(zone: &str, name: &str) -> VendorResult<Value> {
    let (offered_name, zones) = ACCELERATOR;
    if name != offered_name || !zones.contains(&zone) {
        let path = format!("zones/{zone}/acceleratorTypes/{name}");
        return Err(refusal::not_found(&path));
    }
    Ok(json!({"kind": "compute#acceleratorType", "name": name, "maximumCardsPerInstance": 4}))
}

/// Returns whether `image` is `newest`, or has the same name with an earlier date.
fn is_build_of(image: &str, newest: &str) -> bool {
    let undated = |name: &str| name.trim_end_matches(char::is_numeric).to_owned();
    image.len() == newest.len() && image <= newest && undated(image) == undated(newest)
}

/// Finds the entry with this name. `path` is only used in the error.
pub(super) fn find_by_name(entries: Vec<Value>, name: &str, path: &str) -> VendorResult<Value> {
    let found = entries.into_iter().find(|entry| entry["name"] == name);
    found.ok_or_else(|| refusal::not_found(path))
}

/// Looks up an image by its path: `projects/debian-cloud/global/images/family/debian-12`, or in gcloud's form,
/// `projects/debian-cloud/zones/-/imageFamilyViews/debian-12`.
pub(super) fn image(path: &str) -> VendorResult<Value> {
    let parts: Vec<_> = path.trim_start_matches('/').split('/').collect();
    let is_match = |(project, family, name): &&(&str, &str, &str)| match parts.as_slice() {
        ["projects", owner, "global", "images", "family", requested]
        | ["projects", owner, "zones", _, "imageFamilyViews", requested] => {
            owner == project && requested == family
        }
        ["projects", owner, "global", "images", requested] => {
            owner == project && is_build_of(requested, name)
        }
        _ => false,
    };
    let found = IMAGES.iter().find(is_match);
    let (project, family, newest) = found.ok_or_else(|| refusal::not_found(path))?;
    let name = match parts.as_slice() {
        [.., "images", name] => name,
        _ => newest,
    };
    Ok(json!({
        "kind": "compute#image",
        "id": "4000",
        "name": name,
        "family": family,
        "architecture": "X86_64",
        "status": "READY",
        "diskSizeGb": "10",
        "selfLink": link(project, &format!("/global/images/{name}")),
    }))
}
