//! Converts between labels and free-form tags, whose keys cannot contain a dot.
//!
//! The ownership labels are packed into a single tag. Tags of the manifest and of other tools keep their keys.

use crate::cloud::LabelMap;
use quorate_adapter_contract::labels::{TAG_KEYS, decode_word, encode_word};
use quorate_vendor_http::http::typed_field;
use serde_json::Value;

/// The free-form tag with the ownership labels.
pub(super) const TAG: &str = "quorate";

/// The spelling of [`TAG_KEYS`] in free-form tags.
const TAG_KEYS_PREFIX: &str = "quorate-tags-";

/// Returns the labels in an object's free-form tags.
pub(super) fn read(body: &Value) -> LabelMap {
    let mut tags: LabelMap = typed_field(body, "freeformTags").unwrap_or_default();
    let ownership = tags
        .remove(TAG)
        .and_then(|ownership| decode_word(&ownership));
    let label = |(key, value): (String, String)| match key.strip_prefix(TAG_KEYS_PREFIX) {
        Some(number) => (format!("{TAG_KEYS}{number}"), value),
        None => (key, value),
    };
    let mut label_map: LabelMap = tags.into_iter().map(label).collect();
    label_map.extend(ownership.unwrap_or_default());
    label_map
}

/// Returns the free-form tags for these labels.
pub(super) fn write(label_map: &LabelMap) -> LabelMap {
    let mut tags = LabelMap::from([(TAG.to_owned(), encode_word(label_map))]);
    for (key, value) in label_map {
        if let Some(number) = key.strip_prefix(TAG_KEYS) {
            tags.insert(format!("{TAG_KEYS_PREFIX}{number}"), value.clone());
        } else if !key.starts_with("quorate.dev/") {
            tags.insert(key.clone(), value.clone());
        }
    }
    tags
}
