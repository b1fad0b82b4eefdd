//! YAML as Kubernetes' own programs read and write it.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Returns `None` if the text is not a valid `T`.
pub(crate) fn parse<T: DeserializeOwned>(text: &str) -> Option<T> {
    // JSON is valid YAML, and the JSON parser is many times faster.
    if let Ok(value) = serde_json::from_str(text) {
        return Some(value);
    }
    serde_json::from_value(serde_saphyr::from_str::<Value>(text).ok()?).ok()
}

/// Serializes with sorted keys and each scalar on one line, as kubeadm does: people and scripts search these files.
pub(crate) fn render(value: &impl Serialize) -> String {
    let mut value = serde_json::to_value(value).expect("plain data");
    value.sort_all_objects();
    let options = serde_saphyr::ser_options! {
        compact_list_indent: true,
        prefer_block_scalars: false,
    };
    serde_saphyr::to_string_with_options(&value, options).expect("plain data")
}
