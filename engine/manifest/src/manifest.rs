//! The `Cluster` manifest: its types, its JSON Schema, and reading it from a file's bytes.
//!
//! Checks the form only. What makes a good cluster is the business of `quorate-validate`.

mod compose;
mod disks;
mod load;
mod previous_names;
mod types;

pub use compose::{BaseFile, ManifestSources, UnreadableFile};
pub use disks::{DiskRoom, copies_fit};
pub use load::{ForeignFormat, Loaded, TranslatedCluster, load, load_from, load_with};
pub use types::*;

/// The JSON Schema of a manifest, for editors.
#[must_use]
pub fn schema_of_manifest() -> serde_json::Value {
    let id = "https://quorate.dev/schema/v1/cluster.json";
    let mut schema = crate::document::schema::<Manifest>(id, "Quorate cluster manifest");
    // These are gone when the files are merged, so they are no fields of the type.
    schema["patternProperties"] = serde_json::json!({
        "^extends$": {
            "description": "The files that this one builds on, relative to it. Later ones count more.",
            "type": ["string", "array"],
            "items": {"type": "string"},
        },
        "^variables$": {
            "description": "Values for `${NAME}`. One without a value is taken from `QUORATE_VAR_NAME`.",
            "type": "object",
        },
        "^x-": {"description": "Has no effect, and can hold anchors."},
    });
    schema
}
