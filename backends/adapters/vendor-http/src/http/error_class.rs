//! From a failed request to the engine's error class.
//!
//! Two questions decide: was the request sent, and does it change something? If a change may have
//! been made, the outcome is unknown. Otherwise the request can be repeated.

use quorate_model::call::{ApiError, ErrorClass};
use std::error::Error;
use std::fmt;

/// Code and message of a refusal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiRefusal {
    /// For programs.
    pub code: String,
    /// For people.
    pub message: String,
}

impl fmt::Display for ApiRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Cuts messages that contain a whole request.
        let mut short: String = self.message.chars().take(400).collect();
        if short.len() < self.message.len() {
            short.push('…');
        }
        write!(f, "{short} ({})", self.code)
    }
}

/// The meaning of a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefusalMeaning {
    /// Nothing was done, for this reason.
    Class(ErrorClass),
    /// Nothing was done, for this reason; the text says how to fix it.
    Fix(ErrorClass, &'static str),
    /// Too many requests; nothing was done.
    Throttled,
    /// The server failed: a change may have been made.
    Broken,
}

impl RefusalMeaning {
    /// If no code says more.
    #[must_use]
    pub fn of_status(status: u16) -> Self {
        match status {
            401 | 403 => Self::Class(ErrorClass::Auth),
            404 => Self::Class(ErrorClass::NotFound),
            409 | 423 => Self::Class(ErrorClass::Busy),
            429 => Self::Throttled,
            // The service says that it did not start the work.
            503 => Self::Class(ErrorClass::Retryable),
            408 | 500.. => Self::Broken,
            0..500 => Self::Class(ErrorClass::Invalid),
        }
    }

    /// `mutates`: the request changes something.
    #[must_use]
    pub fn class(self, mutates: bool) -> ErrorClass {
        match self {
            Self::Class(class) | Self::Fix(class, _) => class,
            Self::Throttled => ErrorClass::Retryable,
            Self::Broken => SendStage::Sent.class(mutates),
        }
    }

    pub(super) fn fix(self) -> Option<&'static str> {
        match self {
            Self::Fix(_, fix) => Some(fix),
            Self::Class(_) | Self::Throttled | Self::Broken => None,
        }
    }
}

/// How far an unanswered request came.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SendStage {
    /// No byte was sent: name resolution, connection or TLS failed.
    NotSent,
    /// The server may have received it.
    Sent,
}

impl SendStage {
    pub(super) fn of(error: &reqwest::Error) -> Self {
        if error.is_connect() || error.is_builder() {
            Self::NotSent
        } else {
            Self::Sent
        }
    }

    pub(super) fn class(self, mutates: bool) -> ErrorClass {
        match self {
            Self::Sent if mutates => ErrorClass::Unknown,
            Self::Sent | Self::NotSent => ErrorClass::Retryable,
        }
    }
}

/// The outcome of a request about something that may not exist; `None` if it does not. Also for parts that
/// are deleted before the whole: a missing part does not mean that the whole is gone.
///
/// # Errors
/// Every class except not found.
pub fn unless_missing<T>(outcome: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match outcome {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.class == ErrorClass::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// An error with all its causes: the first message is often vague.
pub(super) fn causes(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let message = cause.to_string();
        if !text.contains(&message) {
            text.push_str(": ");
            text.push_str(&message);
        }
        next = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_status_gives_each_status_its_class() {
        use ErrorClass::{Auth, Busy, Invalid, NotFound, Retryable, Unknown};
        let table = [
            (301, Invalid, Invalid),
            (400, Invalid, Invalid),
            (401, Auth, Auth),
            (403, Auth, Auth),
            (404, NotFound, NotFound),
            (408, Retryable, Unknown),
            (409, Busy, Busy),
            (410, Invalid, Invalid),
            (422, Invalid, Invalid),
            (423, Busy, Busy),
            (429, Retryable, Retryable),
            (500, Retryable, Unknown),
            (502, Retryable, Unknown),
            (503, Retryable, Retryable),
            (504, Retryable, Unknown),
        ];
        for (status, reading, changing) in table {
            let meaning = RefusalMeaning::of_status(status);
            assert_eq!(meaning.class(false), reading, "{status}, reading");
            assert_eq!(meaning.class(true), changing, "{status}, changing");
        }
    }

    #[test]
    fn a_request_that_was_not_sent_is_retryable() {
        assert_eq!(SendStage::NotSent.class(true), ErrorClass::Retryable);
        assert_eq!(SendStage::Sent.class(true), ErrorClass::Unknown);
        assert_eq!(SendStage::Sent.class(false), ErrorClass::Retryable);
    }
}
