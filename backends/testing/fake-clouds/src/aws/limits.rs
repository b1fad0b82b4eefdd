//! EC2's rate limits: one token bucket for each action in each region.
//!
//! Source: "Request throttling for the Amazon EC2 API" in the EC2 developer guide. Not modeled: the smaller buckets for
//! unfiltered lists.

use crate::account::DeniedRequest;
use quorate_manifest::time::{Span, Time};
use quorate_world::cloud::{CountedRequests, RequestBucket, RequestLimit};
use std::collections::BTreeMap;

/// Returns an action's burst size and its refill rate in requests per second.
fn limit(action: &str) -> (u32, u64) {
    match action {
        "RunInstances" | "StartInstances" => (5, 2),
        "CreateTags" | "DeleteTags" => (100, 10),
        "TerminateInstances" => (100, 5),
        "GetParameter" => (40, 40),
        _ if action.starts_with("Describe") => (100, 20),
        _ => (50, 5),
    }
}

/// Buckets by region and action.
#[derive(Default)]
pub(super) struct ActionLimits(BTreeMap<(String, String), RequestBucket>);

impl ActionLimits {
    pub(super) fn admit(
        &mut self,
        now: Time,
        region: &str,
        action: &str,
    ) -> Result<(), DeniedRequest> {
        let key = (region.to_owned(), action.to_owned());
        let bucket = self.0.entry(key).or_insert_with(|| {
            let (burst, per_second) = limit(action);
            RequestBucket::new(RequestLimit {
                counted: CountedRequests::Any,
                burst,
                interval: Span::from_ms(1_000 / per_second),
            })
        });
        if bucket.wait(now, 1, 1) > Span::ZERO {
            return Err(DeniedRequest::RateLimited(bucket.limit()));
        }
        bucket.take(now, 1, 1);
        Ok(())
    }
}
