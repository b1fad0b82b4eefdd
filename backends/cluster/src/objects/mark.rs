//! The mark: a ConfigMap that says which storage is installed.

use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt as _;
use serde_json::{Value, json};

/// Its name in `kube-system`.
pub(crate) const STORAGE_MARK: &str = "quorate-storage";
/// The annotation with the fingerprint of what is installed.
pub(super) const FINGERPRINT: &str = "quorate.dev/fingerprint";
/// The annotation with the release, as the project's own image: `longhorn-manager:v1.11.2`.
pub(super) const RELEASE_ANNOTATION: &str = "quorate.dev/release";
/// The annotation with [`REVISION`].
const REVISION_ANNOTATION: &str = "quorate.dev/revision";
/// Raise it when existing clusters need other objects for the same spec.
const REVISION: u32 = 1;

pub(super) fn storage_mark(fingerprint: u64, release: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {
            "name": STORAGE_MARK, "namespace": "kube-system",
            "annotations": {
                FINGERPRINT: format!("{fingerprint:016x}"),
                RELEASE_ANNOTATION: release,
                REVISION_ANNOTATION: REVISION.to_string(),
            },
        },
    })
}

/// The fingerprint of the installed storage. It is 0 if the mark is of an earlier revision, or was
/// edited by hand. No spec has that fingerprint, so the storage is updated.
pub(crate) fn marked_fingerprint(mark: &ConfigMap) -> u64 {
    let noted = |key| mark.annotations().get(key);
    let revision = noted(REVISION_ANNOTATION).and_then(|text| text.parse::<u32>().ok());
    let text = noted(FINGERPRINT).filter(|_| revision >= Some(REVISION));
    let fingerprint = text.and_then(|text| u64::from_str_radix(text, 16).ok());
    fingerprint.unwrap_or(0)
}
