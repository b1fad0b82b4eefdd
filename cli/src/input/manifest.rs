//! Parses and validates a manifest.

use super::bases::load_files;
use super::object_files::{include, read_all};
use super::paths::directory;
use super::{CheckedInput, without_adapter};
use crate::input::measured_data::MeasuredData;
use quorate_kubernetes::at_object;
use quorate_manifest::diagnostic::{Finding, Severity};
use quorate_manifest::manifest::{Manifest, Resilience};
use quorate_validate::validate;
use std::path::Path;

/// What the caller does with a manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ManifestPurpose {
    /// Builds the cluster: the manifest must meet its own objectives. `workloadsFrom` is not read, so
    /// that no file of an application can stop a repair.
    Build,
    /// The same, with the workloads of `workloadsFrom`.
    Check,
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
    cluster: Option<&str>,
    data: &MeasuredData,
    purpose: ManifestPurpose,
) -> Result<ManifestInput, CheckedInput> {
    let (mut loaded, bases) = load_files(&name, &bytes, cluster);
    let mut included = Vec::new();
    if let Some(manifest) = &mut loaded.manifest {
        data.put(manifest);
        let entries = manifest.spec.workloads.len();
        let mut findings = Vec::new();
        if purpose != ManifestPurpose::Build {
            match read_all(manifest, &directory(Path::new(&name))) {
                Ok(files) => (findings, included) = (include(manifest, &files), files),
                Err(finding) => findings.push(*finding),
            }
        }
        if is_sound(&findings) {
            let found = findings_of(manifest, purpose).into_iter();
            findings.extend(found.map(|it| at_object(manifest, entries, it)));
        }
        let findings = quorate_claudie::with_possible_fixes(&loaded, findings);
        loaded = loaded.with_findings(findings);
    }
    let checked = CheckedInput {
        bases,
        included,
        ..CheckedInput::new(name, bytes, loaded.diagnostics)
    };
    match loaded.manifest {
        Some(manifest) if !checked.has_errors() => Ok(ManifestInput { manifest, checked }),
        _ => Err(checked),
    }
}

fn is_sound(findings: &[Finding]) -> bool {
    findings.iter().all(|one| one.severity != Severity::Error)
}

fn findings_of(manifest: &Manifest, purpose: ManifestPurpose) -> Vec<Finding> {
    if purpose == ManifestPurpose::Try {
        return validate(&without_objectives(manifest));
    }
    let mut findings = validate(manifest);
    if !manifest.spec.workloads_from.is_empty() {
        // Without their objects, the workloads are not complete.
        findings.retain(|one| !one.path.as_str().starts_with("spec.workloads"));
    }
    // Errors have to be mended first.
    if is_sound(&findings) {
        findings.extend(without_adapter::notice(manifest));
    }
    findings
}

/// Without objectives, a design that cannot survive a loss gets a warning instead of an error.
fn without_objectives(manifest: &Manifest) -> Manifest {
    let mut tried = manifest.clone();
    tried.spec.resilience = Resilience::default();
    tried
}
