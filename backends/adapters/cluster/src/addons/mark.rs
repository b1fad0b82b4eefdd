//! The mark: a ConfigMap that says which storage is installed.

use super::versions::image;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use quorate_manifest::manifest::StorageEngine;
use serde_json::{Value, json};

/// Its name in `kube-system`.
pub(crate) const STORAGE_MARK: &str = "quorate-storage";
/// The annotation with the fingerprint of what is installed.
pub(super) const FINGERPRINT: &str = "quorate.dev/fingerprint";
/// The annotation with the release, as the project's own image: `longhorn-manager:v1.11.2`.
pub(super) const RELEASE_ANNOTATION: &str = "quorate.dev/release";
/// The annotation with the [`revision`].
const REVISION_ANNOTATION: &str = "quorate.dev/revision";

/// The revision of Quorate's objects for a release. Raise it when existing clusters need other objects for
/// the same spec.
fn revision(release: &str) -> u32 {
    if release.starts_with(image(StorageEngine::RookCeph)) {
        2
    } else {
        1
    }
}

pub(super) fn storage_mark(fingerprint: u64, release: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {
            "name": STORAGE_MARK, "namespace": "kube-system",
            "annotations": {
                FINGERPRINT: format!("{fingerprint:016x}"),
                RELEASE_ANNOTATION: release,
                REVISION_ANNOTATION: revision(release).to_string(),
            },
        },
    })
}

/// The fingerprint of the installed storage. It is 0 if the mark is of an earlier revision, or was
/// edited by hand. No spec has that fingerprint, so the storage is updated.
pub(crate) fn marked_fingerprint(mark: &ConfigMap) -> u64 {
    let noted = |key| mark.annotations().get(key);
    let installed = noted(REVISION_ANNOTATION).and_then(|text| text.parse::<u32>().ok());
    let current = revision(noted(RELEASE_ANNOTATION).map_or("", String::as_str));
    let text = noted(FINGERPRINT).filter(|_| installed >= Some(current));
    let fingerprint = text.and_then(|text| u64::from_str_radix(text, 16).ok());
    fingerprint.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ceph_of_the_first_revision_is_updated() {
        for (release, of_first) in [("rook/ceph:v1.20.6", 0), ("longhorn-manager:v1.11.3", 7)] {
            let read = |mark| marked_fingerprint(&serde_json::from_value(mark).unwrap());
            let mut mark = storage_mark(7, release);
            assert_eq!(read(mark.clone()), 7);
            mark["metadata"]["annotations"][REVISION_ANNOTATION] = json!("1");
            assert_eq!(read(mark), of_first, "{release}");
        }
    }
}
