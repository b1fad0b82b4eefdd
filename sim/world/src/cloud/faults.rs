//! Faults of a provider's API: what fails, in which part of the provider, and how often each fault took effect.
//!
//! This module does not depend on scenarios, which decide when a fault starts and ends.

use super::limit::{CountedRequests, RequestLimit};
use quorate_manifest::time::Span;
use quorate_model::resource::ResourceSpec;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

/// The part of a provider that a fault affects. A field that is `None` matches everything.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultScope {
    /// The provider instance.
    pub provider: String,
    /// One region of the provider.
    pub region: Option<String>,
    /// One zone of the provider.
    pub zone: Option<String>,
    /// One machine type.
    pub machine_type: Option<String>,
}

impl FaultScope {
    /// The scope of a whole provider.
    #[must_use]
    pub fn provider(name: impl Into<String>) -> Self {
        Self {
            provider: name.into(),
            region: None,
            zone: None,
            machine_type: None,
        }
    }

    /// Restricts the scope to this region.
    #[must_use]
    pub fn region(mut self, region: impl Into<String>) -> Self {
        self.region = Some(region.into());
        self
    }

    /// Restricts the scope to this zone.
    #[must_use]
    pub fn zone(mut self, zone: impl Into<String>) -> Self {
        self.zone = Some(zone.into());
        self
    }

    /// Restricts the scope to this machine type.
    #[must_use]
    pub fn machine_type(mut self, machine_type: impl Into<String>) -> Self {
        self.machine_type = Some(machine_type.into());
        self
    }

    fn contains(&self, provider: &str, location: ResourceLocation<'_>) -> bool {
        let within =
            |filter: &Option<String>, value: &str| filter.as_ref().is_none_or(|w| w == value);
        self.provider == provider
            && within(&self.region, location.region)
            && within(&self.zone, location.zone)
            && within(&self.machine_type, location.machine_type)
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

/// The location of a resource at its provider. Fields that do not apply to the resource are empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) struct ResourceLocation<'a> {
    pub(super) region: &'a str,
    pub(super) zone: &'a str,
    pub(super) machine_type: &'a str,
}

impl<'a> ResourceLocation<'a> {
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

/// The kind of an API outage, in order of severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ApiOutage {
    /// The API responds with 503.
    Unavailable,
    /// Packets are dropped: connections time out, and responses in flight are lost.
    Unreachable,
}

/// A fault. Rates are probabilities per request or per machine.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum CloudFault {
    /// The API is down: machines keep running, and machines that are being built wait.
    ControlDown(ApiOutage),
    /// Machines do not come up. The network model disconnects the running ones.
    DataDown,
    /// Request limits are smaller and refill more slowly.
    Throttle {
        /// The factor by which the limits are divided.
        divisor: u32,
    },
    /// An extra request limit in addition to the provider's own.
    Rate {
        /// The number of requests that may arrive at once.
        burst: u32,
        /// The time until one more request is allowed.
        interval: Span,
    },
    /// Requests fail with 500 and are not executed.
    Errors {
        /// The probability.
        rate: f64,
    },
    /// The response is lost. Half of these requests are executed.
    LostReplies {
        /// The probability.
        rate: f64,
    },
    /// Responses are delayed. Requests are executed as soon as they arrive.
    LateReplies {
        /// The additional delay.
        delay: Span,
    },
    /// The account may have no more machines than this.
    Quota {
        /// The limit. Existing machines above it are kept.
        machines: u32,
    },
    /// The provider has no machines left.
    StockOut,
    /// Every request fails with 401.
    LoginRefused,
    /// Machines take longer to build.
    Slow {
        /// The factor by which the build time is multiplied.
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
            Self::ControlDown(ApiOutage::Unreachable) => f.write_str("API unreachable"),
            Self::ControlDown(ApiOutage::Unavailable) => f.write_str("API responds with 503"),
            Self::DataDown => f.write_str("machines do not come up"),
            Self::Throttle { divisor } => write!(f, "request limits divided by {divisor}"),
            Self::Rate { burst, interval } => {
                write!(f, "{burst} requests, then one each {interval}")
            }
            Self::Errors { rate } => write!(f, "{:.1}% of requests fail", rate * 100.0),
            Self::LostReplies { rate } => write!(f, "{:.1}% of responses lost", rate * 100.0),
            Self::LateReplies { delay } => write!(f, "responses delayed by {delay}"),
            Self::Quota { machines } => write!(f, "quota of {machines} machines"),
            Self::LoginRefused => f.write_str("the login is refused"),
            Self::StockOut => f.write_str("out of capacity"),
            Self::Slow { factor } => write!(f, "machines take {factor:.1} times as long"),
            Self::FailedBuilds { rate } => write!(f, "{:.1}% of machines fail", rate * 100.0),
        }
    }
}

/// The ID of an injected fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CloudFaultId(pub u32);

#[derive(Debug, Clone)]
struct CloudFaultState {
    scope: FaultScope,
    fault: CloudFault,
    is_active: bool,
    /// How often the fault has affected a request or a machine.
    hits: u64,
}

/// All faults of a run, including those that have ended: their hit counts show that they had an effect.
#[derive(Debug, Clone, Default)]
pub(super) struct CloudFaults {
    all: BTreeMap<CloudFaultId, CloudFaultState>,
    active_count: u32,
}

impl CloudFaults {
    pub(super) fn start(&mut self, scope: FaultScope, fault: CloudFault) -> CloudFaultId {
        let id = CloudFaultId(self.all.len() as u32);
        let state = CloudFaultState {
            scope,
            fault,
            is_active: true,
            hits: 0,
        };
        self.all.insert(id, state);
        self.active_count += 1;
        id
    }

    /// Ends a fault. Returns `None` if it had already ended.
    pub(super) fn end(&mut self, id: CloudFaultId) -> Option<(&FaultScope, CloudFault)> {
        let state = self.all.get_mut(&id).filter(|state| state.is_active)?;
        state.is_active = false;
        self.active_count -= 1;
        Some((&state.scope, state.fault))
    }

    /// Whether no fault is active.
    pub(super) fn is_empty(&self) -> bool {
        self.active_count == 0
    }

    pub(super) fn hits(&self, id: CloudFaultId) -> u64 {
        self.all.get(&id).map_or(0, |state| state.hits)
    }

    /// Returns the greatest value that `pick` extracts from the active faults at this location. Each fault that yields
    /// a value has its hit count increased.
    pub(super) fn strongest<T: PartialOrd>(
        &mut self,
        provider: &str,
        location: ResourceLocation<'_>,
        mut pick: impl FnMut(CloudFault) -> Option<T>,
    ) -> Option<T> {
        if self.is_empty() {
            return None;
        }
        let mut best: Option<T> = None;
        for state in self.all.values_mut() {
            if !state.is_active || !state.scope.contains(provider, location) {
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

    /// Returns the most severe API outage at this location.
    pub(super) fn api_outage(
        &mut self,
        provider: &str,
        location: ResourceLocation<'_>,
    ) -> Option<ApiOutage> {
        self.strongest(provider, location, |fault| {
            if let CloudFault::ControlDown(down) = fault {
                return Some(down);
            }
            None
        })
    }

    /// Returns the additional delay of responses.
    pub(super) fn reply_delay(&mut self, provider: &str, location: ResourceLocation<'_>) -> Span {
        let found = self.strongest(provider, location, |fault| {
            if let CloudFault::LateReplies { delay } = fault {
                return Some(delay);
            }
            None
        });
        found.unwrap_or(Span::ZERO)
    }

    /// The factor by which a throttling fault divides the request limits; 1 without such a fault.
    pub(super) fn throttle_divisor(
        &mut self,
        provider: &str,
        location: ResourceLocation<'_>,
    ) -> u32 {
        let found = self.strongest(provider, location, |fault| {
            if let CloudFault::Throttle { divisor } = fault {
                return Some(divisor);
            }
            None
        });
        found.unwrap_or(1)
    }

    /// The strictest request limit that a fault adds to the provider's own limits.
    pub(super) fn fault_limit(
        &mut self,
        provider: &str,
        location: ResourceLocation<'_>,
    ) -> Option<RequestLimit> {
        let found = self.strongest(provider, location, |fault| {
            if let CloudFault::Rate { burst, interval } = fault {
                return Some((interval, Reverse(burst)));
            }
            None
        });
        found.map(|(interval, Reverse(burst))| RequestLimit {
            counted: CountedRequests::Any,
            burst,
            interval,
        })
    }

    /// The factor by which machines take longer to build.
    pub(super) fn slowdown(&mut self, provider: &str, location: ResourceLocation<'_>) -> f64 {
        let found = self.strongest(provider, location, |fault| {
            if let CloudFault::Slow { factor } = fault {
                return Some(factor);
            }
            None
        });
        found.unwrap_or(1.0)
    }

    /// Whether a fault prevents a machine from starting: booting needs the data plane, and building also needs the API.
    pub(super) fn blocks_startup(
        &mut self,
        provider: &str,
        location: ResourceLocation<'_>,
        booting: bool,
    ) -> bool {
        let blocks = |fault| {
            let api_down = matches!(fault, CloudFault::ControlDown(_));
            (fault == CloudFault::DataDown || api_down && !booting).then_some(())
        };
        self.strongest(provider, location, blocks).is_some()
    }
}
