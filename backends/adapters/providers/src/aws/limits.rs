//! AWS's rate limits. Each action has a token bucket in each region of an account.
//!
//! Sources: "Request throttling for the Amazon EC2 API" in the EC2 developer guide; for parameters, the quotas
//! of Systems Manager.

use quorate_manifest::time::Span;
use quorate_vendor_http::http::{ApiRequestLimit, HttpRequest};
use std::time::Duration;

/// The pause after a throttled request. Most buckets refill by at least one token in this time.
const PAUSE: Span = Span::from_secs(1);

/// The limit for a request's action.
pub(super) fn limit<'a>(request: &HttpRequest<'a>) -> Option<ApiRequestLimit<'a>> {
    let action = request.action?;
    let (burst, per_second) = match action {
        "RunInstances" | "StartInstances" => (5, 2),
        "CreateTags" | "DeleteTags" => (100, 10),
        "TerminateInstances" => (100, 5),
        "GetServiceQuota" => (5, 5),
        "GetParameter" => (40, 40),
        _ if action.starts_with("Describe") => (100, 20),
        _ => (50, 5),
    };
    Some(ApiRequestLimit {
        bucket: action,
        burst,
        interval: Duration::from_secs(1) / per_second,
        pause: PAUSE,
    })
}
