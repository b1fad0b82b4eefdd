//! Whether a manifest that no person wrote can be used.

use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::{Manifest, Resilience};

/// Whether a cluster with these objectives has no errors.
pub(crate) fn is_valid_with(manifest: &Manifest, resilience: Resilience) -> bool {
    let mut tried = manifest.clone();
    tried.spec.resilience = resilience;
    let found = quorate_validate::validate(&tried);
    found.iter().all(|one| one.severity != Severity::Error)
}

/// Whether a cluster can be simulated: it may miss its own objectives.
pub(crate) fn can_be_simulated(manifest: &Manifest) -> bool {
    is_valid_with(manifest, Resilience::default())
}
