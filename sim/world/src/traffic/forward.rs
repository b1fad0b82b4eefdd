//! A role that a load balancer forwards, as HAProxy does in TCP mode: its settings, and the choice
//! of a backend.
//!
//! Must not know timers or the network: `checks` runs the checks, `journey` the connections.

use crate::ids::EndpointId;
use crate::traffic::backend::BackendList;
use crate::traffic::env::{HealthProbe, MachineService};
use quorate_manifest::manifest::{BackendCheck, LbKind};
use quorate_manifest::time::Span;

/// `tcp-ut` in the configuration of Quorate's load balancers.
const USER_TIMEOUT: Span = Span::from_secs(10);

/// The settings of a forwarded role and its health checks, with HAProxy's terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForwardSettings {
    /// The service of the backends.
    pub service: MachineService,
    /// The endpoint that a check asks.
    pub probe: HealthProbe,
    /// `inter`: time between checks of a backend that is fully up.
    pub interval: Span,
    /// `fastinter`: time between checks while its state may change.
    pub fast_interval: Span,
    /// `downinter`: time between checks of a backend that is down.
    pub down_interval: Span,
    /// The connect timeout of a check. HAProxy: `inter`; with `timeout check`, the smaller of
    /// `timeout connect` and `inter`.
    pub check_connect_timeout: Span,
    /// The timeout of the answer to a check, counted from the connection. A check that only connects
    /// has none. HAProxy: `inter`, or `timeout check`.
    pub check_timeout: Span,
    /// `fall`: failed checks until a backend is down.
    pub fall: u8,
    /// `rise`: successful checks until it is up again.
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
    /// The settings of a role in the manifest.
    ///
    /// A backend is up as long as it accepts connections: the protocol of a workload is not known,
    /// and if the check of an API server included etcd, all would go down at once while etcd has no
    /// leader, and clients would not even get an error.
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
            // Connections to workloads stay open: a pod that no longer listens may still answer.
            shutdown_sessions: kind == LbKind::Api,
            user_timeout: Some(USER_TIMEOUT),
            prefer_with_etcd: kind == LbKind::Api,
        }
    }

    /// The checks that find backends with a working etcd, if those are preferred. In reality each
    /// node checks its own API server and load balancers ask the node at the same interval; here
    /// that is one check.
    fn checking_etcd(&self) -> Option<Self> {
        self.prefer_with_etcd.then_some(Self {
            probe: HealthProbe::Ready,
            shutdown_sessions: false,
            prefer_with_etcd: false,
            ..*self
        })
    }
}

/// A forwarded role.
#[derive(Debug, Clone)]
pub(crate) struct PortForward {
    pub(crate) settings: ForwardSettings,
    /// The backends.
    backends: BackendList,
    /// The same backends with checks that include etcd: a section of its own in HAProxy's
    /// configuration.
    with_etcd: Option<BackendList>,
}

impl PortForward {
    pub(super) fn new(settings: ForwardSettings) -> Self {
        Self {
            settings,
            backends: BackendList::new(settings),
            with_etcd: settings.checking_etcd().map(BackendList::new),
        }
    }

    /// The next backend; not `avoid` if there is another.
    pub(crate) fn pick(&mut self, avoid: Option<EndpointId>) -> Option<EndpointId> {
        self.preferred().pick(avoid)
    }

    /// The list from which new connections get their backend.
    #[inline(always)]
    pub(super) fn preferred(&mut self) -> &mut BackendList {
        match &mut self.with_etcd {
            Some(whole) if whole.is_partly_up() => whole,
            _ => &mut self.backends,
        }
    }

    /// Whether another backend than this is up.
    pub(crate) fn has_other(&self, machine: EndpointId) -> bool {
        self.backends.has_other(machine)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.backends.is_empty()
    }

    /// The list that a check belongs to: backends with etcd, or all.
    pub(super) fn watched(&mut self, whole: bool) -> Option<&mut BackendList> {
        if whole {
            self.with_etcd.as_mut()
        } else {
            Some(&mut self.backends)
        }
    }

    /// Both lists; `true` marks the one with checks that include etcd.
    pub(super) fn lists(&self) -> impl Iterator<Item = (bool, &BackendList)> {
        std::iter::once((false, &self.backends)).chain(self.with_etcd.iter().map(|it| (true, it)))
    }

    /// Both lists, mutable.
    pub(super) fn lists_mut(&mut self) -> impl Iterator<Item = (bool, &mut BackendList)> {
        std::iter::once((false, &mut self.backends))
            .chain(self.with_etcd.iter_mut().map(|it| (true, it)))
    }

    /// The process reloads with these settings.
    pub(super) fn reload(&mut self, settings: ForwardSettings) {
        self.settings = settings;
        self.backends.reload(settings);
        if let (Some(whole), Some(settings)) = (&mut self.with_etcd, settings.checking_etcd()) {
            whole.reload(settings);
        }
    }
}
