//! Load balancers and the listeners that they forward.
//!
//! This module does not depend on timers or the network; `port_forward` has the behavior of one listener.

use super::port_forward::PortForward;
use crate::ids::{EndpointId, ListenerId};
use crate::traffic::backend::BackendList;
use crate::traffic::env::BackendRef;
use crate::traffic::forward::ForwardSettings;
use crate::traffic::steering::BackendSteering;
use quorate_model::dns_checks::{RANK_IF_AVOIDED, RANK_PER_EMPTY_LISTENER};

/// All load balancers, by machine.
#[derive(Debug, Clone, Default)]
pub(crate) struct LoadBalancerSet {
    machines: Vec<Vec<Option<PortForward>>>,
    /// Whether settings or backends have changed since this flag was last cleared.
    pub(super) has_changed: bool,
}

impl LoadBalancerSet {
    pub(crate) fn forward(
        &mut self,
        machine: EndpointId,
        listener: ListenerId,
    ) -> Option<&mut PortForward> {
        let listeners = self.machines.get_mut(usize::from(machine))?;
        listeners.get_mut(usize::from(listener))?.as_mut()
    }

    /// The list that contains a backend.
    pub(super) fn backend_list(&mut self, id: BackendRef) -> Option<&mut BackendList> {
        self.forward(id.load_balancer, id.listener)?
            .backend_list(id.with_etcd)
    }

    /// Whether a listener has a backend that is up.
    pub(crate) fn has_live(&self, machine: EndpointId, listener: ListenerId) -> bool {
        let forward = self
            .machines
            .get(usize::from(machine))
            .and_then(|listeners| listeners.get(usize::from(listener))?.as_ref());
        forward.is_some_and(|forward| !forward.is_empty())
    }

    /// Whether a readiness request to a listener's backends can succeed.
    pub(crate) fn has_ready(&self, machine: EndpointId, listener: ListenerId) -> bool {
        let listeners = self.machines.get(usize::from(machine));
        let forward =
            listeners.and_then(|listeners| listeners.get(usize::from(listener))?.as_ref());
        forward.is_some_and(|it| it.lists().all(|(_, backends)| !backends.is_empty()))
    }

    /// The rank that a load balancer reports to DNS health checks: a penalty for being avoided, and for each listener
    /// without backends. DNS publishes only the addresses with the lowest rank.
    pub(crate) fn rank(&self, machine: EndpointId) -> u8 {
        let listeners = || {
            self.machines
                .get(usize::from(machine))
                .into_iter()
                .flatten()
                .flatten()
        };
        let base = u8::from(listeners().any(|it| it.steering().is_avoided)) * RANK_IF_AVOIDED;
        let empty = listeners().filter(|it| it.steering().counts_for_rank && it.is_empty());
        empty.fold(base, |rank, _| rank.saturating_add(RANK_PER_EMPTY_LISTENER))
    }

    pub(crate) fn steer(
        &mut self,
        machine: EndpointId,
        listener: ListenerId,
        steering: &BackendSteering,
    ) {
        self.has_changed = true;
        let forward = self.forward(machine, listener).into_iter();
        for (_, backends) in forward.flat_map(PortForward::lists_mut) {
            backends.steer(steering);
        }
    }

    /// Sets how a listener is forwarded. A load balancer that already forwards it reloads.
    pub(crate) fn set_forward(
        &mut self,
        machine: EndpointId,
        listener: ListenerId,
        settings: ForwardSettings,
    ) {
        assert!(
            settings.rise > 0 && settings.fall > 0,
            "rise and fall begin at 1"
        );
        self.has_changed = true;
        let (machine, listener) = (usize::from(machine), usize::from(listener));
        if self.machines.len() <= machine {
            self.machines.resize_with(machine + 1, Vec::new);
        }
        let listeners = &mut self.machines[machine];
        if listeners.len() <= listener {
            listeners.resize_with(listener + 1, || None);
        }
        match &mut listeners[listener] {
            Some(forward) => forward.reload(settings),
            None => listeners[listener] = Some(PortForward::new(settings)),
        }
    }

    /// Sets the backends of a listener, and returns the new ones. See [`BackendList::set`].
    ///
    /// # Panics
    /// If the load balancer does not forward the listener.
    pub(crate) fn set_backends(
        &mut self,
        load_balancer: EndpointId,
        listener: ListenerId,
        machines: &[EndpointId],
    ) -> Vec<BackendRef> {
        self.has_changed = true;
        let forward = self.forward(load_balancer, listener);
        let forward = forward.expect("backends of a role that is not forwarded");
        let mut added = Vec::new();
        for (with_etcd, backends) in forward.lists_mut() {
            added.extend(
                backends
                    .set(machines)
                    .into_iter()
                    .map(|(slot, serial)| BackendRef {
                        load_balancer,
                        listener,
                        slot,
                        serial,
                        with_etcd,
                    }),
            );
        }
        added
    }

    /// Resets the health checks of a load balancer whose process has restarted.
    pub(crate) fn restarted(&mut self, machine: EndpointId) {
        self.has_changed = true;
        let listeners = self.machines.get_mut(usize::from(machine));
        for forward in listeners.into_iter().flatten().flatten() {
            for (_, backends) in forward.lists_mut() {
                backends.restart();
            }
        }
    }

    pub(crate) fn remove(&mut self, machine: EndpointId) {
        self.has_changed = true;
        if let Some(listeners) = self.machines.get_mut(usize::from(machine)) {
            listeners.clear();
        }
    }

    pub(crate) fn paused(&self) -> Vec<BackendRef> {
        let mut paused = Vec::new();
        for (load_balancer, listeners) in self.machines.iter().enumerate() {
            for (listener, forward) in listeners.iter().enumerate() {
                for (with_etcd, backends) in forward.iter().flat_map(PortForward::lists) {
                    paused.extend(backends.paused().map(|(slot, serial)| BackendRef {
                        load_balancer: EndpointId::at(load_balancer),
                        listener: ListenerId::at(listener),
                        slot,
                        serial,
                        with_etcd,
                    }));
                }
            }
        }
        paused
    }
}
