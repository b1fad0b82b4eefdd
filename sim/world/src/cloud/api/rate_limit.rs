//! The request limits of a provider's API.

use super::place;
use crate::cloud::limit::RequestBucket;
use crate::cloud::resources::SimResource;
use crate::cloud::{CloudEnv, CountedRequests, SimCloud};
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, Call, ErrorClass, Verb};
use quorate_model::resource::Kind;

impl SimCloud {
    /// The error if the caller exceeds a request limit.
    pub(super) fn rate_limit_error(
        &mut self,
        env: &dyn CloudEnv,
        account: usize,
        call: &Call,
    ) -> Option<ApiError> {
        let now = env.now();
        let name = self.accounts[account].account.name.as_str();
        let at = place(&self.resources, account, call);
        let divisor = self.faults.divisor(name, at);
        let imposed = self.faults.imposed_limit(name, at);
        let open = &self.accounts[account];
        let cost = if call.verb == Verb::List {
            let listed =
                |resource: &&SimResource| resource.account == account && resource.shown(now);
            let count = self.resources.all.iter().filter(listed).count() as u32;
            count.div_ceil(open.profile.page).max(1)
        } else {
            1
        };
        let records = self.is_dns_request(account, call);
        let open = &mut self.accounts[account];
        let mine = |counted| match counted {
            CountedRequests::Any => true,
            CountedRequests::Records => records,
            CountedRequests::Reads => !records && !call.verb.mutates(),
            CountedRequests::Writes => !records && matches!(call.verb, Verb::Create | Verb::Update),
            CountedRequests::Deletes => !records && call.verb == Verb::Delete,
        };
        let buckets = || open.buckets.iter().filter(|bucket| mine(bucket.counted()));
        let waits = buckets().map(|bucket| bucket.wait(now, cost, divisor));
        let wait = waits.max().unwrap_or(Span::ZERO);
        open.imposed_bucket = imposed.map(|limit| match open.imposed_bucket.take() {
            Some(bucket) => bucket.with_limit(limit),
            None => RequestBucket::new(limit),
        });
        let squeeze = open
            .imposed_bucket
            .as_ref()
            .map(|bucket| bucket.wait(now, cost, 1));
        if wait > Span::ZERO {
            open.refused_until = open.refused_until.max(now + open.profile.penalty);
        }
        let wait = wait
            .max(open.refused_until.since(now))
            .max(squeeze.unwrap_or_default());
        if wait == Span::ZERO {
            if let Some(bucket) = &mut open.imposed_bucket {
                bucket.take(now, cost, 1);
            }
            for bucket in open.buckets.iter_mut().filter(|b| mine(b.counted())) {
                bucket.take(now, cost, divisor);
            }
            return None;
        }
        let mut error = ApiError::new(ErrorClass::Retryable, "429 too many requests");
        error.retry_after = Some(wait);
        Some(error)
    }

    fn is_dns_request(&self, account: usize, call: &Call) -> bool {
        let kind = call.resource.as_ref().map(|wanted| wanted.spec.kind());
        let known = self.resources.living(account, &call.target);
        let kind = kind.or(known.map(|serial| self.resources.all[serial].kind));
        kind == Some(Kind::RecordSet)
    }
}
