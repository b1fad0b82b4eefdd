//! Which machines the exceptions of a manifest name.

use crate::resource::ResourceId;

/// Whether one of the names is that of the machine, with or without the cluster's name before it.
#[must_use]
pub fn names_machine(names: &[String], machine: &ResourceId) -> bool {
    let id = machine.as_str();
    let short = id.split_once('/').map_or(id, |(_, short)| short);
    names.iter().any(|name| name == id || name == short)
}
