//! Decides which requests the active faults strike, and how often.
//!
//! Knows no vendor: the models ask, and write the vendor's message.

use super::{VendorFault, VendorFaultId, VendorFaultVerb};
use quorate_manifest::time::{Span, Time};
use quorate_manifest::units::Percent;
use quorate_model::random::{Seed, SeededRng};
use quorate_world::cloud::{CountedRequests, RequestBucket, RequestLimit};

/// The request that a fault may strike.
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
struct VendorFaultCase {
    fault: VendorFault,
    from: Time,
    until: Option<Time>,
    over: bool,
    hits: u32,
    bucket: Option<RequestBucket>,
    rng: SeededRng,
}

impl VendorFaultCase {
    fn is_active(&self, now: Time) -> bool {
        let spent = self.fault.times.is_some_and(|times| self.hits >= times);
        !self.over && !spent && now >= self.from && self.until.is_none_or(|until| now < until)
    }

    fn matches(&self, target: VendorFaultTarget<'_>) -> bool {
        let is = |wanted: &Option<String>, is: &str| wanted.as_ref().is_none_or(|w| w == is);
        let path = self.fault.requests.path.as_ref();
        let path = path.is_none_or(|wanted| match wanted.strip_suffix('*') {
            Some(begin) => target.path.starts_with(begin),
            None => wanted == target.path,
        });
        path && is(&self.fault.requests.method, target.method)
            && is(&self.fault.place.region, target.region)
            && is(&self.fault.place.zone, target.zone)
            && is(&self.fault.place.machine_type, target.machine_type)
    }
}

/// All faults so far, also those that ended: tests read how often they struck.
#[derive(Debug, Clone)]
pub(crate) struct VendorFaults {
    seed: Seed,
    cases: Vec<VendorFaultCase>,
}

impl VendorFaults {
    pub(crate) fn new(seed: Seed) -> Self {
        Self {
            seed,
            cases: Vec::new(),
        }
    }

    pub(crate) fn begin(&mut self, now: Time, fault: VendorFault) -> VendorFaultId {
        let id = VendorFaultId(self.cases.len() as u32);
        let from = now + fault.at.0;
        let bucket = (fault.verb == VendorFaultVerb::Throttle).then(|| {
            let thousandths = fault.rate.map_or(1_000, |rate| rate.0.max(1));
            RequestBucket::new(RequestLimit {
                counted: CountedRequests::Any,
                burst: fault.limit.unwrap_or(1).max(1),
                interval: Span::from_ns(1_000_000_000_000 / thousandths),
            })
        });
        self.cases.push(VendorFaultCase {
            from,
            until: fault.lasts.map(|lasts| from + lasts.0),
            over: false,
            hits: 0,
            bucket,
            rng: self.seed.stream_of(u64::from(id.0), "fault"),
            fault,
        });
        id
    }

    /// Returns false if the fault does not exist or has ended.
    pub(crate) fn end(&mut self, id: VendorFaultId) -> bool {
        match self.cases.get_mut(id.0 as usize) {
            Some(case) if !case.over => {
                case.over = true;
                true
            }
            Some(_) | None => false,
        }
    }

    pub(crate) fn clear(&mut self) {
        for case in &mut self.cases {
            case.over = true;
        }
    }

    /// All faults that were not removed, with the number of their strikes.
    pub(crate) fn given(&self) -> impl Iterator<Item = (VendorFaultId, &VendorFault, u32)> {
        let numbered = self.cases.iter().enumerate();
        let there = numbered.filter(|(_, case)| !case.over);
        there.map(|(id, case)| (VendorFaultId(id as u32), &case.fault, case.hits))
    }

    pub(crate) fn hits(&self, id: VendorFaultId) -> u32 {
        self.cases.get(id.0 as usize).map_or(0, |case| case.hits)
    }

    /// The first fault of this kind that strikes. Counts the strike.
    pub(crate) fn strikes(
        &mut self,
        now: Time,
        verb: VendorFaultVerb,
        target: VendorFaultTarget<'_>,
    ) -> Option<&VendorFault> {
        self.strikes_if(now, verb, target, |_| true)
    }

    /// The same, but only for faults for which `bites` is true.
    pub(crate) fn strikes_if(
        &mut self,
        now: Time,
        verb: VendorFaultVerb,
        target: VendorFaultTarget<'_>,
        bites: impl Fn(&VendorFault) -> bool,
    ) -> Option<&VendorFault> {
        for case in &mut self.cases {
            if case.fault.verb != verb || !case.is_active(now) || !case.matches(target) {
                continue;
            }
            let share = case.fault.share.map_or(1.0, Percent::fraction);
            if bites(&case.fault) && case.rng.chance(share) {
                case.hits += 1;
                return Some(&case.fault);
            }
        }
        None
    }

    /// How long a throttled request must wait; `None` if it is allowed.
    pub(crate) fn throttled(&mut self, now: Time, target: VendorFaultTarget<'_>) -> Option<Span> {
        let here = |case: &&mut VendorFaultCase| {
            case.fault.verb == VendorFaultVerb::Throttle
                && case.is_active(now)
                && case.matches(target)
        };
        for case in self.cases.iter_mut().filter(here) {
            let bucket = case.bucket.as_mut().expect("a throttle has a bucket");
            let wait = bucket.wait(now, 1, 1);
            if wait > Span::ZERO {
                case.hits += 1;
                return Some(wait);
            }
            bucket.take(now, 1, 1);
        }
        None
    }

    /// Whether the reply is lost, and if it is, whether the request is carried out.
    pub(crate) fn lost_reply(&mut self, now: Time, target: VendorFaultTarget<'_>) -> Option<bool> {
        let here = |case: &&mut VendorFaultCase| {
            case.fault.verb == VendorFaultVerb::LostReply
                && case.is_active(now)
                && case.matches(target)
        };
        for case in self.cases.iter_mut().filter(here) {
            let share = case.fault.share.map_or(1.0, Percent::fraction);
            let (lost, done) = (case.rng.chance(share), case.rng.chance(0.5));
            if lost {
                case.hits += 1;
                return Some(case.fault.done.unwrap_or(done));
            }
        }
        None
    }

    /// How many times longer actions take.
    pub(crate) fn slow_factor(&mut self, now: Time, target: VendorFaultTarget<'_>) -> f64 {
        let found = self.strikes(now, VendorFaultVerb::Slow, target);
        found.map_or(1.0, |fault| fault.factor.unwrap_or(10.0).max(0.0))
    }

    /// Whether machines of this type are sold out in the region. Counts no strike.
    pub(crate) fn sold_out(&self, now: Time, region: &str, machine_type: &str) -> bool {
        self.cases.iter().any(|case| {
            let place = VendorFaultTarget {
                region,
                zone: "",
                machine_type,
                method: case.fault.requests.method.as_deref().unwrap_or_default(),
                path: case.fault.requests.path.as_deref().unwrap_or_default(),
            };
            case.fault.verb == VendorFaultVerb::StockOut
                && case.fault.share.is_none()
                && case.is_active(now)
                && case.matches(place)
        })
    }
}
