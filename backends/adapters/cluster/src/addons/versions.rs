//! The versions of storage systems, as the tags of their images show them.

use quorate_manifest::manifest::StorageEngine;
use serde_json::Value;

/// The name of the project's main image, up to and including the colon before the version.
pub(super) fn image(engine: StorageEngine) -> &'static str {
    match engine {
        StorageEngine::Longhorn => "longhorn-manager:",
        StorageEngine::RookCeph => "rook/ceph:",
    }
}

/// The version of a release, from the tag of its main image. Empty if there is no such image.
pub(super) fn release_version(engine: StorageEngine, objects: &[Value]) -> String {
    let pods = objects.iter().map(|object| &object["spec"]["template"]);
    let mut containers = pods.filter_map(|pod| pod["spec"]["containers"].as_array());
    let found = containers.find_map(|all| {
        let mut images = all.iter().filter_map(|one| one["image"].as_str());
        images.find_map(|name| name.split_once(image(engine)))
    });
    let tag = found.and_then(|(_, tag)| tag.split('@').next());
    tag.unwrap_or_default().to_owned()
}

/// The numbers of a version, for comparison: 1, 12 and 0 for `v1.12.0-rc1`.
pub(super) fn version_numbers(version: &str) -> Option<Vec<u32>> {
    let core = version.trim_start_matches('v').split(['-', '+']).next()?;
    core.split('.').map(|part| part.parse().ok()).collect()
}
