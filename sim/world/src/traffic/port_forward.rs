//! A listener of a running load balancer, which chooses a backend for each connection.

use super::backend::BackendList;
use super::forward::ForwardSettings;
use super::steering::BackendSteering;
use crate::ids::EndpointId;

#[derive(Debug, Clone)]
pub(crate) struct PortForward {
    pub(crate) settings: ForwardSettings,
    backends: BackendList,
    /// The same backends with checks that include etcd. They have their own section in HAProxy's configuration.
    with_etcd: Option<BackendList>,
}

impl PortForward {
    pub(super) fn new(settings: ForwardSettings) -> Self {
        Self {
            settings,
            backends: BackendList::new(settings),
            with_etcd: settings.etcd_checks().map(BackendList::new),
        }
    }

    /// Picks the next backend, and skips `avoid` if there is another backend.
    pub(crate) fn pick(&mut self, avoid: Option<EndpointId>) -> Option<EndpointId> {
        self.preferred().pick(avoid)
    }

    /// The list from which new connections get their backend.
    #[inline(always)]
    pub(super) fn preferred(&mut self) -> &mut BackendList {
        match &mut self.with_etcd {
            Some(with_etcd) if with_etcd.is_partly_up() => with_etcd,
            _ => &mut self.backends,
        }
    }

    /// Whether a backend other than `machine` is up.
    pub(crate) fn has_other(&self, machine: EndpointId) -> bool {
        self.backends.has_other(machine)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.backends.is_empty()
    }

    pub(super) fn steering(&self) -> &BackendSteering {
        &self.backends.steering
    }

    /// The backend list whose checks include etcd, or else the main list.
    pub(super) fn backend_list(&mut self, with_etcd: bool) -> Option<&mut BackendList> {
        if with_etcd {
            self.with_etcd.as_mut()
        } else {
            Some(&mut self.backends)
        }
    }

    /// Both lists; `true` marks the one with checks that include etcd.
    pub(super) fn lists(&self) -> impl Iterator<Item = (bool, &BackendList)> {
        std::iter::once((false, &self.backends)).chain(self.with_etcd.iter().map(|it| (true, it)))
    }

    pub(super) fn lists_mut(&mut self) -> impl Iterator<Item = (bool, &mut BackendList)> {
        std::iter::once((false, &mut self.backends))
            .chain(self.with_etcd.iter_mut().map(|it| (true, it)))
    }

    pub(super) fn reload(&mut self, settings: ForwardSettings) {
        self.settings = settings;
        self.backends.reload(settings);
        if let (Some(with_etcd), Some(settings)) = (&mut self.with_etcd, settings.etcd_checks()) {
            with_etcd.reload(settings);
        }
    }
}
