//! The request limits of a provider's API.

use super::target_location;
use crate::cloud::limit::RequestBucket;
use crate::cloud::resources::SimResource;
use crate::cloud::{CloudEnv, CountedRequests, SimCloud};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, ErrorClass, Verb};
use quorate_model::resource::Kind;

impl SimCloud {
    /// Counts a request against the limits, and returns an error if it exceeds one.
    pub(super) fn rate_limit_error(
        &mut self,
        env: &dyn CloudEnv,
        account: usize,
        call: &Call,
    ) -> Option<ApiError> {
        let now = env.now();
        let name = self.accounts[account].account.name.as_str();
        let location = target_location(&self.resources, account, call);
        let throttle_divisor = self.faults.throttle_divisor(name, location);
        let limit_of_fault = self.faults.fault_limit(name, location);
        let state = &self.accounts[account];
        let cost = if call.verb == Verb::List {
            let is_listed =
                |resource: &&SimResource| resource.account == account && resource.is_visible(now);
            let count = self.resources.all.iter().filter(is_listed).count() as u32;
            count.div_ceil(state.profile.page_size).max(1)
        } else {
            1
        };
        let is_dns = self.is_dns_request(account, call);
        let state = &mut self.accounts[account];
        let applies = |counted| match counted {
            CountedRequests::Any => true,
            CountedRequests::Records => is_dns,
            CountedRequests::Reads => !is_dns && !call.verb.mutates(),
            CountedRequests::Writes => !is_dns && matches!(call.verb, Verb::Create | Verb::Update),
            CountedRequests::Deletes => !is_dns && call.verb == Verb::Delete,
        };
        let buckets = || {
            state
                .buckets
                .iter()
                .filter(|bucket| applies(bucket.counted()))
        };
        let waits = buckets().map(|bucket| bucket.wait(now, cost, throttle_divisor));
        let wait = waits.max().unwrap_or(Span::ZERO);
        state.fault_bucket = limit_of_fault.map(|limit| match state.fault_bucket.take() {
            Some(bucket) => bucket.with_limit(limit),
            None => RequestBucket::new(limit),
        });
        let fault_wait = state
            .fault_bucket
            .as_ref()
            .map(|bucket| bucket.wait(now, cost, 1));
        if wait > Span::ZERO {
            state.refused_until = state.refused_until.max(now + state.profile.penalty);
        }
        let wait = wait
            .max(state.refused_until.since(now))
            .max(fault_wait.unwrap_or_default());
        if wait == Span::ZERO {
            if let Some(bucket) = &mut state.fault_bucket {
                bucket.take(now, cost, 1);
            }
            for bucket in state.buckets.iter_mut().filter(|b| applies(b.counted())) {
                bucket.take(now, cost, throttle_divisor);
            }
            return None;
        }
        let mut error = ApiError::new(ErrorClass::Retryable, "429 too many requests");
        error.retry_after = Some(wait);
        Some(error)
    }

    fn is_dns_request(&self, account: usize, call: &Call) -> bool {
        let kind = call.resource.as_ref().map(|desired| desired.spec.kind());
        let existing = self.resources.active(account, &call.target);
        let kind = kind.or(existing.map(|serial| self.resources.all[serial].kind));
        kind == Some(Kind::RecordSet)
    }
}
