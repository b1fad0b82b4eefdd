//! The input of `quorate chaos`: a scenario, or a manifest for the standard suite.

use super::file::read;
use super::manifest::{ManifestPurpose, manifest_of};
use super::paths::directory;
use super::scenario::scenario_of;
use super::{CheckedInput, ManifestInput, ScenarioInput};
use crate::input::measured_data::MeasuredData;
use quorate_manifest::yaml::{self, YamlNode};
use std::path::Path;

/// A file that `quorate chaos` can run.
pub(crate) enum ChaosInput {
    Scenario(Box<ScenarioInput>),
    /// A manifest. It may fail to meet its `resilience` objectives; the runs then show by how much.
    Manifest(Box<ManifestInput>),
}

/// Reads a scenario or a manifest.
pub(crate) fn chaos(
    file: &Path,
    cluster: Option<&str>,
    data: &MeasuredData,
) -> Result<ChaosInput, Vec<CheckedInput>> {
    let (name, bytes) = read(file).map_err(|failed| vec![failed])?;
    if is_manifest(&bytes) {
        let input = manifest_of(name, bytes, cluster, data, ManifestPurpose::Evaluate);
        let input = input.map_err(|checked| vec![checked])?;
        return Ok(ChaosInput::Manifest(Box::new(input)));
    }
    let input = scenario_of(name, bytes, &directory(file), data)?;
    Ok(ChaosInput::Scenario(Box::new(input)))
}

/// Whether a document is a Quorate or Claudie manifest, or looks like one without a `kind`.
fn is_manifest(bytes: &[u8]) -> bool {
    let parsed = yaml::parse(bytes);
    parsed.documents.iter().any(|root| {
        let kind = root.get("kind").and_then(YamlNode::text);
        match kind {
            Some(kind) => ["Cluster", "InputManifest"]
                .iter()
                .any(|known| known.eq_ignore_ascii_case(kind)),
            None => root.get("spec").or(root.get("extends")).is_some(),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifest_is_distinguished_from_a_scenario_by_its_kind() {
        for manifest in ["kind: Cluster", "kind: cluster", "spec: {}"] {
            assert!(is_manifest(manifest.as_bytes()), "{manifest}");
        }
        let secret_first = b"kind: Secret\n---\nkind: InputManifest\n";
        assert!(is_manifest(secret_first));
        for other in ["kind: Scenario", "name: a", ""] {
            assert!(!is_manifest(other.as_bytes()), "{other}");
        }
    }
}
