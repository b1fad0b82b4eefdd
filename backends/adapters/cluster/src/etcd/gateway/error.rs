//! Errors of etcd, and their mapping to the engine's error classes.

use quorate_model::call::{ApiError, ErrorClass};

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum EtcdError {
    /// etcd responded with an error, which has this gRPC code and message.
    #[error("{message}")]
    Refused { code: i64, message: String },
    /// The request was not sent.
    #[error("etcd does not respond: {0}")]
    NotSent(String),
    /// The request was sent, but no response arrived.
    #[error("etcd does not respond: {0}")]
    NoResponse(String),
}

impl EtcdError {
    /// Converts to the engine's error. Without a response, the outcome of a request that `mutates` is unknown.
    pub(crate) fn api_error(&self, mutates: bool) -> ApiError {
        let fallback = if mutates {
            ErrorClass::Unknown
        } else {
            ErrorClass::Retryable
        };
        let class = match self {
            Self::NotSent(_) => ErrorClass::Retryable,
            Self::NoResponse(_) => fallback,
            Self::Refused { code, message } => error_class(*code, message).unwrap_or(fallback),
        };
        ApiError::new(class, self.to_string())
    }

    /// Whether etcd has no such member.
    pub(crate) fn is_absent(&self) -> bool {
        matches!(self, Self::Refused { code: 5, .. })
    }
}

/// Classifies an error by its gRPC code (<https://grpc.io/docs/guides/status-codes/>). Some codes have several
/// meanings, which etcd's messages distinguish (`api/v3rpc/rpctypes/error.go`). Returns `None` if it is unknown whether
/// the request was executed.
fn error_class(code: i64, message: &str) -> Option<ErrorClass> {
    let mentions = |text: &str| message.contains(text);
    if mentions("in sync with leader") {
        return Some(ErrorClass::Busy);
    }
    if mentions("unhealthy cluster") || mentions("not enough started members") {
        return Some(ErrorClass::Refused);
    }
    if mentions("no leader") || mentions("not capable") {
        return Some(ErrorClass::Retryable);
    }
    match code {
        3 => Some(ErrorClass::Invalid),
        5 => Some(ErrorClass::NotFound),
        6 => Some(ErrorClass::Exists),
        7 | 16 => Some(ErrorClass::Auth),
        8 => Some(ErrorClass::Retryable),
        9 => Some(ErrorClass::Refused),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_class_follows_code_and_message() {
        use ErrorClass::{Auth, Busy, Invalid, NotFound, Refused, Retryable, Unknown};
        for (code, message, class) in [
            (14, "etcdserver: unhealthy cluster", Refused),
            (
                9,
                "etcdserver: re-configuration failed due to not enough started members",
                Refused,
            ),
            (
                9,
                "etcdserver: too many learner members in cluster",
                Refused,
            ),
            (9, "etcdserver: not leader", Refused),
            (9, "etcdserver: bad leader transferee", Refused),
            (
                9,
                "etcdserver: can only promote a learner member which is in sync with leader",
                Busy,
            ),
            (5, "etcdserver: member not found", NotFound),
            (14, "etcdserver: no leader", Retryable),
            (14, "etcdserver: request timed out", Unknown),
            (14, "etcdserver: leader changed", Unknown),
            (7, "etcdserver: permission denied", Auth),
            (3, "etcdserver: given member URLs are invalid", Invalid),
        ] {
            let message = message.to_owned();
            let error = EtcdError::Refused { code, message }.api_error(true);
            assert_eq!(error.class, class, "{error}");
        }
    }

    #[test]
    fn unsent_request_is_retryable() {
        let class = |refusal: &EtcdError, mutates| refusal.api_error(mutates).class;
        let never = EtcdError::NotSent("refused".to_owned());
        assert_eq!(class(&never, true), ErrorClass::Retryable);
        let lost = EtcdError::NoResponse("closed".to_owned());
        assert_eq!(class(&lost, true), ErrorClass::Unknown);
        assert_eq!(class(&lost, false), ErrorClass::Retryable);
    }
}
