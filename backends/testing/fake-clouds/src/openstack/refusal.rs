//! The error answers of OpenStack's services: each has its own form.

use crate::fields::RequestFieldError;
use crate::wire::VendorResponse;
use serde_json::json;

/// The services that the model has.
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
    pub(super) fn of(path: &str) -> Option<Self> {
        match path.split('/').nth(1)? {
            "identity" => Some(Self::Identity),
            "network" => Some(Self::Network),
            "compute" => Some(Self::Compute),
            "image" => Some(Self::Image),
            _ => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct OpenStackRefusal {
    status: u16,
    /// Neutron's name for what happened, if it has a special one.
    kind: Option<String>,
    message: String,
}

pub(super) type OpenStackResult<T> = Result<T, OpenStackRefusal>;

pub(super) type OpenStackFields = crate::fields::RequestFields<OpenStackRefusal>;

impl OpenStackRefusal {
    pub(super) fn of(status: u16, message: impl Into<String>) -> Self {
        Self {
            status,
            kind: None,
            message: message.into(),
        }
    }

    pub(super) fn with_kind(mut self, kind: Option<String>) -> Self {
        self.kind = kind;
        self
    }

    /// With one of Neutron's names.
    pub(super) fn named(status: u16, kind: &str, message: impl Into<String>) -> Self {
        Self::of(status, message).with_kind(Some(kind.to_owned()))
    }

    pub(super) fn not_found(what: &str, id: &str) -> Self {
        Self::of(404, format!("{what} {id} could not be found."))
    }

    pub(super) fn unauthorized() -> Self {
        Self::of(401, "The request you have made requires authentication.")
    }

    /// Nova's name for what happened.
    fn fault(&self) -> &'static str {
        match self.status {
            400 => "badRequest",
            401 => "unauthorized",
            403 => "forbidden",
            404 => "itemNotFound",
            409 => "conflictingRequest",
            429 => "overLimit",
            503 => "serviceUnavailable",
            _ => "computeFault",
        }
    }

    pub(super) fn answer(self, service: OpenStackService) -> VendorResponse {
        let (status, message, fault) = (self.status, &self.message, self.fault());
        let body = match service {
            OpenStackService::Network => {
                let kind = self.kind.as_deref().unwrap_or(match status {
                    404 => "HTTPNotFound",
                    409 => "Conflict",
                    500.. => "HTTPInternalServerError",
                    _ => "HTTPBadRequest",
                });
                json!({"NeutronError": {"type": kind, "message": message, "detail": ""}})
            }
            OpenStackService::Compute => {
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
}

impl RequestFieldError for OpenStackRefusal {
    fn malformed() -> Self {
        Self::of(400, "The server could not comply with the request.")
    }

    fn invalid(field: &str, why: &str) -> Self {
        Self::of(
            400,
            format!("Invalid input for field/attribute {field}: {why}"),
        )
    }
}
