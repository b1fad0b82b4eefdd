//! The storage marker: a ConfigMap that records which storage is installed.

use super::versions::image;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use quorate_manifest::manifest::StorageEngine;
use serde_json::{Value, json};

/// The marker's name in `kube-system`.
pub(crate) const STORAGE_MARKER: &str = "quorate-storage";
/// The annotation with the fingerprint of what is installed.
pub(super) const FINGERPRINT: &str = "quorate.dev/fingerprint";
/// The annotation with the release, in the form of its image name and tag: `longhorn-manager:v1.11.2`.
pub(super) const RELEASE_ANNOTATION: &str = "quorate.dev/release";
/// The annotation with the [`revision`].
const REVISION_ANNOTATION: &str = "quorate.dev/revision";

/// The revision of Quorate's objects for a release. Raise it when existing clusters need different objects for the same
/// spec.
fn revision(release: &str) -> u32 {
    if release.starts_with(image(StorageEngine::RookCeph)) {
        2
    } else {
        1
    }
}

pub(super) fn storage_marker(fingerprint: u64, release: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {
            "name": STORAGE_MARKER, "namespace": "kube-system",
            "annotations": {
                FINGERPRINT: format!("{fingerprint:016x}"),
                RELEASE_ANNOTATION: release,
                REVISION_ANNOTATION: revision(release).to_string(),
            },
        },
    })
}

/// Returns the fingerprint of the installed storage, or 0 if the marker has an earlier revision or was edited by hand.
/// No spec has the fingerprint 0, so the storage is then updated.
pub(crate) fn marked_fingerprint(marker: &ConfigMap) -> u64 {
    let annotation = |key| marker.annotations().get(key);
    let installed = annotation(REVISION_ANNOTATION).and_then(|text| text.parse::<u32>().ok());
    let current = revision(annotation(RELEASE_ANNOTATION).map_or("", String::as_str));
    let text = annotation(FINGERPRINT).filter(|_| installed >= Some(current));
    let fingerprint = text.and_then(|text| u64::from_str_radix(text, 16).ok());
    fingerprint.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ceph_of_the_first_revision_is_updated() {
        for (release, of_first) in [("rook/ceph:v1.20.6", 0), ("longhorn-manager:v1.11.3", 7)] {
            let read = |marker| marked_fingerprint(&serde_json::from_value(marker).unwrap());
            let mut marker = storage_marker(7, release);
            assert_eq!(read(marker.clone()), 7);
            marker["metadata"]["annotations"][REVISION_ANNOTATION] = json!("1");
            assert_eq!(read(marker), of_first, "{release}");
        }
    }
}
