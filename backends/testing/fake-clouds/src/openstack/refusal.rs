//! The error responses of OpenStack's services, each of which has its own format.

use crate::account::DeniedRequest;
use crate::fields::{FieldErrors, RequestFields};
use crate::wire::{VendorRefusal, VendorResponse};
use serde_json::json;

/// The modelled services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OpenStackService {
    /// Keystone.
    Identity,
    /// Neutron.
    Network,
    /// Nova.
    Compute,
    /// Glance.
    Image,
}

impl OpenStackService {
    pub(super) fn from_path(path: &str) -> Option<Self> {
        match path.split('/').nth(1)? {
            "identity" => Some(Self::Identity),
            "network" => Some(Self::Network),
            "compute" => Some(Self::Compute),
            "image" => Some(Self::Image),
            _ => None,
        }
    }
}

pub(super) type OpenStackFields = RequestFields<OpenStackFieldErrors>;

pub(super) enum OpenStackFieldErrors {}

impl FieldErrors for OpenStackFieldErrors {
    fn malformed() -> VendorRefusal {
        VendorRefusal::new(400, "The server could not comply with the request.")
    }

    fn invalid(field: &str, why: &str) -> VendorRefusal {
        let message = format!("Invalid input for field/attribute {field}: {why}");
        VendorRefusal::new(400, message)
    }
}

pub(super) fn not_found(kind: &str, id: &str) -> VendorRefusal {
    VendorRefusal::new(404, format!("{kind} {id} could not be found."))
}

pub(super) fn denied(cause: DeniedRequest) -> VendorRefusal {
    match cause {
        DeniedRequest::MissingToken | DeniedRequest::WrongToken => {
            VendorRefusal::new(401, "The request you have made requires authentication.")
        }
        DeniedRequest::RateLimited(_) => VendorRefusal::new(429, "This request was rate-limited."),
        DeniedRequest::Failed(status, code) => {
            VendorRefusal::new(status, "The service cannot answer now.").with_code(code)
        }
    }
}

/// Builds the error response in the service's format. Only Neutron shows the refusal's code.
pub(super) fn response(refusal: VendorRefusal, service: OpenStackService) -> VendorResponse {
    let (status, message) = (refusal.status, &refusal.message);
    let body = match service {
        OpenStackService::Network => {
            let kind = refusal.code.as_deref().unwrap_or(match status {
                404 => "HTTPNotFound",
                409 => "Conflict",
                500.. => "HTTPInternalServerError",
                _ => "HTTPBadRequest",
            });
            json!({"NeutronError": {"type": kind, "message": message, "detail": ""}})
        }
        OpenStackService::Compute => {
            let fault = match status {
                400 => "badRequest",
                401 => "unauthorized",
                403 => "forbidden",
                404 => "itemNotFound",
                409 => "conflictingRequest",
                429 => "overLimit",
                503 => "serviceUnavailable",
                _ => "computeFault",
            };
            json!({ fault: {"code": status, "message": message} })
        }
        OpenStackService::Identity | OpenStackService::Image => {
            let title = match status {
                401 => "Unauthorized",
                404 => "Not Found",
                _ => "Error",
            };
            json!({"error": {"code": status, "message": message, "title": title}})
        }
    };
    VendorResponse::new(status, body)
}
