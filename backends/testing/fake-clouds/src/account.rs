//! The part of a fake account that all vendors share: a token, rate limits, a seeded random generator, counts of
//! created objects, and eventually consistent lists.
//!
//! The vendor's error messages are in the vendor's model, not here.

use crate::FakeCloudSettings;
use crate::clock::ScaledCalendar;
use crate::faults::{VendorFault, VendorFaultTarget, VendorFaultVerb, VendorFaults};
use crate::wire::{RequestFaults, VendorRequest, VendorResponse};
use ipnet::Ipv4Net;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::time::{Span, Time};
use quorate_model::random::{Seed, SeededRng, hash_name, mix};
use quorate_world::cloud::{
    CountedRequests, ProviderProfile, RequestBucket, RequestLimit, profile,
};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// One request, with its time and the active faults.
pub(crate) struct VendorContext<'a> {
    pub(crate) now: Time,
    pub(crate) request: &'a VendorRequest,
    pub(crate) faults: &'a mut VendorFaults,
    /// The effects that faults have on this request, such as throttling.
    pub(crate) interference: &'a RequestFaults,
}

impl<'a> VendorContext<'a> {
    /// Returns the fault target with the fields that the request alone determines: its method and path.
    pub(crate) fn target(&self) -> VendorFaultTarget<'a> {
        VendorFaultTarget {
            method: &self.request.method,
            path: &self.request.path,
            ..VendorFaultTarget::default()
        }
    }

    /// Returns the actual duration of work that normally takes `duration`, which a fault may slow down.
    pub(crate) fn slowed(&mut self, duration: Span) -> Span {
        let factor = self.faults.slow_factor(self.now, self.target());
        Span((duration.0 as f64 * factor) as u64)
    }
}

/// Why a request is refused before the vendor's own rules apply.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum DeniedRequest {
    /// The request has no token.
    MissingToken,
    /// The token is not the account's.
    WrongToken,
    /// The request exceeds this rate limit.
    RateLimited(RequestLimit),
    /// A fault makes the API fail with this status and, if the fault sets one, this vendor error code.
    Failed(u16, Option<String>),
}

/// Why a valid request to create a machine fails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MachineShortage {
    /// The account has reached its machine quota.
    Quota,
    /// The vendor has no capacity for the machine. Holds the vendor's error code, if the fault sets one.
    SoldOut(Option<String>),
}

/// Returns how many machines a range has room for. The network address, the gateway and the broadcast address are
/// reserved.
pub(crate) fn address_count(range: Ipv4Net) -> u64 {
    (1_u64 << (32 - range.prefix_len())) - 3
}

/// Returns the nth machine address of a range. After the last address, it wraps around to the first.
pub(crate) fn nth_address(range: Ipv4Net, nth: u64) -> Ipv4Addr {
    Ipv4Addr::from(u32::from(range.network()) + 2 + (nth % address_count(range)) as u32)
}

/// Returns whether a rate limit counts requests with this method. Limits on DNS record requests never apply here.
fn limit_applies(limit: RequestLimit, method: &str) -> bool {
    match limit.counted {
        CountedRequests::Any => true,
        CountedRequests::Reads => matches!(method, "GET" | "HEAD"),
        CountedRequests::Writes => !matches!(method, "GET" | "HEAD" | "DELETE"),
        CountedRequests::Deletes => method == "DELETE",
        CountedRequests::Records => false,
    }
}

pub(crate) struct FakeAccount {
    pub(crate) calendar: ScaledCalendar,
    pub(crate) profile: &'static ProviderProfile,
    /// The maximum number of machines.
    pub(crate) quota: Option<u32>,
    pub(crate) public_range: Ipv4Net,
    seed: Seed,
    /// The only valid token. With `None`, any token is valid.
    pub(crate) token: Option<String>,
    /// The token buckets of the rate limits. Response headers report the first one.
    buckets: Vec<RequestBucket>,
    /// Whether responses report when the next request is allowed, instead of when the bucket is full.
    reports_next_request: bool,
    creation_counts: BTreeMap<(String, String), u64>,
    /// Deleted objects that lists still show, each with the time until which it is shown, its collection and its JSON.
    stale_entries: Vec<(Time, &'static str, Value)>,
}

impl FakeAccount {
    pub(crate) fn new(
        settings: &FakeCloudSettings,
        calendar: ScaledCalendar,
        kind: ProviderKind,
    ) -> Self {
        let profile = profile(kind, false);
        let configured = settings.rate_limit.map(|(burst, interval)| {
            vec![RequestLimit {
                counted: CountedRequests::Any,
                burst,
                interval,
            }]
        });
        let limits = configured.unwrap_or_else(|| profile.limits.to_vec());
        Self {
            calendar,
            profile,
            quota: settings.machine_quota,
            public_range: settings.addresses,
            seed: Seed(settings.seed),
            token: settings.token.clone(),
            buckets: limits.into_iter().map(RequestBucket::new).collect(),
            reports_next_request: kind == ProviderKind::Digitalocean,
            creation_counts: BTreeMap::new(),
            stale_entries: Vec::new(),
        }
    }

    /// Authenticates a request and applies the rate limits. `token` is the request's token, or the key that signed it.
    /// A request that passes both checks counts towards the limits for its method, even if a fault then fails it.
    pub(crate) fn admit(
        &mut self,
        context: &VendorContext<'_>,
        token: Option<&str>,
    ) -> Result<(), DeniedRequest> {
        let (now, request, interference) = (context.now, context.request, context.interference);
        let given = token.filter(|given| !given.is_empty());
        match (given, &self.token) {
            (None, _) => return Err(DeniedRequest::MissingToken),
            (Some(given), Some(token)) if given != token => return Err(DeniedRequest::WrongToken),
            (Some(_), _) => {}
        }
        let applies = |bucket: &RequestBucket| limit_applies(bucket.limit(), &request.method);
        let mut exhausted = self.buckets.iter().filter(|bucket| applies(bucket));
        let exhausted = exhausted.find(|bucket| bucket.wait(now, 1, 1) > Span::ZERO);
        let throttled = interference.throttled.map(|_| &self.buckets[0]);
        if let Some(bucket) = exhausted.or(throttled) {
            return Err(DeniedRequest::RateLimited(bucket.limit()));
        }
        let buckets = self.buckets.iter_mut();
        for bucket in buckets.filter(|bucket| applies(bucket)) {
            bucket.take(now, 1, 1);
        }
        match &interference.failed {
            Some((status, code)) => Err(DeniedRequest::Failed(*status, code.clone())),
            None => Ok(()),
        }
    }

    /// Adds the rate limit headers to a response.
    pub(crate) fn with_rate_limit(
        &self,
        context: &VendorContext<'_>,
        mut response: VendorResponse,
    ) -> VendorResponse {
        let (now, throttled) = (context.now, context.interference.throttled);
        let bucket = &self.buckets[0];
        let reset = if self.reports_next_request {
            now + bucket.wait(now, 1, 1)
        } else {
            bucket.full_at()
        };
        let reset = reset.max(now + throttled.unwrap_or_default());
        let remaining = match throttled {
            Some(_) => 0,
            None => bucket.remaining(now),
        };
        response.headers.extend([
            ("ratelimit-limit", bucket.limit().burst.to_string()),
            ("ratelimit-remaining", remaining.to_string()),
            (
                "ratelimit-reset",
                self.calendar.unix_seconds(reset).to_string(),
            ),
        ]);
        response
    }

    /// Adds the header `Retry-After`, with the wait time of a throttling fault, or else `default_wait`.
    pub(crate) fn add_retry_after(
        &self,
        context: &VendorContext<'_>,
        default_wait: Span,
        response: &mut VendorResponse,
    ) {
        let wait = context.interference.throttled.unwrap_or(default_wait);
        let seconds = self.calendar.client_seconds(context.now, wait);
        response.headers.push(("retry-after", seconds.to_string()));
    }

    /// Returns the gateway of the public addresses, which is the first host address of the range.
    pub(crate) fn public_gateway(&self) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.public_range.network()) + 1)
    }

    /// Returns the nth public address for a machine.
    pub(crate) fn public_address(&self, nth: u64) -> Ipv4Addr {
        nth_address(self.public_range, nth)
    }

    /// Returns a random generator that depends on the object's kind, name and creation count, but not on other objects.
    pub(crate) fn rng(&self, kind: &str, name: &str, purpose: &str) -> SeededRng {
        let nth = self
            .creation_counts
            .get(&(kind.to_owned(), name.to_owned()));
        let entity = mix(hash_name(kind) ^ mix(hash_name(name))) ^ nth.copied().unwrap_or(0);
        self.seed.stream_of(entity, purpose)
    }

    /// Counts a created object.
    pub(crate) fn count_creation(&mut self, kind: &str, name: &str) {
        let key = (kind.to_owned(), name.to_owned());
        *self.creation_counts.entry(key).or_insert(0) += 1;
    }

    /// Counts a created object, and returns the time from which lists show it.
    pub(crate) fn register(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &str,
        name: &str,
    ) -> Time {
        self.count_creation(kind, name);
        context.now + self.lag(context, kind, name, "listed")
    }

    /// Returns how many times each object was created, by kind and name.
    pub(crate) fn creation_counts(&self) -> &BTreeMap<(String, String), u64> {
        &self.creation_counts
    }

    /// Checks quota and capacity for one more machine, in an account that already has `existing` machines.
    pub(crate) fn shortage(
        &self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
        existing: u32,
    ) -> Option<MachineShortage> {
        let is_reached = |fault: &VendorFault| fault.limit.is_none_or(|limit| existing >= limit);
        let (now, faults) = (context.now, &mut context.faults);
        let is_at_quota = self.quota.is_some_and(|quota| existing >= quota);
        let quota_fault = faults.trigger_if(now, VendorFaultVerb::Quota, target, is_reached);
        if is_at_quota || quota_fault.is_some() {
            return Some(MachineShortage::Quota);
        }
        let sold_out = faults.trigger(now, VendorFaultVerb::StockOut, target)?;
        Some(MachineShortage::SoldOut(sold_out.code.clone()))
    }

    /// Returns how long the creation of a machine takes, and whether it succeeds.
    pub(crate) fn build_time(
        &self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
        kind: &str,
        name: &str,
    ) -> (Span, bool) {
        let mut rng = self.rng(kind, name, "build");
        let factor = context.faults.slow_factor(context.now, target);
        let duration = Span((self.profile.build.draw(&mut rng).0 as f64 * factor) as u64);
        let failed = context
            .faults
            .trigger(context.now, VendorFaultVerb::FailedBuild, target);
        (duration, failed.is_none())
    }

    /// Returns how long the deletion of a machine takes.
    pub(crate) fn deletion_time(
        &self,
        context: &mut VendorContext<'_>,
        kind: &str,
        name: &str,
    ) -> Span {
        let mut rng = self.rng(kind, name, "delete");
        context.slowed(self.profile.delete.draw(&mut rng))
    }

    /// Returns the delay until lists show a change of this object.
    pub(crate) fn lag(
        &self,
        context: &mut VendorContext<'_>,
        kind: &str,
        name: &str,
        purpose: &str,
    ) -> Span {
        let mut rng = self.rng(kind, name, purpose);
        let target = context.target();
        let stale = context
            .faults
            .trigger(context.now, VendorFaultVerb::StaleList, target);
        let max_lag = match stale {
            Some(fault) => fault.lag.map_or(Span::from_secs(10), |lag| lag.0),
            None => self.profile.lag,
        };
        rng.between(Span::ZERO, max_lag)
    }

    /// Keeps a deleted object in the lists of `collection` for a random time, to simulate eventual consistency.
    pub(crate) fn keep_listed(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &'static str,
        collection: &'static str,
        name: &str,
        json: Value,
    ) {
        let linger = self.lag(context, kind, name, "linger");
        self.list_until(context.now + linger, collection, json);
    }

    pub(crate) fn list_until(&mut self, until: Time, collection: &'static str, json: Value) {
        self.stale_entries.push((until, collection, json));
    }

    /// Returns what a list shows now: objects that are too new are omitted, and recently deleted ones are included.
    /// Each of `objects` comes with the time from which lists show it.
    pub(crate) fn listed(
        &self,
        context: &VendorContext<'_>,
        collection: &str,
        objects: impl Iterator<Item = (Time, Value)>,
    ) -> Vec<Value> {
        let visible = objects.filter(|(visible_at, _)| *visible_at <= context.now);
        let stale = self.stale_entries.iter();
        let stale = stale.filter(|(until, name, _)| *name == collection && context.now < *until);
        let mut json: Vec<Value> = visible.map(|(_, value)| value).collect();
        json.extend(stale.map(|(_, _, value)| value.clone()));
        json.sort_by_key(|value| value["id"].as_u64());
        json
    }
}
