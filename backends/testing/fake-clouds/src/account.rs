//! The part of a fake account that all vendors share: a token, rate limits, a seeded random
//! generator, a count of created objects, and lists that may be out of date.
//!
//! Does not know a vendor's error messages: those are the model's.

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
    pub(crate) interference: &'a RequestFaults,
}

impl<'a> VendorContext<'a> {
    /// What the request alone says about the objects that faults select.
    pub(crate) fn target(&self) -> VendorFaultTarget<'a> {
        VendorFaultTarget {
            method: &self.request.method,
            path: &self.request.path,
            ..VendorFaultTarget::default()
        }
    }

    /// How long work takes that usually takes so long: a fault may make it slower.
    pub(crate) fn slowed(&mut self, lasts: Span) -> Span {
        let slow = self.faults.slow_factor(self.now, self.target());
        Span((lasts.0 as f64 * slow) as u64)
    }
}

/// Why a request is refused before the vendor's own rules.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum DeniedRequest {
    /// It has no token.
    MissingToken,
    /// The token is not the account's.
    WrongToken,
    /// There were too many requests for this limit.
    RateLimited(RequestLimit),
    /// The API itself fails: a status, and the vendor's error code if the fault sets it.
    Failed(u16, Option<String>),
}

/// Why a valid request for a machine fails.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum MachineShortage {
    /// The account has reached its limit.
    Quota,
    /// The vendor has no such machine left; with the error code if the fault sets it.
    SoldOut(Option<String>),
}

/// The nth address of a range for machines. Behind the last one the first is given again.
pub(crate) fn nth_address(range: Ipv4Net, nth: u64) -> Ipv4Addr {
    // Without the network's own address, the gateway and the broadcast address.
    let count = (1_u64 << (32 - range.prefix_len())) - 3;
    Ipv4Addr::from(u32::from(range.network()) + 2 + (nth % count) as u32)
}

/// Whether a limit counts requests with this method. Requests for DNS records go to other accounts.
fn counts(limit: RequestLimit, method: &str) -> bool {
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
    /// The range of all public addresses.
    pub(crate) addresses: Ipv4Net,
    seed: Seed,
    /// The only valid token; without it, any token is valid.
    pub(crate) token: Option<String>,
    /// Answers report the first one.
    buckets: Vec<RequestBucket>,
    /// Answers report when one more request is allowed, and not when the bucket is full.
    reports_next_request: bool,
    made: BTreeMap<(String, String), u64>,
    /// Deleted objects that lists still show: until when, in which collection, and their JSON.
    stale_entries: Vec<(Time, &'static str, Value)>,
}

impl FakeAccount {
    pub(crate) fn new(
        settings: &FakeCloudSettings,
        calendar: ScaledCalendar,
        kind: ProviderKind,
    ) -> Self {
        let profile = profile(kind, false);
        let own = settings.limit.map(|(burst, interval)| {
            vec![RequestLimit {
                counted: CountedRequests::Any,
                burst,
                interval,
            }]
        });
        let limits = own.unwrap_or_else(|| profile.limits.to_vec());
        Self {
            calendar,
            profile,
            quota: settings.machines,
            addresses: settings.addresses,
            seed: Seed(settings.seed),
            token: settings.token.clone(),
            buckets: limits.into_iter().map(RequestBucket::new).collect(),
            reports_next_request: kind == ProviderKind::Digitalocean,
            made: BTreeMap::new(),
            stale_entries: Vec::new(),
        }
    }

    /// Accepts or refuses a request with this token, or with the one that its signature proves. Every
    /// request with a valid token counts towards the limits for its method.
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
        let takes_part = |bucket: &RequestBucket| counts(bucket.limit(), &request.method);
        let mut full = self.buckets.iter().filter(|bucket| takes_part(bucket));
        let full = full.find(|bucket| bucket.wait(now, 1, 1) > Span::ZERO);
        let throttled = interference.throttled.map(|_| &self.buckets[0]);
        if let Some(bucket) = full.or(throttled) {
            return Err(DeniedRequest::RateLimited(bucket.limit()));
        }
        let buckets = self.buckets.iter_mut();
        for bucket in buckets.filter(|bucket| takes_part(bucket)) {
            bucket.take(now, 1, 1);
        }
        match &interference.failed {
            Some((status, code)) => Err(DeniedRequest::Failed(*status, code.clone())),
            None => Ok(()),
        }
    }

    /// Adds the headers about the rate limit.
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
        let left = match throttled {
            Some(_) => 0,
            None => bucket.left(now),
        };
        response.headers.extend([
            ("ratelimit-limit", bucket.limit().burst.to_string()),
            ("ratelimit-remaining", left.to_string()),
            (
                "ratelimit-reset",
                self.calendar.unix_seconds(reset).to_string(),
            ),
        ]);
        response
    }

    /// Adds the header `Retry-After`. The wait is that of a throttling fault, or else `default_wait`.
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

    /// The gateway of public addresses: the first one of the range.
    pub(crate) fn public_gateway(&self) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.addresses.network()) + 1)
    }

    /// The nth public address, for a machine.
    pub(crate) fn public_address(&self, nth: u64) -> Ipv4Addr {
        nth_address(self.addresses, nth)
    }

    /// A generator for the nth object of a name, so that earlier objects do not change its numbers.
    pub(crate) fn rng(&self, kind: &str, name: &str, purpose: &str) -> SeededRng {
        let nth = self.made.get(&(kind.to_owned(), name.to_owned()));
        let entity = mix(hash_name(kind) ^ mix(hash_name(name))) ^ nth.copied().unwrap_or(0);
        self.seed.stream_of(entity, purpose)
    }

    /// Counts a created object.
    pub(crate) fn count(&mut self, kind: &str, name: &str) {
        let key = (kind.to_owned(), name.to_owned());
        *self.made.entry(key).or_insert(0) += 1;
    }

    /// Counts a created object, and returns the time from which lists show it.
    pub(crate) fn register(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &str,
        name: &str,
    ) -> Time {
        self.count(kind, name);
        context.now + self.lag(context, kind, name, "listed")
    }

    /// How often each object was created, by kind and name.
    pub(crate) fn made(&self) -> &BTreeMap<(String, String), u64> {
        &self.made
    }

    /// Why the account cannot have one more machine than the `have` it has.
    pub(crate) fn shortage(
        &self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
        have: u32,
    ) -> Option<MachineShortage> {
        let short = |fault: &VendorFault| fault.limit.is_none_or(|limit| have >= limit);
        let (now, faults) = (context.now, &mut context.faults);
        let over = self.quota.is_some_and(|quota| have >= quota);
        let quota = faults.strikes_if(now, VendorFaultVerb::Quota, target, short);
        if over || quota.is_some() {
            return Some(MachineShortage::Quota);
        }
        let sold_out = faults.strikes(now, VendorFaultVerb::StockOut, target)?;
        Some(MachineShortage::SoldOut(sold_out.code.clone()))
    }

    /// How long the creation of a machine takes, and whether it succeeds.
    pub(crate) fn build_time(
        &self,
        context: &mut VendorContext<'_>,
        target: VendorFaultTarget<'_>,
        kind: &str,
        name: &str,
    ) -> (Span, bool) {
        let mut rng = self.rng(kind, name, "build");
        let slow = context.faults.slow_factor(context.now, target);
        let lasts = Span((self.profile.build.draw(&mut rng).0 as f64 * slow) as u64);
        let failed = context
            .faults
            .strikes(context.now, VendorFaultVerb::FailedBuild, target);
        (lasts, failed.is_none())
    }

    /// How long the deletion of a machine takes.
    pub(crate) fn deletion_time(
        &self,
        context: &mut VendorContext<'_>,
        kind: &str,
        name: &str,
    ) -> Span {
        let mut rng = self.rng(kind, name, "delete");
        context.slowed(self.profile.delete.draw(&mut rng))
    }

    /// The delay until lists show a change of this object.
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
            .strikes(context.now, VendorFaultVerb::StaleList, target);
        let most = match stale {
            Some(fault) => fault.lag.map_or(Span::from_secs(10), |lag| lag.0),
            None => self.profile.lag,
        };
        rng.between(Span::ZERO, most)
    }

    /// Keeps a deleted object in lists for a while. `of` is its kind and the plural.
    pub(crate) fn keep_listed(
        &mut self,
        context: &mut VendorContext<'_>,
        kind: &'static str,
        collection: &'static str,
        name: &str,
        shown: Value,
    ) {
        let linger = self.lag(context, kind, name, "linger");
        self.list_until(context.now + linger, collection, shown);
    }

    pub(crate) fn list_until(&mut self, until: Time, plural: &'static str, shown: Value) {
        self.stale_entries.push((until, plural, shown));
    }

    /// What a list shows now: without objects that are too new, and with deleted ones that it still
    /// has. Each object comes with the time from which lists show it.
    pub(crate) fn listed(
        &self,
        context: &VendorContext<'_>,
        plural: &str,
        all: impl Iterator<Item = (Time, Value)>,
    ) -> Vec<Value> {
        let seen = all.filter(|(listed, _)| *listed <= context.now);
        let stale = self.stale_entries.iter();
        let stale = stale.filter(|(until, of, _)| *of == plural && context.now < *until);
        let mut shown: Vec<Value> = seen.map(|(_, value)| value).collect();
        shown.extend(stale.map(|(_, _, value)| value.clone()));
        shown.sort_by_key(|value| value["id"].as_u64());
        shown
    }
}
