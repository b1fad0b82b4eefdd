//! The error responses of Azure Resource Manager: `{"error": {"code", "message"}}`.

use crate::account::DeniedRequest;
use crate::wire::{VendorRefusal, VendorResponse};
use serde_json::{Value, json};

pub(super) fn missing(path: &str) -> VendorRefusal {
    let message = format!("The Resource '{path}' was not found.");
    VendorRefusal::coded(404, "ResourceNotFound", message)
}

/// A field of the body is missing or invalid.
pub(super) fn invalid(field: &str) -> VendorRefusal {
    let message = format!("The value of parameter {field} is invalid.");
    VendorRefusal::coded(400, "InvalidParameter", message)
}

pub(super) fn invalid_reference(id: &Value) -> VendorRefusal {
    let message = format!("Resource {id} referenced by the request was not found.");
    VendorRefusal::coded(400, "InvalidResourceReference", message)
}

pub(super) fn denied(cause: DeniedRequest) -> VendorRefusal {
    match cause {
        DeniedRequest::MissingToken => {
            let message = "Authentication failed. The 'Authorization' header is missing.";
            VendorRefusal::coded(401, "AuthenticationFailed", message)
        }
        DeniedRequest::WrongToken => {
            let message = "The access token is invalid.";
            VendorRefusal::coded(401, "InvalidAuthenticationToken", message)
        }
        DeniedRequest::RateLimited(_) => {
            let message = "Number of requests exceeded the limit. Please try again later.";
            VendorRefusal::coded(429, "SubscriptionRequestsThrottled", message)
        }
        DeniedRequest::Failed(status, code) => {
            let message = "The server encountered an error. Please try again later.";
            VendorRefusal::new(status, message).with_code(code)
        }
    }
}

/// Builds the error response. The refusal's details become the only entry of `additionalInfo`.
pub(super) fn response(refusal: VendorRefusal) -> VendorResponse {
    let code = refusal.code.as_deref().unwrap_or(match refusal.status {
        502 => "BadGateway",
        503 => "ServiceUnavailable",
        504 => "GatewayTimeout",
        _ => "InternalServerError",
    });
    let mut error = json!({"code": code, "message": refusal.message});
    if let Some(info) = refusal.details {
        error["additionalInfo"] = json!([info]);
    }
    VendorResponse::new(refusal.status, json!({ "error": error }))
}
