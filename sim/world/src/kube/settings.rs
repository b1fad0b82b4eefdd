//! The settings of Kubernetes' control loops, each with its source.
//!
//! This module does not depend on how the loops use the settings.

use quorate_manifest::manifest::{Manifest, NodeTimers};
use quorate_manifest::time::Span;
use quorate_rules::Timers;

/// The settings of the control loops. [`KubeSettings::of_minor`] has the defaults of a version.
#[derive(Debug, Clone, PartialEq)]
pub struct KubeSettings {
    /// Time between renewals of a kubelet's lease: [`NodeTimers::lease`].
    pub lease: Span,
    /// The jitter of `lease`, in thousandths: client-go's lease controller adds up to 4 %.
    pub lease_jitter_permille: u64,
    /// The time from a node's registration to its first renewal as Ready, during which the network plugin starts
    /// (measured on a kubeadm cluster: 7.2 to 7.5 s).
    pub join: Span,
    /// The timers and thresholds of the controllers.
    pub timers: Timers,
    /// `--leader-elect-renew-deadline`: a leader that cannot renew its lease for this time exits.
    pub leader_renew: Span,
    /// How long a starting controller waits for the API before it exits.
    pub api_wait: Span,
    /// kubelet's first back-off for a container that exits again; doubled each time.
    pub crash_backoff: Span,
    /// The maximum back-off (`MaxContainerBackOff`).
    pub crash_backoff_max: Span,
    /// After this time without an exit a container restarts without back-off (twice the maximum).
    pub crash_backoff_reset: Span,
    /// The time that a static pod's container needs to become ready.
    pub static_start: Span,
    /// The median time to pull the image and start a pod on a node without the image; lognormal.
    pub pod_start: Span,
    /// The median time to start a pod on a node that has the image; lognormal.
    pub pod_restart: Span,
    /// The sigma of both start times: 90 % are between 0.56 and 1.78 times the median, so 5 to 15 s for 8.5 s.
    pub start_sigma: f64,
    /// The time from SIGTERM to the container's exit. It exceeds `proxy_lag`, because pods are assumed to have a
    /// preStop hook that sleeps.
    pub pod_stop: Span,
    /// The time to attach and mount a free volume.
    pub attach: Span,
    /// The time until a change of a pod's readiness reaches kube-proxy's rules on the nodes.
    pub proxy_lag: Span,
    /// Like `proxy_lag`, for the first EndpointSlice that failover agents write, which kube-proxy applies at once. The
    /// value was chosen to match drills on real machines.
    pub endpoint_removal_lag: Span,
    /// kube-proxy's `minSyncPeriod`: how long the EndpointSlices that follow the first one wait.
    pub proxy_min_sync_period: Span,
    /// The time until the controllers and the scheduler react to a change.
    pub sync_lag: Span,
    /// `kubectl drain` retries a refused eviction after this time.
    pub drain_retry: Span,
    /// The interval at which `kubectl drain` checks whether evicted pods are gone.
    pub drain_poll: Span,
    /// A drain that takes longer than this is reported as stuck.
    pub drain_timeout: Span,
}

impl KubeSettings {
    /// The settings of a manifest's cluster. If it has no Kubernetes, no model uses them.
    #[must_use]
    pub fn of(manifest: &Manifest) -> Self {
        match &manifest.spec.kubernetes {
            Some(it) => Self::with_timers(NodeTimers::of(it).lease, Timers::of(it)),
            None => Self::of_minor(35),
        }
    }

    /// The defaults of Kubernetes 1.`minor`.
    #[must_use]
    pub fn of_minor(minor: u32) -> Self {
        Self::with_timers(NodeTimers::of_minor(minor).lease, Timers::of_minor(minor))
    }

    fn with_timers(lease: Span, timers: Timers) -> Self {
        let secs = Span::from_secs;
        Self {
            lease,
            lease_jitter_permille: 40,
            join: secs(7),
            timers,
            leader_renew: secs(10),
            api_wait: secs(10),
            crash_backoff: secs(10),
            crash_backoff_max: secs(300),
            crash_backoff_reset: secs(600),
            static_start: secs(1),
            pod_start: Span::from_ms(8_500),
            pod_restart: secs(3),
            start_sigma: 0.35,
            pod_stop: secs(2),
            attach: secs(3),
            proxy_lag: secs(1),
            endpoint_removal_lag: Span::from_ms(150),
            proxy_min_sync_period: secs(1),
            sync_lag: Span::from_ms(100),
            drain_retry: secs(5),
            drain_poll: secs(1),
            drain_timeout: secs(1_800),
        }
    }
}
