//! Hetzner Cloud's error answers: `{"error": {"code", "message", "details"}}`.
//!
//! Codes and statuses are from the API reference, "Errors" and "Operation specific errors".

use crate::fields::RequestFieldError;
use crate::wire::VendorResponse;
use serde_json::{Value, json};

#[derive(Debug, Clone, PartialEq)]
pub(super) struct HetznerRefusal {
    status: u16,
    code: String,
    message: String,
    /// Boxed, because most results are not errors and should stay small.
    details: Option<Box<Value>>,
}

pub(super) type HetznerResult<T> = Result<T, HetznerRefusal>;

pub(super) type HetznerFields = crate::fields::RequestFields<HetznerRefusal>;

impl HetznerRefusal {
    pub(super) fn new(status: u16, code: &str, message: impl Into<String>) -> Self {
        Self {
            status,
            code: code.to_owned(),
            message: message.into(),
            details: None,
        }
    }

    pub(super) fn not_found(kind: &str, id: impl std::fmt::Display) -> Self {
        Self::new(404, "not_found", format!("{kind} with ID '{id}' not found"))
    }

    /// Another object has the value already.
    pub(super) fn taken(kind: &str, field: &str) -> Self {
        let message = format!("{kind} {field} is already used");
        let mut refusal = Self::new(409, "uniqueness_error", message);
        refusal.details = Some(Box::new(json!({"fields": [{"name": field}]})));
        refusal
    }

    /// The account has reached a limit.
    pub(super) fn too_many(limit: &str) -> Self {
        let message = format!("{limit} limit exceeded");
        let mut refusal = Self::new(403, "resource_limit_exceeded", message);
        refusal.details = Some(Box::new(
            json!({"limits": [{"name": format!("{limit}_limit")}]}),
        ));
        refusal
    }

    /// Another action locks it.
    pub(super) fn locked(kind: &str) -> Self {
        Self::new(423, "locked", format!("{kind} is locked"))
    }

    /// It is protected from deletion.
    pub(super) fn protected(kind: &str) -> Self {
        Self::new(423, "protected", format!("{kind} deletion is protected"))
    }

    /// A failure of the API itself, with the vendor's code for the status.
    pub(super) fn failure(status: u16, code: Option<&str>) -> Self {
        let known = match status {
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
        };
        Self::new(status, code.unwrap_or(known), "the request failed")
    }

    pub(super) fn answer(self) -> VendorResponse {
        let Self {
            status,
            code,
            message,
            details,
        } = self;
        let body = json!({"error": {"code": code, "message": message, "details": details}});
        VendorResponse::new(status, body)
    }
}

impl RequestFieldError for HetznerRefusal {
    fn malformed() -> Self {
        Self::new(400, "json_error", "invalid json in request")
    }

    fn invalid(field: &str, why: &str) -> Self {
        let message = format!("invalid input in field '{field}': {why}");
        let mut refusal = Self::new(422, "invalid_input", message);
        refusal.details = Some(Box::new(
            json!({"fields": [{"name": field, "messages": [why]}]}),
        ));
        refusal
    }
}
