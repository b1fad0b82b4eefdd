//! Maps libvirt's errors to the engine's error classes.
//!
//! The codes are `virErrorNumber` from libvirt's `virterror.h`. Some errors have no specific code, and are recognised
//! by their message. Messages are in English unless the daemon runs in another locale.

use super::message::LibvirtError;
use super::rpc::RpcError;
use quorate_model::call::{ApiError, ErrorClass};

/// The members of `virErrorNumber` that are referred to by name.
pub(super) mod code {
    pub(crate) const NO_SUPPORT: i32 = 3;
    pub(crate) const NO_DOMAIN: i32 = 42;
    pub(crate) const NO_NETWORK: i32 = 43;
    pub(crate) const NO_STORAGE_POOL: i32 = 49;
    pub(crate) const NO_STORAGE_VOL: i32 = 50;
    pub(crate) const OPERATION_INVALID: i32 = 55;
    pub(crate) const NO_NWFILTER: i32 = 62;
}

/// Message fragments that classify an error more precisely than its code.
const MESSAGE_CLASSES: [(&str, ErrorClass); 9] = [
    ("no space left", ErrorClass::Quota),
    ("not enough free space", ErrorClass::Quota),
    ("disk quota exceeded", ErrorClass::Quota),
    ("cannot allocate memory", ErrorClass::Capacity),
    ("already exists", ErrorClass::Exists),
    ("already in use by interface", ErrorClass::Invalid),
    ("is already active", ErrorClass::Exists),
    ("nwfilter is in use", ErrorClass::Busy),
    ("cannot acquire state change lock", ErrorClass::Busy),
];

pub(super) fn classify(error: &LibvirtError) -> ErrorClass {
    let message = error.message.to_lowercase();
    if let Some((_, class)) = MESSAGE_CLASSES
        .iter()
        .find(|(words, _)| message.contains(words))
    {
        return *class;
    }
    match error.code {
        code::NO_DOMAIN
        | code::NO_NETWORK
        | code::NO_STORAGE_POOL
        | code::NO_STORAGE_VOL
        | code::NO_NWFILTER => ErrorClass::NotFound,
        // Operation denied, authentication failed, cancelled, unavailable, access denied.
        29 | 45 | 79 | 88 | 94 => ErrorClass::Auth,
        // The domain, network or volume already exists.
        28 | 37 | 90 => ErrorClass::Exists,
        // Operation invalid in this state, operation timed out, resource busy.
        code::OPERATION_INVALID | 68 | 87 => ErrorClass::Busy,
        // No memory.
        2 => ErrorClass::Capacity,
        // No support, no such hypervisor, invalid argument, OS type, names and devices missing in a
        // definition, XML error, parse errors, invalid MAC, unsupported configuration, argument,
        // operation, overflow, schema.
        code::NO_SUPPORT | 5 | 8 | 16 | 19..=23 | 27 | 32 | 35 | 44 | 67 | 74 | 82 | 84 | 92 => {
            ErrorClass::Invalid
        }
        // The rest are errors inside or below the daemon.
        _ => ErrorClass::Retryable,
    }
}

/// Converts an RPC error. `action` describes the operation that failed.
pub(super) fn api_error(action: &str, error: &RpcError) -> ApiError {
    let class = match error {
        RpcError::Remote(error) => classify(error),
        RpcError::Connect(error) if error.denied => ErrorClass::Auth,
        RpcError::Connect(_) | RpcError::Unsent(_) => ErrorClass::Retryable,
        // The call was sent, but it is unknown whether it was executed.
        RpcError::Lost(_) | RpcError::Malformed(_) => ErrorClass::Unknown,
    };
    ApiError::new(class, format!("{action}: {error}"))
}

/// Converts an error of the file system that holds the containers' root directories.
pub(super) fn disk_error(action: &str, error: &std::io::Error) -> ApiError {
    use std::io::ErrorKind;
    let class = match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => ErrorClass::Quota,
        ErrorKind::PermissionDenied => ErrorClass::Auth,
        ErrorKind::NotFound | ErrorKind::NotADirectory => ErrorClass::Invalid,
        _ => ErrorClass::Retryable,
    };
    ApiError::new(class, format!("{action}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn class_maps_each_error_code() {
        let cases = [
            (42, "Domain not found", ErrorClass::NotFound),
            (43, "Network not found", ErrorClass::NotFound),
            (49, "Storage pool not found", ErrorClass::NotFound),
            (50, "Storage volume not found", ErrorClass::NotFound),
            (62, "Network filter not found", ErrorClass::NotFound),
            (45, "authentication failed", ErrorClass::Auth),
            (88, "access denied", ErrorClass::Auth),
            (3, "this function is not supported", ErrorClass::Invalid),
            (8, "invalid argument", ErrorClass::Invalid),
            (27, "XML error", ErrorClass::Invalid),
            (67, "unsupported configuration", ErrorClass::Invalid),
            (
                9,
                "operation failed: domain 'x' already exists",
                ErrorClass::Exists,
            ),
            (9, "operation failed: something", ErrorClass::Retryable),
            (90, "volume", ErrorClass::Exists),
            (
                55,
                "Requested operation is not valid: nwfilter is in use",
                ErrorClass::Busy,
            ),
            (
                38,
                "cannot write data: No space left on device",
                ErrorClass::Quota,
            ),
            (1, "internal error", ErrorClass::Retryable),
        ];
        for (code, message, class) in cases {
            let error = LibvirtError {
                code,
                domain: 10,
                message: message.to_owned(),
            };
            let error = api_error("x", &RpcError::Remote(error));
            assert_eq!(error.class, class, "{code} {message}");
            assert_eq!(error.detail, format!("x: {message}"));
        }
    }

    #[test]
    fn unsent_is_retryable_and_lost_is_unknown() {
        let unsent = api_error("x", &RpcError::Unsent("refused".to_owned()));
        assert_eq!(unsent.class, ErrorClass::Retryable);
        let lost = api_error("x", &RpcError::Lost("closed".to_owned()));
        assert_eq!(lost.class, ErrorClass::Unknown);
        let full = std::io::Error::from(std::io::ErrorKind::StorageFull);
        assert_eq!(disk_error("x", &full).class, ErrorClass::Quota);
    }
}
