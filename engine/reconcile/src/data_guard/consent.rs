//! Which machines and volumes the exceptions of a manifest name.

use quorate_model::call::VolumeView;
use quorate_model::resource::ResourceId;

/// Whether one of the names is that of the machine, with or without the cluster's name before it.
pub(super) fn names_machine(names: &[String], machine: &ResourceId) -> bool {
    let id = machine.as_str();
    let short = id.split_once('/').map_or(id, |(_, short)| short);
    names.iter().any(|name| name == id || name == short)
}

/// Whether the names have that of the volume, or those of all its claims.
pub(super) fn names_volume(names: &[String], volume: &VolumeView) -> bool {
    let is_named = |claim: &String| names.iter().any(|name| matches_claim(name, claim));
    names.contains(&volume.name)
        || (!volume.claims.is_empty() && volume.claims.iter().all(is_named))
}

/// A `*` at the end stands for the rest of a claim's name, never for a namespace.
fn matches_claim(name: &str, claim: &str) -> bool {
    match name.strip_suffix('*').filter(|begin| begin.contains('/')) {
        Some(begin) => claim.starts_with(begin),
        None => name == claim,
    }
}
