//! DigitalOcean's error answers: `{"id", "message"}`. The id says no more than the status.

use crate::fields::RequestFieldError;
use crate::wire::VendorResponse;
use serde_json::json;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DigitalOceanRefusal {
    status: u16,
    id: String,
    message: String,
}

pub(super) type DigitalOceanResult<T> = Result<T, DigitalOceanRefusal>;

pub(super) type DigitalOceanFields = crate::fields::RequestFields<DigitalOceanRefusal>;

impl DigitalOceanRefusal {
    /// Sets the id that belongs to the status.
    pub(super) fn of(status: u16, message: impl Into<String>) -> Self {
        let id = match status {
            400 => "bad_request",
            401 => "unauthorized",
            403 => "forbidden",
            404 => "not_found",
            409 => "conflict",
            422 => "unprocessable_entity",
            429 => "too_many_requests",
            503 => "service_unavailable",
            _ => "server_error",
        };
        Self {
            status,
            id: id.to_owned(),
            message: message.into(),
        }
    }

    pub(super) fn not_found() -> Self {
        Self::of(404, "The resource you were accessing could not be found.")
    }

    /// The request is valid, but cannot be carried out.
    pub(super) fn impossible(message: impl Into<String>) -> Self {
        Self::of(422, message)
    }

    /// A failure of the API itself.
    pub(super) fn failure(status: u16, id: Option<&str>) -> Self {
        let refusal = Self::of(status, "Server was unable to give you a response.");
        let id = id.map_or(refusal.id, str::to_owned);
        Self { id, ..refusal }
    }

    pub(super) fn answer(self) -> VendorResponse {
        let body = json!({"id": self.id, "message": self.message});
        VendorResponse::new(self.status, body)
    }
}

impl RequestFieldError for DigitalOceanRefusal {
    fn malformed() -> Self {
        Self::of(400, "The request body is not valid JSON.")
    }

    fn invalid(field: &str, why: &str) -> Self {
        Self::impossible(format!("{field} {why}"))
    }
}
