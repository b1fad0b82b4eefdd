//! Google's error responses: a status, a message, and a machine-readable reason.

use crate::account::DeniedRequest;
use crate::fields::{FieldErrors, RequestFields};
use crate::wire::{VendorRefusal, VendorResponse};
use serde_json::{Value, json};

pub(super) type GoogleFields = RequestFields<GoogleFieldErrors>;

pub(super) enum GoogleFieldErrors {}

impl FieldErrors for GoogleFieldErrors {
    fn malformed() -> VendorRefusal {
        VendorRefusal::coded(400, "parseError", "Parse Error")
    }

    fn invalid(field: &str, why: &str) -> VendorRefusal {
        invalid(field, why)
    }
}

pub(super) fn invalid(field: &str, why: &str) -> VendorRefusal {
    let message = format!("Invalid value for field 'resource.{field}': {why}");
    VendorRefusal::coded(400, "invalid", message)
}

/// Reports violated constraints of organization policies; `None` if there is no violation.
pub(super) fn violations(messages: &[String]) -> Option<VendorRefusal> {
    let (first, further) = messages.split_first()?;
    Some(VendorRefusal::coded(412, "conditionNotMet", first).with_details(json!(further)))
}

pub(super) fn not_found(path: &str) -> VendorRefusal {
    let path = path.trim_start_matches('/');
    let message = format!("The resource '{path}' was not found");
    VendorRefusal::coded(404, "notFound", message)
}

pub(super) fn not_ready(path: &str) -> VendorRefusal {
    let message = format!("The resource '{path}' is not ready");
    VendorRefusal::coded(400, "resourceNotReady", message)
}

pub(super) fn in_use(path: &str, dependent: &str) -> VendorRefusal {
    let message = format!("The resource '{path}' is already being used by '{dependent}'");
    VendorRefusal::coded(400, "resourceInUseByAnotherResource", message)
}

pub(super) fn denied(cause: DeniedRequest) -> VendorRefusal {
    match cause {
        DeniedRequest::MissingToken | DeniedRequest::WrongToken => {
            let message = "Request had invalid authentication credentials.";
            VendorRefusal::coded(401, "authError", message)
        }
        DeniedRequest::RateLimited(_) => {
            let message =
                "Quota exceeded for quota metric 'Queries' and limit 'Queries per minute'.";
            VendorRefusal::coded(403, "rateLimitExceeded", message)
        }
        DeniedRequest::Failed(status, reason) => {
            VendorRefusal::new(status, "Backend Error").with_code(reason)
        }
    }
}

/// Builds the error response. The refusal's details are the messages of further errors with the same reason.
pub(super) fn response(refusal: VendorRefusal) -> VendorResponse {
    let reason = refusal.code.as_deref().unwrap_or("backendError");
    let first = json!(refusal.message);
    let further = refusal.details.as_deref().and_then(Value::as_array);
    let messages = std::iter::once(&first).chain(further.into_iter().flatten());
    let errors = messages.map(|it| json!({"message": it, "domain": "global", "reason": reason}));
    let errors: Vec<_> = errors.collect();
    let body = json!({"code": refusal.status, "message": first, "errors": errors});
    VendorResponse::new(refusal.status, json!({ "error": body }))
}
