//! Checks whether a generated manifest is valid.

use quorate_manifest::diagnostic::Severity;
use quorate_manifest::manifest::{Manifest, Resilience};

/// Whether the manifest has no errors with these resilience objectives.
pub(crate) fn is_valid_with(manifest: &Manifest, resilience: Resilience) -> bool {
    let mut candidate = manifest.clone();
    candidate.spec.resilience = resilience;
    let findings = quorate_validate::validate(&candidate);
    findings.iter().all(|one| one.severity != Severity::Error)
}

/// Whether the manifest is valid apart from its resilience objectives, which a simulated cluster may miss.
pub(crate) fn can_be_simulated(manifest: &Manifest) -> bool {
    is_valid_with(manifest, Resilience::default())
}
