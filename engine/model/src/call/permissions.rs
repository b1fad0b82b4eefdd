//! Matches machines against the names in a manifest's exceptions to the data guard.

use crate::resource::ResourceId;

/// Whether `names` contains the machine's id, with or without the cluster name as a prefix.
#[must_use]
pub fn names_machine(names: &[String], machine: &ResourceId) -> bool {
    let id = machine.as_str();
    let unprefixed = id.split_once('/').map_or(id, |(_, unprefixed)| unprefixed);
    names.iter().any(|name| name == id || name == unprefixed)
}
