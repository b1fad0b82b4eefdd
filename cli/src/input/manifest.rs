//! Parses and validates a manifest.

use super::CheckedInput;
use super::addon_files::{digest_builtins, read_addons};
use super::addon_workloads::addon_objects;
use super::ambiguous_values::check_values;
use super::bases::load_files;
use super::inline_secrets::{redact_finding, stored_secrets};
use super::object_files::{IncludedFile, include, read_all};
use super::paths::directory;
use crate::input::measured_data::MeasuredData;
use quorate_kubernetes::{addon_secrets, at_object};
use quorate_manifest::diagnostic::{Finding, Path as Place, Severity};
use quorate_manifest::manifest::{Manifest, Resilience};
use quorate_manifest::yaml::YamlNode;
use quorate_validate::validate;
use std::path::Path;

/// The purpose for which the caller reads a manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ManifestPurpose {
    /// Builds the cluster, so the manifest must meet its `resilience` objectives. `workloadsFrom` is not read, so that
    /// an application's files cannot block a repair.
    Build,
    /// Like `Build`, but also reads the workloads of `workloadsFrom`.
    Check,
    /// Simulates or assesses the cluster: the manifest may miss its objectives.
    Evaluate,
}

/// A manifest without errors, and its warnings and notes.
pub(crate) struct ManifestInput {
    pub(crate) manifest: Manifest,
    pub(crate) checked: CheckedInput,
}

/// Loads and validates the manifest in `bytes`, the content of the file `name`.
pub(super) fn manifest_of(
    name: String,
    bytes: Vec<u8>,
    cluster: Option<&str>,
    data: &MeasuredData,
    purpose: ManifestPurpose,
) -> Result<ManifestInput, CheckedInput> {
    let (mut loaded, bases) = load_files(&name, &bytes, cluster);
    let mut included = Vec::new();
    let document = loaded.document().cloned();
    if let Some(manifest) = &mut loaded.manifest {
        data.add_to(manifest);
        let inline_count = manifest.spec.workloads.len();
        let has_sources = !manifest.spec.workloads_from.is_empty();
        let mut findings = validate_addons(manifest);
        findings.extend(stored_secrets(manifest));
        if has_no_errors(&findings) {
            included = read_named_files(
                manifest,
                document.as_ref(),
                &directory(Path::new(&name)),
                purpose,
                &mut findings,
            );
        }
        if has_no_errors(&findings) {
            let found = findings_of(manifest, purpose).into_iter();
            findings.extend(found.map(|it| at_object(manifest, inline_count, it)));
        }
        #[cfg(feature = "live")]
        if purpose == ManifestPurpose::Check && has_no_errors(&findings) {
            findings.extend(quorate_operations::offline_check::findings(manifest));
        }
        for finding in &mut findings {
            if !has_sources && finding.path.as_str() == "spec.workloadsFrom" {
                finding.path = Place::root().field("spec").field("addons");
            }
        }
        let findings = quorate_claudie::with_possible_fixes(&loaded, findings);
        loaded = loaded.with_findings(findings);
    }
    let checked = CheckedInput {
        bases,
        included,
        ..CheckedInput::new(name, bytes, loaded.diagnostics)
    }
    .redacted();
    match loaded.manifest {
        Some(manifest) if !checked.has_errors() => Ok(ManifestInput { manifest, checked }),
        _ => Err(checked),
    }
}

/// Validates the add-ons. This must precede reading their files and passing their fields to Helm.
fn validate_addons(manifest: &Manifest) -> Vec<Finding> {
    if manifest.spec.addons.is_empty() {
        return Vec::new();
    }
    let mut findings = validate(manifest);
    findings.retain(|one| one.path.as_str().starts_with("spec.addons"));
    findings
}

/// Reads the files of `addons` and `workloadsFrom` that `purpose` needs. Returns the files with workloads.
fn read_named_files(
    manifest: &mut Manifest,
    document: Option<&YamlNode>,
    dir: &Path,
    purpose: ManifestPurpose,
    findings: &mut Vec<Finding>,
) -> Vec<IncludedFile> {
    if purpose != ManifestPurpose::Evaluate {
        digest_builtins(manifest);
    }
    let mut unusable = read_addons(manifest, dir);
    unusable.extend(check_values(manifest, document));
    if purpose == ManifestPurpose::Build {
        // Report warnings, so that only the step that installs the add-on fails, and repairs continue.
        let severity = Severity::Warning;
        findings.extend(unusable.into_iter().map(|one| Finding { severity, ..one }));
        return Vec::new();
    }
    findings.extend(unusable);
    let result = read_all(manifest, dir).map_err(|finding| findings.push(*finding));
    let mut files = result.unwrap_or_default();
    if has_no_errors(findings) {
        files.extend(addon_objects(manifest, dir, findings));
        let addons = manifest.spec.addons.clone();
        for mut finding in include(manifest, &files) {
            // The error about a malformed object quotes the field, which a chart may have filled with any value.
            if finding.severity == Severity::Error {
                redact_finding(
                    &mut finding,
                    &Vec::from_iter(addons.iter().flat_map(addon_secrets)),
                );
            }
            findings.push(finding);
        }
    }
    files
}

fn has_no_errors(findings: &[Finding]) -> bool {
    findings.iter().all(|one| one.severity != Severity::Error)
}

fn findings_of(manifest: &Manifest, purpose: ManifestPurpose) -> Vec<Finding> {
    if purpose == ManifestPurpose::Evaluate {
        return validate(&without_objectives(manifest));
    }
    let mut findings = validate(manifest);
    if !manifest.spec.workloads_from.is_empty() || !manifest.spec.addons.is_empty() {
        // Drop the findings about workloads, which are incomplete without their objects.
        findings.retain(|one| !one.path.as_str().starts_with("spec.workloads"));
    }
    findings
}

/// Removes `spec.resilience`, so that a design that cannot survive a loss gets a warning instead of an error.
fn without_objectives(manifest: &Manifest) -> Manifest {
    let mut relaxed = manifest.clone();
    relaxed.spec.resilience = Resilience::default();
    relaxed
}
