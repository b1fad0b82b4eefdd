//! Maps a failed request to the engine's error class.
//!
//! The class depends on whether the request was sent and whether it is mutating. If a change may have been applied, the
//! outcome is unknown. Otherwise the request can be retried.

use quorate_model::call::{ApiError, ErrorClass};
use std::error::Error;
use std::fmt;

/// The code and the message of an API's error response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiRefusal {
    /// The machine-readable error code.
    pub code: String,
    /// The human-readable message.
    pub message: String,
}

impl fmt::Display for ApiRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Truncate the message, because some quote the whole request.
        let mut short: String = self.message.chars().take(400).collect();
        if short.len() < self.message.len() {
            short.push('…');
        }
        write!(f, "{short} ({})", self.code)
    }
}

/// The classification of a refusal, which is an API's error response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefusalMeaning {
    /// The request had no effect, and the error has this class.
    Class(ErrorClass),
    /// Like `Class`, with advice on how to fix the error.
    Fix(ErrorClass, &'static str),
    /// The rate limit was exceeded, and the request had no effect.
    Throttled,
    /// The server failed, so a change may have been applied.
    ServerError,
}

impl RefusalMeaning {
    /// Classifies a refusal by its HTTP status, for when no error code is more specific.
    #[must_use]
    pub fn from_status(status: u16) -> Self {
        match status {
            401 | 403 => Self::Class(ErrorClass::Auth),
            404 => Self::Class(ErrorClass::NotFound),
            409 | 423 => Self::Class(ErrorClass::Busy),
            429 => Self::Throttled,
            // 503 means that the service did not start the work.
            503 => Self::Class(ErrorClass::Retryable),
            408 | 500.. => Self::ServerError,
            0..500 => Self::Class(ErrorClass::Invalid),
        }
    }

    /// Returns the error class. `mutates` is whether the request is mutating.
    #[must_use]
    pub fn class(self, mutates: bool) -> ErrorClass {
        match self {
            Self::Class(class) | Self::Fix(class, _) => class,
            Self::Throttled => ErrorClass::Retryable,
            Self::ServerError => SendStage::Sent.class(mutates),
        }
    }

    pub(super) fn fix(self) -> Option<&'static str> {
        match self {
            Self::Fix(_, fix) => Some(fix),
            Self::Class(_) | Self::Throttled | Self::ServerError => None,
        }
    }
}

/// Whether a request that got no response may have reached the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SendStage {
    /// No byte was sent: DNS resolution, connecting or the TLS handshake failed.
    NotSent,
    /// The server may have received the request.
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

/// Turns a `NotFound` error into `None`. Also used for deleting an object's parts, whose `NotFound` would otherwise
/// suggest that the object itself is gone.
///
/// # Errors
/// Any class except `NotFound`.
pub fn unless_missing<T>(outcome: Result<T, ApiError>) -> Result<Option<T>, ApiError> {
    match outcome {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.class == ErrorClass::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

/// Formats an error with its chain of causes, because the outermost message is often vague.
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
    fn from_status_gives_each_status_its_class() {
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
            let meaning = RefusalMeaning::from_status(status);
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
