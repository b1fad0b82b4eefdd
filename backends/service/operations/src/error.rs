//! The error type of operations.

use crate::messages::Messages;
use quorate_adapter_contract::PreflightProblem;

/// Why an operation did not produce its result.
#[derive(Debug)]
pub enum OperationError {
    /// The user has stopped the operation, or has not confirmed it. This needs no further message.
    Stopped,
    /// The operation has failed, and the cause was already shown to the user.
    Reported,
    /// Problems that the user can fix.
    Problems(Vec<PreflightProblem>),
    /// Any other error.
    Failed(Box<dyn std::error::Error + Send + Sync>),
}

impl OperationError {
    /// Writes the cause, and returns an error that does not write it again.
    pub fn report(self, messages: Messages) -> Self {
        match self {
            Self::Stopped | Self::Reported => return self,
            Self::Problems(problems) => messages.problems(&problems),
            Self::Failed(error) => messages.error(&error),
        }
        Self::Reported
    }
}

impl<E: std::error::Error + Send + Sync + 'static> From<E> for OperationError {
    fn from(error: E) -> Self {
        Self::Failed(Box::new(error))
    }
}

/// Fails with these problems, if there are any.
pub(crate) fn require_none(problems: Vec<PreflightProblem>) -> Result<(), OperationError> {
    if problems.is_empty() {
        Ok(())
    } else {
        Err(OperationError::Problems(problems))
    }
}
