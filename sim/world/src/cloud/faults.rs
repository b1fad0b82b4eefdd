//! Faults of a provider's API: what fails, in which part of the provider, and how often it did.
//!
//! Must not know scenarios: those decide when a fault begins and ends.

use super::limit::{CountedRequests, RequestLimit};
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceSpec;
use std::collections::BTreeMap;
use std::fmt;

/// The part of a provider that a fault hits. A field that is `None` restricts nothing.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultScope {
    /// The provider instance.
    pub provider: String,
    /// One region of it.
    pub region: Option<String>,
    /// One zone of it.
    pub zone: Option<String>,
    /// One machine type.
    pub machine_type: Option<String>,
}

impl FaultScope {
    /// All of a provider.
    #[must_use]
    pub fn provider(name: impl Into<String>) -> Self {
        Self {
            provider: name.into(),
            region: None,
            zone: None,
            machine_type: None,
        }
    }

    /// Only in this region.
    #[must_use]
    pub fn region(mut self, region: impl Into<String>) -> Self {
        self.region = Some(region.into());
        self
    }

    /// Only in this zone.
    #[must_use]
    pub fn zone(mut self, zone: impl Into<String>) -> Self {
        self.zone = Some(zone.into());
        self
    }

    /// Only for this machine type.
    #[must_use]
    pub fn machine_type(mut self, machine_type: impl Into<String>) -> Self {
        self.machine_type = Some(machine_type.into());
        self
    }

    fn contains(&self, provider: &str, place: ResourcePlace<'_>) -> bool {
        let within = |wanted: &Option<String>, is: &str| wanted.as_ref().is_none_or(|w| w == is);
        self.provider == provider
            && within(&self.region, place.region)
            && within(&self.zone, place.zone)
            && within(&self.machine_type, place.machine_type)
    }
}

impl fmt::Display for FaultScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.provider)?;
        let parts = [&self.region, &self.zone, &self.machine_type];
        for part in parts.into_iter().flatten() {
            write!(f, "/{part}")?;
        }
        Ok(())
    }
}

/// The place of a resource at its provider; empty fields for resources without one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct ResourcePlace<'a> {
    pub(super) region: &'a str,
    pub(super) zone: &'a str,
    pub(super) machine_type: &'a str,
}

impl<'a> ResourcePlace<'a> {
    pub(super) fn of(spec: &'a ResourceSpec) -> Self {
        match spec {
            ResourceSpec::Machine {
                region,
                zone,
                machine_type,
                ..
            } => Self {
                region,
                zone,
                machine_type,
            },
            ResourceSpec::Network { region, .. } | ResourceSpec::Firewall { region, .. } => Self {
                region,
                ..Self::default()
            },
            ResourceSpec::Host { .. }
            | ResourceSpec::HostSettings { .. }
            | ResourceSpec::Peer { .. }
            | ResourceSpec::Links { .. }
            | ResourceSpec::EtcdMember { .. }
            | ResourceSpec::ControlPlane { .. }
            | ResourceSpec::Worker { .. }
            | ResourceSpec::LoadBalancer { .. }
            | ResourceSpec::ApiProxy { .. }
            | ResourceSpec::FailoverAgent { .. }
            | ResourceSpec::Standby { .. }
            | ResourceSpec::RecordSet { .. }
            | ResourceSpec::Addon(_)
            | ResourceSpec::StoragePool { .. } => Self::default(),
        }
    }
}

/// How an API is down, from the lesser to the worse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApiOutage {
    /// It answers 503.
    Unavailable,
    /// Packets vanish: connections time out, answers under way are lost.
    Silent,
}

/// A fault. Rates are probabilities per request or per machine.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum CloudFault {
    /// The API is down: machines keep running, and machines under construction wait.
    ControlDown(ApiOutage),
    /// Machines do not come up. The network model cuts off those that run.
    DataDown,
    /// Request limits are smaller and refill more slowly.
    Throttle {
        /// By this factor.
        divisor: u32,
    },
    /// An extra request limit beside the provider's own.
    Rate {
        /// Requests that may come at once.
        burst: u32,
        /// Time until one more is allowed.
        interval: Span,
    },
    /// Requests fail with 500 and are not carried out.
    Errors {
        /// The probability.
        rate: f64,
    },
    /// The answer is lost; half of these requests were carried out.
    LostReplies {
        /// The probability.
        rate: f64,
    },
    /// Answers come later. Requests are carried out as soon as they arrive.
    LateReplies {
        /// By this time.
        by: Span,
    },
    /// The account may have no more machines than this.
    Quota {
        /// The limit. Machines above it stay.
        machines: u32,
    },
    /// The provider has no machines left.
    StockOut,
    /// Every request is answered with 401.
    LoginRefused,
    /// Machines take longer to build.
    Slow {
        /// By this factor.
        factor: f64,
    },
    /// Machines end in an error instead of running.
    FailedBuilds {
        /// The probability.
        rate: f64,
    },
}

impl fmt::Display for CloudFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ControlDown(ApiOutage::Silent) => f.write_str("API unreachable"),
            Self::ControlDown(ApiOutage::Unavailable) => f.write_str("API responds with 503"),
            Self::DataDown => f.write_str("machines do not come up"),
            Self::Throttle { divisor } => write!(f, "request limits divided by {divisor}"),
            Self::Rate { burst, interval } => {
                write!(f, "{burst} requests, then one each {interval}")
            }
            Self::Errors { rate } => write!(f, "{:.1}% of requests fail", rate * 100.0),
            Self::LostReplies { rate } => write!(f, "{:.1}% of responses lost", rate * 100.0),
            Self::LateReplies { by } => write!(f, "responses delayed by {by}"),
            Self::Quota { machines } => write!(f, "quota of {machines} machines"),
            Self::LoginRefused => f.write_str("the login is refused"),
            Self::StockOut => f.write_str("out of capacity"),
            Self::Slow { factor } => write!(f, "machines take {factor:.1} times as long"),
            Self::FailedBuilds { rate } => write!(f, "{:.1}% of machines fail", rate * 100.0),
        }
    }
}

/// The number of an injected fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CloudFaultId(pub u32);

#[derive(Debug, Clone)]
struct CloudFaultState {
    scope: FaultScope,
    fault: CloudFault,
    on: bool,
    hits: u64,
}

/// All faults of a run, also those that are over: their hits show that they had an effect.
#[derive(Debug, Clone, Default)]
pub(super) struct CloudFaults {
    all: BTreeMap<CloudFaultId, CloudFaultState>,
    on: u32,
}

impl CloudFaults {
    pub(super) fn begin(&mut self, scope: FaultScope, fault: CloudFault) -> CloudFaultId {
        let id = CloudFaultId(self.all.len() as u32);
        let state = CloudFaultState {
            scope,
            fault,
            on: true,
            hits: 0,
        };
        self.all.insert(id, state);
        self.on += 1;
        id
    }

    /// Ends a fault; `None` if it had ended already.
    pub(super) fn end(&mut self, id: CloudFaultId) -> Option<(&FaultScope, CloudFault)> {
        let state = self.all.get_mut(&id).filter(|state| state.on)?;
        state.on = false;
        self.on -= 1;
        Some((&state.scope, state.fault))
    }

    /// Whether no fault is on.
    pub(super) fn is_empty(&self) -> bool {
        self.on == 0
    }

    pub(super) fn hits(&self, id: CloudFaultId) -> u64 {
        self.all.get(&id).map_or(0, |state| state.hits)
    }

    /// The greatest value that `pick` finds among the active faults of this place. Each fault with
    /// a value counts a hit.
    pub(super) fn strongest<T: PartialOrd>(
        &mut self,
        provider: &str,
        place: ResourcePlace<'_>,
        mut pick: impl FnMut(CloudFault) -> Option<T>,
    ) -> Option<T> {
        if self.is_empty() {
            return None;
        }
        let mut best: Option<T> = None;
        for state in self.all.values_mut() {
            if !state.on || !state.scope.contains(provider, place) {
                continue;
            }
            let Some(found) = pick(state.fault) else {
                continue;
            };
            state.hits += 1;
            if best.as_ref().is_none_or(|best| found > *best) {
                best = Some(found);
            }
        }
        best
    }

    /// How the API is down for resources of this place.
    pub(super) fn api_outage(
        &mut self,
        provider: &str,
        place: ResourcePlace<'_>,
    ) -> Option<ApiOutage> {
        self.strongest(provider, place, |fault| {
            if let CloudFault::ControlDown(down) = fault {
                return Some(down);
            }
            None
        })
    }

    /// How much later answers come.
    pub(super) fn reply_delay(&mut self, provider: &str, place: ResourcePlace<'_>) -> Span {
        let found = self.strongest(provider, place, |fault| {
            if let CloudFault::LateReplies { by } = fault {
                return Some(by);
            }
            None
        });
        found.unwrap_or(Span::ZERO)
    }

    /// The factor by which request limits are smaller.
    pub(super) fn divisor(&mut self, provider: &str, place: ResourcePlace<'_>) -> u32 {
        let found = self.strongest(provider, place, |fault| {
            if let CloudFault::Throttle { divisor } = fault {
                return Some(divisor);
            }
            None
        });
        found.unwrap_or(1)
    }

    /// The strictest extra request limit.
    pub(super) fn imposed_limit(
        &mut self,
        provider: &str,
        place: ResourcePlace<'_>,
    ) -> Option<RequestLimit> {
        let found = self.strongest(provider, place, |fault| {
            if let CloudFault::Rate { burst, interval } = fault {
                return Some((interval, burst));
            }
            None
        });
        found.map(|(interval, burst)| RequestLimit {
            counted: CountedRequests::Any,
            burst,
            interval,
        })
    }

    /// The factor by which machines take longer to build.
    pub(super) fn slowness(&mut self, provider: &str, place: ResourcePlace<'_>) -> f64 {
        let found = self.strongest(provider, place, |fault| {
            if let CloudFault::Slow { factor } = fault {
                return Some(factor);
            }
            None
        });
        found.unwrap_or(1.0)
    }

    /// Whether no machine can start: booting needs the data plane, building needs the API as well.
    pub(super) fn blocks_startup(
        &mut self,
        provider: &str,
        place: ResourcePlace<'_>,
        booting: bool,
    ) -> bool {
        let held = |fault| {
            let api = matches!(fault, CloudFault::ControlDown(_));
            (fault == CloudFault::DataDown || api && !booting).then_some(())
        };
        self.strongest(provider, place, held).is_some()
    }
}
