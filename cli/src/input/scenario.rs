//! Parses and validates a scenario with the manifests that it refers to.

use super::CheckedInput;
use super::file::read;
use super::manifest::{ManifestPurpose, manifest_of};
use crate::input::measured_data::MeasuredData;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::diagnostic::{Finding, Path as Place, sort_diagnostics};
use quorate_manifest::document::{self, Document};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::yaml;
use std::collections::BTreeMap;
use std::path::Path;

/// A scenario with everything it refers to.
pub(crate) struct ScenarioInput {
    /// The path, as the user gave it: replay commands contain it.
    pub(crate) file: String,
    pub(crate) document: Document<Scenario>,
    /// The directory of measured data, as the user gave it.
    pub(crate) data_dir: Option<String>,
    /// The manifests, keyed by the path that the scenario gives.
    pub(crate) manifests: BTreeMap<String, Manifest>,
    /// Warnings and notes of all files.
    pub(crate) checked: Vec<CheckedInput>,
}

/// The JSON Schema of a scenario.
pub(crate) fn schema_of_scenario() -> serde_json::Value {
    let id = "https://quorate.dev/schema/v1/scenario.json";
    document::schema::<Scenario>(id, "Quorate chaos scenario")
}

pub(super) fn is_scenario(bytes: &[u8]) -> bool {
    let parsed = yaml::parse(bytes);
    let kind = parsed.documents.first().and_then(|root| root.get("kind"));
    // Ignore case, so that a wrongly capitalized kind is reported as an error in a scenario.
    kind.and_then(yaml::YamlNode::text)
        .is_some_and(|kind| kind.eq_ignore_ascii_case("Scenario"))
}

/// Loads and validates the scenario in `bytes` and its manifests, whose paths are relative to `directory`.
pub(super) fn scenario_of(
    name: String,
    bytes: Vec<u8>,
    directory: &Path,
    data: &MeasuredData,
) -> Result<ScenarioInput, Vec<CheckedInput>> {
    let document = match document::read::<Scenario>(&bytes, &[]) {
        Ok(document) => document,
        Err(diagnostics) => {
            return Err(vec![CheckedInput::new(name, bytes, diagnostics)]);
        }
    };
    let mut own_findings = document.warnings.clone();
    let mut checked = Vec::new();
    let mut manifests = BTreeMap::new();
    for (place, path) in references(&document.value) {
        if manifests.contains_key(&path) {
            continue;
        }
        let loaded = read(&directory.join(&path)).and_then(|(name, bytes)| {
            manifest_of(name, bytes, None, data, ManifestPurpose::Evaluate)
        });
        match loaded {
            Ok(input) => {
                manifests.insert(path, input.manifest);
                checked.push(input.checked);
            }
            Err(failed) if failed.bytes.is_empty() => {
                // The manifest could not be read: report that at the reference in the scenario.
                own_findings.extend(failed.diagnostics.into_iter().map(|one| {
                    let finding = Finding {
                        path: place.clone(),
                        ..one.finding
                    };
                    document.locate(finding)
                }));
            }
            Err(failed) => checked.push(failed),
        }
    }
    if let Some(manifest) = manifests.get(&document.value.manifest) {
        let findings = quorate_chaos::run::validate(&document.value, manifest);
        own_findings.extend(findings.into_iter().map(|finding| document.locate(finding)));
    }
    checked.insert(
        0,
        CheckedInput::new(name.clone(), bytes, sort_diagnostics(own_findings)),
    );
    if checked.iter().any(CheckedInput::has_errors) {
        return Err(checked);
    }
    Ok(ScenarioInput {
        file: name,
        data_dir: data.directory(),
        document,
        manifests,
        checked,
    })
}

/// Returns every manifest that a scenario refers to, with the field path of the reference.
pub(super) fn references(scenario: &Scenario) -> Vec<(Place, String)> {
    let root = Place::root();
    let mut paths = vec![(root.field("manifest"), scenario.manifest.clone())];
    for (index, phase) in scenario.phases.iter().enumerate() {
        let place = root.field("phases").index(index).field("changes");
        for (index, change) in phase.changes.iter().enumerate() {
            let apply = change.apply.clone();
            paths.extend(apply.map(|path| (place.index(index).field("apply"), path)));
        }
    }
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenario_lists_all_its_manifests() {
        let text = "apiVersion: quorate.dev/v1\nkind: Scenario\nname: a\nmanifest: m.yaml\n\
            phases:\n- name: p\n  for: 1m\n  changes:\n  - apply: n.yaml\n\
            expect:\n- measure: elections\n  atMost: 1\n";
        assert!(is_scenario(text.as_bytes()));
        let document = document::read::<Scenario>(text.as_bytes(), &[]).unwrap();
        let all = references(&document.value);
        let shown: Vec<_> = all
            .iter()
            .map(|(place, path)| format!("{place}={path}"))
            .collect();
        assert_eq!(
            shown,
            ["manifest=m.yaml", "phases[0].changes[0].apply=n.yaml"]
        );
    }
}
