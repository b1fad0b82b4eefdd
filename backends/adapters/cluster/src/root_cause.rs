//! Finds the innermost cause of an error, which is more informative than the messages that libraries wrap it in.

use std::error::Error;

pub(crate) fn root_cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
