//! Reads manifests, scenarios and observations from files, and collects all diagnostics.

mod addon_files;
mod addon_workloads;
mod ambiguous_values;
mod bases;
mod chaos;
mod dump;
mod file;
mod helm_ignore;
mod inline_secrets;
mod manifest;
pub(crate) mod measured_data;
mod named_files;
mod object_files;
mod observed;
mod opaque_files;
mod paths;
mod scenario;

#[cfg(all(feature = "live", feature = "reports"))]
pub(crate) use bases::load_files;
pub(crate) use bases::{all_bytes, load_again};
pub(crate) use chaos::{ChaosInput, chaos};
pub(crate) use dump::{dump, overlay};
pub(crate) use file::{FileError, STDIN_NAME};
pub(crate) use inline_secrets::inline_secrets;
pub(crate) use manifest::{ManifestInput, ManifestPurpose};
pub(crate) use named_files::named_files;
pub(crate) use object_files::{IncludedFile, include};
pub(crate) use observed::observed;
pub(crate) use paths::EXTENDS_ANYWHERE;
pub(crate) use scenario::{ScenarioInput, schema_of_scenario};

use file::{bytes_up_to, read};
use inline_secrets::redact_finding;
use manifest::manifest_of;
use measured_data::MeasuredData;
use paths::directory;
use quorate_manifest::diagnostic::{Diagnostic, Finding, Severity, TextSpan};
use quorate_manifest::manifest::Loaded;
use scenario::{is_scenario, scenario_of};
use std::path::Path;

/// The size limit of large inputs, such as a saved observation, which is about 20 MB for 10,000 nodes.
const LARGE_FILE_MAX: usize = 256 << 20;

/// Windows writes this at the start of UTF-8 files, but JSON does not allow it.
const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The position for errors that concern a file as a whole.
const FILE_START: TextSpan = TextSpan {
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
    /// Sorted by position in the text. Some may be in the base files: see [`Self::file_of`].
    pub(crate) diagnostics: Vec<Diagnostic>,
    /// The files that a manifest extends.
    pub(crate) bases: Vec<IncludedFile>,
    /// The files that contain a manifest's workloads.
    pub(crate) included: Vec<IncludedFile>,
}

impl CheckedInput {
    pub(crate) fn new(name: String, bytes: Vec<u8>, diagnostics: Vec<Diagnostic>) -> Self {
        Self {
            name,
            bytes,
            diagnostics,
            bases: Vec::new(),
            included: Vec::new(),
        }
    }

    pub(crate) fn failed(name: String, finding: Finding) -> Self {
        Self::new(name, Vec::new(), Vec::new()).with_error(finding)
    }

    /// Adds an error about the file as a whole.
    pub(crate) fn with_error(mut self, finding: Finding) -> Self {
        let span = FILE_START;
        self.diagnostics.push(Diagnostic { finding, span });
        self
    }

    /// Loads the manifest from this file and its bases, without applying the validation rules.
    pub(crate) fn load(&self, cluster: Option<&str>) -> Loaded {
        load_again(&self.bytes, &self.bases, cluster)
    }

    /// Removes any secrets that the diagnostics quote from the source.
    fn redacted(mut self) -> Self {
        for diagnostic in &mut self.diagnostics {
            let (file_index, span) = diagnostic.span.file();
            let base = file_index.checked_sub(1).and_then(|at| self.bases.get(at));
            let source = String::from_utf8_lossy(base.map_or(&self.bytes, |it| &it.bytes));
            redact_finding(
                &mut diagnostic.finding,
                &inline_secrets(&source, span.start..span.end),
            );
        }
        self
    }

    /// Returns the name of the file that contains a diagnostic, and the diagnostic with its position in that file.
    pub(crate) fn file_of(&self, diagnostic: &Diagnostic) -> (&str, Diagnostic) {
        let (file_index, span) = diagnostic.span.file();
        let finding = diagnostic.finding.clone();
        match file_index.checked_sub(1).and_then(|at| self.bases.get(at)) {
            Some(base) => (&base.path, Diagnostic { finding, span }),
            None => (&self.name, diagnostic.clone()),
        }
    }

    /// Splits the diagnostics by file: this file, and each base file that has any.
    pub(crate) fn by_file(&self) -> Vec<Self> {
        let mut files = vec![Self::new(self.name.clone(), self.bytes.clone(), Vec::new())];
        for diagnostic in &self.diagnostics {
            let (name, diagnostic) = self.file_of(diagnostic);
            if let Some(entry) = files.iter_mut().find(|file| file.name == name) {
                entry.diagnostics.push(diagnostic);
            } else if let Some(base) = self.bases.iter().find(|base| base.path == name) {
                files.push(Self::new(
                    name.to_owned(),
                    base.bytes.clone(),
                    vec![diagnostic],
                ));
            }
        }
        files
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
        match manifest_of(name, bytes, cluster, data, ManifestPurpose::Check) {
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
    manifest_of(name, bytes, cluster, data, purpose)
}

/// Validates a manifest that has not been written to disk yet.
pub(crate) fn manifest_text(file: &Path, text: &str) -> Result<ManifestInput, CheckedInput> {
    let name = file.display().to_string();
    let data = MeasuredData::default();
    let bytes = text.as_bytes().to_vec();
    manifest_of(name, bytes, None, &data, ManifestPurpose::Build)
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
#[cfg(feature = "reports")]
pub(crate) fn read_large(file: &Path) -> Result<(String, Vec<u8>), FileError> {
    bytes_up_to(file, LARGE_FILE_MAX)
}

/// Why a text file could not be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TextError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("{name} is not UTF-8 text")]
    NotUtf8 { name: String },
}

/// Reads a text file without parsing it.
pub(crate) fn text(file: &Path) -> Result<String, TextError> {
    text_up_to(file, LARGE_FILE_MAX)
}

/// Reads a text file of at most `limit` bytes without parsing it.
pub(crate) fn text_up_to(file: &Path, limit: usize) -> Result<String, TextError> {
    let (name, bytes) = bytes_up_to(file, limit)?;
    let mut text = String::from_utf8(bytes).map_err(|_| TextError::NotUtf8 { name })?;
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
