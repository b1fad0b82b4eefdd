//! The innermost cause of an error, which says more than the messages of the libraries around it.

use std::error::Error;

pub(crate) fn root_cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), root_cause)
}
