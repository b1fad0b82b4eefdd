//! The `Cluster` manifest: its types, its JSON Schema, and reading it from a file's bytes.
//!
//! This module checks only the structure of a manifest. `quorate-validate` has the rules for a good cluster.

mod compose;
mod disks;
mod load;
mod mesh_growth;
mod previous_names;
mod secrets;
mod types;

pub use compose::{BaseFile, ManifestSources, UnreadableFile};
pub use disks::{DiskCapacity, replicas_fit};
pub use load::{ForeignFormat, Loaded, TranslatedCluster, load, load_from, load_with};
pub use secrets::{has_secret, is_in_secret, list_items};
pub use types::*;

/// The `apiVersion` and `kind` of Quorate's own format.
const API_VERSION: &str = "quorate.dev/v1";
const KIND: &str = "Cluster";

/// The JSON Schema of a manifest. Editors get it through [`crate::document::with_aliases`].
#[must_use]
pub fn schema_of_manifest() -> serde_json::Value {
    let id = "https://quorate.dev/schema/v1/cluster.json";
    let mut schema = crate::document::schema::<Manifest>(id, "Quorate cluster manifest");
    // These keys are removed when the files are merged, so they are not fields of the type.
    schema["patternProperties"] = serde_json::json!({
        "^extends$": {
            "description": "The base files that this manifest extends, relative to it. Later files override \
                 earlier ones.",
            "type": ["string", "array"],
            "items": {"type": "string"},
        },
        "^variables$": {
            "description": "Values for `${NAME}`. A variable without a value is read from `QUORATE_VAR_NAME`.",
            "type": "object",
        },
        "^x-": {"description": "Quorate ignores this field. Use it to define YAML anchors."},
    });
    schema
}
