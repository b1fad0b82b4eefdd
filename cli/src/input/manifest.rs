//! Parses and validates a manifest.

use super::{CheckedInput, without_adapter};
use crate::measured_data::MeasuredData;
use quorate_engine::diagnostic::Severity;
use quorate_engine::manifest::{Manifest, Resilience};
use quorate_validate::validate;

/// What the caller does with a manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ManifestPurpose {
    /// Builds the cluster: the manifest must meet its own objectives.
    Build,
    /// Simulates or assesses the cluster: the manifest may miss its objectives.
    Try,
}

/// A manifest without errors, and its warnings and notes.
pub(crate) struct ManifestInput {
    pub(crate) manifest: Manifest,
    pub(crate) checked: CheckedInput,
}

pub(super) fn manifest_of(
    name: String,
    bytes: Vec<u8>,
    (cluster, data): (Option<&str>, &MeasuredData),
    purpose: ManifestPurpose,
) -> Result<ManifestInput, CheckedInput> {
    let mut loaded = quorate_claudie::load(&bytes, cluster);
    if let Some(manifest) = &mut loaded.manifest {
        data.put(manifest);
    }
    if let Some(manifest) = &loaded.manifest {
        let mut findings = match purpose {
            ManifestPurpose::Build => validate(manifest),
            ManifestPurpose::Try => validate(&without_objectives(manifest)),
        };
        // Errors have to be mended first.
        let sound = findings.iter().all(|one| one.severity != Severity::Error);
        if sound && purpose == ManifestPurpose::Build {
            findings.extend(without_adapter::notice(manifest));
        }
        let findings = quorate_claudie::with_possible_fixes(&loaded, findings);
        loaded = loaded.with_findings(findings);
    }
    let checked = CheckedInput {
        name,
        bytes,
        diagnostics: loaded.diagnostics,
    };
    match loaded.manifest {
        Some(manifest) if !checked.has_errors() => Ok(ManifestInput { manifest, checked }),
        _ => Err(checked),
    }
}

/// Without objectives, a design that cannot survive a loss gets a warning instead of an error.
fn without_objectives(manifest: &Manifest) -> Manifest {
    let mut tried = manifest.clone();
    tried.spec.resilience = Resilience::default();
    tried
}
