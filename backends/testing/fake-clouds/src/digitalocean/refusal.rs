//! DigitalOcean's error responses: `{"id", "message"}`. The `id` carries no more information than the status.

use crate::account::DeniedRequest;
use crate::fields::{FieldErrors, RequestFields};
use crate::wire::{VendorRefusal, VendorResponse};
use serde_json::json;

pub(super) type DigitalOceanFields = RequestFields<DigitalOceanFieldErrors>;

pub(super) enum DigitalOceanFieldErrors {}

impl FieldErrors for DigitalOceanFieldErrors {
    fn malformed() -> VendorRefusal {
        VendorRefusal::new(400, "The request body is not valid JSON.")
    }

    fn invalid(field: &str, why: &str) -> VendorRefusal {
        unprocessable(format!("{field} {why}"))
    }
}

pub(super) fn not_found() -> VendorRefusal {
    VendorRefusal::new(404, "The resource you were accessing could not be found.")
}

/// The request is well-formed, but cannot be executed.
pub(super) fn unprocessable(message: impl Into<String>) -> VendorRefusal {
    VendorRefusal::new(422, message)
}

pub(super) fn denied(cause: DeniedRequest) -> VendorRefusal {
    match cause {
        DeniedRequest::MissingToken | DeniedRequest::WrongToken => {
            VendorRefusal::new(401, "Unable to authenticate you")
        }
        DeniedRequest::RateLimited(_) => VendorRefusal::new(429, "API Rate limit exceeded."),
        DeniedRequest::Failed(status, id) => {
            VendorRefusal::new(status, "Server was unable to give you a response.").with_code(id)
        }
    }
}

pub(super) fn response(refusal: VendorRefusal) -> VendorResponse {
    let id = refusal.code.as_deref().unwrap_or(match refusal.status {
        400 => "bad_request",
        401 => "unauthorized",
        403 => "forbidden",
        404 => "not_found",
        409 => "conflict",
        422 => "unprocessable_entity",
        429 => "too_many_requests",
        503 => "service_unavailable",
        _ => "server_error",
    });
    let body = json!({"id": id, "message": refusal.message});
    VendorResponse::new(refusal.status, body)
}
