//! Unsupported or missing parts of an input, which Quorate cannot evaluate.

use serde::{Deserialize, Serialize};
use std::fmt;

/// A part of the input that cannot be evaluated. It is displayed as one sentence without a period.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Unknown {
    /// Why it cannot be evaluated.
    pub reason: UnknownReason,
    /// The kind, field, resource, file or object concerned. It is stable from one dump to the next.
    pub subject: String,
    /// The number of occurrences.
    pub count: usize,
    /// The first occurrence, or an explanation of the cause. May be empty.
    pub example: String,
    /// The line of the first occurrence, or 0 if it is not in an object.
    pub line: usize,
    /// Whether this part keeps Quorate from concluding that the cluster survives any failure.
    pub changes_verdict: bool,
}

/// Why a part of the input cannot be evaluated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UnknownReason {
    /// A custom resource that may create or place pods.
    CustomResource,
    /// A kind of a built-in API group that is not modeled.
    Kind,
    /// A field that is not modeled.
    Field,
    /// Objects that could not be listed.
    DeniedList,
    /// A file without content.
    EmptyFile,
    /// A file in a directory or an archive that was not read to its end.
    UnreadableFile,
    /// An object that is given more than once.
    Duplicate,
    /// An object that others refer to, but that is missing from the input.
    Missing,
    /// An object of an optional kind that does not match the kind's schema.
    Malformed,
}

impl UnknownReason {
    /// The reason's name in reports and baselines.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Self::CustomResource => "custom-resource",
            Self::Kind => "kind",
            Self::Field => "field",
            Self::DeniedList => "denied-list",
            Self::EmptyFile => "empty-file",
            Self::UnreadableFile => "unreadable-file",
            Self::Duplicate => "duplicate",
            Self::Missing => "missing",
            Self::Malformed => "malformed",
        }
    }
}

impl Unknown {
    /// Creates an entry that has one occurrence and `changes_verdict` set.
    #[must_use]
    pub fn new(reason: UnknownReason, subject: &str, example: &str) -> Self {
        Self {
            reason,
            subject: subject.to_owned(),
            count: 1,
            example: example.to_owned(),
            line: 0,
            changes_verdict: true,
        }
    }
}

impl fmt::Display for Unknown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = &self.subject;
        match self.reason {
            UnknownReason::CustomResource => {
                write!(f, "the custom resource {subject} is not evaluated")
            }
            UnknownReason::Kind => write!(f, "the kind {subject} is not evaluated"),
            UnknownReason::Field => write!(f, "the field {subject} is not evaluated"),
            UnknownReason::DeniedList => write!(f, "{subject} could not be listed"),
            UnknownReason::EmptyFile => write!(f, "the file {subject} is empty"),
            UnknownReason::Missing => write!(f, "{subject} is missing"),
            UnknownReason::Malformed => write!(f, "a malformed {subject} is not evaluated"),
            UnknownReason::UnreadableFile => write!(f, "Quorate skipped {subject}"),
            UnknownReason::Duplicate => {
                write!(
                    f,
                    "{subject} is given more than once, and the last one is used"
                )
            }
        }?;
        match (self.example.as_str(), self.count) {
            ("", _) => Ok(()),
            (example, 0 | 1) => write!(f, " ({example})"),
            (example, count) => write!(f, " ({example} and {} more)", count - 1),
        }
    }
}
