//! Reads a saved observation: the output of `quorate status --json`, or only its `observation`.

use super::file::read_up_to;
use super::{BYTE_ORDER_MARK, CheckedInput, LARGE_FILE_MAX};
use quorate_manifest::diagnostic::{Diagnostic, Finding, Path as Place, TextSpan};
use quorate_model::observation::Observation;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::path::Path;

/// The code of all findings in this module.
const CODE: &str = "not-an-observation";

/// The fix that this module's findings suggest.
const SAVE: &str = "save an observation with `quorate status MANIFEST --json > FILE`";

/// Fields that distinguish the JSON files that Quorate writes.
#[derive(Default, Deserialize)]
#[serde(default)]
struct KnownFields {
    /// Set in the output of `quorate status`.
    observation: Option<IgnoredAny>,
    /// Set in the output of `quorate plan`.
    fingerprint: Option<IgnoredAny>,
    /// Set in the output of `quorate state export` and `quorate state show`.
    lineage: Option<IgnoredAny>,
}

/// The part of `quorate status --json` that is needed here.
#[derive(Deserialize)]
struct StatusOutput {
    observation: Observation,
}

/// Reads an observation that was saved as JSON.
pub(crate) fn observed(file: &Path) -> Result<Observation, CheckedInput> {
    let (name, bytes) = read_up_to(file, LARGE_FILE_MAX)?;
    let bom = BYTE_ORDER_MARK.as_bytes();
    let json = bytes.strip_prefix(bom).unwrap_or(&bytes);
    let fields: KnownFields = serde_json::from_slice(json).unwrap_or_default();
    let wrong_file = |what: &str, fix: &str| {
        let message = format!("{name} is {what}, not an observation");
        let finding = Finding::error(CODE, &Place::root(), message);
        CheckedInput::failed(name.clone(), finding.fix(fix))
    };
    let parsed = if fields.observation.is_some() {
        serde_json::from_slice(json).map(|status: StatusOutput| status.observation)
    } else if fields.fingerprint.is_some() {
        let fix = format!("apply it with `quorate apply MANIFEST --plan {name}`, or {SAVE}");
        return Err(wrong_file("a saved plan", &fix));
    } else if fields.lineage.is_some() {
        return Err(wrong_file("the state of a cluster", SAVE));
    } else {
        serde_json::from_slice(json)
    };
    parsed.map_err(|error| invalid(name, &error))
}

fn invalid(name: String, error: &serde_json::Error) -> CheckedInput {
    let finding = Finding::error(CODE, &Place::root(), error.to_string()).fix(SAVE);
    // The byte offsets are unknown, so the message has the line number but not the line.
    let span = TextSpan {
        line: error.line().max(1),
        column: error.column().max(1),
        start: usize::MAX,
        end: usize::MAX,
    };
    CheckedInput::new(name, Vec::new(), vec![Diagnostic { finding, span }])
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn observed_tells_json_files_apart() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("saved.json");
        let read = |value: &serde_json::Value| {
            std::fs::write(&file, value.to_string()).unwrap();
            observed(&file).map_err(|checked| checked.diagnostics[0].finding.message.clone())
        };
        let observation = serde_json::to_value(Observation::default()).unwrap();
        assert_eq!(read(&observation), Ok(Observation::default()));
        let status = json!({"cluster": "shop", "resources": [], "observation": observation});
        assert_eq!(read(&status), Ok(Observation::default()));
        for (other, named) in [
            (
                json!({"cluster": "shop", "fingerprint": "0"}),
                "a saved plan",
            ),
            (
                json!({"cluster": "shop", "lineage": "0"}),
                "the state of a cluster",
            ),
        ] {
            let message = read(&other).unwrap_err();
            assert!(message.contains(named), "{message}");
        }
    }
}
