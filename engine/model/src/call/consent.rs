//! Which machines and volumes the exceptions of a manifest name.

use crate::resource::ResourceId;

/// Whether one of the names is that of the machine, with or without the cluster's name before it.
#[must_use]
pub fn names_machine(names: &[String], machine: &ResourceId) -> bool {
    let id = machine.as_str();
    let short = id.split_once('/').map_or(id, |(_, short)| short);
    names.iter().any(|name| name == id || name == short)
}

/// Whether one of the names stands for a claim.
pub(super) fn names_claim(names: &[String], claim: &str) -> bool {
    names.iter().any(|name| matches_claim(name, claim))
}

/// A `*` at the end stands for the rest of a claim's name, never for a namespace.
fn matches_claim(name: &str, claim: &str) -> bool {
    match name.strip_suffix('*').filter(|begin| begin.contains('/')) {
        Some(begin) => claim.starts_with(begin),
        None => name == claim,
    }
}
