//! The `Cluster` manifest: its types, its JSON Schema, and reading it from a file's bytes.
//!
//! Checks the form only. What makes a good cluster is the business of `quorate-validate`.

mod disks;
mod load;
mod previous_names;
mod types;

pub use disks::{DiskRoom, copies_fit};
pub use load::{ForeignFormat, Loaded, TranslatedCluster, load, load_with};
pub use types::*;

/// The JSON Schema of a manifest, for editors.
#[must_use]
pub fn schema_of_manifest() -> serde_json::Value {
    let id = "https://quorate.dev/schema/v1/cluster.json";
    crate::document::schema::<Manifest>(id, "Quorate cluster manifest")
}
