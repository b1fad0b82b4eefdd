//! The settings of a listener that a load balancer forwards, as HAProxy does in TCP mode.
//!
//! This module does not depend on timers or the network: `checks` runs the checks, `journey` the connections.

use crate::traffic::env::{HealthProbe, MachineService};
use quorate_manifest::manifest::{BackendCheck, LbKind};
use quorate_manifest::time::Span;

/// `tcp-ut` in the configuration of Quorate's load balancers.
const USER_TIMEOUT: Span = Span::from_secs(10);

/// The settings of a forwarded listener and its health checks, in HAProxy's terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForwardSettings {
    /// The service of the backends.
    pub service: MachineService,
    /// The endpoint that a check queries.
    pub probe: HealthProbe,
    /// `inter`: time between checks of a backend that is fully up.
    pub interval: Span,
    /// `fastinter`: time between checks while a backend's state may change.
    pub fast_interval: Span,
    /// `downinter`: time between checks of a backend that is down.
    pub down_interval: Span,
    /// The connect timeout of a check. HAProxy: `inter`; with `timeout check`, the smaller of
    /// `timeout connect` and `inter`.
    pub check_connect_timeout: Span,
    /// The timeout for the response to a check, counted from the connection. A check that only connects has none.
    /// HAProxy: `inter`, or `timeout check`.
    pub check_timeout: Span,
    /// `fall`: failed checks until a backend is down.
    pub fall: u8,
    /// `rise`: successful checks until a backend is up again.
    pub rise: u8,
    /// `timeout connect`: the timeout of one attempt to connect to a backend.
    pub connect_timeout: Span,
    /// `retries`: attempts after the first.
    pub retries: u8,
    /// `option redispatch`: a retry goes to another backend. With round robin and several backends
    /// up, HAProxy does so at each retry, regardless of the given interval.
    pub redispatch: bool,
    /// `on-marked-down shutdown-sessions`: closes established connections to a backend that goes
    /// down. Attempts to connect continue until their own timeout.
    pub shutdown_sessions: bool,
    /// `tcp-ut`: an established connection ends if a backend acknowledges nothing for this time.
    /// `None`: it ends with the client's timeout.
    pub user_timeout: Option<Span>,
    /// New connections go to backends with a working etcd, as long as there are some. An API server
    /// without etcd still accepts connections, but its requests fail.
    pub prefer_with_etcd: bool,
}

impl ForwardSettings {
    /// The settings of a listener in the manifest.
    ///
    /// A backend is up as long as it accepts connections, because the protocol of a workload is not known. If the check
    /// of an API server included etcd, all API servers would go down at once while etcd has no leader, and clients
    /// would not even get an error.
    #[must_use]
    pub fn of(kind: LbKind, check: &BackendCheck) -> Self {
        let interval = check.interval.0;
        Self {
            service: match kind {
                LbKind::Api => MachineService::Api,
                LbKind::Ingress => MachineService::Ingress,
            },
            probe: HealthProbe::Connect,
            interval,
            fast_interval: interval.min(Span::from_ms(200)),
            down_interval: interval.max(Span::from_secs(1)),
            check_connect_timeout: check.connect_timeout.0.min(interval),
            check_timeout: check.timeout.0,
            fall: check.fall.max(1),
            rise: check.rise.max(1),
            connect_timeout: check.connect_timeout.0,
            retries: 3,
            redispatch: true,
            // Connections to workloads stay open: a pod that no longer listens may still respond.
            shutdown_sessions: kind == LbKind::Api,
            user_timeout: Some(USER_TIMEOUT),
            prefer_with_etcd: kind == LbKind::Api,
        }
    }

    /// The settings of the checks that find backends with a working etcd, if those are preferred. In reality each node
    /// checks its own API server, and load balancers query the node at the same interval; here that is one check.
    pub(super) fn etcd_checks(&self) -> Option<Self> {
        self.prefer_with_etcd.then_some(Self {
            probe: HealthProbe::Ready,
            shutdown_sessions: false,
            prefer_with_etcd: false,
            ..*self
        })
    }
}
