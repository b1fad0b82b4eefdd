//! The errors of reading objects.

pub(crate) const NO_OBJECT: &str = "this is not a Kubernetes object";
pub(crate) const NO_KIND: &str = "this object has no `kind`";
pub(crate) const NO_API_VERSION: &str = "this object has no `apiVersion`";

/// An error in the input. It never quotes a Secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The input ends in the middle of a list or an object.
    #[error("the input is cut off: it ends at line {line}, in the middle of its objects")]
    CutOff {
        /// The last line.
        line: usize,
    },
    /// The input is neither JSON nor YAML.
    #[error("line {line}: {what}")]
    Syntax {
        /// The line at which the error was detected.
        line: usize,
        /// What is wrong.
        what: String,
    },
    /// An object is not valid for its kind.
    #[error("line {line}: {object}: {what}")]
    Object {
        /// The line at which the object starts.
        line: usize,
        /// Its kind and name.
        object: String,
        /// What is wrong.
        what: String,
    },
    /// The input cannot be read, or is not text.
    #[error("{0}")]
    Input(String),
}

impl ReadError {
    /// Whether the input is well-formed so far, but is something other than Kubernetes objects.
    #[must_use]
    pub fn is_other_content(&self) -> bool {
        matches!(self, Self::Syntax { what, .. } if [NO_OBJECT, NO_KIND, NO_API_VERSION].contains(&what.as_str()))
    }

    /// The syntax error in an object's JSON.
    pub(crate) fn malformed(line: usize, json: &[u8]) -> Self {
        let error = serde_json::from_slice::<serde::de::IgnoredAny>(json).err();
        Self::syntax(line, error.map_or(NO_OBJECT.to_owned(), |it| message(&it)))
    }

    pub(crate) fn at_line(mut self, new_line: usize) -> Self {
        if let Self::Syntax { line, .. } | Self::Object { line, .. } = &mut self {
            *line = new_line;
        }
        self
    }

    pub(crate) fn syntax(line: usize, what: impl Into<String>) -> Self {
        let what = what.into();
        Self::Syntax { line, what }
    }
}

/// The message of an error without its line and column, which refer to the extracted JSON and not to the input.
pub(crate) fn message(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let end = text.rfind(" at line ").unwrap_or(text.len());
    text[..end].to_owned()
}
