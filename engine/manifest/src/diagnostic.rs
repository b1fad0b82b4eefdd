//! Findings about a user's input, as values with a position, an explanation and a fix.
//!
//! Rules check typed values and identify a position by its [`Path`]. The parser knows the line and column of each path.
//! Nothing here prints.

use serde::Serialize;
use std::fmt;

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The input cannot be used.
    Error,
    /// The input can be used, but will cause problems.
    Warning,
    /// The input can be used, and the finding is only information.
    Note,
}

/// A position in a document, such as `spec.nodePools[2].region`. The empty path is the document itself.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize)]
#[serde(transparent)]
pub struct Path(String);

impl Path {
    /// The document itself.
    #[must_use]
    pub fn root() -> Self {
        Self::default()
    }

    /// The path of a field below this path.
    #[must_use]
    pub fn field(&self, name: &str) -> Self {
        if self.0.is_empty() {
            Self(name.to_owned())
        } else {
            Self(format!("{}.{name}", self.0))
        }
    }

    /// The path of a list element below this path.
    #[must_use]
    pub fn index(&self, index: usize) -> Self {
        Self(format!("{}[{index}]", self.0))
    }

    /// The path as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The parent path, or `None` for the document itself.
    #[must_use]
    pub fn parent(&self) -> Option<Self> {
        if self.0.is_empty() {
            return None;
        }
        Some(Self(
            self.0[..self.0.rfind(['.', '[']).unwrap_or(0)].to_owned(),
        ))
    }
}

impl fmt::Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(if self.0.is_empty() {
            "(document)"
        } else {
            &self.0
        })
    }
}

/// An error, warning or note about the value at a path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The severity.
    pub severity: Severity,
    /// A stable name of the rule, in kebab case: `two-providers-give-one`.
    pub code: &'static str,
    /// The path of the value.
    pub path: Path,
    /// What is wrong, in one sentence without a full stop.
    pub message: String,
    /// Why the problem matters. Empty if the message is enough.
    pub why: String,
    /// How to correct the problem. Never empty.
    pub fix: String,
}

impl Finding {
    /// An error.
    pub fn error(code: &'static str, path: &Path, message: impl Into<String>) -> Self {
        Self::new(Severity::Error, code, path, message.into())
    }

    /// A warning.
    pub fn warning(code: &'static str, path: &Path, message: impl Into<String>) -> Self {
        Self::new(Severity::Warning, code, path, message.into())
    }

    /// A note.
    pub fn note(code: &'static str, path: &Path, message: impl Into<String>) -> Self {
        Self::new(Severity::Note, code, path, message.into())
    }

    fn new(severity: Severity, code: &'static str, path: &Path, message: String) -> Self {
        Self {
            severity,
            code,
            path: path.clone(),
            message,
            why: String::new(),
            fix: String::new(),
        }
    }

    /// Sets the explanation of why the problem matters.
    #[must_use]
    pub fn why(mut self, why: impl Into<String>) -> Self {
        self.why = why.into();
        self
    }

    /// Sets the advice on how to correct the problem.
    #[must_use]
    pub fn fix(mut self, fix: impl Into<String>) -> Self {
        self.fix = fix.into();
        self
    }
}

/// A range in the source text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize)]
pub struct TextSpan {
    /// Line, from 1.
    pub line: usize,
    /// Column in characters, from 1.
    pub column: usize,
    /// The start offset, in bytes.
    pub start: usize,
    /// The end offset, in bytes.
    pub end: usize,
}

/// The files of one manifest share one range of byte offsets, in which file `n` starts at `n * FILE_STRIDE`. The value
/// exceeds the size of any file.
pub(crate) const FILE_STRIDE: usize = 16 << 20;

impl TextSpan {
    /// Moves the span to the file with this index. The manifest is file 0, and the files that it extends follow.
    #[must_use]
    pub(crate) fn in_file(self, index: usize) -> Self {
        Self {
            start: self.start + index * FILE_STRIDE,
            end: self.end + index * FILE_STRIDE,
            ..self
        }
    }

    /// Returns the file's index and the span within that file. The manifest is file 0, and its base files follow.
    #[must_use]
    pub fn file(self) -> (usize, Self) {
        let within = Self {
            start: self.start % FILE_STRIDE,
            end: self.end % FILE_STRIDE,
            ..self
        };
        (self.start / FILE_STRIDE, within)
    }
}

/// A finding with its position in the text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Diagnostic {
    /// The finding.
    #[serde(flatten)]
    pub finding: Finding,
    /// The position in the text.
    pub span: TextSpan,
}

/// Sorts diagnostics by position, then by severity with the most severe first, and removes duplicates.
#[must_use]
pub fn sort_diagnostics(mut diagnostics: Vec<Diagnostic>) -> Vec<Diagnostic> {
    let key = |d: &Diagnostic| (d.span.start, d.finding.severity, d.span.end, d.finding.code);
    diagnostics.sort_by(|a, b| {
        let by_message = a.finding.message.cmp(&b.finding.message);
        key(a).cmp(&key(b)).then(by_message)
    });
    diagnostics.dedup();
    diagnostics
}

/// The longest name, in bytes, for which a suggestion is searched. The search takes quadratic time.
const MAX_NAME: usize = 64;

/// Returns the name in `known` that is closest to `input`, if it is close enough to be a likely typo.
#[must_use]
pub fn nearest<'a>(input: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if input.len() > MAX_NAME {
        return None;
    }
    let distance = |name: &str| strsim::damerau_levenshtein(input, name);
    let best = known.into_iter().map(|name| (distance(name), name)).min()?;
    (best.0 <= input.chars().count().div_ceil(2).min(4)).then_some(best.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_adds_and_removes_segments() {
        let path = Path::root()
            .field("spec")
            .field("nodePools")
            .index(2)
            .field("region");
        assert_eq!(path.as_str(), "spec.nodePools[2].region");
        assert_eq!(path.parent().unwrap().as_str(), "spec.nodePools[2]");
        assert_eq!(
            path.parent().unwrap().parent().unwrap().as_str(),
            "spec.nodePools"
        );
        assert_eq!(Path::root().field("spec").parent(), Some(Path::root()));
    }

    #[test]
    fn nearest_ignores_distant_names() {
        let known = ["fsn1", "nbg1", "hel1"];
        assert_eq!(nearest("fns1", known), Some("fsn1"));
        assert_eq!(nearest("us-east-1", known), None);
        assert_eq!(nearest(&"f".repeat(65), [&*"f".repeat(64)]), None);
    }

    #[test]
    fn diagnostics_are_sorted_by_position_then_severity() {
        let at = |start, severity, code| Diagnostic {
            finding: Finding {
                severity,
                ..Finding::error(code, &Path::root(), "m")
            },
            span: TextSpan {
                start,
                end: start + 1,
                ..TextSpan::default()
            },
        };
        let sorted = sort_diagnostics(vec![
            at(9, Severity::Error, "c"),
            at(2, Severity::Warning, "b"),
            at(2, Severity::Error, "a"),
            at(9, Severity::Error, "c"),
        ]);
        let codes: Vec<_> = sorted.iter().map(|d| d.finding.code).collect();
        assert_eq!(codes, ["a", "b", "c"]);
    }
}
