//! Why objects cannot be read.

/// A mistake in the input. It never quotes a Secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The input ends in the middle of a list or an object.
    #[error("the input is cut off: it ends at line {line}, in the middle of its objects")]
    CutOff {
        /// The last line.
        line: usize,
    },
    /// It is neither JSON nor YAML.
    #[error("line {line}: {what}")]
    Syntax {
        /// Where the mistake was noticed.
        line: usize,
        /// What is wrong.
        what: String,
    },
    /// An object is not what its kind promises.
    #[error("line {line}: {object}: {what}")]
    Object {
        /// Where the object begins.
        line: usize,
        /// Its kind and name.
        object: String,
        /// What is wrong.
        what: String,
    },
    /// The bytes cannot be had, or are no text.
    #[error("{0}")]
    Input(String),
}

impl ReadError {
    pub(crate) fn syntax(line: usize, what: impl Into<String>) -> Self {
        let what = what.into();
        Self::Syntax { line, what }
    }
}

/// The message of an error without its place, which is one in a copy of the text.
pub(crate) fn message(error: &serde_json::Error) -> String {
    let text = error.to_string();
    let end = text.rfind(" at line ").unwrap_or(text.len());
    text[..end].to_owned()
}
