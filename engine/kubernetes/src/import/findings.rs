//! Collects the findings of an import, including the input that is not understood.

use crate::metadata::Name;
use crate::objects::Objects;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::UnknownInput;

/// The codes of the findings for which `--fail-on-unknown` fails.
pub const UNKNOWN_CODES: [&str; 6] = [
    "workload-not-judged",
    "input-not-understood",
    "object-without-target",
    "pod-security-violated",
    "listener-without-backend",
    "grace-exceeds-drain",
];

pub(super) fn sources_path() -> Path {
    Path::root().field("spec").field("workloadsFrom")
}

pub(super) fn entry_path(at: usize) -> Path {
    Path::root().field("spec").field("workloads").index(at)
}

/// A warning at `workloadsFrom`.
pub(super) fn warning(code: &'static str, message: String) -> Finding {
    Finding::warning(code, &sources_path(), message)
}

pub(super) struct ImportFindings<'a> {
    pub(super) objects: &'a Objects,
    /// The names of the `workloads` entries that describe the pods of an operator.
    pub(super) descriptions: Vec<String>,
    pub(super) findings: Vec<Finding>,
    pub(super) unknown: Vec<UnknownInput>,
}

/// Whether an entry of `workloads` is named after this object.
pub(super) fn is_named_after(entry: &str, name: &Name) -> bool {
    entry == name.name || entry == format!("{}-{}", name.namespace, name.name)
}

impl ImportFindings<'_> {
    /// Whether a `workloads` entry describes the pods of the object with this name.
    pub(super) fn is_described(&self, name: &Name) -> bool {
        self.descriptions.iter().any(|it| is_named_after(it, name))
    }

    /// Adds a finding about the object at this line, and appends the file and line to its message.
    pub(super) fn add(&mut self, line: usize, mut finding: Finding) {
        if let Some((file, line)) = self.objects.position(line).filter(|_| line > 0) {
            finding.message = format!("{} ({file}:{line})", finding.message);
        }
        self.findings.push(finding);
    }

    /// Like [`Self::add`], but also records input that the simulation does not model. `key` identifies the finding in a
    /// baseline, which is a file of accepted findings.
    pub(super) fn add_unknown(
        &mut self,
        key: String,
        line: usize,
        finding: Finding,
    ) -> &mut UnknownInput {
        debug_assert!(UNKNOWN_CODES.contains(&finding.code));
        let position = self
            .objects
            .position(line)
            .filter(|_| line > 0)
            .unwrap_or_default();
        self.unknown.push(UnknownInput {
            key,
            message: finding.message.clone(),
            affects_verdict: true,
            file: position.0.to_owned(),
            line: position.1,
        });
        self.add(line, finding);
        self.unknown.last_mut().expect("it was just added")
    }
}
