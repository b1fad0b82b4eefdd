//! Limits of a run (one execution of a plan): rates, retries and timeouts.
//!
//! The rate limits that a provider publishes are not defined here. The provider's adapter supplies them.

use crate::quorum::Policy;
use quorate_manifest::time::Span;
use quorate_model::call::{AdapterId, AdapterLimits, DRAIN_TIMEOUT, Verb};
use quorate_model::etcd_version::EtcdVersion;
use std::collections::BTreeMap;

/// The rules for the quorum guard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuorumRules {
    /// The version of etcd, which determines etcd's own rules.
    pub version: EtcdVersion,
    /// Quorate's policy, which applies on top of etcd's rules.
    pub policy: Policy,
}

/// Limits of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunLimits {
    /// The rules for steps that change etcd's membership.
    pub guard: QuorumRules,
    /// Overrides for individual adapters. All others use the defaults below.
    pub adapters: BTreeMap<AdapterId, AdapterLimits>,
    /// The default limits of a provider.
    pub provider: AdapterLimits,
    /// The limits of [`AdapterId::Machines`].
    pub machines: AdapterLimits,
    /// The limits of [`AdapterId::Cluster`].
    pub cluster: AdapterLimits,
    /// The maximum number of attempts for a step whose calls fail as retryable or unknown; at least 1. Other waits
    /// (busy, capacity, refused, a rate limit) are limited only by the step's deadline.
    pub attempts: u32,
    /// How long a new machine may take to boot and accept SSH. Until then errors do not count as failed attempts.
    pub boot: Span,
    /// The upper bound of the first back-off. It doubles with each failure.
    pub backoff_base: Span,
    /// The longest back-off.
    pub backoff_cap: Span,
    /// The time between two polls.
    pub poll: Span,
    /// The longest back-off while a provider is out of capacity. The shortest is half of it.
    pub capacity_backoff: Span,
    /// Timeouts of calls, by verb.
    pub timeouts: BTreeMap<Verb, Span>,
    /// The timeout of all other calls.
    pub timeout: Span,
}

impl RunLimits {
    /// The default limits. Providers get one call a second with a burst of 10, which is the strictest limit of a large
    /// API (Hetzner Cloud: 3600 calls an hour). Polls use etcd's health check interval of 5 s.
    #[must_use]
    pub fn new(guard: QuorumRules) -> Self {
        let unlimited = AdapterLimits {
            in_flight: 16,
            burst: 1,
            refill: Span::ZERO,
            settle: Span::ZERO,
            poll: None,
        };
        Self {
            guard,
            adapters: BTreeMap::new(),
            provider: AdapterLimits {
                in_flight: 10,
                burst: 10,
                refill: Span::from_secs(1),
                settle: Span::from_secs(10),
                poll: None,
            },
            machines: AdapterLimits {
                in_flight: 32,
                ..unlimited
            },
            cluster: unlimited,
            attempts: 8,
            // A cloud machine boots and runs cloud-init in 30 to 120 s, and so does an emulated one.
            boot: Span::from_secs(180),
            backoff_base: Span::from_secs(1),
            backoff_cap: Span::from_secs(60),
            poll: Span::from_secs(5),
            capacity_backoff: Span::from_secs(120),
            timeouts: BTreeMap::from([
                // kubeadm waits 4 min for the kubelet, 4 min for the components and 2 min for a
                // learner, and it pulls images before that.
                (Verb::Init, Span::from_secs(600)),
                (Verb::AddLearner, Span::from_secs(600)),
                (Verb::Drain, DRAIN_TIMEOUT),
                // The pods of a large cluster are listed in many pages, each with its own time limit.
                (Verb::Read, Span::from_secs(600)),
                (Verb::Create, Span::from_secs(300)),
                (Verb::Update, Span::from_secs(300)),
            ]),
            timeout: Span::from_secs(60),
        }
    }

    /// The limits of an adapter.
    #[must_use]
    pub fn adapter(&self, adapter: &AdapterId) -> AdapterLimits {
        let default = match adapter {
            AdapterId::Provider(_) => self.provider,
            AdapterId::Machines => self.machines,
            AdapterId::Cluster => self.cluster,
        };
        self.adapters.get(adapter).copied().unwrap_or(default)
    }

    /// The longest time that any provider takes to list a new resource.
    #[must_use]
    pub fn longest_settle(&self) -> Span {
        let overrides = self.adapters.values().map(|it| it.settle);
        overrides.fold(self.provider.settle, Span::max)
    }

    /// The timeout of a call.
    #[must_use]
    pub fn timeout(&self, verb: Verb) -> Span {
        self.timeouts.get(&verb).copied().unwrap_or(self.timeout)
    }
}
