//! Reads manifests, scenarios and observations from files, and collects all diagnostics.

mod chaos;
mod dump;
mod file;
mod manifest;
mod object_files;
mod observed;
mod scenario;
mod without_adapter;

pub(crate) use chaos::{ChaosInput, chaos};
pub(crate) use dump::dump;
pub(crate) use file::STDIN_NAME;
pub(crate) use manifest::{ManifestInput, ManifestPurpose};
pub(crate) use object_files::{IncludedFile, include};
pub(crate) use observed::observed;
pub(crate) use scenario::{ScenarioInput, schema_of_scenario};

use crate::measured_data::MeasuredData;
use file::read;
use manifest::manifest_of;
use quorate_engine::diagnostic::{Diagnostic, Finding, Severity, TextSpan};
use scenario::{directory, is_scenario, scenario_of};
use std::path::Path;

/// Size limit of a saved observation. With 10,000 nodes it has about 20 MB.
const OBSERVED_BYTES: usize = 256 << 20;

/// What Windows writes in front of UTF-8. JSON does not allow it.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The place of what is wrong with a file as a whole.
const START: TextSpan = TextSpan {
    line: 1,
    column: 1,
    start: 0,
    end: 0,
};

/// A file and its diagnostics.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct CheckedInput {
    /// The path, as the user gave it.
    pub(crate) name: String,
    /// The content; empty if the file could not be read.
    pub(crate) bytes: Vec<u8>,
    /// In the order of their places in the text.
    pub(crate) diagnostics: Vec<Diagnostic>,
    /// The files with the workloads of a manifest.
    pub(crate) included: Vec<IncludedFile>,
}

impl CheckedInput {
    pub(crate) fn new(name: String, bytes: Vec<u8>, diagnostics: Vec<Diagnostic>) -> Self {
        Self {
            name,
            bytes,
            diagnostics,
            included: Vec::new(),
        }
    }

    fn failed(name: String, finding: Finding) -> Self {
        Self::new(name, Vec::new(), Vec::new()).with_error(finding)
    }

    /// The same with an error about the file as a whole.
    pub(crate) fn with_error(mut self, finding: Finding) -> Self {
        let span = START;
        self.diagnostics.push(Diagnostic { finding, span });
        self
    }

    /// Whether the file has errors, so that it cannot be used.
    pub(crate) fn has_errors(&self) -> bool {
        self.diagnostics
            .iter()
            .any(|one| one.finding.severity == Severity::Error)
    }
}

/// Validates a manifest, or a scenario and its manifests.
pub(crate) fn check(file: &Path, cluster: Option<&str>, data: &MeasuredData) -> Vec<CheckedInput> {
    let (name, bytes) = match read(file) {
        Ok(found) => found,
        Err(failed) => return vec![failed],
    };
    if is_scenario(&bytes) {
        return match scenario_of(name, bytes, &directory(file), data) {
            Ok(input) => input.checked,
            Err(checked) => checked,
        };
    }
    vec![
        match manifest_of(name, bytes, (cluster, data), ManifestPurpose::Check) {
            Ok(input) => input.checked,
            Err(checked) => checked,
        },
    ]
}

/// Reads a manifest.
pub(crate) fn manifest(
    file: &Path,
    cluster: Option<&str>,
    data: &MeasuredData,
    purpose: ManifestPurpose,
) -> Result<ManifestInput, CheckedInput> {
    let (name, bytes) = read(file)?;
    manifest_of(name, bytes, (cluster, data), purpose)
}

/// Validates a manifest that is not written yet.
pub(crate) fn manifest_text(file: &Path, text: &str) -> Result<ManifestInput, CheckedInput> {
    let name = file.display().to_string();
    let data = MeasuredData::default();
    let bytes = text.as_bytes().to_vec();
    manifest_of(name, bytes, (None, &data), ManifestPurpose::Build)
}

/// Reads a data file, and returns its name and content.
pub(crate) fn bytes(file: &Path) -> Result<(String, Vec<u8>), CheckedInput> {
    read(file)
}

/// Reads a scenario and the manifests it refers to.
#[cfg(feature = "live")]
pub(crate) fn scenario(
    file: &Path,
    data: &MeasuredData,
) -> Result<ScenarioInput, Vec<CheckedInput>> {
    let (name, bytes) = read(file).map_err(|failed| vec![failed])?;
    scenario_of(name, bytes, &directory(file), data)
}

/// Reads a large file, and returns its name and content.
pub(crate) fn large(file: &Path) -> Result<(String, Vec<u8>), String> {
    bytes_up_to(file, OBSERVED_BYTES)
}

fn bytes_up_to(file: &Path, limit: usize) -> Result<(String, Vec<u8>), String> {
    let message = |checked: CheckedInput| checked.diagnostics[0].finding.message.clone();
    file::read_up_to(file, limit).map_err(message)
}

/// Reads a text file without parsing it.
pub(crate) fn text(file: &Path) -> Result<String, String> {
    text_up_to(file, OBSERVED_BYTES)
}

/// The same with another size limit.
pub(crate) fn text_up_to(file: &Path, limit: usize) -> Result<String, String> {
    let (name, bytes) = bytes_up_to(file, limit)?;
    let mut text = String::from_utf8(bytes).map_err(|_| format!("{name} is not UTF-8 text"))?;
    if text.starts_with(BYTE_ORDER_MARK) {
        text.remove(0);
    }
    Ok(text)
}

/// Reads the faults to inject into a simulated cloud.
#[cfg(feature = "live")]
pub(crate) fn faults(file: &Path) -> Result<Vec<quorate_fake_clouds::VendorFault>, CheckedInput> {
    let (name, bytes) = read(file)?;
    quorate_fake_clouds::read_faults(&bytes)
        .map_err(|diagnostics| CheckedInput::new(name, bytes, diagnostics))
}
