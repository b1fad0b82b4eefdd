//! Hetzner Cloud's error responses: `{"error": {"code", "message", "details"}}`.
//!
//! Codes and statuses are from the API reference, "Errors" and "Operation specific errors".

use crate::account::DeniedRequest;
use crate::fields::{FieldErrors, RequestFields};
use crate::wire::{VendorRefusal, VendorResponse};
use serde_json::json;

pub(super) type HetznerFields = RequestFields<HetznerFieldErrors>;

pub(super) enum HetznerFieldErrors {}

impl FieldErrors for HetznerFieldErrors {
    fn malformed() -> VendorRefusal {
        VendorRefusal::coded(400, "json_error", "invalid json in request")
    }

    fn invalid(field: &str, why: &str) -> VendorRefusal {
        invalid(field, why)
    }
}

pub(super) fn invalid(field: &str, why: &str) -> VendorRefusal {
    let message = format!("invalid input in field '{field}': {why}");
    let details = json!({"fields": [{"name": field, "messages": [why]}]});
    VendorRefusal::coded(422, "invalid_input", message).with_details(details)
}

pub(super) fn not_found(kind: &str, id: impl std::fmt::Display) -> VendorRefusal {
    VendorRefusal::new(404, format!("{kind} with ID '{id}' not found"))
}

/// Another object already has this value in a unique field.
pub(super) fn duplicate(kind: &str, field: &str) -> VendorRefusal {
    let message = format!("{kind} {field} is already used");
    let details = json!({"fields": [{"name": field}]});
    VendorRefusal::coded(409, "uniqueness_error", message).with_details(details)
}

pub(super) fn limit_exceeded(limit: &str) -> VendorRefusal {
    let message = format!("{limit} limit exceeded");
    let details = json!({"limits": [{"name": format!("{limit}_limit")}]});
    VendorRefusal::coded(403, "resource_limit_exceeded", message).with_details(details)
}

/// Another action locks the object.
pub(super) fn locked(kind: &str) -> VendorRefusal {
    VendorRefusal::new(423, format!("{kind} is locked"))
}

/// The object is protected from deletion.
pub(super) fn protected(kind: &str) -> VendorRefusal {
    VendorRefusal::coded(423, "protected", format!("{kind} deletion is protected"))
}

pub(super) fn method_not_allowed() -> VendorRefusal {
    VendorRefusal::coded(405, "method_not_allowed", "method not allowed")
}

pub(super) fn denied(cause: DeniedRequest) -> VendorRefusal {
    match cause {
        DeniedRequest::MissingToken => VendorRefusal::new(401, "token is required"),
        DeniedRequest::WrongToken => {
            VendorRefusal::new(401, "the token you have provided is invalid")
        }
        DeniedRequest::RateLimited(limit) => {
            let per_hour = 3_600_000_000_000 / limit.interval.0.max(1);
            VendorRefusal::new(
                429,
                format!("limit of {per_hour} requests per hour reached"),
            )
        }
        DeniedRequest::Failed(status, code) => {
            VendorRefusal::new(status, "the request failed").with_code(code)
        }
    }
}

pub(super) fn response(refusal: VendorRefusal) -> VendorResponse {
    let code = refusal.code.as_deref().unwrap_or(match refusal.status {
        400 => "json_error",
        401 => "unauthorized",
        403 => "forbidden",
        404 => "not_found",
        409 => "conflict",
        412 => "resource_unavailable",
        422 => "service_error",
        423 => "locked",
        429 => "rate_limit_exceeded",
        502 => "bad_gateway",
        503 => "unavailable",
        504 => "timeout",
        _ => "server_error",
    });
    let error = json!({"code": code, "message": refusal.message, "details": refusal.details});
    VendorResponse::new(refusal.status, json!({ "error": error }))
}
