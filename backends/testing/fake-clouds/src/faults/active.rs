//! Decides which requests trigger the active faults, and how often.
//!
//! Independent of vendors: each model queries the faults and writes its vendor's error message.

use super::{VendorFault, VendorFaultId, VendorFaultVerb};
use quorate_manifest::time::{Span, Time};
use quorate_manifest::units::Percent;
use quorate_model::random::{Seed, SeededRng};
use quorate_world::cloud::{CountedRequests, RequestBucket, RequestLimit};

/// The attributes of a request by which faults select it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct VendorFaultTarget<'a> {
    pub(crate) method: &'a str,
    pub(crate) path: &'a str,
    /// Empty if the request is not about a machine in a region.
    pub(crate) region: &'a str,
    pub(crate) zone: &'a str,
    pub(crate) machine_type: &'a str,
}

#[derive(Debug, Clone)]
struct InjectedFault {
    fault: VendorFault,
    starts_at: Time,
    ends_at: Option<Time>,
    is_removed: bool,
    hits: u32,
    bucket: Option<RequestBucket>,
    rng: SeededRng,
}

impl InjectedFault {
    fn is_active(&self, now: Time) -> bool {
        let is_exhausted = self.fault.times.is_some_and(|times| self.hits >= times);
        !self.is_removed
            && !is_exhausted
            && now >= self.starts_at
            && self.ends_at.is_none_or(|until| now < until)
    }

    fn matches(&self, target: VendorFaultTarget<'_>) -> bool {
        let passes =
            |filter: &Option<String>, value: &str| filter.as_ref().is_none_or(|it| it == value);
        let path = self.fault.requests.path.as_ref();
        let path_matches = path.is_none_or(|filter| match filter.strip_suffix('*') {
            Some(prefix) => target.path.starts_with(prefix),
            None => filter == target.path,
        });
        path_matches
            && passes(&self.fault.requests.method, target.method)
            && passes(&self.fault.location.region, target.region)
            && passes(&self.fault.location.zone, target.zone)
            && passes(&self.fault.location.machine_type, target.machine_type)
    }
}

/// All faults injected so far. Removed faults are kept, because tests read how often they were triggered.
#[derive(Debug, Clone)]
pub(crate) struct VendorFaults {
    seed: Seed,
    injected: Vec<InjectedFault>,
}

impl VendorFaults {
    pub(crate) fn new(seed: Seed) -> Self {
        Self {
            seed,
            injected: Vec::new(),
        }
    }

    pub(crate) fn inject(&mut self, now: Time, fault: VendorFault) -> VendorFaultId {
        let id = VendorFaultId(self.injected.len() as u32);
        let starts_at = now + fault.at.0;
        let bucket = (fault.verb == VendorFaultVerb::Throttle).then(|| {
            let rate_milli = fault.rate.map_or(1_000, |rate| rate.0.max(1));
            RequestBucket::new(RequestLimit {
                counted: CountedRequests::Any,
                burst: fault.limit.unwrap_or(1).max(1),
                interval: Span::from_ns(1_000_000_000_000 / rate_milli),
            })
        });
        self.injected.push(InjectedFault {
            starts_at,
            ends_at: fault.duration.map(|span| starts_at + span.0),
            is_removed: false,
            hits: 0,
            bucket,
            rng: self.seed.stream_of(u64::from(id.0), "fault"),
            fault,
        });
        id
    }

    /// Removes a fault. Returns false if it does not exist or was already removed.
    pub(crate) fn remove(&mut self, id: VendorFaultId) -> bool {
        match self.injected.get_mut(id.0 as usize) {
            Some(entry) if !entry.is_removed => {
                entry.is_removed = true;
                true
            }
            Some(_) | None => false,
        }
    }

    pub(crate) fn clear(&mut self) {
        for entry in &mut self.injected {
            entry.is_removed = true;
        }
    }

    /// Returns the faults that were not removed, each with the number of times it was triggered.
    pub(crate) fn list(&self) -> impl Iterator<Item = (VendorFaultId, &VendorFault, u32)> {
        let numbered = self.injected.iter().enumerate();
        let remaining = numbered.filter(|(_, entry)| !entry.is_removed);
        remaining.map(|(id, entry)| (VendorFaultId(id as u32), &entry.fault, entry.hits))
    }

    pub(crate) fn hits(&self, id: VendorFaultId) -> u32 {
        self.injected
            .get(id.0 as usize)
            .map_or(0, |entry| entry.hits)
    }

    /// Returns the first fault of this kind that the request triggers, and counts the hit.
    pub(crate) fn trigger(
        &mut self,
        now: Time,
        verb: VendorFaultVerb,
        target: VendorFaultTarget<'_>,
    ) -> Option<&VendorFault> {
        self.trigger_if(now, verb, target, |_| true)
    }

    /// Like [`Self::trigger`], but only considers faults for which `applies` returns true.
    pub(crate) fn trigger_if(
        &mut self,
        now: Time,
        verb: VendorFaultVerb,
        target: VendorFaultTarget<'_>,
        applies: impl Fn(&VendorFault) -> bool,
    ) -> Option<&VendorFault> {
        for entry in &mut self.injected {
            if entry.fault.verb != verb || !entry.is_active(now) || !entry.matches(target) {
                continue;
            }
            let share = entry.fault.share.map_or(1.0, Percent::fraction);
            if applies(&entry.fault) && entry.rng.chance(share) {
                entry.hits += 1;
                return Some(&entry.fault);
            }
        }
        None
    }

    /// Returns how long a throttled request must wait, or `None` if the request is allowed.
    pub(crate) fn throttle_wait(
        &mut self,
        now: Time,
        target: VendorFaultTarget<'_>,
    ) -> Option<Span> {
        let applies = |entry: &&mut InjectedFault| {
            entry.fault.verb == VendorFaultVerb::Throttle
                && entry.is_active(now)
                && entry.matches(target)
        };
        for entry in self.injected.iter_mut().filter(applies) {
            let bucket = entry.bucket.as_mut().expect("a throttle has a bucket");
            let wait = bucket.wait(now, 1, 1);
            if wait > Span::ZERO {
                entry.hits += 1;
                return Some(wait);
            }
            bucket.take(now, 1, 1);
        }
        None
    }

    /// Returns `None` if the response is delivered. If it is lost, returns whether the request is still executed.
    pub(crate) fn lost_reply(&mut self, now: Time, target: VendorFaultTarget<'_>) -> Option<bool> {
        let applies = |entry: &&mut InjectedFault| {
            entry.fault.verb == VendorFaultVerb::LostReply
                && entry.is_active(now)
                && entry.matches(target)
        };
        for entry in self.injected.iter_mut().filter(applies) {
            let share = entry.fault.share.map_or(1.0, Percent::fraction);
            let (is_lost, is_executed) = (entry.rng.chance(share), entry.rng.chance(0.5));
            if is_lost {
                entry.hits += 1;
                return Some(entry.fault.done.unwrap_or(is_executed));
            }
        }
        None
    }

    /// Returns the factor by which faults slow down actions.
    pub(crate) fn slow_factor(&mut self, now: Time, target: VendorFaultTarget<'_>) -> f64 {
        let found = self.trigger(now, VendorFaultVerb::Slow, target);
        found.map_or(1.0, |fault| fault.factor.unwrap_or(10.0).max(0.0))
    }

    /// Returns whether machines of this type are sold out in the region. Does not count a hit.
    pub(crate) fn is_sold_out(&self, now: Time, region: &str, machine_type: &str) -> bool {
        self.injected.iter().any(|entry| {
            let target = VendorFaultTarget {
                region,
                zone: "",
                machine_type,
                method: entry.fault.requests.method.as_deref().unwrap_or_default(),
                path: entry.fault.requests.path.as_deref().unwrap_or_default(),
            };
            entry.fault.verb == VendorFaultVerb::StockOut
                && entry.fault.share.is_none()
                && entry.is_active(now)
                && entry.matches(target)
        })
    }
}
